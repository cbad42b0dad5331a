/** A step of `deletePrefix` at its node: it deletes the keys of one request, in batches that each lie in one group. */
import type { Key } from "../../../base/key.ts";
import { PlogError, type PlogErrorCode } from "../../../base/plog-error.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { tokenAt } from "../../../values/lock-value.ts";
import type { HeldFence } from "../../calls/backend.ts";
import { allWrites } from "../../calls/delete-prefix.ts";
import type { ExecutorCalls } from "../calls.ts";
import type { SingleKeys } from "../single-keys.ts";

/** A batch loads its values. So the first one is small, and shows how many fit into the next one. */
const BATCH_KEYS = { least: 16, most: 1024 } as const;
/** An intent writes the old value again, which a single deletion does not. */
const MOST_BATCH_BYTES = 1 << 20;
/** A single deletion needs no space, no claim, and no readable value. */
const OF_BATCHES: readonly PlogErrorCode[] = ["TOO_LARGE", "DISKFULL", "OOM", "CORRUPT", "BUSY"];

export class Deletion {
  readonly #calls: ExecutorCalls;
  readonly #single: SingleKeys;
  readonly #fence: HeldFence | null;
  #count = 0;
  #isFenced = false;
  #batchKeys: number = BATCH_KEYS.least;

  constructor(calls: ExecutorCalls, single: SingleKeys, fence: HeldFence | null) {
    this.#calls = calls;
    this.#single = single;
    this.#fence = fence;
  }

  /** Returns how many of the keys existed. Null: the fence has stopped it. An error after the first deletion has an unknown outcome. */
  async run(keys: readonly Key[]): Promise<number | null> {
    try {
      const left = await this.#inBatches(keys);
      // Without keys, only the fence is checked.
      if (keys.length === 0) await this.#batch([]);
      await this.#oneByOne(left);
      return this.#isFenced ? null : this.#count;
    } catch (error) {
      throw this.#count > 0 && error instanceof PlogError ? new PlogError(error.code, error.message, "unknown") : error;
    }
  }

  /** Returns the keys that must be deleted one by one. */
  async #inBatches(keys: readonly Key[]): Promise<readonly Key[]> {
    const groups = await this.#calls.ask<Key[][]>(({ commits }, done) =>
      done([...Map.groupBy(keys, (key) => commits.groupOf(key)).values()]),
    );
    for (const group of groups) {
      while (group.length > 0) {
        const size = this.#batchKeys;
        const isDone = await this.#batch(group.slice(0, size)).catch((error: unknown) => {
          if (error instanceof PlogError && error.outcome !== "unknown" && OF_BATCHES.includes(error.code))
            return false;
          throw error;
        });
        if (this.#isFenced) return [];
        if (!isDone) return groups.flat();
        group.splice(0, size);
      }
    }
    return [];
  }

  async #oneByOne(keys: readonly Key[]): Promise<void> {
    if (this.#fence !== null) {
      // Calls that wait together for the key of the fence would form one batch again.
      for (const key of keys) if (!this.#isFenced) await this.#batch([key]);
      return;
    }
    const remove = async (key: Key): Promise<void> => {
      if ((await this.#single.write(key, { kind: "delete" })).status === "ok") this.#count++;
    };
    await allWrites(keys.map(remove));
  }

  /** False: the values are too large for one batch, and nothing was deleted. */
  async #batch(keys: readonly Key[]): Promise<boolean> {
    const fence = this.#fence;
    let bytes = 0;
    const run = (keyspace: Keyspace): number | "fenced" | "large" => {
      if (fence !== null && tokenAt(keyspace, fence.key) !== fence.token) return "fenced";
      const bytesOf = (key: Key): number =>
        keyspace.kindOf(key) === "string" ? (keyspace.parts(key).plain?.length ?? 0) : 0;
      bytes = keys.reduce((sum, key) => sum + bytesOf(key), 0);
      if (keys.length > 1 && bytes > MOST_BATCH_BYTES) return "large";
      return keys.filter((key) => keyspace.delete(key)).length;
    };
    const result = await this.#calls.run({ keys: fence === null ? keys : [...keys, fence.key], access: "write", run });
    const fitting = Math.floor((keys.length * MOST_BATCH_BYTES) / (2 * bytes + 1));
    this.#batchKeys = Math.max(BATCH_KEYS.least, Math.min(BATCH_KEYS.most, fitting));
    if (result === "fenced") this.#isFenced = true;
    else if (result !== "large") this.#count += result;
    return result !== "large";
  }
}
