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
export function wordsOfAppend({ entry, requestId, after, expectedIndex }: Append): string[] {
  return [entry, requestId ?? "", String(after ?? ""), String(expectedIndex ?? "")];
}

export function appendOf([entry = "", requestId, after, expectedIndex]: readonly string[]): Append {
  return {
    entry,
    requestId: requestId || undefined,
    after: after ? Number(after) : undefined,
    expectedIndex: expectedIndex ? Number(expectedIndex) : undefined,
  };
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
 * of each write that has a request id. "conflict": an entry would miss its expected index. Throws RefusedAppend.
 */
export function recallAppends(
  writes: readonly (readonly [type: string, key: Key, words: readonly string[]])[],
  proof: Proof | undefined,
  keyspace: Keyspace,
  onThrown: (key: Key) => void,
): BatchNumbers | Unproven | "new" | "conflict" {
  const lasts = new Map<Key, number>();
  const keysOfNew: Key[] = [];
  let numbers: (string | null)[] | null = null;
  let hasConflict = false;
  let hasMissed = false;
  for (const [at, [type, key, words]] of writes.entries()) {
    if (type !== "logs.append") continue;
    try {
      const append = appendOf(words);
      const log = logOf(keyspace, key);
      const index = (lasts.get(key) ?? log.head.last) + 1;
      lasts.set(key, index);
      hasConflict ||= index !== (append.expectedIndex ?? index);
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
  if (numbers === null) return unproven(keysOfNew, proof, keyspace) ?? (hasConflict ? "conflict" : "new");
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
