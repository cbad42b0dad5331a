// Goal: damage in many places of all three disks costs only the keys that two replicas have lost. No value is wrong or
// absent, and no operator is needed for the other keys or for new ones (D27, P30). Method: the simulated cluster with the
// native engine. A seed draws the values, the number of writers, whether keys were collected, and the damaged bits.
// PLOGDB_SEED sets the first seed, and PLOGDB_SEEDS their number.
import { describe, expect, it } from "vitest";
import type { Key } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import type { Operation } from "../../src/values/operation.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { LONG } from "../support/cluster.mjs";
import { scatteredOffsets } from "../support/scattered.ts";
import { EngineDisk } from "../verification/swarm/engine-disk.ts";
import { engineMedium } from "../verification/swarm/engine-medium.ts";
import { answered, keysOf, runUntil, set, started, statsOf, textOf } from "./harness.ts";

const FIRST_SEED = Number(process.env["PLOGDB_SEED"] ?? 1);
const SHORT_SEEDS = 4;
const SEEDS = Number(process.env["PLOGDB_SEEDS"] ?? (LONG ? 100 : SHORT_SEEDS));
const REPLICAS = [0, 1, 2];
const KEYS = keysOf(2000);
const DISK_BYTES = 32 << 20;

function writeAll(
  cluster: SimulatedCluster,
  keys: readonly Key[],
  writers: number,
  operationOf: (key: Key) => Operation,
): void {
  const statuses: string[] = [];
  let next = 0;
  const writeNext = (replica: number): void => {
    const key = keys[next++];
    if (key === undefined) return;
    cluster.write(replica, key, operationOf(key), ({ status }) => {
      statuses.push(status);
      writeNext(replica);
    });
  };
  for (let writer = 0; writer < writers; writer++) writeNext(writer % REPLICAS.length);
  expect(runUntil(cluster, 60_000, () => statuses.length === keys.length)).toBe(true);
  expect(new Set(statuses)).toEqual(new Set(["ok"]));
}

/** The values of the keys that are not refused. */
function readAll(cluster: SimulatedCluster): Map<Key, string | null> {
  const values = new Map<Key, string | null>();
  let answers = 0;
  for (const [at, key] of KEYS.entries()) {
    cluster.read(at % REPLICAS.length, key, (outcome) => {
      answers++;
      if (outcome.status === "ok") values.set(key, textOf(outcome));
    });
  }
  expect(runUntil(cluster, 10_000, () => answers === KEYS.length)).toBe(true);
  return values;
}

/** Returns the number of refused keys. */
function damageAll(seed: number): number {
  const random = new Random(seed);
  const collects = seed % 3 === 0;
  const medium = engineMedium({ extentBytes: 1 << 20 });
  const lost = REPLICAS.map(() => new Set<Key>());
  const watch = { onDamaged: (replica: number, key: Key) => lost[replica]?.add(key) };
  const cluster = started(seed, { medium, watch, capacityBytes: DISK_BYTES, collection: { collects, passSeconds: 1 } });
  const bytes = random.chance(0.5) ? 100 : 1000;
  const valueOf = (key: Key): string => key.slice(1).padEnd(bytes, "v");
  if (collects) {
    writeAll(cluster, keysOf(100, "dead"), 16, () => set("v"));
    writeAll(cluster, keysOf(100, "dead"), 16, () => ({ kind: "delete" }));
    expect(runUntil(cluster, 20_000, () => statsOf(cluster, 0).forgottenKeys === 100)).toBe(true);
  }
  writeAll(cluster, KEYS.slice(0, 300), 64, () => set("old"));
  writeAll(cluster, KEYS, [1, 16, 200, 2000][seed % 4] ?? 1, (key) => set(valueOf(key)));
  cluster.run(200);
  for (const replica of REPLICAS) {
    answered<true>(cluster, (done) => cluster.close(replica, () => done(true)));
    const disk = cluster.disks[replica];
    if (!(disk instanceof EngineDisk)) throw new Error("no disk of the engine");
    for (const offset of scatteredOffsets(DISK_BYTES, random)) disk.handle.flipAt(offset);
  }
  for (const replica of REPLICAS) {
    cluster.start(replica);
    for (const key of KEYS) if (cluster.nodeStore(replica)?.newest(key) === "corrupt") lost[replica]?.add(key);
  }
  expect(cluster.runUntilServing(10_000), "all serve").toBe(true);
  cluster.run(3000);
  const values = readAll(cluster);
  expect([...values].filter(([key, value]) => value !== valueOf(key))).toEqual([]);
  const isLostTwice = (key: Key): boolean => lost.filter((keys) => keys.has(key)).length > 1;
  expect(KEYS.filter((key) => !values.has(key) && !isLostTwice(key))).toEqual([]);
  writeAll(cluster, keysOf(100, "new"), 6, () => set("new"));
  const stats = REPLICAS.map((replica) => statsOf(cluster, replica));
  expect(
    stats.some(({ loss }) => loss > 0),
    "current records were damaged",
  ).toBe(true);
  cluster.end();
  return KEYS.length - values.size;
}

describe("scattered damage on all disks", { tags: "slow", shuffle: false }, () => {
  const refused: number[] = [];

  it.each(Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at))(
    "costs only keys that were lost twice, seed %i",
    (seed) => {
      refused.push(damageAll(seed));
    },
  );

  // One block can hold more than 1 % of the keys, so a single seed has no such bound.
  it.runIf(SEEDS >= SHORT_SEEDS)("costs at most 1 % of the keys of all seeds", () => {
    expect(refused).toHaveLength(SEEDS);
    expect(refused.reduce((sum, keys) => sum + keys)).toBeLessThanOrEqual((SEEDS * KEYS.length) / 100);
  });
});
