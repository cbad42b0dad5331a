// Goal: a node lists a key as soon as a read there has found it, although the record is not on its disk yet. Method: a
// simulated cluster in which one disk is very slow.
import { describe, expect, it } from "vitest";
import { type Key, userKey } from "../../../src/base/key.js";
import { rangeOfBucket } from "../../../src/replica/gate/survey.js";
import { type KeysInMemory, keysOfAll } from "../../../src/replica/loop/keys-in-memory.js";
import type { KeyService } from "../../../src/replica/service.js";
import type { SimulatedCluster } from "../../verification/group/cluster.js";
import { bucketOf } from "../../../src/sim/store/memory-scan.js";
import { keysOf, read, set, setFor, started, write } from "../harness.js";

const SLOW = 2;
const STORED = spreadAndClose("stored");
const NEW = spreadAndClose("new");
const REMOVE = { kind: "remove", condition: { kind: "none" }, returnOld: false } as const;

/** Keys in all parts of the store, and keys in a single hash range, so that pages also end among the latter. */
function spreadAndClose(name: string): Key[] {
  const close = keysOf(60_000, `close-${name}`).filter((key) => rangeOfBucket(bucketOf(key)) === 1000);
  return [...keysOf(30, name), ...close];
}

/** Returns the keys of one page, and where the next page begins; null = it was the last one. */
type Lister = (node: KeyService, from: bigint, limit: number) => readonly [keys: Key[], next: bigint | null];

const scanOfNode: Lister = (node, from, limit) => {
  const keys: Key[] = [];
  const next = node.scanKeys(from, limit, (key) => keys.push(key));
  return [keys, next === 0n ? null : next];
};

const listOfGroup: Lister = (node, from, limit) => {
  const keys: Key[] = [];
  return [keys, node.groupKeys(0)?.list(from, limit, (key) => keys.push(key)).next ?? null];
};

/** The slow replica has stored STORED. It has read NEW, and has no record of them. */
function withNewKeys(lifeMs = 60_000): SimulatedCluster {
  const cluster = started(1);
  for (const key of STORED) expect(write(cluster, 0, key, set("v")).status).toBe("ok");
  cluster.run(100);
  cluster.slowDisk(SLOW, 200_000);
  for (const key of NEW) expect(write(cluster, 0, key, setFor(cluster, lifeMs)).status).toBe("ok");
  for (const key of NEW) expect(read(cluster, SLOW, key)).toMatchObject({ found: true });
  expect(NEW.filter((key) => cluster.nodeStore(SLOW)?.newest(key) !== null)).toEqual([]);
  return cluster;
}

describe.each([
  ["a scan of the node", scanOfNode],
  ["the list of a group", listOfGroup],
])("%s", (_name, pageOf) => {
  function listed(
    cluster: SimulatedCluster,
    limit: number,
    afterPage?: (pages: number, length: number) => void,
  ): Key[] {
    const node = cluster.opened(SLOW);
    if (node === null || node === undefined) throw new Error("the slow replica does not run");
    const all: Key[] = [];
    for (let [from, pages]: [bigint | null, number] = [0n, 1]; from !== null; pages++) {
      const [keys, next] = pageOf(node, from, limit);
      all.push(...keys);
      from = next;
      afterPage?.(pages, keys.length);
    }
    return all.toSorted();
  }

  it.each([1, 7, 1000])("has each key once, in pages of %i", (limit) => {
    expect(listed(withNewKeys(), limit)).toEqual([...STORED, ...NEW].toSorted());
  });

  it("has short pages, however many keys are only in memory", () => {
    const cluster = withNewKeys();
    const many = keysOf(300, "many");
    for (const key of many) expect(write(cluster, 0, key, set("v")).status).toBe("ok");
    for (const key of many) expect(read(cluster, SLOW, key)).toMatchObject({ found: true });
    const lengths: number[] = [];
    const keys = listed(cluster, 10, (_pages, length) => lengths.push(length));
    expect(keys).toEqual([...STORED, ...NEW, ...many].toSorted());
    // A page can have ten stored keys, ten others, and the remaining ones of a hash range.
    expect(Math.max(...lengths)).toBeLessThan(40);
  });

  it("has each key once if the records reach the disk between two pages", () => {
    const cluster = withNewKeys(600_000);
    const keys = listed(cluster, 4, (pages) => {
      if (pages !== 5) return;
      cluster.slowDisk(SLOW, 1);
      cluster.run(45_000);
    });
    expect(NEW.filter((key) => cluster.nodeStore(SLOW)?.newest(key) === null)).toEqual([]);
    expect(keys).toEqual([...STORED, ...NEW].toSorted());
  });

  it("has a key once whose stored value is being replaced", () => {
    const cluster = withNewKeys();
    for (const key of STORED) expect(write(cluster, 0, key, set("w")).status).toBe("ok");
    for (const key of STORED) expect(read(cluster, SLOW, key)).toMatchObject({ found: true });
    expect(listed(cluster, 7)).toEqual([...STORED, ...NEW].toSorted());
  });

  it("leaves out new keys that were deleted", () => {
    const cluster = withNewKeys();
    for (const key of NEW) expect(write(cluster, 0, key, REMOVE).status).toBe("ok");
    for (const key of NEW) expect(read(cluster, SLOW, key)).toMatchObject({ found: false });
    expect(listed(cluster, 7)).toEqual(STORED.toSorted());
  });

  it("leaves out new keys that have expired", () => {
    const cluster = withNewKeys(5000);
    for (const replica of [0, 1]) cluster.kill(replica); // so that no tombstone is chosen
    cluster.run(6000);
    expect(listed(cluster, 7)).toEqual(STORED.toSorted());
  });
});

it("ends the common page of several groups where the shortest one ends", () => {
  /** A replica with one key at each of these places. */
  const replica =
    (...places: bigint[]): KeysInMemory =>
    ({ from, until }, limit) => {
      const within = places.filter((place) => place >= from && (until === null || place < until));
      return { keys: within.slice(0, limit).map((place) => userKey(String(place))), until: within[limit] ?? until };
    };
  const [sparse, dense] = [replica(1n, 50n, 60n, 70n), replica(10n, 20n, 30n)];
  for (const all of [keysOfAll([sparse, dense]), keysOfAll([dense, sparse])]) {
    const { keys, until } = all({ from: 0n, until: null }, 2);
    expect([keys.toSorted(), until]).toEqual([["1", "10", "20"].map((name) => userKey(name)), 30n]);
  }
});
