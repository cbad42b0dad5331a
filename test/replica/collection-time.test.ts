/**
 * Goal: collections of dead keys keep to deadlines whatever the clocks show, delay no busy key for long, and keep a store
 * small for as long as it runs (docs/internals/forgetting.md). Method: virtual time, with collections at a high rate.
 */
import { describe, expect, it, onTestFinished } from "vitest";
import { type Key, userKey } from "../../src/base/key.ts";
import { rangeOfBucket } from "../../src/replica/gate/survey.ts";
import { Collection } from "../../src/replica/collection/collection.ts";
import { Collector } from "../../src/replica/collection/collector.ts";
import { Expiry } from "../../src/replica/expiry/expiry.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { MemoryStore } from "../../src/sim/store/memory-store.ts";
import { bucketOf } from "../../src/sim/store/memory-scan.ts";
import { wallMsAt } from "../../src/sim/virtual-time.ts";
import { nameInRange } from "../verification/swarm/names.ts";
import { around, replaced } from "../verification/swarm/mutants/replaced.ts";
import { runUntil, set, setFor, started, statsOf, write } from "./harness.ts";

const REPLICAS = [0, 1, 2];

function writeFor(cluster: SimulatedCluster, key: Key, lifeMs: number, done: () => void = () => undefined): void {
  cluster.write(0, key, setFor(cluster, lifeMs), done);
}

function sumOf(cluster: SimulatedCluster, name: "collections" | "collectionsFailed" | "forgottenKeys"): number {
  return REPLICAS.reduce((sum, replica) => sum + (cluster.opened(replica)?.stats()[name] ?? 0), 0);
}

describe("deadlines while clocks differ by ten seconds and one jumps back", () => {
  const ROUNDS = 12;
  const LIFE_MS = 1500;
  const READ_EVERY_US = 20_000;
  const READS_AFTER_GONE = 30;

  /** Reads the key through each replica in turn, and for a while after it was gone. */
  function watch(cluster: SimulatedCluster, key: Key, problems: string[]): void {
    let reads = 0;
    let readsAfterGone = 0;
    const ask = (): void => {
      const replica = reads++ % REPLICAS.length;
      const wasGone = readsAfterGone > 0;
      cluster.read(replica, key, (outcome) => {
        if (outcome.status !== "ok") problems.push(`${key}: ${outcome.status}`);
        else if (outcome.found && wasGone) problems.push(`${key}: replica ${replica} returns it again`);
        if (wasGone || (outcome.status === "ok" && !outcome.found)) readsAfterGone++;
        if (readsAfterGone < READS_AFTER_GONE) cluster.time.after(READ_EVERY_US, ask);
      });
    };
    ask();
  }

  it.each(["collections", "tombstones and collections"])("no reader sees a value again that %s ended", (who) => {
    const putBack = who === "collections" ? replaced(Expiry.prototype, "beat", () => () => undefined) : () => undefined;
    const cluster = started(12, { collection: { collects: true, passSeconds: 0.05, retryMs: 5 } });
    cluster.jumpWall(0, 10_000);
    cluster.jumpWall(1, -10_000);
    cluster.run(4000); // the nodes follow a step of most clocks after three seconds
    const problems: string[] = [];
    const [kept, gone]: [Key[], Key[]] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      const key = userKey(`round:${round}`);
      if (round % 2 === 0) {
        writeFor(cluster, key, LIFE_MS, () => watch(cluster, key, problems));
      } else {
        writeFor(cluster, key, LIFE_MS);
        // It is prolonged or made permanent just before its deadline or just after it. If that succeeds, the value stays.
        const expiryMs = wallMsAt(cluster.time.nowUs) + 3_600_000;
        const change = round % 4 === 1 ? ({ kind: "persist" } as const) : ({ kind: "expire", expiryMs } as const);
        cluster.time.after((LIFE_MS + (round < 3 ? -50 : 50)) * 1000, () => {
          cluster.write(round % REPLICAS.length, key, change, ({ status }) => {
            if (status === "ok") kept.push(key);
            else if (status === "failed") gone.push(key);
            else problems.push(`${key}: ${status}`);
          });
        });
      }
      cluster.run(100);
    }
    cluster.run(800);
    cluster.jumpWall(2, -3_600_000);
    cluster.run(20_000);
    expect(problems).toEqual([]);
    const isHeld = (key: Key): boolean => REPLICAS.every((replica) => cluster.nodeStore(replica)?.newest(key) !== null);
    expect(kept.filter((key) => !isHeld(key))).toEqual([]);
    expect([kept.length > 0, gone.length > 0, kept.length + gone.length]).toEqual([true, true, ROUNDS / 2]);
    expect(sumOf(cluster, "forgottenKeys")).toBe((ROUNDS - kept.length) * REPLICAS.length);
    cluster.end();
    putBack();
  });
});

describe("a key that clients of all nodes write without a pause", () => {
  const ROUNDS = 6;

  it("is delayed once by each attempt to collect its hash range, and prevents none for long", () => {
    // In some seeds, the three writers make each other wait for a retry, also without a collection.
    const cluster = started(20, { collection: { collects: true, passSeconds: 0.1, retryMs: 20 } });
    const range = 7;
    const [hot, dead] = [userKey(nameInRange("hot", range)), userKey(nameInRange("dead", range))];
    cluster.run(300); // until the group has agreed on its protocol level
    let times: number[] = [];
    let isOver = false;
    const writeAgain = (replica: number): void => {
      const sentUs = cluster.time.nowUs;
      if (isOver) return;
      cluster.write(replica, hot, set("v"), ({ status }) => {
        times.push(status === "ok" ? cluster.time.nowUs - sentUs : Infinity);
        cluster.time.after(500, () => writeAgain(replica));
      });
    };
    for (const replica of REPLICAS) writeAgain(replica);
    cluster.run(300);
    const usualUs = Math.max(...times);
    times = [];
    for (let round = 1; round <= ROUNDS; round++) {
      write(cluster, 0, dead, set("x"));
      write(cluster, 0, dead, { kind: "delete" });
      const isForgotten = (): boolean => REPLICAS.every((replica) => cluster.nodeStore(replica)?.newest(dead) === null);
      expect(runUntil(cluster, 5000, isForgotten), `round ${round}`).toBe(true);
    }
    isOver = true;
    const attempts = sumOf(cluster, "collections") + sumOf(cluster, "collectionsFailed");
    expect(attempts).toBeLessThanOrEqual(ROUNDS * 3);
    expect(times.filter((us) => us > usualUs * 2).length).toBeLessThanOrEqual(attempts * REPLICAS.length);
    expect(Math.max(...times), "a hold, an attempt and a decision (F16)").toBeLessThan(100_000);
    cluster.end();
  });
});

describe("a steady pass", () => {
  const PASS_MS = 12_000;

  /** Returns a cluster with dead keys all over the hash ranges, and a count of those that are still held. */
  function withDeadKeys(): [SimulatedCluster, () => number] {
    const cluster = started(5, { collection: { collects: true, passSeconds: PASS_MS / 1000 } });
    const keys = Array.from({ length: 30 }, (_, at) => userKey(`dead:${at}`));
    for (const key of keys) {
      write(cluster, 0, key, set("x"));
      write(cluster, 0, key, { kind: "delete" });
    }
    return [cluster, () => keys.filter((key) => cluster.nodeStore(0)?.newest(key) !== null).length];
  }

  it("reaches all hash ranges although no replica lives as long as a pass", () => {
    const [cluster, held] = withDeadKeys();
    for (let restart = 0; restart < 20; restart++) {
      cluster.kill(restart % REPLICAS.length);
      cluster.start(restart % REPLICAS.length);
      cluster.run(PASS_MS / 7);
    }
    expect(held()).toBe(0);
    cluster.end();
  });

  it("reports no single attempt that fails, but failures that last", () => {
    const [cluster] = withDeadKeys();
    onTestFinished(replaced(Collector.prototype, "isSame", () => () => false));
    const own = () => statsOf(cluster, 0);
    expect(runUntil(cluster, PASS_MS, () => own().collectionsFailed > 0)).toBe(true);
    expect(own().deadKeysProblem).toBe("");
    cluster.run(2 * PASS_MS);
    expect(own().deadKeysProblem).toMatch(/^n\d holds other data/);
    cluster.end();
  });

  it("catches up after a pause", () => {
    const [cluster, held] = withDeadKeys();
    cluster.run(1000);
    const putBack = replaced(Collection.prototype, "beat", () => () => undefined);
    cluster.run(PASS_MS / 2);
    putBack();
    expect(held()).toBeGreaterThan(20);
    for (let step = 0; step < 6; step++) {
      write(cluster, 0, userKey("awake"), set("x"));
      cluster.run(PASS_MS / 10);
    }
    expect(held()).toBe(0);
    cluster.end();
  });
});

describe("a steady pass on busy HDDs", () => {
  const PASS_MS = 4000;
  const HOT_RANGE = 7;

  it.each([
    ["all take 65 ms", [65, 65, 65]],
    ["all take 200 ms", [200, 200, 200]],
    ["one takes 90 ms, and the others 25 ms", [25, 25, 90]],
  ])("forgets the dead keys, also beside a hot key, and reports no problem if %s for an fsync", (_, flushMs) => {
    const collection = { collects: true, passSeconds: PASS_MS / 1000 };
    const cluster = started(5, { collection, leastFlushUs: 800, mostFlushUs: 1200 });
    // A store in memory reports no time for its fsync.
    const replicaOf = (store: MemoryStore) => REPLICAS.findIndex((one) => cluster.store(one) === store);
    const report = around(MemoryStore, "stats", (stats, _given, store) => ({
      ...stats(),
      flushUs: 1000 * (flushMs[replicaOf(store)] ?? 0),
    }));
    onTestFinished(report());
    for (const [replica, ms] of flushMs.entries()) cluster.slowDisk(replica, ms);
    const keys = [HOT_RANGE, 500, 1500, 2500, 3500].map((range) => userKey(nameInRange("dead", range)));
    const hot = userKey(nameInRange("hot", HOT_RANGE));
    const outcomes = new Set<string>();
    const writeAgain = (): void => {
      cluster.write(0, hot, set("v"), ({ status }) => {
        outcomes.add(status);
        cluster.time.after(500, writeAgain);
      });
    };
    writeAgain();
    for (const key of keys) {
      write(cluster, 0, key, set("x"));
      write(cluster, 0, key, { kind: "delete" });
    }
    const held = () => keys.filter((key) => cluster.nodeStore(0)?.newest(key) !== null);
    const problems = new Set<string>();
    for (let ms = 0; ms < 3 * PASS_MS && held().length > 0; ms += 100) {
      cluster.run(100);
      for (const replica of REPLICAS) problems.add(statsOf(cluster, replica).deadKeysProblem);
    }
    expect([held(), [...outcomes], [...problems]]).toEqual([[], ["ok"], [""]]);
    cluster.end();
  });
});

describe("a week in which every name is used once", () => {
  const HOURS = 168;
  /** An hour of this test. Collections and the lives of values are shortened in the same way. */
  const HOUR_MS = 100;
  const NAMES_PER_HOUR = 6;
  const RANGES = 32;
  /** Hours until the sizes no longer grow. Deadlines are rounded up to seconds, and a second is ten hours here. */
  const SETTLED = 48;

  it("leaves memory and disk of all replicas as they were after two days", { tags: "slow" }, () => {
    const cluster = started(14, { collection: { collects: true, passSeconds: HOUR_MS / 1000, retryMs: 20 } });
    const sizes: { readonly keys: number; readonly bytes: number }[] = [];
    let number = 0;
    const nextKey = (): Key => {
      for (;;) {
        const key = userKey(`session:${number++}`);
        if (rangeOfBucket(bucketOf(key)) < RANGES) return key;
      }
    };
    for (let hour = 0; hour < HOURS; hour++) {
      for (let i = 0; i < NAMES_PER_HOUR; i++) {
        const key = nextKey();
        if (i % 2 === 0) writeFor(cluster, key, HOUR_MS);
        else {
          cluster.write(i % 3, key, set("v"), () => cluster.write(i % 3, key, { kind: "delete" }, () => undefined));
        }
        cluster.run(HOUR_MS / NAMES_PER_HOUR);
      }
      const found = REPLICAS.map((replica) => cluster.nodeStore(replica)?.stats());
      sizes.push({
        keys: Math.max(...found.map((stats) => stats?.keys ?? Infinity)),
        bytes: Math.max(...found.map((stats) => stats?.bytesUsed ?? Infinity)),
      });
    }
    const most = (name: "keys" | "bytes", from: number, to: number): number =>
      Math.max(...sizes.slice(from, to).map((size) => size[name]));
    expect(most("keys", SETTLED, HOURS)).toBeLessThanOrEqual(most("keys", 0, SETTLED) * 1.2);
    expect(most("bytes", SETTLED, HOURS)).toBeLessThanOrEqual(most("bytes", 0, SETTLED) * 1.2);
    expect(most("keys", SETTLED, HOURS)).toBeLessThan((HOURS * NAMES_PER_HOUR) / 3);
    cluster.run(5000);
    const kept = REPLICAS.map((replica) => cluster.opened(replica)?.stats().deadKeys);
    expect(kept).toEqual([0, 0, 0]);
    cluster.end();
  });
});
