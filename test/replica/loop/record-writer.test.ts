// Goal: a header in memory says that the record on the disk names the value's deadline only if it does. Otherwise the walk
// that replaces records of the old form would leave this one out. Method: a store in memory with a record in the old form.
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { USUAL_SIZES } from "../../../src/base/sizes.ts";
import { expiryTimeOf, encodeHeader, RECORD_HEADER_BYTES } from "../../../src/codec/record.ts";
import { HashRanges } from "../../../src/replica/gate/ranges.ts";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.ts";
import { HeldMessages } from "../../../src/replica/loop/held-messages.ts";
import { InstanceTable } from "../../../src/replica/loop/instance-table.ts";
import { RecordWriter } from "../../../src/replica/loop/record-writer.ts";
import type { Context } from "../../../src/paxos/context.ts";
import { Effects, type RecordWrite } from "../../../src/paxos/effects.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";
import { newKeyInstance } from "../../../src/paxos/key-instance.ts";
import { emptyPLog } from "../../../src/paxos/plog.ts";
import { NO_BALLOT } from "../../../src/paxos/ballot.ts";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../../src/sim/store/memory-store.ts";
import type { Store } from "../../../src/storage/store.ts";
import { SpaceGauge } from "../../../src/replica/loop/space-gauge.ts";

const ignore = (): void => undefined;

function writerOf(context: Context, store: Store): RecordWriter {
  const parts = { slots: { isOn: false, isOpen: () => true }, onRecorded: ignore, sizes: USUAL_SIZES };
  const ranges = new HashRanges(store, new SlotNotes(store, 0));
  const gauge = new SpaceGauge({ context, store, requestTicks: 3000, sizes: USUAL_SIZES });
  return new RecordWriter({ ...parts, store, ranges, held: new HeldMessages(), gauge });
}

it("a header update keeps the form of the record on the disk, and a new record changes it", () => {
  const later: (() => void)[] = [];
  const schedule = (run: () => void): void => void later.push(run);
  const sink = { onDurable: ignore, onRead: ignore, onFailed: ignore, onDamaged: ignore };
  const store = openMemoryStore({ disk: new MemoryDisk("0".repeat(32)), nodeId: "n1", schedule }, sink);
  const key = userKey("k");
  const fields = { position: 1, tombstone: false, version: 1, expiryMs: 4e12, leader: 0, coveredFrom: 1 };
  const entry = makeEntry({ ...fields, value: new Uint8Array(3) }, []);
  const write: RecordWrite = {
    ...{
      position: 1,
      floor: 1,
      promised: NO_BALLOT,
      accepted: NO_BALLOT,
      entry,
      proposer: 0,
      chosen: true,
      baseHash: 0,
    },
    ...{ learner: false, votesFrom: 0, loss: 0, live: true, expiryMs: entry.expiryMs },
  };
  const header = new Uint8Array(RECORD_HEADER_BYTES);
  encodeHeader(write, header, false);
  const deadline = (): number | null => {
    store.submit();
    for (const run of later.splice(0)) run();
    const records: Parameters<typeof store.load>[1] = [];
    store.load([key], records);
    return expiryTimeOf(records[0]?.slot[0].header ?? header);
  };
  store.put(key, 1, 1, header, entry.bytes);
  expect(deadline()).toBeNull();
  const writer = writerOf({} as Context, store);
  const slot = new InstanceTable().add(newKeyInstance(key, { ...emptyPLog(), chosen: entry }));
  const effects = new Effects();
  effects.updateHeaderAt = 1;
  writer.write(slot, effects);
  expect(deadline()).toBeNull();
  effects.clear();
  effects.persist.push(write);
  writer.write(slot, effects);
  expect(deadline()).toBe(4e9);
});
