/** Reads what this replica holds of single keys, for replicas that copy or compare slots. */
import type { Key } from "../../base/key.ts";
import { heldState } from "../../codec/key-records.ts";
import type { Context } from "../../paxos/context.ts";
import { newestRecord, visitLoaded } from "../../storage/loaded-key.ts";
import type { LoadedKey, Store } from "../../storage/store.ts";
import type { HashRanges } from "../gate/ranges.ts";
import { newestOf, rangeOfBucket } from "../gate/survey.ts";
import type { HeldKey } from "./exchange.ts";
import { type RecordReader, UNUSABLE_HASH, type Wanted } from "./parts.ts";

export class HeldKeys implements RecordReader {
  readonly #store: Store;
  readonly #context: Context;
  readonly #ranges: HashRanges;

  constructor(store: Store, context: Context, ranges: HashRanges) {
    this.#store = store;
    this.#context = context;
    this.#ranges = ranges;
  }

  visit(keys: readonly Key[], each: (key: Key, records: LoadedKey, at: number) => void): void {
    visitLoaded(this.#store, keys, each);
  }

  stateOf(key: Key, records: LoadedKey, wanted: Wanted): HeldKey | null {
    if (records.corrupt) return { key, position: 1, hash: UNUSABLE_HASH };
    if (records.slots === 0) return null;
    const { position, header } = newestRecord(records);
    return this.stateIn(key, position, header, wanted, () => {
      return this.#ranges.absentAs(key, rangeOfBucket(records.bucket)).position;
    });
  }

  stateIn(key: Key, top: number, header: Uint8Array, wanted: Wanted, horizon: () => number): HeldKey | null {
    const held = heldState(top, header, this.#context, horizon);
    if (held === null || held.learner || !held.votes) return { key, position: top, hash: UNUSABLE_HASH };
    if (held.chosenPosition > top) return null; // a leftover record from before the key was collected
    const { position, hash } =
      wanted === "newest" ? newestOf(held) : { position: held.chosenPosition, hash: held.chosenHash };
    return hash === 0 ? null : { key, position, hash };
  }

  of(keys: readonly Key[], wanted: Wanted): (HeldKey | null)[] {
    const found: (HeldKey | null)[] = [];
    this.visit(keys, (key, records) => found.push(this.stateOf(key, records, wanted)));
    return found;
  }
}
