/** The caller's side of `deletePrefix`: it lists some pages, and nodes delete their keys. So it outlives the node that a client uses. */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { isOptions } from "../../config/known-options.ts";
import { RANKS } from "../../values/key-lists.ts";
import { checkOptions, invalid, keyOf } from "./arguments.ts";
import { commandOfOperation, type Fence } from "./batch.ts";
import type { Pages } from "./keys.ts";
import type { Ask, Backend, HeldFence } from "./backend.ts";

/** A node begins each request with a small batch, so a step takes pages until it has this many keys, or names of this size. */
const STEP = { keys: 4000, bytes: 256 << 10 } as const;

export interface DeletePrefixOptions {
  /** The `fence` of a lock. Each key is deleted only while the lock is held with its token. The key of the lock itself stays. */
  readonly fence?: Fence;
}

export function fenceIn(options: DeletePrefixOptions): HeldFence | null {
  checkOptions("deletePrefix", options, { fence: true });
  if (!("fence" in options)) return null;
  // An undefined one comes from a lock that was not taken, or not awaited. It must not remove the protection.
  const { fence } = options;
  if (!isOptions(fence) || fence.type !== "fence")
    throw new TypeError("`fence` is that of a lock: { fence: lock.fence }");
  commandOfOperation(fence); // it refuses unknown fields
  if (!Number.isSafeInteger(fence.token) || fence.token < 1) throw invalid("a token is a whole number from 1");
  return { key: keyOf(fence.key), token: fence.token };
}

/** The keys of the pages, a few thousand at a time. Only the last step can be empty. */
async function* stepsOf(pages: Pages): AsyncGenerator<readonly Key[]> {
  for (let cursor = 0; cursor !== RANKS;) {
    const step: Key[] = [];
    for (let bytes = 0; cursor !== RANKS && step.length < STEP.keys && bytes < STEP.bytes;) {
      const { keys, next } = await pages(cursor);
      for (const key of keys) bytes += key.length;
      step.push(...keys);
      cursor = next;
    }
    yield step;
  }
}

/** Counts the keys that existed. Null: the fence has stopped it. An error after the first deletion leaves the outcome unknown. */
export async function deleteAll(
  pages: Pages,
  ask: Ask,
  router: Pick<Backend, "splitByNodes">,
  fence: HeldFence | null,
): Promise<number | null> {
  let count = 0;
  /** False: the fence has stopped it. */
  const deleteKeys = async (keys: readonly Key[]): Promise<boolean> => {
    const deleted = await ask("deleteKeys", keys, fence);
    count += deleted ?? 0;
    return deleted !== null;
  };
  try {
    for await (const step of stepsOf(pages)) {
      const keys = step.filter((key) => key !== fence?.key);
      if (keys.length > 0) {
        for (const part of router.splitByNodes(keys)) if (!(await deleteKeys(part))) return null;
      } else if (fence !== null && !(await deleteKeys([]))) return null;
    }
    return count;
  } catch (error) {
    if (!(error instanceof PlogError)) throw error;
    const outcome = count > 0 || error.outcome === "unknown" ? "unknown" : "not-applied";
    const text = `deletePrefix has stopped after ${outcome === "unknown" ? `at least ${count}` : 0} keys: ${error.message}`;
    throw new PlogError(error.code, text, outcome, error);
  }
}

/** Waits for all of them. Of their errors, it prefers one with an unknown outcome. */
export async function allWrites(writes: readonly Promise<unknown>[]): Promise<void> {
  const results = await Promise.allSettled(writes);
  const errors = results.flatMap((result): unknown => (result.status === "rejected" ? result.reason : []));
  if (errors.length > 0)
    throw errors.find((error) => error instanceof PlogError && error.outcome === "unknown") ?? errors[0];
}
