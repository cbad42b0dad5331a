// Goal: a replica stops instead of breaking what its freezes rely on (F4, F8, F19, E3). Method: direct calls.
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { USUAL_SIZES } from "../../../src/base/sizes.ts";
import { absentEntry, GENESIS } from "../../../src/paxos/entry.ts";
import { emptyPLog } from "../../../src/paxos/plog.ts";
import { enterPhase, newHashRange, setHorizon } from "../../../src/replica/gate/hash-range.ts";
import { HashRanges } from "../../../src/replica/gate/ranges.ts";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.ts";
import { HeldMessages } from "../../../src/replica/loop/held-messages.ts";
import { RecordWriter } from "../../../src/replica/loop/record-writer.ts";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../../src/sim/store/memory-store.ts";

const KEY = userKey("k");
const ignore = (): void => undefined;
const SINK = { onDurable: ignore, onRead: ignore, onFailed: ignore, onDamaged: ignore };
const STORE = openMemoryStore({ disk: new MemoryDisk("0".repeat(32)), nodeId: "n1", schedule: ignore }, SINK);

function newRanges(): HashRanges {
  return new HashRanges(STORE, new SlotNotes(STORE, 0));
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

function writerOn(ranges: HashRanges): () => void {
  const parts = { store: STORE, held: new HeldMessages(), ranges, onRecorded: ignore, sizes: USUAL_SIZES };
  const slots = { isOn: false, isOpen: () => true };
  const writer = new RecordWriter({ ...parts, slots, gauge: { report: ignore } });
  return () => writer.writeChosen(KEY, 7, absentEntry(5), emptyPLog(GENESIS));
}

it("a key gets records while its hash range is held, but not while it is frozen", () => {
  const ranges = newRanges();
  const write = writerOn(ranges);
  ranges.pause(ranges.get(7));
  write();
  ranges.pause(ranges.get(8));
  enterPhase(ranges.get(8), "freezing", 1);
  write();
  enterPhase(ranges.get(7), "freezing", 1);
  expect(write).toThrow("no frozen key gets a record");
});

it("a key gets no record while its database is frozen, unless the freeze may be a peer's", () => {
  const ranges = newRanges();
  const write = writerOn(ranges);
  Object.assign(ranges.databases.of(KEY) ?? {}, { attempt: 1 });
  ranges.databases.onChange();
  expect(write).toThrow("no frozen key gets a record");
  Object.assign(ranges.databases.of(KEY) ?? {}, { isAdopted: true });
  write();
});
