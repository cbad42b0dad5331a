/**
 * The ledger compares the answers of clients with the chosen entries. An answer names the position of its entry. So two
 * checks cover most of linearizability:
 * - Order: an operation never has a lower position than one that was answered before it began.
 * - Effects: each entry results from the one below it and its own requests.
 *
 * The ledger evaluates operations with the value model, not with the code of the proposer. The search in linearizability.ts
 * does not use positions and checks the same answers independently.
 */
import { isUserKey, type Key } from "../../../src/base/key.ts";
import { type Entry, isAbsent, requestsOf } from "../../../src/paxos/entry.ts";
import type { AppliedRequest } from "../../../src/paxos/request-list.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import {
  KEEP_EXPIRY,
  type Operation,
  type ReadOutcome,
  type Result,
  type WriteOutcome,
} from "../../../src/values/operation.ts";
import { modelCertain, type ModelValue, resultText } from "../model/value-model.ts";
import type { KeyFacts, Oracle, Report } from "./oracle.ts";

/** One operation of one client, from its call to its answer. */
export interface ClientOperation {
  readonly id: number;
  readonly client: number;
  readonly key: Key;
  readonly replica: ReplicaId;
  /** Null: a read. */
  readonly operation: Operation | null;
  /** Highest position in any answer before the operation began. */
  readonly low: number;
  readonly startUs: number;
  outcome: WriteOutcome | ReadOutcome | "open" | "lost";
}

/** The range of the wall clocks, without those of a minority that can show any time. See test/verification/group/wall-clocks.ts. */
export interface WallClocks {
  latestWallMs(): number;
  earliestWallMs(): number;
  expiredWallMs(atUs: number): number;
}

type Acknowledged = ClientOperation & { readonly result: Result; readonly latestMs: number };

interface KeyLedger {
  acknowledged: number;
  /** Position of each applied request (P14). */
  readonly applied: Map<string, number>;
  /** Acknowledged writes by their version, with the latest time that a clock showed when they were answered. */
  readonly byVersion: Map<number, Acknowledged>;
  /** Number of writes with an unknown outcome. */
  unknown: number;
  /** Values of writes that were answered with NOT APPLIED. */
  readonly notApplied: Set<string>;
}

const decoder = new TextDecoder();

export class Ledger {
  readonly #report: Report;
  readonly #oracle: Oracle;
  readonly #clocks: WallClocks;
  readonly #keys = new Map<Key, KeyLedger>();
  /** False if the network reorders frames. TCP does not, so writes through one node keep their order (P15). */
  checksCallOrder = true;

  constructor(report: Report, oracle: Oracle, clocks: WallClocks) {
    this.#report = report;
    this.#oracle = oracle;
    this.#clocks = clocks;
  }

  #of(key: Key): KeyLedger {
    let ledger = this.#keys.get(key);
    if (ledger === undefined) {
      ledger = { acknowledged: 0, applied: new Map(), byVersion: new Map(), unknown: 0, notApplied: new Set() };
      this.#keys.set(key, ledger);
    }
    return ledger;
  }

  /** Highest position in any answer. */
  low(key: Key): number {
    return this.#keys.get(key)?.acknowledged ?? 0;
  }

  // ---- the chain of entries

  onChosen(facts: KeyFacts, position: number, hash: number): void {
    const entry = facts.entries.get(hash);
    const below = this.#oracle.below(facts, position);
    if (entry === undefined || below === null) return;
    const what = `position ${position} of ${JSON.stringify(facts.key.slice(1))}`;
    const requests = requestsOf(entry);
    this.#onceOnly(facts.key, requests, position, what);
    this.#windowIsWhole(entry, requests, below, what);
    const applied = requests.filter((request) => request.position === position && request.refusal === null);
    // An expired value raises the version by one more than the requests do.
    const expired = entry.version - below.version - applied.length;
    if (expired !== 0 && expired !== 1) this.#report("versions", `the version jumps at ${what}`);
    if (expired === 1 && (below.expiryMs === 0 || below.expiryMs > this.#clocks.latestWallMs())) {
      this.#report("expiry", `a value ended before its deadline at ${what}`);
    }
    const copies = applied.length === 0 && expired === 0;
    if (copies && (entry.tombstone !== below.tombstone || textOf(entry) !== textOf(below))) {
      this.#report("versions", `the value changed without a request at ${what}`);
    }
  }

  /** No request is applied twice (P14, P16). */
  #onceOnly(key: Key, requests: readonly AppliedRequest[], position: number, what: string): void {
    const { applied } = this.#of(key);
    for (const { id, position: at, refusal } of requests) {
      if (at !== position || refusal !== null) continue;
      const request = `${id.replica}.${id.incarnation}.${id.counter}`;
      const before = applied.get(request);
      if (before !== undefined) this.#report("exactly-once", `request ${request} of ${what} was applied at ${before}`);
      applied.set(request, position);
    }
  }

  /** The list of requests is complete from `coveredFrom` on (P14). */
  #windowIsWhole(entry: Entry, requests: readonly AppliedRequest[], below: Entry, what: string): void {
    if (isAbsent(below)) return;
    const carried = requests.filter(
      (request) => request.position < entry.position && request.position >= entry.coveredFrom,
    );
    const wanted = requestsOf(below).filter((request) => request.position >= entry.coveredFrom);
    const isWhole = below.coveredFrom <= entry.coveredFrom && carried.length === wanted.length;
    if (!isWhole) this.#report("window", `the list of requests is not complete at ${what}`);
  }

  /** If a node counts a deadline from too early a time, the value expires too early. */
  onNow(replica: ReplicaId, wallMs: number): void {
    const leastMs = this.#clocks.earliestWallMs();
    if (wallMs >= leastMs) return;
    const text = `n${replica + 1} counts deadlines from a time that is ${leastMs - wallMs} ms early`;
    this.#report("expiry", text);
  }

  // ---- answers

  onWriteAnswer(operation: ClientOperation, outcome: WriteOutcome): void {
    operation.outcome = outcome;
    const ledger = this.#of(operation.key);
    const what = describe(operation);
    switch (outcome.status) {
      case "unknown":
        ledger.unknown++;
        return;
      case "not-applied":
        if (operation.operation?.kind === "set") this.#neverApplied(ledger, decoder.decode(operation.operation.value));
        return;
      case "failed":
        return;
      case "ok": {
        const entry = this.#oracle.claimAnswered(operation.key, outcome.position);
        if (entry === null) {
          this.#report("majority", `${what} got OK at ${outcome.position}, where nothing is chosen durably`);
        }
        if (outcome.position <= operation.low) {
          const text = `${what} is at ${outcome.position}, but ${operation.low} was answered before it began`;
          this.#report("order", text);
        }
        if (ledger.byVersion.has(outcome.version)) this.#report("order", `${what} got the version of another write`);
        if (this.checksCallOrder) this.#inCallOrder(ledger, operation, outcome.version);
        const latestMs = this.#clocks.latestWallMs();
        ledger.byVersion.set(outcome.version, { ...operation, result: outcome.result, latestMs });
        ledger.acknowledged = Math.max(ledger.acknowledged, outcome.position);
      }
    }
  }

  /** Writes of a key through one node take effect in the order of their calls, as pipelines need it (P15, P16). */
  #inCallOrder({ byVersion }: KeyLedger, write: ClientOperation, version: number): void {
    for (const [otherVersion, other] of byVersion) {
      if (other.replica !== write.replica || other.id < write.id === otherVersion <= version) continue;
      this.#report("call-order", `${describe(write)} and ${describe(other)} took effect in the wrong order`);
      return;
    }
  }

  /** Only values that begin with "v" are unique. */
  #neverApplied(ledger: KeyLedger, text: string): void {
    if (text.startsWith("v")) ledger.notApplied.add(text);
  }

  onReadAnswer(operation: ClientOperation, outcome: ReadOutcome): void {
    operation.outcome = outcome;
    if (outcome.status !== "ok") return;
    const { position } = outcome;
    const what = describe(operation);
    if (position < operation.low) {
      this.#report("order", `${what} returned position ${position}, but ${operation.low} was answered before it began`);
    }
    const ledger = this.#of(operation.key);
    ledger.acknowledged = Math.max(ledger.acknowledged, position);
    if (position === 0) {
      if (outcome.found) this.#report("reads", `${what} returned a value that was never written`);
      return;
    }
    const entry = this.#oracle.claimAnswered(operation.key, position);
    if (entry === null && !outcome.found && position > 1) {
      this.#oracle.claimAbsent(what, this.#oracle.factsOf(operation.key), position);
      return;
    }
    if (entry === null) {
      this.#report("majority", `${what} returned position ${position}, where nothing is chosen durably`);
      return;
    }
    const returned = outcome.found ? decoder.decode(outcome.value) : "";
    const isEntry =
      outcome.found === !entry.tombstone &&
      (!outcome.found ||
        (returned === textOf(entry) && outcome.version === entry.version && outcome.expiryMs === entry.expiryMs));
    if (!isEntry) this.#report("reads", `${what} returned something else than the entry at ${position}`);
    const mustEnd = outcome.found && outcome.expiryMs > 0;
    if (mustEnd && outcome.expiryMs <= this.#clocks.expiredWallMs(operation.startUs)) {
      this.#report("expiry", `${what} returned a value that had expired on all nodes before the read began`);
    }
  }

  /** The client got no answer: the process died, or the client gave up. */
  onLost(operation: ClientOperation): void {
    operation.outcome = "lost";
    if (operation.operation !== null) this.#of(operation.key).unknown++;
  }

  // ---- at the end

  /** Checks that each entry results from the one below it and its own requests. */
  checkEffects(): void {
    for (const facts of this.#oracle.keys()) {
      if (!isUserKey(facts.key)) continue; // no client writes it
      const ledger = this.#of(facts.key);
      let unmatched = 0;
      for (let position = 1; position <= facts.highest; position++) {
        const entry = this.#oracle.chosenAt(facts.key, position);
        const below = this.#oracle.below(facts, position);
        if (entry !== null && below !== null) unmatched += this.#checkEntry(facts.key, ledger, below, entry);
      }
      if (unmatched > ledger.unknown) {
        const text = `${unmatched} writes of ${JSON.stringify(facts.key.slice(1))} took effect without an OK, but only ${ledger.unknown} are UNKNOWN`;
        this.#report("not-applied", text);
      }
    }
  }

  /** Returns the number of requests in the entry that were not acknowledged. */
  #checkEntry(key: Key, ledger: KeyLedger, below: Entry, entry: Entry): number {
    const what = `position ${entry.position} of ${JSON.stringify(key.slice(1))}`;
    if (!entry.tombstone && ledger.notApplied.has(textOf(entry))) {
      this.#report("not-applied", `a write that got NOT APPLIED is at ${what}`);
    }
    const applied = requestsOf(entry).filter(
      (request) => request.position === entry.position && request.refusal === null,
    );
    let version = entry.version - applied.length;
    let value: ModelValue | null = version > below.version ? absentAt(version) : valueOf(below);
    let unmatched = 0;
    for (const request of applied) {
      version++;
      if (request.version !== version) this.#report("versions", `versions do not rise by one at ${what}`);
      const write = ledger.byVersion.get(version);
      const operation = write?.operation ?? null;
      if (write === undefined || operation === null) {
        unmatched++;
        value = null;
        continue;
      }
      if (value === null) {
        value = afterUnknown(operation, version, write.latestMs);
        continue;
      }
      const expected = modelCertain(operation, value, write.latestMs);
      value = expected?.next ?? null;
      if (expected !== null && (expected.refusal !== null || expected.result !== resultText(operation, write.result))) {
        this.#report("effects", `${describe(write)} got a wrong result at ${what}`);
      }
    }
    if (value !== null && applied.length > 0 && !isSame(value, valueOf(entry))) {
      this.#report("effects", `the value does not result from the one below and its requests, at ${what}`);
    }
    return unmatched;
  }
}

function absentAt(version: number): ModelValue {
  return { text: null, version, expiryMs: 0 };
}

function textOf(entry: Entry): string {
  return decoder.decode(entry.value);
}

function valueOf(entry: Entry): ModelValue {
  const { tombstone, version, expiryMs } = entry;
  return tombstone ? absentAt(version) : { text: textOf(entry), version, expiryMs };
}

function isSame(a: ModelValue, b: ModelValue): boolean {
  return a.text === b.text && a.expiryMs === b.expiryMs;
}

/** The value after an applied operation, if it does not depend on the value before. */
function afterUnknown(operation: Operation, version: number, latestMs: number): ModelValue | null {
  if (operation.kind === "delete" || operation.kind === "remove") return absentAt(version);
  if (operation.kind !== "set" || operation.expiryMs === KEEP_EXPIRY) return null;
  return modelCertain({ ...operation, condition: { kind: "none" } }, absentAt(version - 1), latestMs)?.next ?? null;
}

export function describe({ client, id, key, operation, replica }: ClientOperation): string {
  const what = operation === null ? "read" : operation.kind;
  return `client ${client}'s ${what} (#${id}) of ${JSON.stringify(key.slice(1))} through n${replica + 1}`;
}
