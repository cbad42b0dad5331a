// Goal: how a node handles event-loop stalls, slow disks and lagging peers (P12, P17). Method: scripted scenarios on
// the simulated cluster, in virtual time.
import { describe, expect, it } from "vitest";
import { type Key, userKey } from "../../src/base/key.ts";
import type { Operation } from "../../src/values/operation.ts";
import { QUIET, SimulatedCluster } from "../verification/group/cluster.ts";
import { keyLedBy } from "../verification/model/keys.ts";
import { engineMedium, MEDIA } from "../verification/swarm/engine-medium.ts";
import { answered, keysOf, read, set, started, statsOf, textOf, viewsOf, write } from "./harness.ts";

const KEY = userKey("k");

describe("a node after an event-loop stall", () => {
  const PAUSE_MS = 60_000;

  it("refuses a write that may be old, and accepts new ones soon after (P12)", () => {
    const cluster = started(7);
    cluster.pause(0);
    cluster.run(PAUSE_MS);
    cluster.resume(0);
    const refused = write(cluster, 0, KEY, set("old"));
    expect(refused).toMatchObject({ status: "not-applied", code: "BUSY" });
    expect(textOf(read(cluster, 1, KEY))).toBeNull();
    cluster.run(200);
    expect(write(cluster, 0, KEY, set("new"))).toMatchObject({ status: "ok" });
  });

  it("proposes nothing that its peers submitted and gave up during the stall (P12)", () => {
    for (const leader of [0, 1, 2]) {
      const cluster = started(8);
      const others = [0, 1, 2].filter((replica) => replica !== leader);
      const key = keyLedBy(leader);
      cluster.pause(leader);
      cluster.kill(others[1] ?? -1);
      const outcomes: string[] = [];
      cluster.write(others[0] ?? -1, key, set("old"), ({ status }) => outcomes.push(status));
      cluster.run(PAUSE_MS);
      expect(outcomes).toHaveLength(1);
      expect(outcomes).not.toContain("ok");
      cluster.resume(leader);
      cluster.run(1000);
      expect(textOf(read(cluster, leader, key))).toBeNull();
    }
  });
});

describe("a node with a slow disk", () => {
  it("answers clients whose value it cannot read in time, and serves the key when the disk returns it", () => {
    const cluster = started(12, { cacheBytes: 0 });
    write(cluster, 0, KEY, set("v"));
    cluster.run(3000);
    expect(cluster.node(0)?.stats().lanes, "the value is only on disk").toBe(0);
    cluster.slowDisk(0, 100_000);
    const refused = { code: "BUSY", message: expect.stringContaining("the disk did not return") };
    expect(read(cluster, 0, KEY)).toMatchObject({ status: "refused", ...refused });
    expect(write(cluster, 0, KEY, set("w"))).toMatchObject({ status: "not-applied", ...refused });
    cluster.slowDisk(0, 1);
    cluster.run(30_000);
    expect(textOf(read(cluster, 0, KEY))).toBe("v");
    cluster.run(3000);
    expect(cluster.node(0)?.stats().lanes, "no instance is left over").toBe(0);
  });

  // All records of a turn formed one batch, and batches completed in order. So a small write waited for large ones.
  it("completes a small write before many large ones, and keeps the order of writes to one key (D14)", () => {
    const flushUs = { leastFlushUs: 5000, mostFlushUs: 5000 };
    const cluster = started(11, {
      medium: engineMedium({ largeValueBytes: 1000 }),
      capacityBytes: 16 << 20,
      ...flushUs,
    });
    const ended: string[] = [];
    const ask = (name: string, value: string | Uint8Array): void => {
      cluster.write(0, userKey(name), set(value), ({ status }) => ended.push(status === "ok" ? name : status));
    };
    const large = Array.from({ length: 12 }, (_, i) => `large${i}`);
    for (const name of large) ask(name, new Uint8Array(30_000).fill(7));
    cluster.run(1);
    ask("small", "quick");
    ask("large11", "last");
    cluster.run(3000);
    expect(ended.slice().sort()).toEqual([...large, "large11", "small"].sort());
    expect(ended.indexOf("small")).toBeLessThan(4);
    expect(textOf(read(cluster, 1, userKey("large11")))).toBe("last");
    for (const replica of [0, 1, 2]) cluster.kill(replica);
    cluster.startAll();
    expect(cluster.runUntilServing(2000)).toBe(true);
    expect(textOf(read(cluster, 2, userKey("large11")))).toBe("last");
  });

  // Each first write of a key that the slow replica led waited for its disk, and determined the 99th percentile.
  it("is avoided by the first write of each key that it led (P17)", () => {
    const cluster = started(10, { medium: MEDIA.native });
    const keys = Array.from({ length: 40 }, (_, i) => userKey(`k${i}`));
    for (const key of keys) write(cluster, 1, key, set("v"));
    const sinceUs = cluster.time.nowUs;
    for (const key of keys.slice(0, 10)) write(cluster, 1, key, set("v"));
    const quickUs = (cluster.time.nowUs - sinceUs) / 10;
    cluster.slowDisk(1, 60);
    for (const key of keys.slice(0, 5)) write(cluster, 1, key, set("w"));
    cluster.run(500);
    for (const key of keys.slice(10)) {
      const startUs = cluster.time.nowUs;
      expect(write(cluster, 0, key, set("w"))).toMatchObject({ status: "ok" });
      expect(cluster.time.nowUs - startUs).toBeLessThan(6 * quickUs);
      expect(textOf(read(cluster, 2, key))).toBe("w");
    }
  });

  it("leads no more, and its own writes do not wait for it, until its disk is quick again (P17)", () => {
    const cluster = started(9, { medium: MEDIA.native });
    const keys = Array.from({ length: 30 }, (_, i) => userKey(`k${i}`));
    const leaders = (): number[] => keys.map((key) => viewsOf(cluster, key)[0]?.leader ?? -1);
    const rewrite = (): number => {
      const startUs = cluster.time.nowUs;
      for (const key of keys) expect(write(cluster, 1, key, set("v"))).toMatchObject({ status: "ok" });
      return (cluster.time.nowUs - startUs) / keys.length;
    };
    for (let i = 0; i < 3; i++) rewrite();
    expect(new Set(leaders())).toEqual(new Set([1]));
    const quickUs = rewrite();
    cluster.slowDisk(1, 20);
    for (let i = 0; i < 3; i++) rewrite();
    cluster.run(500);
    rewrite();
    const slowUs = rewrite();
    expect(leaders()).not.toContain(1);
    expect(slowUs).toBeLessThan(3 * quickUs);
    cluster.slowDisk(1, 1);
    for (let i = 0; i < 3; i++) rewrite();
    cluster.run(500);
    rewrite();
    expect(new Set(leaders())).toEqual(new Set([1]));
  });
});

describe("a node that answers late, but is never silent", () => {
  const LAG_US = 600_000;

  /** Replica 1 leads the keys. Its own clients keep it sending, so its peers do not suspect it. */
  function busyLeaderOf(seed: number, keys: readonly Key[]): SimulatedCluster {
    const cluster = started(seed);
    for (const key of keys) write(cluster, 1, key, set("v"));
    let count = 0;
    const next = (): void => {
      cluster.write(1, userKey(`own${count++}`), set("v"), () => undefined);
      cluster.time.after(5000, next);
    };
    next();
    cluster.run(200);
    return cluster;
  }

  function writeMs(cluster: SimulatedCluster, key: Key): number {
    const startUs = cluster.time.nowUs;
    expect(write(cluster, 0, key, set("w"))).toMatchObject({ status: "ok" });
    return (cluster.time.nowUs - startUs) / 1000;
  }

  it.each([1, 2, 3])("delays writes at the others only until they notice it (P17), seed %i", (seed) => {
    const keys = keysOf(60);
    const cluster = busyLeaderOf(seed, keys);
    cluster.network.lag(1, LAG_US);
    const times = keys.map((key) => {
      cluster.run(25);
      return writeMs(cluster, key);
    });
    expect(Math.max(...times), "one heartbeat interval, and the tolerated lag").toBeLessThan(200);
    expect(Math.max(...times.slice(30))).toBeLessThan(20);
    for (const key of keys) expect(textOf(read(cluster, 2, key))).toBe("w");
  });

  it("gets Submits again when it has caught up (P17)", () => {
    const cluster = busyLeaderOf(4, [KEY]);
    cluster.network.lag(1, LAG_US);
    cluster.run(2000);
    cluster.network.lag(1, 0);
    cluster.run(4000);
    writeMs(cluster, KEY);
    expect(statsOf(cluster, 0).twoPhaseRounds).toBe(0);
  });

  it("is waited for when the quick peer has no vote", () => {
    const cluster = busyLeaderOf(6, [KEY]);
    cluster.network.lag(1, 80_000);
    answered<true>(cluster, (done) => cluster.opened(2)?.setLearner(true, () => done(true)));
    cluster.run(2000);
    expect(textOf(read(cluster, 0, KEY))).toBe("v");
    writeMs(cluster, KEY);
    expect(textOf(read(cluster, 2, KEY))).toBe("w");
  });

  /** Writes the key through the replica again and again. Returns the list to which the statuses are added. */
  function keepWriting(cluster: SimulatedCluster, replica: number, pauseUs: number): string[] {
    const statuses: string[] = [];
    const next = (): void => {
      cluster.write(replica, KEY, set("hot"), ({ status }) => {
        statuses.push(status);
        cluster.time.after(pauseUs, next);
      });
    };
    next();
    return statuses;
  }

  it("decides the reads of a hot key when the disk of the quick peer hangs (P18)", () => {
    const cluster = busyLeaderOf(7, [KEY]);
    cluster.network.lag(1, 80_000);
    cluster.run(2000);
    cluster.slowDisk(2, 100_000);
    keepWriting(cluster, 0, 0);
    cluster.run(500);
    for (let i = 0; i < 10; i++) {
      const startUs = cluster.time.nowUs;
      expect(textOf(read(cluster, 0, KEY))).toBe("hot");
      expect(cluster.time.nowUs - startUs).toBeLessThan(2 * 80_000);
      cluster.run(17);
    }
  });

  it.each([1000, 100_000])("keeps a hot key if it is only distant; a near writer pauses for %i us", (pauseUs) => {
    const cluster = new SimulatedCluster({ ...QUIET, seed: 8 });
    cluster.network.lag(1, 80_000);
    cluster.startAll();
    expect(cluster.runUntilServing(5000)).toBe(true);
    cluster.run(2000);
    write(cluster, 1, KEY, set("v"));
    cluster.run(500);
    const writers = [keepWriting(cluster, 0, pauseUs), keepWriting(cluster, 1, 1000)];
    cluster.run(6000);
    for (const statuses of writers) {
      expect(new Set(statuses)).toEqual(new Set(["ok"]));
      expect(statuses.length).toBeGreaterThan(10);
    }
  });

  // Each of its Submits came too late, so its writes waited until the key was quiet, or ended as UNKNOWN.
  it.each([2000, 20_000, 80_000])("writes a hot key that a near node leads, from a distance of %i us", (lagUs) => {
    const cluster = new SimulatedCluster({ ...QUIET, seed: 8 });
    cluster.network.lag(1, lagUs);
    cluster.startAll();
    expect(cluster.runUntilServing(5000)).toBe(true);
    cluster.run(2000);
    write(cluster, 0, KEY, set("v"));
    const near = [keepWriting(cluster, 0, 300), keepWriting(cluster, 2, 500)];
    cluster.run(100);
    for (let i = 0; i < 3; i++) {
      const startUs = cluster.time.nowUs;
      expect(write(cluster, 1, KEY, set("far"))).toMatchObject({ status: "ok" });
      expect(cluster.time.nowUs - startUs, "a Forward, a handover, and some positions").toBeLessThan(
        2 * lagUs + 10_000,
      );
    }
    expect(new Set(near.flat())).toEqual(new Set(["ok"]));
  });

  // Each Submit brought the commit notice of the one before, so the leader's own writes never found a free position.
  it.each([0, 40_000])("writes a hot key that it leads for a node with a slow disk, from %i us away (P7)", (lagUs) => {
    const cluster = new SimulatedCluster({ ...QUIET, seed: 8, medium: MEDIA.native });
    cluster.network.lag(1, lagUs);
    cluster.startAll();
    expect(cluster.runUntilServing(5000)).toBe(true);
    cluster.run(2000);
    for (const replica of [0, 2]) cluster.slowDisk(replica, 20);
    const near = [keepWriting(cluster, 0, 300), keepWriting(cluster, 0, 500)];
    cluster.run(1000);
    for (let i = 0; i < 3; i++) {
      expect(viewsOf(cluster, KEY)[0]?.leader).toBe(1);
      const startUs = cluster.time.nowUs;
      expect(write(cluster, 1, KEY, set("own"))).toMatchObject({ status: "ok" });
      expect(cluster.time.nowUs - startUs).toBeLessThan(2 * lagUs + 30_000);
    }
    expect(new Set(near.flat())).toEqual(new Set(["ok"]));
  });

  // Each repetition of the query voided the answers that were under way, so reads failed from 125 ms on.
  it.each([140_000, 600_000])("answers reads and failed conditions after one round trip of %i us (P18)", (lagUs) => {
    const cluster = busyLeaderOf(9, [KEY]);
    cluster.network.lag(1, lagUs);
    cluster.run(2000);
    const startUs = cluster.time.nowUs;
    expect(textOf(read(cluster, 1, KEY))).toBe("v");
    expect(cluster.time.nowUs - startUs).toBeLessThan(lagUs + 5000);
    const ifAbsent = { ...set("w"), condition: { kind: "absent" } } as Operation;
    expect(write(cluster, 1, KEY, ifAbsent)).toMatchObject({ status: "failed" });
    expect(cluster.time.nowUs - startUs).toBeLessThan(2 * lagUs + 10_000);
  });

  it("serves its own clients meanwhile", () => {
    const cluster = busyLeaderOf(5, [KEY]);
    cluster.network.lag(1, LAG_US);
    cluster.run(2000);
    writeMs(cluster, KEY);
    expect(write(cluster, 1, KEY, set("late"))).toMatchObject({ status: "ok" });
  });
});
