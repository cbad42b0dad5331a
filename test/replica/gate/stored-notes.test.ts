// Goal: the records of freezes and imports keep their released bytes. Method: literal headers, written and read back.
import { expect, it } from "vitest";
import { type Key, nodeKey } from "../../../src/base/key.ts";
import { newHashRange } from "../../../src/replica/gate/hash-range.ts";
import { HashRanges } from "../../../src/replica/gate/ranges.ts";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.ts";
import { resultAt } from "../../../src/storage/loaded-key.ts";
import { HEADER_BYTES, type Store } from "../../../src/storage/store.ts";

/** Keeps the newest header of each key. */
function headerStore() {
  const records = new Map<Key, { position: number; header: Uint8Array }>();
  const store: Pick<Store, "put" | "load"> = {
    put: (key, position, _floor, header) => void records.set(key, { position, header }),
    load: (keys, results) => {
      for (const [at, key] of keys.entries()) {
        const found = Object.assign(resultAt(results, at), { slots: records.has(key) ? 1 : 0 });
        Object.assign(found.slot[0], records.get(key));
      }
    },
  };
  return { store: store as Store, recordOf: (name: string) => records.get(nodeKey(name)) };
}

function header(...numbers: number[]): Uint8Array {
  const bytes = Buffer.alloc(HEADER_BYTES).fill(1, 1, 2);
  for (const [at, number] of numbers.entries()) bytes.writeDoubleLE(number, 8 + 8 * at);
  return new Uint8Array(bytes);
}

it("a hash range is stored as horizon, attempt, loss and cutoff, one position higher each time", () => {
  const { store, recordOf } = headerStore();
  const frozen = { phase: "frozen", horizon: 11, attempt: 12, cutoff: 14 } as const;
  new HashRanges(store, new SlotNotes(store, 0)).save({ ...newHashRange(300), ...frozen }, 13, 1, () => undefined);
  expect(recordOf("range-300")).toEqual({ position: 1, header: header(11, 12, 13, 14) });
  const ranges = new HashRanges(store, new SlotNotes(store, 0));
  expect(ranges.load(13, 3)).toBe(true);
  expect(ranges.frozen()).toMatchObject([{ number: 300, ...frozen }]);
  ranges.save({ ...ranges.get(300), phase: "resuming" }, 13, 2, () => undefined);
  expect(recordOf("range-300")).toEqual({ position: 2, header: header(11, 0, 13, 0) });
});

it("a note is written above its stored record, also if the start has not read that", () => {
  const { store, recordOf } = headerStore();
  for (const horizon of [1, 2, 3])
    new HashRanges(store, new SlotNotes(store, 0)).save({ ...newHashRange(7), horizon }, 0, 1, () => undefined);
  expect(recordOf("range-7")).toEqual({ position: 3, header: header(3, 0, 0, 0) });
});

it("slots are stored as first, last, token or horizon, loss and version of the map", () => {
  const { store, recordOf } = headerStore();
  new SlotNotes(store, 0).freeze({ first: 1, last: 2, token: 3 }, 5, 4);
  new SlotNotes(store, 0).import({ first: 16_383, last: 16_383, horizon: 9 }, 6, 4);
  expect(recordOf("frozen-slots")?.header).toEqual(header(1, 2, 3, 4, 5));
  expect(recordOf("imported-slots-16383")?.header).toEqual(header(16_383, 16_383, 9, 4, 6));
  const notes = new SlotNotes(store, 0);
  expect(notes.load(4, true)).toBe(true);
  expect([notes.frozen, notes.horizonOf(16_383), notes.leastVersion]).toEqual([{ first: 1, last: 2, token: 3 }, 9, 6]);
});
