/** Goal: a small new store takes the horizons of an old cluster, in which every hash range was collected (F14). Method: the real engine. */
import { expect, it } from "vitest";
import { HASH_RANGES } from "../../../src/codec/collection.ts";
import { setHorizon } from "../../../src/replica/gate/hash-range.ts";
import { HashRanges } from "../../../src/replica/gate/ranges.ts";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.ts";
import { Machine } from "../../storage/engine-place.ts";

it.each([256 << 10, 1 << 20])("all horizons fit into one batch, with extents of %i bytes", (extentBytes) => {
  const machine = new Machine({ volumeBytes: 16 << 20, extentBytes });
  const store = machine.open();
  const ranges = new HashRanges(store, new SlotNotes(store, 0));
  for (let number = 0; number < HASH_RANGES; number++) {
    setHorizon(ranges.get(number), 7);
    ranges.save(ranges.get(number), 0, 1, () => undefined);
  }
  store.submit();
  machine.time.runUntil(machine.time.nowUs + 10_000_000);
  const loaded = new HashRanges(store, new SlotNotes(store, 0));
  expect([loaded.load(0, 3), loaded.collected().length]).toEqual([true, HASH_RANGES]);
});
