/** A step of `deletePrefix` at its node: it deletes the keys of one request, in batches that each lie in one group (L13). */
import type { Key } from "../../../base/key.ts";
import { PlogError, type PlogErrorCode } from "../../../base/plog-error.ts";
import type { BlindDeletion, Condition } from "../../../executor/blind-deletions.ts";
import type { Commits } from "../../../executor/transactions/commits.ts";
import { sleep } from "../../../services/common/timers.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { decodeLock, tokenAt } from "../../../values/lock-value.ts";
import type { HeldFence } from "../../calls/backend.ts";
import { allWrites } from "../../calls/delete-prefix.ts";
import type { ExecutorCalls } from "../calls.ts";
import type { SingleKeys } from "../single-keys.ts";

/** A run loads its values. So the first one is small, and shows how many fit into the next one. */
const BATCH_KEYS = { first: 16, most: 1024 } as const;
/** An intent writes the old value again, which a single deletion does not. */
const MOST_RUN_BYTES = 1 << 20;
/** The key of a fence can be renewed, or have the intent of another commit. That ends within these times. */
const PAUSES_MS = [0, 50, 200] as const;
/** A single deletion needs no space, no claim, and no readable value. */
const OF_BATCHES: readonly PlogErrorCode[] = ["TOO_LARGE", "DISKFULL", "OOM", "CORRUPT", "BUSY"];
const DIED: BlindDeletion = { status: "unknown", message: "the node died before it answered" };

export class Deletion {
  readonly #calls: ExecutorCalls;
  readonly #single: SingleKeys;
  readonly #fence: HeldFence | null;
  #count = 0;
  #isFenced = false;
  #isPatient = true;
  #runKeys: number = BATCH_KEYS.first;

  constructor(calls: ExecutorCalls, single: SingleKeys, fence: HeldFence | null) {
    this.#calls = calls;
    this.#single = single;
    this.#fence = fence;
  }

  /** Returns how many of the keys existed. Null: the fence has stopped it. An error after the first deletion has an unknown outcome. */
  async run(keys: readonly Key[]): Promise<number | null> {
    try {
      const batches = await this.#calls.ask<Key[][]>(({ commits }, done) => done(this.#batchesOf(keys, commits)));
      // Without keys, only the fence is checked.
      if (batches.length === 0) await this.#inRun([]);
      for (const batch of batches) if (!this.#isFenced) await this.#delete(batch);
      return this.#isFenced ? null : this.#count;
    } catch (error) {
      throw this.#count > 0 && error instanceof PlogError ? new PlogError(error.code, error.message, "unknown") : error;
    }
  }

  /** A commit with other groups has a limit on its names, so long ones make smaller batches. */
  #batchesOf(keys: readonly Key[], commits: Commits): Key[][] {
    const checked = this.#fence === null ? [] : [this.#fence.key];
    const fits = (batch: readonly Key[]): boolean => commits.jointGroupsOf([...batch, ...checked], Infinity) !== null;
    const split = (batch: Key[]): Key[][] => {
      if (batch.length <= BATCH_KEYS.most && (fits(batch) || !fits(batch.slice(0, 2)))) return [batch];
      const half = Math.ceil(batch.length / 2);
      return [...split(batch.slice(0, half)), ...split(batch.slice(half))];
    };
    const distinct = new Set(keys).difference(new Set(checked));
    return [...Map.groupBy(distinct, (key) => commits.groupOf(key)).values()].flatMap(split);
  }

  async #delete(keys: readonly Key[]): Promise<void> {
    let left = keys;
    while (left.length > 0 && !this.#isFenced) {
      const blind = await this.#patiently(left);
      if (blind.status === "unknown") throw new PlogError("UNKNOWN", blind.message, "unknown");
      if (blind.status === "ok") {
        this.#count += blind.deleted;
        return this.#oneByOne(await this.#inRuns(blind.structures));
      }
      if (this.#fence === null) return this.#oneByOne(left);
      // Most reasons to decline pass, so only a part is loaded before the next try.
      const part = left.slice(0, this.#runKeys);
      left = left.slice(part.length);
      await this.#oneByOne(await this.#inRuns(part));
    }
  }

  /** With a fence, the alternative reads all values, so it pays to wait. After one wait without effect, a request waits no more. */
  async #patiently(keys: readonly Key[]): Promise<BlindDeletion> {
    let blind = await this.#blindly(keys);
    for (const pauseMs of this.#fence !== null && this.#isPatient ? PAUSES_MS : []) {
      if (blind.status !== "hindered") break;
      await sleep(this.#calls.host.clock, pauseMs);
      blind = await this.#blindly(keys);
    }
    this.#isPatient = blind.status !== "hindered";
    return blind;
  }

  #blindly(keys: readonly Key[]): Promise<BlindDeletion> {
    const { admit, enqueue, reach } = this.#calls.host;
    const condition = this.#fence && conditionOf(this.#fence);
    const begin = (): Promise<BlindDeletion> =>
      new Promise((resolve) =>
        reach<BlindDeletion>(
          ({ executor }, done) => executor.deleteBlindly(keys, condition, done),
          (result) => resolve(result === "down" ? { status: "declined" } : result === "died" ? DIED : result),
        ),
      );
    const used = condition === null ? keys : [...keys, condition.key];
    return admit("write", () => enqueue({ access: "write", keys: used }, begin));
  }

  /** Returns the keys that must be deleted one by one. */
  async #inRuns(keys: readonly Key[]): Promise<readonly Key[]> {
    let left = keys;
    try {
      while (left.length > 0 && !this.#isFenced) left = left.slice(await this.#inRun(left.slice(0, this.#runKeys)));
    } catch (error) {
      if (!(error instanceof PlogError && error.outcome !== "unknown" && OF_BATCHES.includes(error.code))) throw error;
    }
    return left;
  }

  async #oneByOne(keys: readonly Key[]): Promise<void> {
    if (this.#fence !== null) {
      // Calls that wait together for the key of the fence would form one batch again.
      for (const key of keys) if (!this.#isFenced) await this.#inRun([key]);
      return;
    }
    const remove = async (key: Key): Promise<void> => {
      if ((await this.#single.write(key, { kind: "delete" })).status === "ok") this.#count++;
    };
    await allWrites(keys.map(remove));
  }

  /** Returns how many keys are done: all, or none if their values are too large for one run. Then the next run is smaller. */
  async #inRun(keys: readonly Key[]): Promise<number> {
    const fence = this.#fence;
    let bytes = 0;
    const run = (keyspace: Keyspace): number | "fenced" | "large" => {
      if (fence !== null && tokenAt(keyspace, fence.key) !== fence.token) return "fenced";
      const bytesOf = (key: Key): number =>
        keyspace.kindOf(key) === "string" ? (keyspace.parts(key).plain?.length ?? 0) : 0;
      bytes = keys.reduce((sum, key) => sum + bytesOf(key), 0);
      if (keys.length > 1 && bytes > MOST_RUN_BYTES) return "large";
      return keys.filter((key) => keyspace.delete(key)).length;
    };
    const result = await this.#calls.run({ keys: fence === null ? keys : [...keys, fence.key], access: "write", run });
    const fitting = Math.floor((keys.length * MOST_RUN_BYTES) / (2 * bytes + 1));
    this.#runKeys = Math.max(1, Math.min(BATCH_KEYS.most, fitting));
    if (result === "fenced") this.#isFenced = true;
    else if (result !== "large") this.#count += result;
    return typeof result === "number" ? keys.length : 0;
  }
}

function conditionOf({ key, token }: HeldFence): Condition {
  return { key, holds: (content) => content?.kind === "string" && decodeLock(content.value)?.token === token };
}
