/**
 * Prepares a history for the search in linearizability.ts. It separates the operations that must have a place in the
 * order from those that may have one. It also derives facts from the replies once for the whole key, so that the search
 * need not try them in each configuration.
 */
import { assert } from "../../../src/base/assert.ts";
import {
  safeInteger,
  type Call,
  type HistoryOperation,
  type KeyState,
  type Reply,
  VERSIONS_PER_POSITION,
} from "./history.ts";

/** An operation that must have a place in the order. */
export interface Required {
  readonly source: HistoryOperation;
  readonly call: Call;
  readonly start: number;
  readonly end: number;
  /** Undefined for an UNKNOWN write whose value was read. Such a write must change the key. */
  readonly reply: Reply | undefined;
  /** Latest time at which the operation takes effect. Candidates are tried in this order. */
  readonly due: number;
  /** The value of the key just before the operation, if the reply shows it. */
  readonly sees: string | undefined;
}

/** UNKNOWN writes that no reply distinguishes, by start. */
export interface Interchangeable {
  readonly call: Call;
  readonly sources: readonly HistoryOperation[];
}

export interface Problem {
  readonly required: readonly Required[];
  readonly optional: readonly Interchangeable[];
  /** Replies contain versions. Then every write matters, even if another one overwrites its value unread. */
  readonly versioned: boolean;
  /** Values that cannot return once they are gone. */
  readonly transient: ReadonlySet<string>;
  /** Rule 6 of the search applies to this key, except for numbers if `adds`. */
  readonly overwritesUnread: boolean;
  /** The history contains `add`. */
  readonly adds: boolean;
  /** An operation whose value was read before it started. Then no order exists. */
  readonly contradiction: HistoryOperation | null;
}

/** Replaces all values that were never read. No reply equals it. */
const UNREAD = "\u0000unread";

export function prepare(operations: readonly HistoryOperation[], initial: KeyState): Problem {
  const seen = firstReads(operations);
  const makers = countMakers(operations, initial);
  const adds = operations.some((operation) => operation.call.kind === "add");
  const required: Required[] = [];
  const classes = new Map<string, { call: Call; sources: HistoryOperation[] }>();
  let contradiction: HistoryOperation | null = null;
  for (const source of operations) {
    const { call, start, outcome } = source;
    if (outcome.status === "not-applied") continue;
    const value = "value" in call ? call.value : null;
    const computed = value !== null && adds && safeInteger(value) !== null;
    const seenAt = value === null ? undefined : seen.get(value);
    if (outcome.status === "replied") {
      assert(source.end >= start, "an operation ends after its start");
      required.push({
        source,
        call,
        start,
        end: source.end,
        reply: outcome.reply,
        due: seenAt ?? source.end,
        sees: seenBy(source),
      });
      continue;
    }
    if (call.kind === "read" || call.kind === "read-version") continue;
    if (value !== null && seenAt !== undefined && makers.get(value) === 1 && !computed) {
      if (seenAt < start) contradiction = source;
      required.push({ source, call, start, end: seenAt, reply: undefined, due: seenAt, sees: undefined });
      continue;
    }
    const shown = value === null || seenAt !== undefined || computed ? call : { ...call, value: UNREAD };
    const name = JSON.stringify(shown);
    const known = classes.get(name);
    if (known === undefined) classes.set(name, { call: shown, sources: [source] });
    else known.sources.push(source);
  }
  required.sort((a, b) => a.start - b.start);
  for (const { sources } of classes.values()) sources.sort((a, b) => a.start - b.start);
  const versioned = operations.some(({ call }) => call.kind === "read-version" || call.kind === "set-version");
  return {
    required,
    optional: [...classes.values()],
    versioned,
    transient: transientValues(operations, makers, seen, initial),
    overwritesUnread: !versioned && !operations.some(({ call }) => call.kind === "delete"),
    adds,
    contradiction,
  };
}

/** The value of the key just before an operation, if its reply shows it. For `add`, an absent key looks like 0. */
function seenBy({ call, outcome }: HistoryOperation): string | undefined {
  if (outcome.status !== "replied") return undefined;
  const { reply } = outcome;
  if (call.kind === "read" && typeof reply === "string") return reply;
  if (call.kind === "read-version" && typeof reply === "object" && reply !== null) return reply[1];
  if (call.kind === "add" && typeof reply === "number" && reply !== call.delta) return String(reply - call.delta);
  return undefined;
}

/** The time of the first answer that shows each value. */
function firstReads(operations: readonly HistoryOperation[]): Map<string, number> {
  const seen = new Map<string, number>();
  for (const operation of operations) {
    const value = seenBy(operation);
    if (value !== undefined) seen.set(value, Math.min(operation.end, seen.get(value) ?? Infinity));
  }
  return seen;
}

/**
 * The values that can never return once they are gone. Either only one operation writes the value. Or it results from
 * one such value, or from an absent key that is never deleted, by additions of one sign.
 */
function transientValues(
  operations: readonly HistoryOperation[],
  makers: ReadonlyMap<string, number>,
  seen: ReadonlyMap<string, number>,
  initial: KeyState,
): Set<string> {
  const deltas = operations.flatMap(({ call }) => (call.kind === "add" ? [call.delta] : []));
  const up = deltas.reduce((sum, delta) => sum + Math.max(0, delta), 0);
  const down = deltas.reduce((sum, delta) => sum + Math.min(0, delta), 0);
  const steady = up === 0 || down === 0;
  const fromNothing = initial.value === null || operations.some(({ call }) => call.kind === "delete");
  const nothingReturns = operations.some(({ call }) => call.kind === "delete");
  const bases = [...makers].map(([value, count]) => ({ number: safeInteger(value), count }));
  const transient = new Set<string>();
  for (const value of seen.keys()) {
    const number = safeInteger(value);
    if (number === null || deltas.length === 0) {
      if (makers.get(value) === 1) transient.add(value);
      continue;
    }
    let sources = 0;
    for (const base of bases) {
      if (base.number !== null && base.number + down <= number && number <= base.number + up) sources += base.count;
    }
    if (fromNothing && down <= number && number <= up) sources += nothingReturns ? 2 : 1;
    if (steady && sources === 1 && !deltas.includes(0)) transient.add(value);
  }
  return transient;
}

/** For each value, the number of operations that may have written it. The initial state counts as one. */
function countMakers(operations: readonly HistoryOperation[], initial: KeyState): Map<string, number> {
  const makers = new Map<string, number>();
  if (initial.value !== null) makers.set(initial.value, 1);
  for (const { call, outcome } of operations) {
    if (!("value" in call) || outcome.status === "not-applied") continue;
    makers.set(call.value, (makers.get(call.value) ?? 0) + 1);
  }
  return makers;
}

/**
 * The horizons at which the search tries to forget a key, lowest first. For each version in a call or reply, these are
 * the horizons from which the writes can reach that version, and the next higher one. Any other horizon leads only to
 * versions that no operation names. A lower horizon of this list, or no jump at all, then gives the same replies.
 */
export function horizonsToTry(operations: readonly HistoryOperation[]): number[] {
  const versions = new Set<number>();
  let writes = 0;
  for (const { call, outcome } of operations) {
    if (outcome.status === "not-applied") continue;
    if (call.kind !== "read" && call.kind !== "read-version") writes++;
    if (call.kind === "set-version") versions.add(call.version);
    const reply = outcome.status === "replied" ? outcome.reply : null;
    if (call.kind === "set-version" && typeof reply === "number") versions.add(reply);
    if (typeof reply === "object" && reply !== null) versions.add(reply[0]);
  }
  const horizons = new Set<number>();
  for (const version of versions) {
    const lowest = Math.max(1, Math.ceil((version - writes) / VERSIONS_PER_POSITION));
    const highest = Math.floor(version / VERSIONS_PER_POSITION) + 1;
    assert(Number.isSafeInteger(highest), "a version is within the range of integers");
    for (let horizon = lowest; horizon <= highest; horizon++) horizons.add(horizon);
  }
  return [...horizons].sort((a, b) => a - b);
}

/** The version of the key just before the operation, if the reply shows it, else Infinity. */
export function versionBefore({ call, reply }: Required): number {
  if (call.kind === "read-version" && reply !== undefined && reply !== null && typeof reply === "object")
    return reply[0];
  if (call.kind === "set-version" && typeof reply === "number") return reply - 1;
  return Infinity;
}
