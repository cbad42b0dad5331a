/**
 * Compares the index of slots with the records, now and then (M16). A stale index loses keys only if its replica then misses a
 * whole copy, during which nobody writes. This check needs neither.
 */
import { SLOTS } from "../../../../src/base/hash-slot.ts";
import { FIRST_PAGE } from "../../../../src/replica/moves/exchange.ts";
import { HeldKeys } from "../../../../src/replica/moves/held-keys.ts";
import { UNUSABLE_HASH } from "../../../../src/replica/moves/parts.ts";
import { SlotIndex } from "../../../../src/replica/moves/slot-index.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { World } from "../profile.ts";

type Checker = Pick<World, "random" | "count" | "report">;

const ALL_SLOTS = { first: 0, last: SLOTS - 1 };
/** At each step of an index. */
const CHANCE = 0.05;

/** The probes of a profile. Each step of an index reads its records, which shows whose they are. */
export function checkSlotIndexes(world: Checker): (() => () => void)[] {
  let records: HeldKeys | null = null;
  return [
    around(HeldKeys, "visit", (visit, all, self) => {
      records = self;
      visit(...all);
    }),
    around(SlotIndex, "step", (step, all, index) => {
      step(...all);
      if (records !== null && world.random.chance(CHANCE)) compare(world, index, records);
    }),
  ];
}

/** It makes the calls with which a source answers a query. */
function compare(world: Checker, index: SlotIndex, records: HeldKeys): void {
  if (!index.settle(ALL_SLOTS)) return;
  const listed = index.page(ALL_SLOTS, FIRST_PAGE, Infinity)?.keys ?? [];
  const names = listed.map(({ key }) => key);
  const held = records.of(names, "newest");
  // That load deletes the keys that a flush has outdated (E6).
  if (!index.settle(ALL_SLOTS)) return;
  world.count("indexed key", listed.length);
  const stale = listed.find(({ position, hash }, at) => {
    const record = held[at];
    return hash !== UNUSABLE_HASH && (record?.position !== position || record.hash !== hash);
  });
  if (stale !== undefined)
    world.report("replica", `an index of slots lists ${JSON.stringify(stale)} without its record`);
}
