/** A change of the number of keys that the store does not show yet. */
import type { Key } from "../../base/key.ts";

/** What the record of a joint commit will add to the counts when it is durable: -1, 0 or 1. It counts at once (T11). */
export interface CountChange {
  readonly key: Key;
  readonly live: number;
  readonly expiring: number;
}
