/**
 * Goal: a batch that waits for a full file system delays only the collection of its own hash range, and no replica freezes
 * hash ranges in vain. Method: the disk of one replica in a simulated cluster reports everything except one batch.
 */
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { ALL_RANGE_KEYS } from "../../../src/replica/gate/hash-range.ts";
import type { SimulatedCluster } from "../../verification/group/cluster.ts";
import type { Medium } from "../../../src/sim/medium.ts";
import { memoryMedium } from "../../../src/sim/memory-medium.ts";
import { emptyLoadedKey } from "../../../src/storage/loaded-key.ts";
import { read, set, started, textOf, write } from "../harness.ts";

/** Number of records that the first replica has written about hash ranges. */
function rangeRecords(cluster: SimulatedCluster): number {
  const results = ALL_RANGE_KEYS.map(emptyLoadedKey);
  cluster.nodeStore(0)?.load(ALL_RANGE_KEYS, results);
  return results.reduce((sum, { slots, slot }) => sum + (slots === 0 ? 0 : slot[slots === 2 ? 1 : 0].position), 0);
}

interface StuckDisk {
  /** The first replica does not learn that the next batch is durable for which this returns true. */
  isStuck: () => boolean;
  readonly ends: (() => void)[];
}

function startWithStuckDisk(): { readonly cluster: SimulatedCluster; readonly disk: StuckDisk } {
  const memory = memoryMedium();
  const disk: StuckDisk = { isStuck: () => false, ends: [] };
  const medium: Medium = {
    newDisk: (options) => memory.newDisk(options),
    openStore: (on, host, sink) =>
      memory.openStore(on, host, {
        ...sink,
        onDurable: (token, status) => {
          const end = (): void => sink.onDurable(token, status);
          if (host.replica === 0 && disk.ends.length === 0 && disk.isStuck()) disk.ends.push(end);
          else end();
        },
      }),
  };
  return { cluster: started(3, { medium, collection: { collects: true, passSeconds: 0.5, retryMs: 100 } }), disk };
}

function killKeys(cluster: SimulatedCluster): void {
  for (let i = 0; i < 8; i++) {
    write(cluster, 1, userKey(`dead:${i}`), set("value"));
    write(cluster, 1, userKey(`dead:${i}`), { kind: "delete" });
  }
}

function expectNoDeadKeys(cluster: SimulatedCluster): void {
  const dead = (): number[] => [0, 1, 2].map((replica) => cluster.opened(replica)?.stats().deadKeys ?? -1);
  for (let i = 0; i < 50 && dead().some((count) => count !== 0); i++) cluster.run(500);
  expect(dead()).toEqual([0, 0, 0]);
}

it("collects other hash ranges while a value waits for the disk", () => {
  const { cluster, disk } = startWithStuckDisk();
  disk.isStuck = () => true;
  write(cluster, 1, userKey("waits"), set("value"));
  killKeys(cluster);
  expectNoDeadKeys(cluster);
  expect(disk.ends).toHaveLength(1);
  disk.ends[0]?.();
  expect(textOf(read(cluster, 0, userKey("waits")))).toBe("value");
  cluster.end();
});

it("freezes nothing while the record of a hash range waits for the disk, and collects when that has ended", () => {
  const { cluster, disk } = startWithStuckDisk();
  disk.isStuck = () => rangeRecords(cluster) > 0;
  killKeys(cluster);
  cluster.run(3000);
  expect(disk.ends).toHaveLength(1);
  const before = rangeRecords(cluster);
  cluster.run(2000);
  expect(rangeRecords(cluster)).toBe(before);
  disk.ends[0]?.();
  expectNoDeadKeys(cluster);
  cluster.end();
});
