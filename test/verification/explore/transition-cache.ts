/**
 * Caches the steps of real replicas. Each state of a replica and each message has a number, so a state of the whole
 * cluster is a few numbers. The result of a step depends only on the replica's state and the input, so it is computed
 * once. The model cluster runs the steps with the real core.
 */
import { assert } from "../../../src/base/assert.ts";
import type { Key } from "../../../src/base/key.ts";
import { compareBallots, isBallot, NO_BALLOT, type Ballot } from "../../../src/paxos/ballot.ts";
import { type RecordWrite, SAME_WAKE } from "../../../src/paxos/effects.ts";
import type { Entry } from "../../../src/paxos/entry.ts";
import type { KeyInstance } from "../../../src/paxos/key-instance.ts";
import type { Message } from "../../../src/paxos/message.ts";
import type { Operation as CoreOperation, ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import type { Input } from "../../../src/paxos/step.ts";
import type { Batch } from "../model/disk.ts";
import { bytes } from "../model/value-model.ts";
import { type Loss, type Observer, type Replica, type MutantHooks, ModelCluster } from "../model/model-cluster.ts";
import { isObsolete } from "./obsolete-messages.ts";
import {
  CopiedHandoffs,
  copyReplica,
  nameOf,
  contentName,
  NEVER_TICK,
  FIXED_RANDOM,
  normalise,
  BASE_TICK,
} from "./replica-copy.ts";
import { type Operation, operationsOf, pairsOf, type Scope } from "./scope.ts";

export const REPLICAS = 3;
export const RETRY_TIMEOUT = 6;
export const RECOVER_TICKS = 40;
/** Requests of the scope have the numbers of their operations. Other requests have higher ones. */
const NO_REQUEST = 50;

/** A message or a durable vote. A message of null announces a new incarnation. */
export type Item =
  | {
      readonly kind: "message";
      readonly from: number;
      readonly incarnation: number;
      readonly to: number;
      readonly message: Message | null;
    }
  | { readonly kind: "vote"; readonly replica: number; readonly ballot: Ballot; readonly entry: Entry };

/** The actions on a replica. Their argument `about` is an item, an operation or a replica. */
export const ACTIONS = ["deliver", "flush", "crash", "tear", "lose-disk", "wake", "begin", "doubt"] as const;
export type Action = (typeof ACTIONS)[number];

export interface Reply {
  readonly operation: number;
  readonly outcome: WriteOutcome | ReadOutcome;
}

/** The outcome of one action on one state of a replica. */
export interface Transition {
  readonly next: number;
  /** Items that it added, in rising order. */
  readonly items: Int32Array;
  readonly replies: readonly Reply[];
  readonly durable: readonly RecordWrite[];
  /** A violation that is visible at this replica alone. */
  readonly problem: string | null;
}

/** The properties of a replica's state that the search uses. */
export interface ReplicaState {
  readonly replica: Replica;
  readonly chosen: Entry;
  /** 0 = the replica waits for no time. */
  readonly wakeTick: number;
  /** A crash would change the state. */
  readonly touched: boolean;
  readonly queued: number;
  /** Records of the batch that is flushed next. */
  readonly nextRecords: number;
  readonly votes: boolean;
  readonly transitions: Map<number, Transition>;
  /** Cached results of `isObsolete`, by item. */
  readonly obsolete: (boolean | undefined)[];
}

/** Records the effects of a step, and checks the rules that concern a single replica. The search marks lost operations. */
class StepRecorder implements Partial<Observer> {
  replies: Reply[] = [];
  durable: RecordWrite[] = [];
  problem: string | null = null;
  /** The durable state of the undecided position. */
  held = { position: 0, promised: NO_BALLOT, accepted: NO_BALLOT };
  checksLeaving = true;

  begin(replica: Replica, key: Key): void {
    this.replies = [];
    this.durable = [];
    this.problem = null;
    this.held = { position: 0, promised: NO_BALLOT, accepted: NO_BALLOT };
    for (const slot of replica.disk.slotsOf(key)) this.#hold(slot.write);
  }

  fail(problem: string): void {
    this.problem ??= problem;
  }

  #hold(write: RecordWrite): void {
    const { position, promised, accepted } = write;
    this.held = write.chosen
      ? { position: position + 1, promised: NO_BALLOT, accepted: NO_BALLOT }
      : { position, promised, accepted };
  }

  onStep(
    replica: Replica,
    _instance: KeyInstance,
    _input: Input,
    effects: { readonly alarm: string | null; readonly persist: readonly RecordWrite[] },
  ): void {
    if (effects.alarm !== null) this.fail(`ALARM: ${effects.alarm}`);
    if (!replica.context.mayVote && effects.persist.some((write) => !write.chosen))
      this.fail("P30: a learner promises or accepts");
  }

  onLeave(replica: Replica, _instance: KeyInstance | undefined, { message }: { readonly message: Message }): void {
    if (!this.checksLeaving || replica.disk.torn) return;
    const holds = (position: number, ballot: Ballot, what: "promised" | "accepted"): boolean =>
      this.held.position > position ||
      (this.held.position === position && compareBallots(this.held[what], ballot) >= 0);
    let good = true;
    if (message.type === "promise" && message.granted) good = holds(message.position, message.ballot, "promised");
    else if (message.type === "accepted" && message.granted) good = holds(message.position, message.ballot, "accepted");
    else if (message.type === "state-reply" && isBallot(message.accepted))
      good = holds(message.chosenPosition + 1, message.accepted, "accepted");
    if (!good) this.fail(`P2: ${message.type} leaves before its record is durable`);
  }

  onDurable(_replica: Replica, batch: Batch): void {
    for (const write of batch.writes) {
      const { held } = this;
      if (write.position < held.position - 1 || (write.position < held.position && !write.chosen))
        this.fail("P24: the disk goes back");
      if (!write.chosen && write.position === held.position) {
        if (compareBallots(write.promised, held.promised) < 0) this.fail("P1: the promise on the disk is lowered");
        if (compareBallots(write.accepted, held.accepted) < 0) this.fail("P1: the accept on the disk is lowered");
      }
      if (compareBallots(write.accepted, write.promised) > 0) this.fail("P1: accepted above the promise");
      this.durable.push(write);
      this.#hold(write);
    }
  }

  onWriteReply(_replica: Replica, _key: Key, client: number, outcome: WriteOutcome): void {
    this.replies.push({ operation: client, outcome });
  }

  onReadReply(_replica: Replica, _key: Key, client: number, outcome: ReadOutcome): void {
    this.replies.push({ operation: client, outcome });
  }
}

export interface TransitionCacheOptions {
  readonly scope: Scope;
  readonly key: Key;
  readonly hooks?: MutantHooks;
  /** Checks that messages do not leave too early. Off for mutants that do this, so that the consequences must be found. */
  readonly checksLeaving?: boolean;
}

export class TransitionCache {
  readonly states: ReplicaState[] = [];
  readonly items: Item[] = [];
  /** The receiver of each item, -1 for a vote. */
  readonly receivers: number[] = [];
  readonly operations: readonly Operation[];
  readonly key: Key;
  /** The initial states of the replicas. */
  readonly first: readonly number[];
  /** Steps of the real core. */
  steps = 0;
  readonly #stateNumbers = new Map<string, number>();
  readonly #itemNumbers = new Map<string, number>();
  readonly #cluster: ModelCluster;
  readonly #notes = new StepRecorder();
  readonly #slow: ReadonlySet<number>;
  /** Replicas that can crash or lose their disk. */
  readonly #mayLoseState: ReadonlySet<number>;
  readonly #lost: ReadonlySet<string>;
  readonly #cut: ReadonlySet<string>;
  readonly #deadline: number;

  constructor(options: TransitionCacheOptions) {
    const { scope, key, hooks } = options;
    this.key = key;
    this.operations = operationsOf(scope);
    const crashes = (scope.crashes ?? 0) > 0 ? (scope.crashOf ?? [0, 1, 2]) : [];
    this.#mayLoseState = new Set([...crashes, ...(scope.lossOf ?? [])]);
    this.#slow = new Set(scope.slow ?? crashes);
    this.#lost = new Set(scope.lost ?? []);
    this.#cut = new Set(pairsOf(scope.cut).map(([from, to]) => `${from}>${to}`));
    this.#deadline = scope.deadline === undefined ? NEVER_TICK : BASE_TICK + scope.deadline;
    this.#notes.checksLeaving = options.checksLeaving ?? true;
    this.#cluster = newCluster(this.#notes, hooks, scope.leavesOut);
    for (const [replica, suspected] of pairsOf(scope.suspects)) {
      this.#cluster.replica(replica).context.suspected[suspected] = true;
    }
    this.first = this.#cluster.replicas.map((replica) => {
      replica.context.lastRequest = NO_REQUEST;
      const copy = copyReplica(replica);
      normalise(copy, BASE_TICK);
      return this.#stateNumber(copy);
    });
  }

  /** True if the receiver ignores the item in this state and in all later ones. */
  isObsolete(item: number, stateNumber: number): boolean {
    const { obsolete, replica } = this.state(stateNumber);
    let known = obsolete[item];
    if (known === undefined) {
      const found = this.item(item);
      if (found.kind === "vote") known = false;
      else if (found.message === null) {
        known = (replica.context.peerIncarnations[found.from] ?? 0) >= found.incarnation;
      } else
        known = isObsolete(
          found.message,
          replica,
          this.#cluster.instanceFor(replica, this.key),
          this.#mayLoseState.has(replica.id),
        );
      obsolete[item] = known;
    }
    return known;
  }

  state(number: number): ReplicaState {
    const state = this.states[number];
    assert(state !== undefined, "a state has a number");
    return state;
  }

  item(number: number): Item {
    const item = this.items[number];
    assert(item !== undefined, "an item has a number");
    return item;
  }

  transition(number: number, action: number, about: number): Transition {
    const { transitions } = this.state(number);
    const name = about * ACTIONS.length + action;
    let transition = transitions.get(name);
    if (transition === undefined) {
      transition = this.#take(number, ACTIONS[action] ?? "flush", about);
      transitions.set(name, transition);
    }
    return transition;
  }

  #take(number: number, action: Action, about: number): Transition {
    const cluster = this.#cluster;
    const replica = copyReplica(this.state(number).replica);
    cluster.replicas[replica.id] = replica;
    cluster.inFlight = [];
    cluster.tick = BASE_TICK;
    this.#notes.begin(replica, this.key);
    const { incarnation } = replica.context;
    try {
      this.#apply(replica, action, about);
      this.#finish(replica);
    } catch (error) {
      this.#notes.fail(error instanceof Error ? `${error.name}: ${error.message}` : String(error));
    }
    const now = cluster.replica(replica.id);
    const found = new Set<number>();
    if (now.context.incarnation !== incarnation) this.#announce(now, found);
    for (const { from, fromIncarnation, to, message } of cluster.inFlight) {
      if (this.#lost.has(message.type) || this.#cut.has(`${from}>${to}`)) continue;
      found.add(this.#message(from, fromIncarnation, to, message));
    }
    for (const { chosen, accepted, entry } of this.#notes.durable) {
      if (!chosen && entry !== null && isBallot(accepted)) found.add(this.#vote(replica.id, accepted, entry));
    }
    normalise(now, cluster.tick);
    const { replies, durable, problem } = this.#notes;
    return { next: this.#stateNumber(now), items: Int32Array.from(found).sort(), replies, durable, problem };
  }

  #apply(replica: Replica, action: Action, about: number): void {
    const cluster = this.#cluster;
    this.steps++;
    switch (action) {
      case "deliver": {
        const item = this.item(about);
        assert(item.kind === "message", "only a message is delivered");
        if (item.message === null) cluster.learnIncarnation(replica, item.from, item.incarnation);
        else
          cluster.deliver({
            from: item.from,
            fromIncarnation: item.incarnation,
            to: replica.id,
            message: item.message,
            readyTick: 0,
          });
        return;
      }
      case "flush":
        cluster.flush(replica, about);
        return;
      case "crash":
      case "tear":
      case "lose-disk": {
        const loss: Loss = action === "crash" ? "unflushed" : action === "tear" ? "torn" : "disk";
        const torn = action === "tear" ? replica.queue.slice(0, 1) : [];
        cluster.crash(replica, 0, false, loss);
        replica.context.lastRequest = NO_REQUEST;
        for (const batch of torn) this.#recordTorn(replica, batch);
        return;
      }
      case "wake": {
        cluster.tick = Math.max(BASE_TICK, replica.wakes.get(this.key) ?? 0);
        cluster.input(replica, this.key, { type: "tick" });
        return;
      }
      case "begin":
        cluster.input(replica, this.key, this.#input(replica, about));
        return;
      case "doubt":
        cluster.setSuspected(replica, about, true);
        return;
    }
  }

  /** Flushes at once, unless the scope gives the replica a slow disk. */
  #finish(replica: Replica): void {
    if (this.#slow.has(replica.id)) return;
    for (let runs = 0; replica.queue.length > 0; runs++) {
      assert(runs < 100, "a replica writes records in an endless loop");
      this.#cluster.flush(replica);
    }
  }

  /** If the record matches the one below it, it counts as durable. Otherwise the key is damaged (P13). */
  #recordTorn(replica: Replica, batch: Batch): void {
    const { plog } = this.#cluster.instanceFor(replica, this.key);
    if (!plog.learner) this.#notes.onDurable(replica, { ...batch, writes: batch.writes.slice(-1) });
  }

  #input(replica: Replica, number: number): Input {
    const { context } = replica;
    const operation = this.operations[number];
    assert(operation !== undefined, "the operation is part of the scope");
    const deadlineTick = this.#deadline;
    const write = coreOperation(operation, number);
    if (write === null) return { type: "read", client: number, deadlineTick };
    const request = { replica: replica.id, incarnation: context.incarnation, counter: number + 1 };
    return { type: "write", client: number, request, operation: write, deadlineTick };
  }

  #announce(replica: Replica, found: Set<number>): void {
    for (let to = 0; to < REPLICAS; to++) {
      if (to !== replica.id) found.add(this.#message(replica.id, replica.context.incarnation, to, null));
    }
  }

  #message(from: number, incarnation: number, to: number, message: Message | null): number {
    const name = `${from}.${incarnation}>${to} ${message === null ? "" : contentName(message)}`;
    return this.#itemNumber(name, { kind: "message", from, incarnation, to, message });
  }

  #vote(replica: number, ballot: Ballot, entry: Entry): number {
    const name = `${replica} ${contentName(ballot)}${entry.position} ${entry.hash}`;
    return this.#itemNumber(name, { kind: "vote", replica, ballot, entry });
  }

  #itemNumber(name: string, item: Item): number {
    let number = this.#itemNumbers.get(name);
    if (number === undefined) {
      number = this.items.length;
      this.#itemNumbers.set(name, number);
      this.items.push(item);
      this.receivers.push(item.kind === "message" ? item.to : -1);
    }
    return number;
  }

  #stateNumber(replica: Replica): number {
    this.#cluster.instanceFor(replica, this.key); // opens the key instance, so that the name does not depend on it
    const name = nameOf(replica);
    let number = this.#stateNumbers.get(name);
    if (number === undefined) {
      number = this.states.length;
      this.#stateNumbers.set(name, number);
      this.states.push(this.#describe(replica));
    }
    return number;
  }

  #describe(replica: Replica): ReplicaState {
    const instance = this.#cluster.instanceFor(replica, this.key);
    const wake = replica.wakes.get(this.key) ?? 0;
    const { plog, operations, forwarded, read, round } = instance;
    const waits = operations.length + forwarded.length > 0 || read !== null || round !== null;
    return {
      replica,
      chosen: plog.chosen,
      wakeTick: wake >= NEVER_TICK || wake === SAME_WAKE ? 0 : wake,
      touched: waits || replica.queue.length > 0 || isBallot(plog.promised) || instance.fastBallotUsedAt > 0,
      queued: replica.queue.length,
      nextRecords: replica.queue[0]?.writes.length ?? 0,
      votes: replica.context.mayVote && !plog.learner && !instance.quarantined,
      transitions: new Map(),
      obsolete: [],
    };
  }
}

export function newCluster(observer: Partial<Observer>, hooks?: MutantHooks, leavesOut = false): ModelCluster {
  return new ModelCluster({
    replicas: REPLICAS,
    seed: 1,
    retryTimeoutTicks: RETRY_TIMEOUT,
    recoverTicks: RECOVER_TICKS,
    leavesOut,
    observer,
    newRandom: () => FIXED_RANDOM,
    newHandoffs: () => new CopiedHandoffs(),
    ...(hooks === undefined ? {} : { hooks }),
  });
}

/** Converts an operation of a scope for the core. The value of a set contains its number. */
export function coreOperation({ kind }: Operation, number: number): CoreOperation | null {
  const value = bytes(String.fromCharCode("a".charCodeAt(0) + number));
  switch (kind) {
    case "read":
      return null;
    case "delete":
      return { kind: "delete" };
    case "add":
      return { kind: "add", delta: "1" };
    case "set":
      return { kind: "set", value, expiryMs: 0, condition: { kind: "none" }, returnOld: false };
    case "create":
      return { kind: "set", value, expiryMs: 0, condition: { kind: "absent" }, returnOld: false };
  }
}
