/**
 * Goal: expired values disappear by themselves from every replica, once and soon, even while a node is away (P25).
 * Method: scripted scenarios on the simulated cluster, on both engines.
 */
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Account } from "../../src/base/budget.ts";
import { IGNORE_REPLIES } from "../../src/values/keys.ts";
import { type Key, nodeKey, userKey } from "../../src/base/key.ts";
import { expiryTimeOf } from "../../src/codec/record.ts";
import { Expiry } from "../../src/replica/expiry/expiry.ts";
import type { LoadedKey } from "../../src/storage/store.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { NativeStore } from "../../src/storage/native/native-store.ts";
import { wallMsAt } from "../../src/sim/virtual-time.ts";
import { MEDIA } from "../verification/swarm/engine-medium.ts";
import { replaced } from "../verification/swarm/mutants/replaced.ts";
import { keysOf, read, restart, runUntil, set, setFor, started, statsOf, textOf, write } from "./harness.ts";
import { writeFirstFormat } from "./first-format.ts";
import { Requests } from "../../src/replica/loop/requests.ts";

const ENGINES = ["memory", "native"] as const;

function writeFor(cluster: SimulatedCluster, key: Key, lifeMs: number, through = 0, text = "v"): void {
  expect(write(cluster, through, key, setFor(cluster, lifeMs, text)).status).toBe("ok");
}

function liveKeys(cluster: SimulatedCluster, replica: number): number {
  return cluster.opened(replica)?.countKeys() ?? -1;
}

function scanned(cluster: SimulatedCluster, replica: number): string[] {
  const found: string[] = [];
  cluster
    .opened(replica)
    ?.groupKeys(0)
    ?.measure(0n, 100_000, (key) => found.push(key));
  return found.toSorted();
}

/** Runs until the replicas hold that many live keys each. */
function isLeft(cluster: SimulatedCluster, count: number, withinMs: number, replicas = [0, 1, 2]): boolean {
  return runUntil(cluster, withinMs, () => replicas.every((replica) => liveKeys(cluster, replica) === count));
}

describe.each(ENGINES)("values with a deadline, on the %s engine", (engine) => {
  it("disappear from all replicas within seconds, without a reader, and nothing else does", () => {
    const cluster = started(1, { medium: MEDIA[engine] });
    const [brief, long, forever] = [keysOf(300, "brief"), keysOf(20, "long"), keysOf(20, "forever")];
    for (const [i, key] of brief.entries()) writeFor(cluster, key, 1000, i % 3);
    for (const key of long) writeFor(cluster, key, 600_000);
    for (const key of forever) write(cluster, 1, key, set("v"));
    expect(liveKeys(cluster, 0)).toBe(340);
    expect(isLeft(cluster, 40, 5000)).toBe(true);
    cluster.run(5000);
    for (const replica of [0, 1, 2]) {
      expect(scanned(cluster, replica)).toEqual([...long, ...forever].toSorted());
      expect(statsOf(cluster, replica)).toMatchObject({ expiredKeys: 300, expiredWaiting: 0, writesNotApplied: 0 });
    }
    // One tombstone each: no replica proposed a second one.
    expect(read(cluster, 0, brief[0] ?? userKey(""))).toMatchObject({ found: false, position: 2 });
  });

  it("that were extended or made permanent stay", () => {
    const cluster = started(2, { medium: MEDIA[engine] });
    const [extended, kept, gone] = [userKey("extended"), userKey("kept"), userKey("gone")];
    for (const key of [extended, kept, gone]) writeFor(cluster, key, 2000);
    write(cluster, 1, extended, { kind: "expire", expiryMs: wallMsAt(cluster.time.nowUs) + 60_000 });
    write(cluster, 2, kept, { kind: "persist" });
    expect(isLeft(cluster, 2, 6000)).toBe(true);
    cluster.run(5000);
    expect(textOf(read(cluster, 0, extended))).toBe("v");
    expect(textOf(read(cluster, 0, kept))).toBe("v");
    expect(isLeft(cluster, 1, 62_000)).toBe(true);
  });

  it("disappear although their leader is away, and from that one when it is back", () => {
    const cluster = started(3, { medium: MEDIA[engine] });
    for (const key of keysOf(100)) writeFor(cluster, key, 1000, 2);
    cluster.run(100);
    cluster.kill(2);
    expect(isLeft(cluster, 0, 8000, [0, 1])).toBe(true);
    restart(cluster, 2);
    // Without clients, tombstones would take many of these few values before a pass begins.
    for (let turns = 0; turns < 30; turns++) {
      read(cluster, 0, userKey("other"));
      cluster.run(100);
    }
    expect(isLeft(cluster, 0, 20_000)).toBe(true);
  });

  it("disappear after a restart of all nodes that lasted longer than they", () => {
    const cluster = started(4, { medium: MEDIA[engine] });
    for (const [i, key] of keysOf(100).entries()) writeFor(cluster, key, 1000, i % 3);
    for (const replica of [0, 1, 2]) cluster.kill(replica);
    cluster.run(60_000);
    restart(cluster, 0, 1, 2);
    expect(isLeft(cluster, 0, 20_000)).toBe(true);
  });
});

describe("many values with the same deadline", () => {
  it("are counted long before they are removed, and no longer when they are gone", { tags: "slow" }, () => {
    const cluster = started(7);
    const [count, operation] = [5000, setFor(cluster, 2000)];
    const sink = { onWrite: () => undefined, onRead: () => undefined };
    for (const [i, key] of keysOf(count).entries()) {
      cluster.opened(i % 3)?.write(key, operation, sink, 0);
      if (i % 500 === 0) cluster.run(100);
    }
    cluster.run(500);
    expect(liveKeys(cluster, 1)).toBe(count);
    const waiting = (): number => statsOf(cluster, 1).expiredWaiting;
    for (let ms = 0; ms < 5000 && waiting() === 0; ms += 10) cluster.run(10);
    expect(liveKeys(cluster, 1)).toBeGreaterThan(0.9 * count);
    expect(waiting()).toBeGreaterThan(0.5 * count);
    expect(waiting()).toBeLessThan(1.2 * count);
    cluster.run(5000);
    expect([liveKeys(cluster, 1), waiting()]).toEqual([0, 0]);
  });

  it("are mostly forgotten without a tombstone, and a listener learns of each once", { tags: "slow" }, () => {
    const cluster = started(7, {
      medium: MEDIA.native,
      capacityBytes: 32 << 20,
      collection: { collects: true, passSeconds: 3600 },
    });
    const [keys, operation] = [keysOf(12_000), setFor(cluster, 2000)];
    const sink = { onWrite: () => undefined, onRead: () => undefined };
    for (const [i, key] of keys.entries()) {
      cluster.opened(i % 3)?.write(key, operation, sink, 0);
      if (i % 500 === 0) cluster.run(10);
    }
    cluster.run(200);
    const expired: Key[] = [];
    cluster.opened(1)?.listen((key, _version, _live, hasExpired) => {
      if (hasExpired) expired.push(key);
    });
    const tombstones = vi.spyOn(Requests.prototype, "expire");
    onTestFinished(() => tombstones.mockRestore());
    expect(isLeft(cluster, 0, 20_000)).toBe(true);
    expect(expired.toSorted()).toEqual(keys.toSorted());
    expect(tombstones.mock.calls.length).toBeLessThan(keys.length / 10);
    cluster.end();
  });
});

it("the debt of expiry includes values that expire while the budget holds the removal back", () => {
  const cluster = started(8, { medium: MEDIA.native, capacityBytes: 32 << 20 });
  const budget = vi.spyOn(Account.prototype, "mayWork").mockReturnValue(false);
  onTestFinished(() => budget.mockRestore());
  for (const wave of [1, 2]) {
    const operation = setFor(cluster, 500);
    for (const key of keysOf(2000, `wave ${wave}`)) cluster.opened(0)?.write(key, operation, IGNORE_REPLIES, 0);
    cluster.run(3500);
    for (const replica of [0, 1, 2])
      expect(Math.abs(statsOf(cluster, replica).expiredWaiting - 2000 * wave)).toBeLessThan(200 * wave);
  }
  cluster.end();
});

describe("a node that becomes a learner while expired values wait", () => {
  it("counts none of them any more, and rests", () => {
    const cluster = started(5, { repair: { verifySeconds: 3600 } });
    for (const key of keysOf(40)) writeFor(cluster, key, 1000);
    expect(runUntil(cluster, 5000, () => statsOf(cluster, 1).expiredWaiting > 0)).toBe(true);
    cluster.setLearner(1, true);
    expect(isLeft(cluster, 0, 30_000)).toBe(true);
    cluster.run(5000);
    const beats = vi.spyOn(Expiry.prototype, "beat");
    onTestFinished(() => beats.mockRestore());
    cluster.run(1000);
    expect(statsOf(cluster, 1).expiredWaiting).toBe(0);
    expect(beats.mock.calls.length).toBeLessThan(30);
  });
});

describe("the walk that gives older records their deadlines", () => {
  it("is recorded as complete only when the new records are durable", () => {
    const [leastFlushUs, mostFlushUs] = [5000, 5000];
    const upgrade = writeFirstFormat();
    const cluster = started(6, { medium: MEDIA.native, leastFlushUs, mostFlushUs });
    const key = userKey("old");
    writeFor(cluster, key, 600_000, 0, "v".repeat(1100));
    cluster.run(1000);
    upgrade(cluster);
    const namesExpiry: boolean[] = [];
    const putBack = replaced(
      NativeStore.prototype,
      "put",
      (original) =>
        function (this: NativeStore, ...record) {
          if (record[0] === nodeKey("deadlines")) {
            const records: LoadedKey[] = [];
            this.load([key], records);
            namesExpiry.push(
              records.every(({ slot, slots }) => expiryTimeOf(slot[slots === 2 ? 1 : 0].header) !== null),
            );
          }
          original.apply(this, record);
        },
    );
    onTestFinished(putBack);
    restart(cluster, 0, 1, 2);
    cluster.run(5000);
    expect(new Set(namesExpiry)).toEqual(new Set([true]));
  });
});

describe("a resting node with many keys", () => {
  it("ends its walk at full pace when it has found an expired value", () => {
    // With one header per call, a small store needs as many calls as a large one.
    const putBack = replaced(
      NativeStore.prototype,
      "iterateDue",
      (original) =>
        function (this: NativeStore, cursor, _limit, second, visit) {
          original.call(this, cursor, 1, second, visit);
        },
    );
    onTestFinished(putBack);
    const cluster = started(5, { medium: MEDIA.native, repair: { verifySeconds: 3600 } });
    for (const key of keysOf(40, "brief")) writeFor(cluster, key, 10_000);
    expect(isLeft(cluster, 0, 15_000)).toBe(true);
  });
});

describe.each(ENGINES)("values whose records do not name their deadlines, on the %s engine", (engine) => {
  it("disappear too after an upgrade, even if all nodes restart before", () => {
    const upgrade = writeFirstFormat();
    const cluster = started(6, { medium: MEDIA[engine] });
    const [brief, long, forever] = [keysOf(50, "brief"), keysOf(250, "long"), keysOf(50, "forever")];
    for (const key of brief) writeFor(cluster, key, 2000);
    const large = "v".repeat(1100); // too large for a state reply, so a read does not write it again
    for (const key of long) writeFor(cluster, key, 60_000, 1, large);
    for (const key of forever) write(cluster, 1, key, set("v"));
    cluster.run(10_000);
    expect(liveKeys(cluster, 0)).toBe(350);
    upgrade(cluster);
    restart(cluster, 0, 1, 2);
    // A read completes the records of the restarted replica in memory only. They need new ones all the same.
    for (const key of long) expect(textOf(read(cluster, 2, key))).toBe(large);
    expect(isLeft(cluster, 300, 10_000)).toBe(true);
    cluster.run(2000);
    for (const replica of [0, 1, 2]) cluster.kill(replica);
    restart(cluster, 0, 1, 2);
    for (const replica of [0, 1, 2]) {
      const records: LoadedKey[] = [];
      cluster.store(replica)?.load(long, records);
      const named = records.filter(({ slot, slots }) => (expiryTimeOf(slot[slots === 2 ? 1 : 0].header) ?? 0) > 0);
      expect(named).toHaveLength(long.length);
    }
    expect(liveKeys(cluster, 0)).toBe(300);
    expect(isLeft(cluster, 50, 80_000)).toBe(true);
    for (const replica of [0, 1, 2]) expect(scanned(cluster, replica)).toEqual(forever.toSorted());
  });
});

it.each([
  ["stays expired after a promise that its time has passed", true, null],
  ["is unreadable without that promise", false, "refused: NOQUORUM"],
])("after a restart beside a wrong clock, a value %s (L10)", (_, isPromised, value) => {
  onTestFinished(replaced(Expiry.prototype, "beat", () => () => undefined));
  const [cluster, key] = [started(1), userKey("lease")];
  cluster.run(500);
  write(cluster, 0, key, setFor(cluster, 100));
  cluster.run(1200);
  const passedMs = Math.floor(wallMsAt(cluster.time.nowUs - 10_000) / 1000) * 1000;
  if (isPromised) cluster.enterNode(0, (node) => node.groupNames(0)?.source.records?.passed.raise(passedMs));
  cluster.run(10);
  for (const replica of [0, 1, 2]) cluster.kill(replica);
  for (const replica of [0, 1]) cluster.start(replica);
  cluster.jumpWall(1, -3_600_000);
  cluster.run(1000);
  expect(textOf(read(cluster, 0, key))).toBe(value);
  const append = { kind: "append", value: Uint8Array.of(1), maxBytes: 9 } as const;
  expect(write(cluster, 0, key, append)).toMatchObject(isPromised ? { result: 1 } : { status: "not-applied" });
  expect(write(cluster, 0, key, { kind: "delete" }).status).toBe("ok");
});
