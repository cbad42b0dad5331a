// Goal: the search for keys that need their votes back examines a large store in small steps, and finds every such key.
// Method: a store in memory with 100,000 keys. Three of them have the records of a learner (P30).
import { expect, it, vi } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { encodeHeader, RECORD_HEADER_BYTES } from "../../../src/codec/record.ts";
import { LearnerSearch } from "../../../src/replica/repair/learner-search.ts";
import type { Context } from "../../../src/paxos/context.ts";
import type { RecordWrite } from "../../../src/paxos/effects.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";
import { NO_BALLOT } from "../../../src/paxos/ballot.ts";
import { MemoryDisk } from "../../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../../src/sim/store/memory-store.ts";
import { emptyLoadedKey } from "../../../src/storage/loaded-key.ts";
import { DIGEST_BUCKETS } from "../../../src/storage/store.ts";

const KEYS = 100_000;
const LOST = [7, 11_111, 99_999];
const nameOf = (i: number) => userKey(`key:${i}`);

it("finds all of them, and examines the keys in steps", () => {
  const ignore = (): void => undefined;
  const later: (() => void)[] = [];
  const sink = { onDurable: ignore, onRead: ignore, onFailed: ignore, onDamaged: ignore };
  const disk = new MemoryDisk("0".repeat(32));
  const store = openMemoryStore({ disk, nodeId: "n1", schedule: (run) => void later.push(run) }, sink);
  const fields = { position: 1, tombstone: false, version: 1, expiryMs: 0, leader: 0, coveredFrom: 1 };
  const entry = makeEntry({ ...fields, value: new Uint8Array(3) }, []);
  for (let i = 0; i < KEYS; i++) {
    const write: RecordWrite = {
      ...{ position: 1, floor: 1, promised: NO_BALLOT, accepted: NO_BALLOT, entry, proposer: 0, chosen: true },
      ...{ baseHash: 0, learner: LOST.includes(i), votesFrom: 0, loss: 0, live: true, expiryMs: 0 },
    };
    const header = new Uint8Array(RECORD_HEADER_BYTES);
    encodeHeader(write, header, true);
    store.put(nameOf(i), 1, 1, header, entry.bytes);
  }
  store.submit();
  for (const run of later.splice(0)) run();

  let seen = 0;
  const sumParts = store.bulk.sumParts.bind(store.bulk);
  vi.spyOn(store.bulk, "sumParts").mockImplementation((buckets, ...rest) => {
    seen += (buckets.length * KEYS) / DIGEST_BUCKETS;
    return sumParts(buckets, ...rest);
  });
  const context = { replicas: 3, loss: 0, lossAll: 0, lossOpen: false } as Context;
  const picked = new Uint8Array(DIGEST_BUCKETS);
  const search = new LearnerSearch(store, context, 0, picked, KEYS / DIGEST_BUCKETS);
  let steps = 1;
  while (!search.step()) {
    expect(seen).toBeLessThan(17_000);
    seen = 0;
    steps++;
  }
  expect(steps).toBeGreaterThan(5);
  const results = LOST.map(emptyLoadedKey);
  store.load(LOST.map(nameOf), results);
  for (const { bucket } of results) expect(picked[bucket]).toBe(1);
  expect(picked.reduce((sum, one) => sum + one, 0)).toBe(LOST.length);
});
