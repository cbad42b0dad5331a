// Goal: moves of slots also end well in cases that random walks do not reach: a replica that was away all the time, large values,
// new disks without space, and keys that the old group has forgotten. Method: two groups of real replicas on virtual time.
import { expect, it, onTestFinished, vi } from "vitest";
import { clusterKey, type Key, userKey } from "../../../src/base/key.ts";
import { SlotCopy } from "../../../src/replica/moves/slot-copy.ts";
import type { Operation, WriteOutcome } from "../../../src/values/operation.ts";
import type { ClusterOptions, SimulatedCluster } from "../group/cluster.ts";
import { MemoryStore } from "../../../src/sim/store/memory-store.ts";
import { keysOf, memoryDisk, read, set, textOf, write } from "../../replica/harness.ts";
import { MovingGroups } from "./groups.ts";

const STEP_MS = 20;
const DELETE: Operation = { kind: "delete" };

interface Moving {
  readonly groups: MovingGroups;
  readonly old: SimulatedCluster;
  readonly fresh: SimulatedCluster;
}

function started(cluster: Partial<ClusterOptions> = {}): Moving {
  const groups = new MovingGroups({ seed: 1, sizes: [3, 3], ranges: 1, log: () => undefined, cluster });
  onTestFinished(() => {
    groups.end();
  });
  for (const group of groups.groups) group.startAll();
  for (const group of groups.groups) expect(group.runUntilServing(3000)).toBe(true);
  // Replicas lead keys only when they have compared their stores.
  groups.time.runUntil(groups.time.nowUs + 500_000);
  const [old, fresh] = groups.groups;
  if (old === undefined || fresh === undefined) throw new Error("there are two groups");
  return { groups, old, fresh };
}

function run(groups: MovingGroups, ms: number, isDone: () => boolean): boolean {
  for (let passed = 0; passed < ms && !isDone(); passed += STEP_MS) {
    groups.time.runUntil(groups.time.nowUs + STEP_MS * 1000);
  }
  return isDone();
}

function moveAll(groups: MovingGroups, ms = 10_000): boolean {
  let isOver = false;
  groups.coordinate(() => isOver);
  const isMoved = run(groups, ms, () => groups.isMoved);
  isOver = true;
  return isMoved;
}

it("a new group starts without a look at each slot, because clients of other groups on its nodes wait meanwhile", () => {
  const load = vi.spyOn(MemoryStore.prototype, "load");
  onTestFinished(() => load.mockRestore());
  started();
  const keys = load.mock.calls.reduce((sum, [some]) => sum + some.length, 0);
  expect(keys).toBeGreaterThan(0);
  expect(keys).toBeLessThan(1000);
});

it("a replica that was stopped during the whole move neither serves nor keeps the slots", () => {
  const { groups, old, fresh } = started();
  const key = userKey("k");
  expect(write(old, 0, key, set("before"))).toMatchObject({ status: "ok" });
  old.kill(2);
  expect(moveAll(groups)).toBe(true);
  expect(write(fresh, 0, key, set("after"))).toMatchObject({ status: "ok" });
  groups.uninformed.add("0/2"); // only its old group informs it of the move
  old.start(2);
  expect(old.runUntilServing(3000)).toBe(true);
  expect(read(old, 2, key)).toMatchObject({ status: "refused" });
  expect(write(old, 2, key, set("wrong"))).toMatchObject({ status: "not-applied" });
  const liveKeysAt = (replica: number): number => old.nodeStore(replica)?.stats().keysByClass[1] ?? -1;
  expect(run(groups, 30_000, () => [0, 1, 2].every((replica) => liveKeysAt(replica) === 0))).toBe(true);
  expect(textOf(read(fresh, 2, key))).toBe("after");
});

it("a replica that is away while its group gets the slots copies them from the others, and can stand in for one of them", () => {
  const { groups, old, fresh } = started();
  const keys = Array.from({ length: 30 }, (_, i) => userKey(`k${i}`));
  for (const key of keys) expect(write(old, 0, key, set(`value of ${key}`))).toMatchObject({ status: "ok" });
  fresh.kill(2);
  let isOver = false;
  groups.coordinate(() => isOver);
  const isHeld = (): boolean => groups.map.ranges.every(({ group, stage }) => group === 1 && stage === "held");
  expect(run(groups, 10_000, isHeld)).toBe(true);
  isOver = true;
  fresh.start(2);
  expect(run(groups, 10_000, () => groups.isMoved)).toBe(true);
  fresh.kill(0);
  for (const key of keys) expect(textOf(read(fresh, 2, key))).toBe(`value of ${key}`);
});

it("a replica on an old copy of a full disk replaces its moved slots one range after the other", () => {
  const { groups, old, fresh } = started();
  // With so many keys in a slot, a range has fewer slots than those that an empty disk imports at once.
  const keys = keysOf(55, "{full}");
  for (const key of keys) expect(write(old, 0, key, set("old"))).toMatchObject({ status: "ok" });
  expect(moveAll(groups)).toBe(true);
  const copy = memoryDisk(fresh, 2).copy();
  for (const key of keys) expect(write(fresh, 2, key, set("new"))).toMatchObject({ status: "ok" });
  run(groups, 1500, () => false); // the peers note its watermark
  fresh.kill(2);
  fresh.putDisk(2, copy);
  const beat = vi.spyOn(SlotCopy.prototype, "beat");
  onTestFinished(() => beat.mockRestore());
  fresh.start(2);
  expect(run(groups, 10_000, () => beat.mock.calls.length > 0)).toBe(true);
  const begun = new Set(beat.mock.contexts as SlotCopy[]);
  expect(begun.size).toBeLessThan(8);
  for (const { slots } of begun) expect(slots.last - slots.first).toBeLessThan(500);
  expect(run(groups, 30_000, () => fresh.node(2)?.stats().lossOpen === false)).toBe(true);
  fresh.kill(0);
  for (const key of keys) expect(textOf(read(fresh, 2, key))).toBe("new");
});

it("large values move in messages of their own", () => {
  const { groups, old, fresh } = started({ requestMs: 10_000 });
  const value = (i: number): string => String(i).repeat(700_000);
  for (let i = 0; i < 5; i++) expect(write(old, 0, userKey(`k${i}`), set(value(i)))).toMatchObject({ status: "ok" });
  expect(moveAll(groups, 60_000)).toBe(true);
  for (let i = 0; i < 5; i++) expect(textOf(read(fresh, i % 3, userKey(`k${i}`))) === value(i)).toBe(true);
});

it("the versions of a key go on rising after the old group has forgotten it", () => {
  const { groups, old, fresh } = started({ collection: { collects: true, passSeconds: 1, atOnce: 64, retryMs: 10 } });
  const key = userKey("k");
  for (let i = 0; i < 20; i++) write(old, 0, key, set(String(i)));
  expect(write(old, 0, key, DELETE)).toMatchObject({ status: "ok", version: 21 });
  const isForgotten = (): boolean => [0, 1, 2].every((replica) => old.nodeStore(replica)?.newest(key) === null);
  expect(run(groups, 60_000, isForgotten)).toBe(true);
  expect(moveAll(groups)).toBe(true);
  for (const replica of [0, 1, 2]) {
    const version = 128 * 22 + 1 + replica; // the horizon is one more than the last position
    expect(write(fresh, replica, key, set("anew"))).toMatchObject({ status: "ok", version });
  }
});

it("a move waits while the new disks have no space, and the old group serves", () => {
  const { groups, old, fresh } = started();
  const key = userKey("k");
  expect(write(old, 0, key, set("v".repeat(100_000)))).toMatchObject({ status: "ok" });
  expect(write(fresh, 0, clusterKey("filler"), set("v".repeat(1_000_000)))).toMatchObject({ status: "ok" });
  groups.time.runUntil(groups.time.nowUs + 100_000);
  const disks = [0, 1, 2].map((replica) => memoryDisk(fresh, replica));
  const { capacityBytes } = memoryDisk(fresh, 0);
  // What is left is reserved for notes and deletions.
  for (const disk of disks) Object.assign(disk, { capacityBytes: disk.usedBytes + 20_000 });
  expect(moveAll(groups, 3000)).toBe(false);
  expect(groups.map.ranges.map(({ stage }) => stage)).toEqual(["copy"]);
  expect(write(old, 1, key, set("newer"))).toMatchObject({ status: "ok" });
  for (const disk of disks) Object.assign(disk, { capacityBytes });
  expect(moveAll(groups)).toBe(true);
  expect(textOf(read(fresh, 0, key))).toBe("newer");
});

it("no write waits longer than 50 ms for a move on flash, if every node has processor time", { tags: "slow" }, () => {
  const { groups } = started({ leastFlushUs: 300, mostFlushUs: 600 });
  const { time, random } = groups;
  groups.slowChance = 0;
  const anyKey = (): Key => userKey(`k${random.below(300)}`);
  const writesByGroup = [0, 0];
  let longestUs = 0;
  /** One client. It repeats a refused write at the group that the map names, as a node does for its clients (M12). */
  const send = (key: Key, sinceUs: number): void => {
    const group = groups.groupOf(key);
    const onWrite = (_: number, outcome: WriteOutcome): void => {
      if (outcome.status !== "ok") {
        expect(outcome).toMatchObject({ status: "not-applied", code: "ELSEWHERE" });
        time.after(200, () => send(key, sinceUs));
        return;
      }
      writesByGroup[group] = (writesByGroup[group] ?? 0) + 1;
      longestUs = Math.max(longestUs, time.nowUs - sinceUs);
      time.after(2000, () => send(anyKey(), time.nowUs));
    };
    const sink = { onWrite, onRead: () => undefined };
    groups.enter({ group, replica: random.below(3) }, (node) => node.write(key, set("v"), sink, 0));
  };
  for (let client = 0; client < 8; client++) send(anyKey(), time.nowUs);
  time.runUntil(time.nowUs + 100_000);
  expect(moveAll(groups)).toBe(true);
  time.runUntil(time.nowUs + 100_000);
  expect(Math.min(...writesByGroup)).toBeGreaterThan(100);
  expect(longestUs).toBeLessThan(50_000);
});

it("writes do not wait for a repetition when one replica imports the range a moment later than the others (M12)", () => {
  const { groups, fresh } = started();
  const { time } = groups;
  const hasImported = (replica: number): boolean =>
    fresh.node(replica)?.moves.moveProgress({ first: 0, last: 0, token: 0, mayFreeze: false, version: 0 })
      .hasImported === true;
  groups.slowChance = 0;
  let isOver = false;
  groups.coordinate(() => isOver);
  const untilUs = time.nowUs + 5_000_000;
  time.runUntil(untilUs, () => groups.map.ranges[0]?.stage === "take");
  isOver = true;
  groups.uninformed.add("1/2");
  time.runUntil(untilUs, () => hasImported(0) && hasImported(1));
  expect([0, 1, 2].map(hasImported)).toEqual([true, true, false]);

  // The late replica leads about a third of these keys.
  const outcomes: WriteOutcome[] = [];
  for (const key of keysOf(12)) fresh.write(0, key, set("v"), (outcome) => outcomes.push(outcome));
  fresh.run(2);
  expect(outcomes.length).toBeLessThan(12);
  groups.uninformed.clear();
  groups.inform(1, 2);
  fresh.run(3);
  expect(outcomes.map(({ status }) => status)).toEqual(Array(12).fill("ok"));
});
