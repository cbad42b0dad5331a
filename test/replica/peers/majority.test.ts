// Goal: a replica knows when it lacks a majority (P10). Its writes then end as NOT APPLIED, after some seconds at once, and
// it serves again when a majority is back. Method: the simulated cluster, on virtual time.
import { describe, expect, it } from "vitest";
import { hasMajority } from "../../../src/replica/stats/peer-view.ts";
import type { WriteOutcome } from "../../../src/values/operation.ts";
import type { SimulatedCluster } from "../../verification/group/cluster.ts";
import { keyLedBy } from "../../verification/model/keys.ts";
import { breakRecords, keysOf, read, restart, runUntil, set, started, statsOf, textOf, write } from "../harness.ts";

const ALL = [0, 1, 2];
const KEYS = ALL.map((leader) => keyLedBy(leader));
const KEY = keyLedBy(0);
const NOT_APPLIED = { status: "not-applied", code: "NOQUORUM" };

function cutOff(cluster: SimulatedCluster): number[] {
  return ALL.filter((replica) => cluster.opened(replica)?.isCutOff === true);
}

describe.each(["lossy", "stalled"] as const)("with %s cuts", (mode) => {
  it.each<[name: string, cuts: string[], alone: number[]]>([
    ["0 is isolated", ["01", "10", "02", "20"], [0]],
    ["0 only sends", ["10", "20"], [0]],
    ["0 only receives", ["01", "02"], [0]],
    ["2 only sends to 0, and only receives from 1", ["02", "21"], [2]],
    ["frames travel in a ring", ["10", "21", "02"], ALL],
    ["one link fails", ["01", "10"], []],
    ["one direction of one link fails", ["01"], []],
  ])("exactly the replicas without a majority refuse at once if %s", (_name, cuts, alone) => {
    const cluster = started(1);
    write(cluster, 0, KEY, set("kept"));
    cluster.run(3000);
    for (const [from, to] of cuts) cluster.network.cut(Number(from), Number(to), mode);
    expect(runUntil(cluster, 5000, () => cutOff(cluster).length > 0)).toBe(false);
    cluster.run(2500);
    expect(runUntil(cluster, 20_000, () => cutOff(cluster).join() !== alone.join())).toBe(false);
    for (const replica of alone) {
      const beganUs = cluster.time.nowUs;
      expect(write(cluster, replica, KEY, set("refused"))).toMatchObject(NOT_APPLIED);
      expect(textOf(read(cluster, replica, KEY))).toBe("refused: NOQUORUM");
      expect(cluster.time.nowUs - beganUs).toBeLessThan(1000);
    }
    cluster.network.heal();
    expect(runUntil(cluster, 1000, () => cutOff(cluster).length === 0)).toBe(true);
    for (const replica of ALL) expect(textOf(read(cluster, replica, KEY))).toBe("kept");
  });
});

it.each([
  ["repeated short pauses of its peers", [1, 2], 4000],
  ["long pauses of its own process", [0], 30_000],
])("is not cut off by %s", (_name, paused, ms) => {
  const cluster = started(2);
  for (let round = 0; round < 3; round++) {
    for (const replica of paused) cluster.pause(replica);
    expect(runUntil(cluster, ms, () => cutOff(cluster).length > 0)).toBe(false);
    for (const replica of paused) cluster.resume(replica);
    expect(runUntil(cluster, 1000, () => cutOff(cluster).length > 0)).toBe(false);
  }
});

describe("a write ends as NOT APPLIED", () => {
  /** Three overlapping writes of each key at each of the replicas. */
  function expectRefusals(cluster: SimulatedCluster, replicas: readonly number[]): void {
    const outcomes: WriteOutcome[] = [];
    for (let round = 0; round < 3; round++) {
      for (const replica of replicas) {
        for (const key of KEYS) cluster.write(replica, key, set("refused"), (outcome) => outcomes.push(outcome));
      }
      cluster.run(400);
    }
    cluster.run(4000);
    expect(outcomes).toMatchObject(new Array(9 * replicas.length).fill(NOT_APPLIED));
  }

  function withKeysAndTwoDown(): SimulatedCluster {
    const cluster = started(3);
    for (const key of KEYS) write(cluster, 0, key, set("kept"));
    cluster.run(2000);
    for (const replica of [1, 2]) cluster.kill(replica);
    cluster.run(10);
    return cluster;
  }

  it("if both peers have ended, and is not applied when they return", () => {
    const cluster = withKeysAndTwoDown();
    expectRefusals(cluster, [0]);
    restart(cluster, 1, 2);
    cluster.run(5000);
    for (const key of KEYS) expect(textOf(read(cluster, 1, key))).toBe("kept");
  });

  it("at all replicas if two have lost their disks, and is not applied after accept-loss", () => {
    const cluster = withKeysAndTwoDown();
    for (const replica of [1, 2]) cluster.wipe(replica);
    restart(cluster, 1, 2);
    cluster.run(1000);
    expect(ALL.map((replica) => hasMajority(statsOf(cluster, replica).peers))).toEqual([false, false, false]);
    expectRefusals(cluster, ALL);
    expect(cluster.opened(1)?.acceptLoss()).toBe(true);
    cluster.run(20_000);
    expect(ALL.map((replica) => hasMajority(statsOf(cluster, replica).peers))).toEqual([true, true, true]);
    for (const key of KEYS) {
      expect(textOf(read(cluster, 2, key))).toBe("kept");
      expect(write(cluster, 2, key, set("new")).status).toBe("ok");
    }
  });

  it("if two replicas have lost its key, while other keys can be written", () => {
    const cluster = withKeysAndTwoDown();
    for (const replica of [1, 2]) for (const key of KEYS) breakRecords(cluster, replica, key);
    restart(cluster, 1, 2);
    cluster.run(5000);
    expectRefusals(cluster, ALL);
    for (const replica of ALL) {
      expect(hasMajority(statsOf(cluster, replica).peers)).toBe(true);
      for (const key of keysOf(3, "other")) expect(write(cluster, replica, key, set("v")).status).toBe("ok");
    }
  });
});
