// Goal: the index of names is built soon, but not at the cost of clients that do not need it (D33). Method: a real store
// that is opened again, on virtual time.
import { expect, it, onTestFinished } from "vitest";
import { databaseNamespace, userKey } from "../../src/base/key.js";
import { NameIndexing } from "../../src/node/name-indexing.js";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.js";
import { bytes, closed, header, load, valueOf } from "../storage/contract-tools.js";
import { nativePlace } from "../storage/native-place.js";
import { Recorder } from "../storage/recorder.js";

const KEYS = 20_000;

it.each([
  { when: "at rest", isUsed: false, isWanted: false, leastMs: 0, mostMs: 300 },
  { when: "beside reads", isUsed: true, isWanted: false, leastMs: 800, mostMs: 2000 },
  { when: "beside reads and a list", isUsed: true, isWanted: true, leastMs: 0, mostMs: 300 },
])("indexes names $when in $leastMs to $mostMs virtual ms", async ({ isUsed, isWanted, leastMs, mostMs }) => {
  const [place, sink, time] = [nativePlace(64 << 20), new Recorder(), new VirtualTime()];
  const first = await place.open({}, sink);
  for (let at = 1; at <= KEYS; at++) {
    first.put(userKey(`k${at}`), 1, 1, header(1), bytes(8, at));
    if (at % 2000 === 0) await sink.ended(first.submit());
  }
  await closed(first);
  const store = await place.open({}, sink);
  onTestFinished(() => closed(store));
  await valueOf({ store, sink }, userKey("k1"), 1, 1); // later reads hit the cache

  const indexing = new NameIndexing(store, new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 }));
  if (isWanted) indexing.hurry();
  let ms = 0;
  while (ms < mostMs && store.bulk.tallyNames(databaseNamespace(0)) === null) {
    if (isUsed) load(store, userKey("k1"));
    time.runUntil(++ms * 1000);
  }
  expect(ms).toBeGreaterThan(leastMs);
  expect(ms).toBeLessThan(mostMs);
});
