/** The keys of a replica that may have a value, as its store lists and counts them (D33). They come without a namespace. */
import type { Key } from "../base/key.ts";

export interface StoredNames {
  /** By rising rank. */
  readonly keys: readonly Key[];
  /**
   * Three numbers for each key: its rank, a second, and the number of a kind. By its records, the key has a value of that
   * kind before that second. The second is 0 if only a read can tell.
   */
  readonly facts: ArrayLike<number>;
  /** The page has all wanted keys below this rank. */
  readonly next: number;
}

/** The first keys of a range, in its order. The ranks among its facts mean nothing. */
export interface StoredRange extends Omit<StoredNames, "next"> {
  /** Of each key's newest record. 0: only a read can tell. */
  readonly versions: ArrayLike<number>;
  /** The `low` of the rest of the range, or in reverse its `high`. Null: there is no rest. */
  readonly rest: string | null;
}

export interface StoredTally {
  /** The slots that have keys, rising. */
  readonly slots: ArrayLike<number>;
  /** Three numbers for each of them: its keys, the sum of their hashes, and its doubtful keys that `doubtful` lacks. */
  readonly tallies: ArrayLike<number>;
  /** Counted keys that may have no value. */
  readonly doubtful: readonly Key[];
}

export interface NameAccess {
  /**
   * Up to about `limit` keys from a rank on. `prefix` names at least a database. `slots` has a byte for each slot, which
   * is 0 if its keys are not wanted.
   */
  listNames(prefix: string, from: number, limit: number, slots?: ArrayBuffer): StoredNames;
  /** Up to `limit` keys from `low` to before `high`, in the order of names. Null until all names are indexed. */
  rangeNames(low: string, high: string, reverse: boolean, limit: number, slots?: ArrayBuffer): StoredRange | null;
  /** `database`: what its keys begin with. Null until `loadCache` has indexed all names. */
  tallyNames(database: string): StoredTally | null;
}
