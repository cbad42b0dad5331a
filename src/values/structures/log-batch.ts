/** The appends of a batch: their form as words, and whether their request ids make the batch a repetition (A1 to A4). */
import type { Key } from "../../base/key.ts";
import type { Keyspace } from "../keyspace.ts";
import { type Append, circumstancesOf, logOf } from "./log.ts";
import { PAGE_MISS } from "./tree.ts";

/**
 * "reused" and "forgotten": see `Appended`. "partial": the logs know only some of the ids. "displaced": an earlier operation of
 * the batch has deleted the log, so the entry misses its expected index.
 */
export type AppendRefusal = "reused" | "forgotten" | "partial" | "displaced";

export class RefusedAppend extends Error {
  readonly reason: AppendRefusal;

  constructor(reason: AppendRefusal) {
    super(reason);
    this.reason = reason;
  }
}

/** An empty word stands for an option that is not given. */
export function wordsOfAppend({ entry, requestId, after, expectedIndex, maxLength }: Append): string[] {
  return [entry, requestId ?? "", String(after ?? ""), String(expectedIndex ?? ""), String(maxLength ?? "")];
}

export function appendOf([entry = "", requestId, after, expectedIndex, maxLength]: readonly string[]): Append {
  return {
    entry,
    requestId: requestId || undefined,
    after: after ? Number(after) : undefined,
    expectedIndex: expectedIndex ? Number(expectedIndex) : undefined,
    maxLength: maxLength ? Number(maxLength) : undefined,
  };
}

/** An append with a request id, without its entry. */
export type Request = readonly [key: Key, append: Omit<Append, "entry">];

/** The log that knows a request id, and the index of its entry. "forgotten": see `Appended`. */
export type EarlierTry = readonly [key: Key, index: number | "forgotten"];

/** One known id is enough, and the entries do not count: a transaction may compute others when it sees its first commit (A5). */
export function findEarlierTry(requests: readonly Request[], keyspace: Keyspace): EarlierTry | null {
  let forgotten: EarlierTry | null = null;
  for (const [key, append] of requests) {
    try {
      const index = keyspace.kindOf(key) === "log" ? logOf(keyspace, key).earlierTry(append) : null;
      if (typeof index === "number") return [key, index];
      if (index !== null) forgotten ??= [key, index];
    } catch (error) {
      if (error !== PAGE_MISS) throw error; // otherwise the run is void, and continues to find its other pages (C8)
    }
  }
  return forgotten;
}

/** What shows that the logs have lost no id of a batch since its first try that may be applied (A4). */
export interface Proof {
  /** The time of the cluster before that try. */
  readonly sinceMs: number;
  /** From an answer before that try. */
  readonly epochs?: readonly string[] | undefined;
}

/** The batch has written nothing, because its proof is not enough. It has the epoch of the log for each request id. */
export interface Unproven {
  readonly epochs: readonly string[];
}

/** For each write, its index or its sum. Null: it has none, or was skipped. */
export interface BatchNumbers {
  readonly numbers: readonly (string | null)[];
}

/**
 * Judges the appends among `writes` by the logs before the batch, and changes nothing. For a repetition, it returns the first index
 * of each write that has a request id. `misplaced`: an entry of that log would miss its expected index. Throws RefusedAppend.
 */
export function recallAppends(
  writes: readonly (readonly [type: string, key: Key, words: readonly string[]])[],
  proof: Proof | undefined,
  keyspace: Keyspace,
  onThrown: (key: Key) => void,
): BatchNumbers | Unproven | "new" | { readonly misplaced: Key } {
  const lasts = new Map<Key, number>();
  const keysOfNew: Key[] = [];
  let numbers: (string | null)[] | null = null;
  let misplaced: Key | null = null;
  let hasMissed = false;
  for (const [at, [type, key, words]] of writes.entries()) {
    if (type !== "logs.append") continue;
    try {
      const append = appendOf(words);
      const log = logOf(keyspace, key);
      const index = (lasts.get(key) ?? log.head.last) + 1;
      lasts.set(key, index);
      if (index !== (append.expectedIndex ?? index)) misplaced ??= key;
      const earlier = log.recall(append);
      if (typeof earlier === "string") throw new RefusedAppend(earlier);
      if (earlier !== null) (numbers ??= writes.map(() => null))[at] = String(earlier);
      else if (append.requestId !== undefined) keysOfNew.push(key);
    } catch (error) {
      if (error !== PAGE_MISS) {
        onThrown(key);
        throw error;
      }
      hasMissed = true;
    }
  }
  // The run is void. Most requests are new, so the writes run, and the next run has their pages too (C8).
  if (hasMissed) return "new";
  if (numbers === null) return unproven(keysOfNew, proof, keyspace) ?? (misplaced === null ? "new" : { misplaced });
  if (keysOfNew[0] === undefined) return { numbers };
  onThrown(keysOfNew[0]);
  throw new RefusedAppend("partial");
}

function unproven(keys: readonly Key[], proof: Proof | undefined, keyspace: Keyspace): Unproven | null {
  if (proof === undefined) return null;
  // An absent key that keeps its stamp has had no log meanwhile (C1).
  const epochOf = (key: Key): string => logOf(keyspace, key).epoch ?? String(keyspace.stampOf(key));
  const isProven = (key: Key, at: number): boolean =>
    logOf(keyspace, key).knowsAllSince(proof.sinceMs, circumstancesOf(keyspace, key)) ||
    epochOf(key) === proof.epochs?.[at];
  return keys.every(isProven) ? null : { epochs: keys.map(epochOf) };
}
