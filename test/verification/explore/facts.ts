/**
 * Derives the chosen entries from the votes on all disks, and compares them with the replicas' states and answers. This
 * file knows the rules of agreement, and nothing of the search.
 */
import { hashKey } from "../../../src/base/hash.ts";
import { isFastBallot, sameBallot } from "../../../src/paxos/ballot.ts";
import { type Entry, GENESIS, requestsOf } from "../../../src/paxos/entry.ts";
import type { WriteOutcome } from "../../../src/values/operation.ts";
import { countVotes, majorityOf } from "../../../src/paxos/quorum.ts";
import { ballotName } from "../model/oracle.ts";
import { modelEvaluate, text } from "../model/value-model.ts";
import {
  coreOperation,
  type TransitionCache,
  type Reply,
  REPLICAS,
  type Item,
  type Transition,
} from "./transition-cache.ts";

/** The state of an operation. */
export const STATUSES = ["new", "running", "lost", "ok", "failed", "not-applied", "unknown", "refused"] as const;
export type Status = (typeof STATUSES)[number];

/** The chosen entries by index. */
export type Chosen = readonly (Entry | undefined)[];

type Vote = Extract<Item, { kind: "vote" }>;

export class Facts {
  readonly #cache: TransitionCache;
  readonly #own = new Map<number, readonly number[]>();
  readonly #listed = new Map<number, ReadonlySet<number>>();

  constructor(cache: TransitionCache) {
    this.#cache = cache;
  }

  /** The entries that the votes among these items have chosen, or a violation. */
  chosen(items: Int32Array, from: number, to: number): Chosen | string {
    const votes: Vote[] = [];
    for (let at = from; at < to; at++) {
      const number = items[at] ?? 0;
      if (this.#cache.receivers[number] !== -1) continue;
      const item = this.#cache.item(number);
      if (item.kind === "vote") votes.push(item);
    }
    const chosen: (Entry | undefined)[] = [GENESIS];
    for (let position = 1; ; position++) {
      const here = votes.filter((vote) => vote.entry.position === position);
      if (here.length === 0) return this.#checkRequests(chosen) ?? chosen;
      const base = chosen[position - 1];
      const problem =
        base === undefined
          ? `P4: votes at position ${position}, but nothing is chosen below`
          : this.#at(here, base, chosen);
      if (problem !== null) return problem;
    }
  }

  /** Adds the entry that these votes of one index have chosen. */
  #at(votes: readonly Vote[], base: Entry, chosen: (Entry | undefined)[]): string | null {
    const leader = base.position === 0 ? hashKey(this.#cache.key) % REPLICAS : base.leader;
    for (const vote of votes) {
      let voters = 0;
      for (const other of votes) {
        if (!sameBallot(other.ballot, vote.ballot)) continue;
        if (other.entry.hash !== vote.entry.hash) {
          return `ONE BALLOT, TWO ENTRIES: ${ballotName(vote.ballot)} at position ${vote.entry.position}`;
        }
        voters |= 1 << other.replica;
      }
      if (countVotes(voters) < majorityOf(REPLICAS)) continue;
      if (isFastBallot(vote.ballot) && ((voters >> leader) & 1) === 0) continue; // P9
      const { position } = vote.entry;
      if (chosen[position] !== undefined && chosen[position].hash !== vote.entry.hash) {
        return `AGREEMENT: two entries chosen at position ${position}`;
      }
      chosen[position] = vote.entry;
    }
    return null;
  }

  #checkRequests(chosen: Chosen): string | null {
    const at = new Map<number, number>();
    for (const entry of chosen) {
      if (entry === undefined || entry.position === 0) continue;
      for (const operation of this.operationsIn(entry)) {
        const other = at.get(operation);
        if (other !== undefined) {
          return `APPLIED TWICE: operation ${operation} at position ${other} and ${entry.position}`;
        }
        at.set(operation, entry.position);
      }
      const lacking = this.#missingRequest(entry, chosen);
      if (lacking >= 0) return `P14: the list at position ${entry.position} lacks operation ${lacking}`;
    }
    return null;
  }

  /** An applied operation that the entry's list of requests should contain but does not; -1 = none. */
  #missingRequest(entry: Entry, chosen: Chosen): number {
    let listed = this.#listed.get(entry.hash);
    if (listed === undefined) {
      listed = new Set(requestsOf(entry).map((request) => request.id.counter - 1));
      this.#listed.set(entry.hash, listed);
    }
    for (let position = Math.max(entry.coveredFrom, 1); position < entry.position; position++) {
      const below = chosen[position];
      if (below === undefined) continue;
      for (const operation of this.operationsIn(below)) if (!listed.has(operation)) return operation;
    }
    return -1;
  }

  /** The operations of the scope that this entry applies. */
  operationsIn(entry: Entry): readonly number[] {
    let own = this.#own.get(entry.hash);
    if (own === undefined) {
      own = requestsOf(entry)
        .filter((request) => request.position === entry.position && request.refusal === null)
        .map((request) => request.id.counter - 1)
        .filter((operation) => operation < this.#cache.operations.length);
      this.#own.set(entry.hash, own);
    }
    return own;
  }

  /** Compares the result of a step with the chosen entries. Returns a violation, or null. */
  check(
    transition: Transition,
    chosen: Chosen,
    fateOf: (operation: number) => Status,
    lowOf: (operation: number) => number,
  ): string | null {
    const newest = this.#cache.state(transition.next).chosen;
    const fact = chosen[newest.position];
    if (fact === undefined)
      return `AGREEMENT: position ${newest.position} is taken as chosen, but no majority of disks holds it`;
    if (fact.hash !== newest.hash) return `AGREEMENT: another entry is taken as chosen at position ${newest.position}`;
    for (const write of transition.durable) {
      if (write.chosen) {
        if (chosen[write.position]?.hash !== write.entry?.hash)
          return `AGREEMENT: a wrong chosen record at position ${write.position}`;
      } else if (chosen[write.position - 1]?.hash !== write.baseHash && write.position > 1) {
        return `P13: the record at position ${write.position} names another base than the chosen entry`;
      }
    }
    for (const entry of chosen) {
      if (entry === undefined || entry.position === 0) continue;
      for (const operation of this.operationsIn(entry)) {
        const fate = fateOf(operation);
        if (fate === "not-applied" || fate === "failed") {
          return `NOT APPLIED (${fate}) became visible: operation ${operation} at position ${entry.position}`;
        }
      }
    }
    for (const reply of transition.replies) {
      const problem = this.#checkReply(reply, chosen, lowOf(reply.operation));
      if (problem !== null) return problem;
    }
    return null;
  }

  #checkReply({ operation, outcome }: Reply, chosen: Chosen, low: number): string | null {
    if (outcome.status === "refused" || outcome.status === "unknown") return null;
    const applied = chosen.find(
      (entry) => entry !== undefined && entry.position > 0 && this.operationsIn(entry).includes(operation),
    );
    if (outcome.status === "not-applied")
      return applied === undefined ? null : `NOT APPLIED, but operation ${operation} was`;
    if (outcome.status === "failed") return this.#checkFailure(operation, outcome, chosen, low);
    const { position } = outcome;
    if ("found" in outcome) {
      if (position < low)
        return `STALE READ: answered position ${position}, position ${low} was acknowledged before it began`;
      const entry = chosen[position];
      if (entry === undefined) return `READ of position ${position}, which is not chosen`;
      const same = outcome.found ? !entry.tombstone && text(entry.value) === text(outcome.value) : entry.tombstone;
      return same ? null : `READ of position ${position} returned something else than the entry there`;
    }
    if (applied?.position !== position) return `OK, but operation ${operation} was not applied at position ${position}`;
    return position > low
      ? null
      : `WRITE BEHIND AN ACKNOWLEDGED ONE: position ${position}, ${low} was acknowledged before it began`;
  }

  /** Checks that the condition fails on an entry that was the newest one at some time during the operation. */
  #checkFailure(
    operation: number,
    outcome: Extract<WriteOutcome, { status: "failed" }>,
    chosen: Chosen,
    low: number,
  ): string | null {
    const asked = this.#cache.operations[operation];
    const core = asked === undefined ? null : coreOperation(asked, operation);
    for (const entry of chosen.slice(low)) {
      if (entry === undefined || core === null) continue;
      const value = {
        text: entry.tombstone ? null : text(entry.value),
        version: entry.version,
        expiryMs: entry.expiryMs,
      };
      const version = entry.tombstone ? 0 : entry.version;
      if (modelEvaluate(core, value, 0).refusal === outcome.reason && version === outcome.version) return null;
    }
    return `FAILED (${outcome.reason}) on no entry from position ${low}: operation ${operation}`;
  }
}

/** The highest index that the reply acknowledges; 0 = none. */
export function acknowledgedIndex({ outcome }: Reply): number {
  return outcome.status === "ok" ? outcome.position : 0;
}
