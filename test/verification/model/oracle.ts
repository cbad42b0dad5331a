/**
 * The oracle of the model cluster. It observes every step, durable record and answer, and throws a Violation if a rule
 * is broken. It decides by itself which entries are chosen: those that a majority of disks holds at one ballot. At the
 * fast ballot, the majority must include the leader (P9).
 */
import type { Key } from "../../../src/base/key.ts";
import { hashKey } from "../../../src/base/hash.ts";
import { type Ballot, compareBallots, isBallot, isFastBallot, NO_BALLOT } from "../../../src/paxos/ballot.ts";
import type { Effects, Envelope } from "../../../src/paxos/effects.ts";
import { type Entry, GENESIS, requestsOf } from "../../../src/paxos/entry.ts";
import type { RequestId } from "../../../src/paxos/request-list.ts";
import { MAX_SMALL_BYTES } from "../../../src/paxos/learner.ts";
import type { KeyInstance } from "../../../src/paxos/key-instance.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import { countVotes, majorityOf } from "../../../src/paxos/quorum.ts";
import type { Input } from "../../../src/paxos/step.ts";
import type { CallOutcome, HistoryOperation } from "../swarm/history.ts";
import type { Batch } from "./disk.ts";
import { type ModelResult, type ModelValue, modelAt, modelEvaluate, resultText, text } from "./value-model.ts";
import type { Observer, Replica } from "./model-cluster.ts";

export class Violation extends Error {
  override readonly name = "Violation";
}

interface Fact {
  readonly entry: Entry;
  readonly ballot: Ballot;
  /** The possible results of each request that was decided here, one for each clock that explains the entry. */
  readonly results: ReadonlyMap<string, readonly ModelResult[]>;
}

interface Vote {
  readonly hash: number;
  voters: number;
}

interface KeyFacts {
  readonly chosen: Map<number, Fact>;
  readonly votes: Map<string, Vote>;
  /** Highest index in any answer. */
  acked: number;
}

interface DurableState {
  position: number;
  promised: Ballot;
  accepted: Ballot;
}

interface ClientOperation {
  readonly client: number;
  readonly key: Key;
  readonly replica: number;
  /** Null: a read. */
  readonly operation: Operation | null;
  readonly request: RequestId;
  readonly deadlineTick: number;
  /** Highest acknowledged index when the operation began. */
  readonly minPosition: number;
  status: "running" | "lost" | WriteOutcome["status"] | "refused";
  /** Numbers of the events in which the operation began and ended. */
  readonly start: number;
  end?: number;
  /** The result of a read; null = absent. */
  seen?: string | null;
}

export function requestName(request: RequestId): string {
  return `${request.replica}.${request.incarnation}.${request.counter}`;
}

export function ballotName(ballot: Ballot): string {
  if (!isBallot(ballot)) return "none";
  return `${ballot.round}.${ballot.replica}.${ballot.incarnation}`;
}

export class Oracle implements Observer {
  readonly operations = new Map<number, ClientOperation>();
  readonly counts: Record<string, number> = {};
  /** Checks that messages do not leave too early. Off for mutants that do this, so that the consequences must be found. */
  checksLeaving = true;
  readonly #facts = new Map<Key, KeyFacts>();
  readonly #byRequest = new Map<string, ClientOperation>();
  readonly #decidedAt = new Map<string, number>();
  readonly #durable = new Map<string, DurableState>();
  readonly #replicas: number;
  #checked = new Map<string, number>();
  #event = 0;
  tickOf: () => number = () => 0;

  constructor(replicas: number) {
    this.#replicas = replicas;
  }

  factsOf(key: Key): KeyFacts {
    let facts = this.#facts.get(key);
    if (facts === undefined) {
      facts = { chosen: new Map(), votes: new Map(), acked: 0 };
      this.#facts.set(key, facts);
    }
    return facts;
  }

  /** An operation of a client begins at the replica; null = a read. Returns the input for it. */
  begin(replica: Replica, key: Key, client: number, operation: Operation | null, deadlineTick: number): Input {
    const { context } = replica;
    if (operation !== null) context.lastRequest++;
    const request = { replica: replica.id, incarnation: context.incarnation, counter: context.lastRequest };
    const call: ClientOperation = {
      client,
      key,
      replica: replica.id,
      operation,
      request,
      deadlineTick,
      minPosition: this.factsOf(key).acked,
      status: "running",
      start: ++this.#event,
    };
    this.operations.set(client, call);
    if (operation === null) return { type: "read", client, deadlineTick };
    this.#byRequest.set(requestName(request), call);
    return { type: "write", client, request, operation, deadlineTick };
  }

  #fail(rule: string): never {
    throw new Violation(rule);
  }

  #entryAt(facts: KeyFacts, position: number): Entry | null {
    return position === 0 ? GENESIS : (facts.chosen.get(position)?.entry ?? null);
  }

  // ---- replicas

  onStep(replica: Replica, instance: KeyInstance, input: Input, effects: Effects): void {
    const where = `replica ${replica.id} (input ${input.type})`;
    if (effects.alarm !== null) this.#fail(`ALARM at ${where}: ${effects.alarm}`);
    const { chosen } = instance.plog;
    const name = `${replica.id}/${replica.context.incarnation}/${instance.key}`;
    if (chosen.position > 0 && this.#checked.get(name) !== chosen.position) {
      const fact = this.factsOf(instance.key).chosen.get(chosen.position);
      if (fact === undefined) {
        this.#fail(
          `AGREEMENT: ${where} takes position ${chosen.position} as chosen, but no majority of disks holds it`,
        );
      }
      if (fact.entry.hash !== chosen.hash) {
        this.#fail(`AGREEMENT: ${where} holds another entry as chosen at position ${chosen.position}`);
      }
      this.#checked.set(name, chosen.position);
    }
    for (const write of effects.persist) {
      const { hasEnough, isNeeded } = replica.context.space;
      if (hasEnough || write.entry === null || write.entry.tombstone) continue;
      if (!isNeeded || write.entry.bytes.length > MAX_SMALL_BYTES) {
        this.#fail(`D12: ${where} writes a value at position ${write.position} while the disk is full`);
      }
    }
    if (!replica.context.mayVote) {
      for (const write of effects.persist)
        if (isBallot(write.promised)) this.#fail(`P30: ${where} promises or accepts as a learner`);
    }
  }

  onLeave(replica: Replica, instance: KeyInstance | undefined, envelope: Envelope): void {
    const { message } = envelope;
    if (!this.checksLeaving) return;
    const durable = this.#durable.get(`${replica.id}/${message.key}`);
    const holds = (position: number, ballot: Ballot, what: "promised" | "accepted"): boolean => {
      if (durable === undefined || durable.position < position) return false;
      if (durable.position > position) return true;
      return compareBallots(durable[what], ballot) >= 0;
    };
    let good = true;
    if (message.type === "promise" && message.granted) good = holds(message.position, message.ballot, "promised");
    else if (message.type === "accepted" && message.granted) good = holds(message.position, message.ballot, "accepted");
    else if (message.type === "state-reply" && isBallot(message.accepted)) {
      good = holds(message.chosenPosition + 1, message.accepted, "accepted");
    }
    if (!good) {
      this.#fail(
        `P2: ${message.type} of replica ${replica.id} leaves before its record is durable (${instance?.writes})`,
      );
    }
  }

  onCrash(replica: Replica): void {
    for (const operation of this.operations.values()) {
      if (operation.status === "running" && operation.replica === replica.id) operation.status = "lost";
    }
  }

  onDurable(replica: Replica, batch: Batch): void {
    const facts = this.factsOf(batch.key);
    for (const write of batch.writes) {
      const { position } = write;
      const name = `${replica.id}/${batch.key}`;
      const at = `position ${position} of replica ${replica.id}`;
      const before = this.#durable.get(name) ?? { position: 0, promised: NO_BALLOT, accepted: NO_BALLOT };
      // A replica that gets its vote back writes its newest entry again (P31).
      const isRepeated = write.chosen && position === before.position - 1;
      if (position < before.position && !isRepeated)
        this.#fail(`P24: the disk goes back from position ${before.position} to ${at}`);
      if (write.chosen) {
        if (facts.chosen.get(position)?.entry.hash !== write.entry?.hash)
          this.#fail(`AGREEMENT: a wrong chosen record at ${at}`);
        if (!isRepeated) this.#durable.set(name, { position: position + 1, promised: NO_BALLOT, accepted: NO_BALLOT });
        continue;
      }
      if (position === before.position) {
        if (compareBallots(write.promised, before.promised) < 0) this.#fail(`P1: the promise at ${at} is lowered`);
        if (compareBallots(write.accepted, before.accepted) < 0) this.#fail(`P1: the accept at ${at} is lowered`);
      }
      if (compareBallots(write.accepted, write.promised) > 0) this.#fail(`P1: accepted above the promise at ${at}`);
      const base = this.#entryAt(facts, position - 1);
      if (base === null) this.#fail(`P4: ${at} is written, but position ${position - 1} is not chosen`);
      if (write.baseHash !== base.hash) this.#fail(`P13: ${at} names another base than the chosen entry`);
      this.#durable.set(name, { position, promised: write.promised, accepted: write.accepted });
      if (isBallot(write.accepted) && write.entry !== null) {
        this.#vote(facts, batch.key, replica.id, position, write.accepted, write.entry, base);
      }
    }
  }

  #vote(facts: KeyFacts, key: Key, voter: number, position: number, ballot: Ballot, entry: Entry, base: Entry): void {
    const name = `${position}/${ballotName(ballot)}`;
    let vote = facts.votes.get(name);
    if (vote === undefined) {
      vote = { hash: entry.hash, voters: 0 };
      facts.votes.set(name, vote);
    }
    if (vote.hash !== entry.hash) this.#fail(`ONE BALLOT, TWO ENTRIES: ${ballotName(ballot)} at position ${position}`);
    vote.voters |= 1 << voter;
    if (countVotes(vote.voters) < majorityOf(this.#replicas)) return;
    const leader = base.position === 0 ? hashKey(key) % this.#replicas : base.leader;
    if (isFastBallot(ballot) && ((vote.voters >> leader) & 1) === 0) return;
    const known = facts.chosen.get(position);
    if (known !== undefined) {
      if (known.entry.hash !== entry.hash) this.#fail(`AGREEMENT: two entries chosen at position ${position}`);
      return;
    }
    this.#newFact(facts, position, ballot, entry, base);
  }

  #newFact(facts: KeyFacts, position: number, ballot: Ballot, entry: Entry, base: Entry): void {
    if (entry.position !== position) this.#fail(`an entry of position ${entry.position} was chosen at ${position}`);
    const list = requestsOf(entry);
    const own = list.filter((request) => request.position === position);
    for (const request of own) {
      const name = requestName(request.id);
      const other = this.#decidedAt.get(name);
      if (other !== undefined) this.#fail(`APPLIED TWICE: request ${name} at position ${other} and ${position}`);
      this.#decidedAt.set(name, position);
      const status = this.#byRequest.get(name)?.status;
      if (request.refusal === null && (status === "not-applied" || status === "failed")) {
        this.#fail(`NOT APPLIED (${status}) became visible: request ${name} at position ${position}`);
      }
    }
    const listed = new Set(list.map((request) => requestName(request.id)));
    for (let at = Math.max(entry.coveredFrom, 1); at < position; at++) {
      for (const name of facts.chosen.get(at)?.results.keys() ?? []) {
        if (!listed.has(name)) this.#fail(`P14: the list at position ${position} lacks request ${name} of ${at}`);
      }
    }
    facts.chosen.set(position, { entry, ballot, results: this.#replay(entry, base) });
    this.#count("chosen");
    if (isFastBallot(ballot)) this.#count("chosen at a fast ballot");
  }

  /** Checks that the entry results from its base and its requests, by any possible clock. */
  #replay(entry: Entry, base: Entry): ReadonlyMap<string, readonly ModelResult[]> {
    const own = requestsOf(entry).filter((request) => request.position === entry.position);
    const clocks = new Set<number>([0]);
    if (base.expiryMs > 0) clocks.add(base.expiryMs);
    for (const { id } of own) {
      const operation = this.#byRequest.get(requestName(id))?.operation ?? null;
      for (const part of operation?.kind === "steps" ? operation.steps : [operation]) {
        if (part !== null && "expiryMs" in part && part.expiryMs > 0) clocks.add(part.expiryMs);
      }
    }
    const explained = new Map<string, ModelResult[]>();
    let found = false;
    for (const clock of clocks) {
      const results = new Map<string, ModelResult>();
      let value = modelAt(modelOf(base), clock);
      let fits = true;
      for (const request of own) {
        const operation = this.#byRequest.get(requestName(request.id))?.operation ?? { kind: "expire-due" };
        const result = modelEvaluate(operation, value, clock);
        value = result.next;
        fits &&= result.refusal === request.refusal;
        if (request.result !== "large") fits &&= resultText(operation, request.result) === result.result;
        const version = result.refusal === null || value.text !== null ? value.version : 0;
        fits &&= version === request.version;
        results.set(requestName(request.id), result);
      }
      const { text: expected, version, expiryMs } = modelOf(entry);
      if (fits && expected === value.text && version === value.version && expiryMs === value.expiryMs) {
        found = true;
        for (const [name, result] of results) explained.set(name, [...(explained.get(name) ?? []), result]);
      }
    }
    if (found) return explained;
    return this.#fail(
      `VALUE: the entry chosen at position ${entry.position} does not result from its base and its requests`,
    );
  }

  // ---- answers to clients

  #answered(client: number): ClientOperation {
    const operation = this.operations.get(client);
    if (operation === undefined) return this.#fail(`an answer without an operation: client ${client}`);
    if (operation.status !== "running") this.#fail(`client ${client} is answered twice`);
    operation.end = ++this.#event;
    const late = this.tickOf() - operation.deadlineTick;
    if (late > 1) this.#fail(`client ${client} is answered ${late} ticks after its deadline`);
    return operation;
  }

  onWriteReply(_replica: Replica, key: Key, client: number, outcome: WriteOutcome): void {
    const call = this.#answered(client);
    call.status = outcome.status;
    this.#count(`write ${outcome.status}`);
    const facts = this.factsOf(key);
    const name = requestName(call.request);
    const decided = this.#decidedAt.get(name);
    const results = decided === undefined ? undefined : facts.chosen.get(decided)?.results.get(name);
    const result = results?.[0];
    switch (outcome.status) {
      case "ok": {
        if (result === undefined || result.refusal !== null || decided !== outcome.position) {
          return this.#fail(`OK, but request ${name} was not applied at position ${outcome.position}`);
        }
        if (outcome.position <= call.minPosition)
          this.#fail(
            `WRITE BEHIND AN ACKNOWLEDGED ONE: position ${outcome.position}, ${call.minPosition} was acknowledged before it began`,
          );
        const { operation } = call;
        const answer = operation === null ? null : resultText(operation, outcome.result);
        const same = results?.some((one) => one.result === answer) ?? false;
        if (!same) this.#fail(`request ${name} is answered with a wrong result`);
        if (outcome.version !== result.next.version) this.#fail(`request ${name} is answered with a wrong version`);
        facts.acked = Math.max(facts.acked, outcome.position);
        return;
      }
      case "failed":
        if (result !== undefined) {
          if (result.refusal !== outcome.reason) this.#fail(`FAILED, but request ${name} was applied`);
        } else this.#checkFailed(facts, call, outcome);
        return;
      case "not-applied":
        if (result !== undefined && result.refusal === null) this.#fail(`NOT APPLIED, but request ${name} was`);
        return;
      case "unknown":
        return;
    }
  }

  #checkFailed(facts: KeyFacts, call: ClientOperation, outcome: Extract<WriteOutcome, { status: "failed" }>): void {
    const { operation } = call;
    if (operation === null) return;
    for (let position = call.minPosition; ; position++) {
      const entry = this.#entryAt(facts, position);
      if (entry === null) break;
      const value = modelOf(entry);
      const result = modelEvaluate(operation, value, 0);
      const version = value.text === null ? 0 : value.version;
      if (result.refusal === outcome.reason && version === outcome.version) return;
    }
    this.#fail(
      `FAILED (${outcome.reason}) at no position from ${call.minPosition}: request ${requestName(call.request)}`,
    );
  }

  onReadReply(replica: Replica, key: Key, client: number, outcome: ReadOutcome): void {
    const call = this.#answered(client);
    call.status = outcome.status;
    this.#count(`read ${outcome.status}`);
    if (outcome.status !== "ok") return;
    call.seen = outcome.found ? text(outcome.value) : null;
    const facts = this.factsOf(key);
    const { position } = outcome;
    if (position < call.minPosition) {
      this.#fail(
        `STALE READ: answered position ${position}, position ${call.minPosition} was acknowledged before it began`,
      );
    }
    const entry = this.#entryAt(facts, position);
    if (entry === null) return this.#fail(`READ of position ${position}, which is not chosen`);
    const value = modelOf(entry);
    const same = outcome.found
      ? value.text === text(outcome.value) && value.version === outcome.version && value.expiryMs === outcome.expiryMs
      : value.text === null;
    if (!same) this.#fail(`READ of position ${position} returned something else than the entry there`);
    if (outcome.found && outcome.expiryMs > 0 && outcome.expiryMs <= replica.context.wallMs) {
      this.#fail(`P25: a read returned a value that has expired by the clock of its replica`);
    }
    facts.acked = Math.max(facts.acked, position);
  }

  /** Reads and unconditional sets as a history for the linearizability checker, which does not use positions. */
  history(): HistoryOperation[] {
    const history: HistoryOperation[] = [];
    for (const { client, key, operation, status, start, end = 0, seen = null } of this.operations.values()) {
      if (operation === null) {
        const outcome = { status: "replied", reply: seen } as const;
        if (status === "ok") history.push({ client, key, call: { kind: "read" }, start, end: end, outcome });
      } else if (operation.kind === "set") {
        const call = { kind: "set", value: text(operation.value) } as const;
        const outcome: CallOutcome =
          status === "ok"
            ? { status: "replied", reply: 1 }
            : { status: status === "not-applied" ? "not-applied" : "unknown" };
        history.push({ client, key, call, start, end: end, outcome });
      }
    }
    return history;
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}

function modelOf(entry: Entry): ModelValue {
  return { text: entry.tombstone ? null : text(entry.value), version: entry.version, expiryMs: entry.expiryMs };
}
