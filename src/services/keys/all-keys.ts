/** KEYS outside of a call: all matching keys as they were at one moment (L11). */
import { slotOfName } from "../../base/hash-slot.ts";
import type { Key } from "../../base/key.ts";
import type { Task } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import { hasSlot, type Slots } from "../../replica/group-names.ts";
import type { KeyFilter } from "../../values/key-lists.ts";
import type { ClusterKeys } from "./cluster-keys.ts";
import type { Flush } from "./flush.ts";

const MOST_TRIES = 3;
const CHANGING: ListProblem = {
  code: "BUSY",
  message: "too many matching keys have changed meanwhile; use SCAN, or a pattern with a longer fixed start",
};

export interface AllKeysParts {
  readonly clusterKeys: ClusterKeys;
  readonly flush: Flush;
}

/** Returns the keys in pages. "too large": `sizeOf` of them adds up to more than `most`. */
export function* allKeys(
  { clusterKeys, flush }: AllKeysParts,
  filter: KeyFilter,
  slots: Slots,
  limit: { readonly most: number; sizeOf(key: Key): number },
): Task<(readonly Key[])[] | ListProblem | "too large"> {
  for (let tries = 0; tries < MOST_TRIES; tries++) {
    const [watch, pages] = [clusterKeys.watch(), [] as (readonly Key[])[]];
    let size = 0;
    const add = ({ keys }: { readonly keys: readonly Key[] }): boolean => {
      pages.push(keys);
      for (const key of keys) size += limit.sizeOf(key);
      return size <= limit.most;
    };
    let resume = (): void => undefined;
    function* pause(): Task<void> {
      resume = (yield* flush.pause([filter.database])) ?? resume;
    }
    const problem = yield* clusterKeys.walk({ ...filter, notedFor: watch.name }, 0, add, slots);
    const isWhole = problem === null && size <= limit.most;
    const found = isWhole ? yield* watch.corrections(filter, pause()) : problem;
    resume();
    clusterKeys.unwatch(watch);
    if (size > limit.most) return "too large";
    if (found === null) continue;
    if ("code" in found) return found;
    const present = [...found].flatMap(([key, isListed]) => (isListed && hasSlot(slots, slotOfName(key)) ? key : []));
    return found.size === 0 ? pages : [...pages.map((keys) => keys.filter((key) => !found.has(key))), present];
  }
  return CHANGING;
}
