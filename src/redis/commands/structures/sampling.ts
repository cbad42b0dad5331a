/** Random elements of a structure. They are drawn by rank, so all are equally likely and only their pages are read. */
import type { Keyspace } from "../../../values/keyspace.ts";
import { type Ranked, readEach } from "../../../values/structures/elements.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import type { DataType } from "./data-types.ts";
import { type Pair, writeItem, writePairs } from "./shapes.ts";
import { command, refuse } from "../../plans/words.ts";
import { checkElements, SMALLER_COUNT } from "../../plans/work-limits.ts";

/** One descent costs about as much as reading this many elements in sequence. */
const DESCENT_COST = 16;

/** The first `count` steps of a Fisher-Yates shuffle that stores only the ranks that it has moved. */
function distinctRanks(size: number, count: number, keyspace: Keyspace): number[] {
  const moved = new Map<number, number>();
  return Array.from({ length: count }, (_, step) => {
    const at = step + Math.floor(keyspace.random() * (size - step));
    const rank = moved.get(at) ?? at;
    moved.set(at, moved.get(step) ?? step);
    return rank;
  });
}

/** Up to `count` different items. With a negative count, exactly that many, and they may repeat. */
export function sample<Item>(all: Ranked<Item>, count: number, keyspace: Keyspace): Item[] {
  const { size } = all;
  if (size === 0) return [];
  const length = count < 0 ? -count : Math.min(count, size);
  checkElements(length, SMALLER_COUNT);
  keyspace.spend(length);
  const ranks =
    count < 0
      ? Array.from({ length }, () => Math.floor(keyspace.random() * size))
      : distinctRanks(size, length, keyspace);
  if (length < DESCENT_COST || length * DESCENT_COST < size)
    return readEach(ranks, (rank) => all.range(rank, rank + 1)).flat();
  const items = all.range(0, size);
  return ranks.map((rank) => items[rank]).filter((item) => item !== undefined);
}

/** HRANDFIELD and ZRANDMEMBER: key [count [option]]. */
export function randomPairs(type: DataType<Ranked<Pair>>, option: string): DataHandler {
  return command((words) => {
    const count = words.length > 2 ? words.negatable(2) : null;
    const withValues = words.endsWith(3, option);
    if (withValues && Math.abs(count ?? 0) >= 2 ** 62) refuse("ERR value is out of range");
    return type.plan(words, (all, out, _notify, keyspace) => {
      const pairs = sample(all, count ?? 1, keyspace);
      if (count === null) writeItem(out, pairs[0]?.[0]);
      else writePairs(out, pairs, withValues);
    });
  });
}
