// Goal: a replica stops instead of breaking what its freezes rely on (F4, F8, E3). Method: direct calls.
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.js";
import { enterPhase, newHashRange, setHorizon } from "../../../src/replica/gate/hash-range.js";
import { HashRanges } from "../../../src/replica/gate/ranges.js";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.js";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.js";
import { openMemoryStore } from "../../../src/sim/store/memory-store.js";

const KEY = userKey("k");
const ignore = (): void => undefined;

function newRanges(): HashRanges {
  const sink = { onDurable: ignore, onRead: ignore, onFailed: ignore, onDamaged: ignore };
  const store = openMemoryStore({ disk: new MemoryDisk("0".repeat(32)), nodeId: "n1", schedule: ignore }, sink);
  return new HashRanges(store, new SlotNotes(store, 0));
}

it("the horizon of a hash range only rises", () => {
  const range = newHashRange(0);
  setHorizon(range, 5);
  expect(() => setHorizon(range, 4)).toThrow("only rises");
});

it("a hash range deletes nothing before its freeze is durable", () => {
  const range = newHashRange(0);
  enterPhase(range, "freezing", 1);
  expect(() => enterPhase(range, "deleting", 2)).toThrow("does not become");
});

it("a key gets records while its hash range is held, but not while it is frozen", () => {
  const ranges = newRanges();
  ranges.pause(ranges.get(7));
  ranges.assertNotFrozen(KEY, 7, 0);
  enterPhase(ranges.get(7), "freezing", 1);
  ranges.assertNotFrozen(KEY, 8, 0);
  expect(() => ranges.assertNotFrozen(KEY, 7, 0)).toThrow("frozen hash range");
});

it("a key gets no record while its database is frozen, unless the freeze may be a peer's", () => {
  const ranges = newRanges();
  Object.assign(ranges.databases.of(KEY) ?? {}, { attempt: 1 });
  ranges.databases.onChange();
  expect(() => ranges.assertNotFrozen(KEY, 7, 0)).toThrow("frozen database");
  ranges.assertNotFrozen(KEY, 7, 1);
});
