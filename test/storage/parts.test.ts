// Goal: the sum of a part depends on exactly the keys that an iteration over its span visits (D34), and a start indexes
// all names (D33). Method: single writes to the native store and the store in memory, with and without a namespace.
import { describe, expect, it, onTestFinished } from "vitest";
import { databaseNamespace, type Key, nodeKey, userKey } from "../../src/base/key.ts";
import { encodeHeader, RECORD_HASH_OFFSET, RECORD_HEADER_BYTES } from "../../src/codec/record.ts";
import { NO_BALLOT } from "../../src/paxos/ballot.ts";
import { makeEntry } from "../../src/paxos/entry.ts";
import type { VotingRights } from "../../src/paxos/plog.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../src/sim/store/memory-store.ts";
import { isLoading } from "../../src/storage/bulk.ts";
import { loadKey } from "../../src/storage/loaded-key.ts";
import { NO_NAMESPACE } from "../../src/storage/namespace.ts";
import { lacksVote, spanOfPart, SUM_BYTES } from "../../src/storage/parts.ts";
import { SharedStore } from "../../src/storage/shared-store.ts";
import type { Store, StoreSink } from "../../src/storage/store.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { closed } from "./contract-tools.ts";
import { openStore } from "./native-place.ts";
import { Recorder } from "./recorder.ts";

const BITS = 5;
const LOSS = 2;
const VOTER: VotingRights = { learner: false, votesFrom: 0, loss: LOSS };

function openNative(directory: string, sink: StoreSink): Promise<Store> {
  return openStore({ volumes: [directory], sizeBytes: 64 << 20, nodeId: "n1", digestOffset: RECORD_HASH_OFFSET }, sink);
}

const OPENERS = {
  native: (sink: StoreSink) => openNative(temporaryDirectory(), sink),
  memory: (sink: StoreSink) =>
    Promise.resolve(
      openMemoryStore({ disk: new MemoryDisk("0".repeat(32)), nodeId: "n1", schedule: setImmediate }, sink),
    ),
};

/** Without a value, a promise. */
function put(store: Store, key: Key, position: number, value: string | null, rights = VOTER): void {
  const fields = { position, tombstone: false, version: 1, expiryMs: 0, leader: 0, coveredFrom: 1 };
  const entry = value === null ? null : makeEntry({ ...fields, value: Buffer.from(value) }, []);
  const floor = entry === null ? position - 1 : position;
  const ballots = { promised: NO_BALLOT, accepted: NO_BALLOT, proposer: 0, baseHash: 0 };
  const header = new Uint8Array(RECORD_HEADER_BYTES);
  const write = { position, floor, entry, chosen: entry !== null, live: entry !== null, expiryMs: 0 };
  encodeHeader({ ...write, ...ballots, ...rights }, header, true);
  store.put(key, position, floor, header, entry?.bytes ?? new Uint8Array(0));
}

describe.each(["native", "memory"] as const)("sums of parts in the %s store", (kind) => {
  it.each([NO_NAMESPACE, 3, 14])("change only in the part of a changed key, in namespace %i", async (namespace) => {
    const [shared, sink] = [new SharedStore(setImmediate), new Recorder()];
    shared.attach(await OPENERS[kind](shared));
    const store = shared.open(namespace, sink);
    onTestFinished(() => closed(store));
    /** The parts whose sums the change has changed: whether each has the key, and lacks a vote. */
    const effectOf = async (key: Key, position: number, value: string | null, rights = VOTER) => {
      const { bucket } = loadKey(store, key);
      const before = Buffer.from(store.bulk.sumParts([bucket], BITS, LOSS));
      put(store, key, position, value, rights);
      await sink.ended(store.submit());
      const after = store.bulk.sumParts([bucket], BITS, LOSS);
      return Array.from({ length: 2 ** BITS }, (_, at) => at).flatMap((at) => {
        const [from, to] = [at * SUM_BYTES, (at + 1) * SUM_BYTES];
        if (before.compare(after, from, to, from, to) === 0) return [];
        const keys: Key[] = [];
        const cursor = store.beginIteration(...spanOfPart(store, bucket * 2 ** BITS + at, BITS));
        while (!cursor.done) store.iterate(cursor, 100, (found) => keys.push(found));
        return [{ hasKey: keys.includes(key), lacksVote: lacksVote(after, at) }];
      });
    };
    const [plain, flagged] = [false, true].map((lacksVote) => [{ hasKey: true, lacksVote }]);
    for (let at = 0; at < 8; at++) {
      const key = userKey(`k${at}`);
      expect(await effectOf(key, 1, null), "a first promise").toEqual(plain);
      expect(await effectOf(key, 1, "a")).toEqual(plain);
      expect(await effectOf(key, 1, "b"), "another entry at the position").toEqual(plain);
      expect(await effectOf(key, 2, null), "a promise above an entry").toEqual([]);
      expect(await effectOf(key, 2, "b", { ...VOTER, learner: true })).toEqual(flagged);
      expect(await effectOf(key, 3, "b", { ...VOTER, loss: LOSS - 1 })).toEqual(flagged);
      expect(await effectOf(key, 4, "b", { ...VOTER, votesFrom: 6 })).toEqual(flagged);
      expect(await effectOf(key, 5, "b", { ...VOTER, votesFrom: 6 })).toEqual(plain);
      expect(await effectOf(nodeKey(`k${at}`), 1, "a"), "a record of the node").toEqual([]);
    }
  });
});

it("a replica's store has counted all names when its load ends (D33)", async () => {
  const [directory, sink, keys] = [temporaryDirectory(), new Recorder(), 30_000];
  const first = await openNative(directory, sink);
  for (let at = 1; at <= keys; at++) {
    put(first, userKey(`k${at}`), 1, "v");
    if (at % 2000 === 0) await sink.ended(first.submit());
  }
  await closed(first);
  const store = await openNative(directory, sink);
  onTestFinished(() => closed(store));
  store.bulk.loadCache();
  await until("the load ends", () => !isLoading(store.stats()));
  const tallies = Array.from(store.bulk.tallyNames(databaseNamespace(0))?.tallies ?? []);
  expect(tallies.reduce((sum, count, at) => sum + (at % 3 === 0 ? count : 0), 0)).toBe(keys);
  expect(store.bulk.listNames("uk2999", 0, 100).keys).toHaveLength(11);
});
