/**
 * Goal: dead keys leave all replicas, and a new key of the same name has nothing to do with them
 * (docs/internals/forgetting.md).
 * Method: scripted scenarios on the simulated cluster, with collections at a high rate.
 */
import { describe, expect, it } from "vitest";
import { clientBytes, clusterKey, type Key, userKey } from "../../src/base/key.ts";
import { ANY_RANGE_KEY, rangeKey } from "../../src/replica/gate/hash-range.ts";
import { garbageOf } from "../../src/replica/collection/schedule.ts";
import { rangeOfBucket } from "../../src/replica/gate/survey.ts";
import { Expiry } from "../../src/replica/expiry/expiry.ts";
import { bucketOf } from "../../src/sim/store/memory-scan.ts";
import { emptyLoadedKey } from "../../src/storage/loaded-key.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import {
  collectMissedKey,
  collectUnknownWrite,
  decideAfterAbort,
  endAttemptLate,
  loseDiskAfterCollection,
  loseTwoDisksWhileFrozen,
  restartAfterCollection,
  strikeDuringCollection,
  writeDuringCollection,
} from "../verification/swarm/mutants/collection-scenarios.ts";
import { nameInRange } from "../verification/swarm/names.ts";
import { replaced } from "../verification/swarm/mutants/replaced.ts";
import { MEDIA } from "../verification/swarm/engine-medium.ts";
import { breakRecords, keysOf, read, runUntil, set, setFor, started, textOf, write } from "./harness.ts";

const COLLECTING = { collection: { collects: true, passSeconds: 0.5 } };

/** Number of these keys that a replica's own store has records of. */
function heldBy(cluster: SimulatedCluster, replica: number, keys: readonly Key[]): number {
  const results = keys.map(emptyLoadedKey);
  cluster.nodeStore(replica)?.load(keys, results);
  return results.filter(({ slots }) => slots > 0).length;
}

function areForgotten(cluster: SimulatedCluster, keys: readonly Key[]): boolean {
  return cluster.disks.every((_, replica) => heldBy(cluster, replica, keys) === 0);
}

it.each(["memory", "native"] as const)("a deleted key leaves all replicas, and live ones stay: %s engine", (engine) => {
  const cluster = started(1, { ...COLLECTING, medium: MEDIA[engine] });
  const keys = keysOf(30);
  const [dead, live] = [keys.slice(0, 20), keys.slice(20)];
  for (const key of keys) write(cluster, 0, key, set("old"));
  for (const key of dead) write(cluster, 1, key, { kind: "delete" });
  expect(runUntil(cluster, 10_000, () => areForgotten(cluster, dead))).toBe(true);
  for (const key of dead) expect(textOf(read(cluster, 2, key))).toBe(null);
  for (const key of live) expect(textOf(read(cluster, 2, key))).toBe("old");
  cluster.end();
});

describe("at each step of a collection", () => {
  // Some steps here, with other victims each time; `npm run mutants` takes all of them.
  const steps = [9, 18, 27];

  it.each(["crash", "pause", "lost-disk"] as const)(
    "a %s does not bring the old value back, and a value written afterwards stays",
    (kind) => {
      const all = kind === "lost-disk" ? [[0], [1], [2]] : [[0], [1, 2], [0, 1, 2], [2]];
      for (const [i, step] of steps.entries()) {
        const victims = all[i % all.length] ?? [];
        const problem = strikeDuringCollection({ seed: step, step, victims, kind });
        expect(problem, `step ${step}, replicas ${victims.join(", ")}`).toBe(null);
      }
    },
  );

  it("a new key of the hash range stays", () => {
    for (const step of steps) expect(writeDuringCollection(step), `step ${step}`).toBe(null);
  });

  it("a replica that comes back late does not undo how the others have ended it", () => {
    for (const step of steps) expect(endAttemptLate(step, step % 3, (step + 1) % 3), `step ${step}`).toBe(null);
  });

  it("a decision that arrives after the abort has no effect", () => {
    expect(decideAfterAbort()).toBe(null);
  });

  it("the order to accept the loss of two disks also ends the freeze of the third replica", { tags: "slow" }, () => {
    for (const step of [16, 24]) expect(loseTwoDisksWhileFrozen(step), `step ${step}`).toBe(null);
  });
});

describe("a restart, a missed key, and a lost disk", () => {
  it.each([collectMissedKey, collectUnknownWrite, restartAfterCollection, loseDiskAfterCollection])(
    "%o",
    (scenario) => {
      expect(scenario()).toBe(null);
    },
  );
});

describe("an expired value", () => {
  it("leaves all replicas without a tombstone, and is reported by each", () => {
    const putBack = replaced(Expiry.prototype, "beat", () => () => undefined);
    const cluster = started(8, COLLECTING);
    const changes: string[] = [];
    for (const replica of [0, 1, 2]) {
      cluster.opened(replica)?.listen((key, version, live, expired) => {
        if (expired) changes.push(`${replica} ${clientBytes(key)} ${live} ${version > 100}`);
      });
    }
    const [brief, long] = [userKey("brief"), userKey("long")];
    write(cluster, 0, brief, setFor(cluster, 500));
    write(cluster, 0, long, setFor(cluster, 60_000));
    expect(runUntil(cluster, 10_000, () => areForgotten(cluster, [brief]))).toBe(true);
    expect(changes.toSorted()).toEqual([0, 1, 2].map((replica) => `${replica} brief false true`));
    expect(textOf(read(cluster, 1, long))).toBe("v");
    expect(textOf(read(cluster, 1, brief))).toBe(null);
    cluster.end();
    putBack();
  });
});

describe("a key of the cluster", () => {
  it("is never taken for a forgotten one, whatever was collected in its hash range", () => {
    const cluster = started(9, COLLECTING);
    const own = clusterKey("settings");
    const key = userKey(nameInRange("dead", rangeOfBucket(bucketOf(own))));
    write(cluster, 0, key, set("old"));
    write(cluster, 0, key, { kind: "delete" });
    expect(runUntil(cluster, 10_000, () => areForgotten(cluster, [key]))).toBe(true);
    cluster.run(100);
    expect(write(cluster, 1, own, set("first"))).toMatchObject({ position: 1, version: 1 });
    expect(write(cluster, 1, key, set("again"))).toMatchObject({ status: "ok", position: 4 });
    cluster.end();
  });
});

describe("a key that one replica has missed", () => {
  it("is not forgotten before that replica has it", () => {
    const cluster = started(5, COLLECTING);
    const key = userKey("missed");
    cluster.kill(2);
    write(cluster, 0, key, set("live"));
    cluster.run(1000);
    expect(textOf(read(cluster, 1, key))).toBe("live");
    write(cluster, 0, key, { kind: "delete" });
    cluster.run(1000);
    const held = [0, 1].map((replica) => heldBy(cluster, replica, [key]));
    expect(held, "all replicas are needed").toEqual([1, 1]);
    cluster.start(2);
    expect(runUntil(cluster, 20_000, () => cluster.node(2) !== null && areForgotten(cluster, [key]))).toBe(true);
    cluster.end();
  });
});

describe("a damaged record about hash ranges, found at a restart:", () => {
  const range = 5;

  it.each([
    ["of all of them", ANY_RANGE_KEY],
    ["of one of them", rangeKey(range)],
  ])("that %s is replaced, and collections go on", (_, note) => {
    const cluster = started(15, COLLECTING);
    const keys = ["first", "second"].map((name) => userKey(nameInRange(name, range)));
    for (const key of keys) {
      write(cluster, 0, key, set("x"));
      write(cluster, 0, key, { kind: "delete" });
      expect(runUntil(cluster, 30_000, () => areForgotten(cluster, [key]))).toBe(true);
      cluster.run(100);
      cluster.kill(1);
      breakRecords(cluster, 1, note);
      cluster.start(1);
      const isWhole = (): boolean => {
        const stats = cluster.node(1)?.stats();
        return stats?.corruptKeys === 0 && !stats.restoring && stats.mode === "voter";
      };
      expect(runUntil(cluster, 30_000, isWhole)).toBe(true);
    }
    cluster.end();
  });
});

describe("an urgent pass", () => {
  const cluster = started(16);
  const stats = cluster.nodeStore(0)?.stats();
  if (stats === undefined) throw new Error("no store");
  cluster.end();
  const GIB = 2 ** 30;

  it.each([
    ["waits while few keys are dead", 1000, 5000, "plenty", GIB / 64, 0, false],
    ["waits while a small share is dead, also while merge works", 1_000_000, 200_000, "soft", GIB, 0, false],
    ["lets the dead keys of a queue gather", 100, 100_000, "plenty", GIB, 0, false],
    ["begins when they matter to a small disk", 100, 20_000, "plenty", GIB / 16, 0, true],
    ["begins when they matter to memory", 100, 150_000, "plenty", 1000 * GIB, 0, true],
    ["begins when many have expired", 100_000, 0, "plenty", GIB, 50_000, true],
    ["leaves a small share of expired values to tombstones", 10_000_000, 0, "plenty", GIB, 50_000, false],
    ["begins when clients wait for space", 100_000, 2000, "hard", 0, 0, true],
    ["waits if clients wait for space, but no key is dead", 100_000, 0, "full", 0, 0, false],
  ] as const)("%s", (_, live, dead, level, freeBytes, expired, isUrgent) => {
    const space = { ...stats.space, level, usableBytes: stats.space.liveBytes + freeBytes };
    const held = { ...stats, keys: live + dead, keysByClass: [0, live, dead, 0], space };
    expect(garbageOf(held, dead, expired).isUrgent).toBe(isUrgent);
  });
});

describe("a new key of a forgotten name", () => {
  it("has higher positions and versions, and conditions on the old version fail", () => {
    const cluster = started(6, COLLECTING);
    const key = userKey("again");
    const first = write(cluster, 0, key, set("one"));
    write(cluster, 0, key, { kind: "delete" });
    expect(runUntil(cluster, 10_000, () => areForgotten(cluster, [key]))).toBe(true);
    cluster.run(100);
    const second = write(cluster, 1, key, set("two"));
    if (first.status !== "ok" || second.status !== "ok") throw new Error("not written");
    expect(second.position).toBeGreaterThan(first.position + 2);
    expect(second.version).toBeGreaterThan(first.version + 100);
    const old = { kind: "version", version: first.version } as const;
    const stale = { kind: "set", value: new Uint8Array(0), expiryMs: 0, condition: old, returnOld: false } as const;
    expect(write(cluster, 2, key, stale).status).toBe("failed");
    expect(textOf(read(cluster, 0, key))).toBe("two");
    cluster.end();
  });
});

describe("a cluster without the setting", () => {
  it("gives a replica its votes back after a lost disk, although no client writes", () => {
    const cluster = started(11);
    const key = userKey("kept");
    write(cluster, 0, key, set("one"));
    cluster.run(3000);
    cluster.kill(2);
    cluster.wipe(2);
    cluster.start(2);
    expect(runUntil(cluster, 20_000, () => cluster.node(2)?.stats().mode === "voter")).toBe(true);
    expect(heldBy(cluster, 2, [key])).toBe(1);
    cluster.end();
  });

  it("keeps its tombstones", () => {
    const cluster = started(7);
    const key = userKey("kept");
    write(cluster, 0, key, set("one"));
    write(cluster, 0, key, { kind: "delete" });
    cluster.run(3000);
    expect([0, 1, 2].map((replica) => heldBy(cluster, replica, [key]))).toEqual([1, 1, 1]);
    cluster.end();
  });
});
