/**
 * Goal: replicas repair themselves (P26 to P28), and a replica that lost its disk returns to voting for each key
 * without an operator (P31). Method: scripted scenarios on the simulated cluster, on both engines where it matters.
 */
import { describe, expect, it } from "vitest";
import { type Key, userKey } from "../../../src/base/key.ts";
import { headOf } from "../../../src/codec/record.ts";
import type { NodeStats } from "../../../src/replica/service.ts";
import type { SimulatedCluster } from "../../verification/group/cluster.ts";
import { emptyLoadedKey } from "../../../src/storage/loaded-key.ts";
import { MEDIA } from "../../verification/swarm/engine-medium.ts";
import { DELETE, Scene, sceneKey } from "../../verification/swarm/mutants/scene.ts";
import {
  answered,
  breakRecords,
  keysOf,
  memoryDisk,
  read,
  restart,
  runUntil,
  set,
  setFor,
  started,
  statsOf,
  textOf,
  viewsOf,
  write,
} from "../harness.ts";

const ENGINES = ["memory", "native"] as const;

/** The newest position in a replica's own store, and the newest chosen one. */
function heldBy(cluster: SimulatedCluster, replica: number, key: Key): { top: number; chosen: number } {
  const results = [emptyLoadedKey()];
  cluster.store(replica)?.load([key], results);
  const [records] = results;
  if (records === undefined || records.slots === 0) return { top: 0, chosen: 0 };
  const { position, header } = records.slot[records.slots === 2 ? 1 : 0];
  const isChosen = headOf(header, cluster.options.replicas)?.chosen === true;
  return { top: position, chosen: isChosen ? position : position - 1 };
}

/** True if the replica's own store holds its vote for a position of the key above the first. */
function votesGivenBy(cluster: SimulatedCluster, replica: number, key: Key): boolean {
  const results = [emptyLoadedKey()];
  cluster.store(replica)?.load([key], results);
  const slots = results[0]?.slot.slice(0, results[0].slots).filter(({ position }) => position > 1) ?? [];
  const heads = slots.map(({ header }) => headOf(header, cluster.options.replicas));
  return heads.some((head) => head !== null && head.hasEntry && !head.chosen && !head.learner);
}

function verified(cluster: SimulatedCluster, replica: number): NodeStats["sweepFound"] {
  return answered(cluster, (done) => cluster.opened(replica)?.verifyNow(done));
}

describe.each(ENGINES)("a replica that was away, on the %s engine", (engine) => {
  it("fetches missed new keys, newer values and deletions by itself (P26)", () => {
    const cluster = started(1, { medium: MEDIA[engine] });
    const keys = keysOf(60);
    for (const key of keys.slice(0, 40)) write(cluster, 0, key, set("old"));
    cluster.run(50);
    cluster.kill(2);
    for (const key of keys.slice(20)) for (let i = 0; i < 3; i++) write(cluster, i % 2, key, set(`new ${i}`));
    for (const key of keys.slice(0, 5)) write(cluster, 0, key, { kind: "delete" });
    cluster.start(2);
    const aligned = (): boolean => keys.every((key) => heldBy(cluster, 2, key).top >= heldBy(cluster, 0, key).top);
    expect(runUntil(cluster, 3000, aligned)).toBe(true);
    expect(verified(cluster, 2)).toMatchObject({ buckets: 65_536, behind: 0, diverged: 0, learners: 0 });
    cluster.kill(1);
    for (const key of keys.slice(20)) expect(textOf(read(cluster, 2, key))).toBe("new 2");
    for (const key of keys.slice(0, 5)) expect(textOf(read(cluster, 2, key))).toBe(null);
  });
});

describe("a pass in which most buckets differ", () => {
  it("does not wait on idle nodes (P28)", () => {
    const cluster = started(2, { repair: { keysPerSecond: 1 } });
    cluster.kill(2);
    for (const key of keysOf(1500)) cluster.write(0, key, set("v"), () => undefined);
    cluster.run(500);
    restart(cluster, 2);
    const beganUs = cluster.time.nowUs;
    expect(verified(cluster, 0).differing).toBeGreaterThan(1400);
    const passMs = (cluster.time.nowUs - beganUs) / 1000;
    expect(passMs).toBeLessThan(400);
  });
});

describe("a replica that was cut off", () => {
  it("says that it has compared its keys only after it did so again", () => {
    const cluster = started(1, { medium: MEDIA.memory });
    const hasCompared = (): boolean => statsOf(cluster, 0).hasCompared;
    expect(runUntil(cluster, 3000, hasCompared)).toBe(true);
    for (const peer of [1, 2]) cluster.kill(peer);
    expect(runUntil(cluster, 3000, () => !hasCompared())).toBe(true);
    for (const peer of [1, 2]) cluster.start(peer);
    expect(runUntil(cluster, 5000, hasCompared)).toBe(true);
  });
});

describe("while a replica catches up (P26)", () => {
  it("both peers send it entries on the fast path, and compare themselves with it only afterwards", () => {
    const cluster = started(1, { repair: { keysPerSecond: 150, verifySeconds: 60 } });
    cluster.run(1000);
    cluster.kill(2);
    for (const key of keysOf(1500)) cluster.write(0, key, set("v"), () => undefined);
    cluster.run(500);
    const before = [0, 1].map((peer) => statsOf(cluster, peer));
    restart(cluster, 2);
    cluster.run(8000);
    expect(statsOf(cluster, 2).hasCompared).toBe(false);
    for (const [peer, { sweepPasses }] of before.entries())
      expect(statsOf(cluster, peer).sweepPasses).toBe(sweepPasses);
    cluster.run(8000);
    for (const [peer, { sweepPasses, catchUps, generalSteps }] of before.entries()) {
      const after = statsOf(cluster, peer);
      expect(after.sweepPasses).toBeGreaterThan(sweepPasses);
      expect(after.catchUps - catchUps).toBeGreaterThan(200);
      expect(after.generalSteps - generalSteps).toBeLessThan(100);
    }
  });
});

describe("a peer that returns during a comparison", () => {
  it("is compared soon afterwards, and not with the next regular comparison", () => {
    const repair = { keysPerSecond: 100, verifySeconds: 600 };
    const cluster = started(1, { medium: MEDIA.memory, repair });
    cluster.kill(2);
    for (const key of keysOf(40)) write(cluster, 0, key, set("value"));
    cluster.network.cut(1, 2);
    cluster.network.cut(2, 1);
    cluster.start(2);
    const isComparing = (): boolean => (cluster.opened(2)?.stats().keysFetched ?? 0) > 0;
    expect(runUntil(cluster, 5000, isComparing)).toBe(true);
    expect(statsOf(cluster, 2).sweepPasses).toBe(0);
    cluster.network.heal();
    expect(runUntil(cluster, 30_000, () => statsOf(cluster, 2).sweepPasses >= 2)).toBe(true);
  });
});

describe.each(ENGINES)("a replica on an empty disk, on the %s engine", (engine) => {
  for (const replicas of [3, 5]) {
    it(`returns to voting for every key, and then another one may fail (P31): group of ${replicas}`, () => {
      const cluster = started(2, { medium: MEDIA[engine], replicas });
      const keys = keysOf(50);
      for (const key of keys) for (let i = 0; i < 2; i++) write(cluster, i, key, set(`v${i}`));
      cluster.kill(1);
      cluster.wipe(1);
      restart(cluster, 1);
      const isClosed = (): boolean => statsOf(cluster, 1).mode === "voter";
      expect(runUntil(cluster, 5000, isClosed), "the loss is closed").toBe(true);
      for (const key of keys) expect(viewsOf(cluster, key).every(({ votes }) => votes)).toBe(true);
      expect(statsOf(cluster, 1)).toMatchObject({ loss: 1, lossOpen: false, keysRestored: 50 });
      for (let dead = 2; dead < 2 + (replicas - 1) / 2; dead++) cluster.kill(dead);
      for (const key of keys) {
        expect(textOf(read(cluster, 1, key))).toBe("v1");
        expect(write(cluster, 1, key, set("w")).status).toBe("ok");
      }
      expect(write(cluster, 0, userKey("never written before"), set("w")).status).toBe("ok");
    });
  }

  it("has no vote while a peer is away, and votes for every key after its return (P31)", () => {
    const cluster = started(3, { medium: MEDIA[engine] });
    const keys = keysOf(10);
    for (const key of keys) write(cluster, 0, key, set("v"));
    cluster.kill(1);
    cluster.wipe(1);
    restart(cluster, 1);
    cluster.kill(2);
    cluster.run(3000);
    const mayVote = (): boolean => keys.some((key) => viewsOf(cluster, key)[1]?.votes === true);
    if (statsOf(cluster, 1).lossOpen) {
      expect(mayVote()).toBe(false);
      expect(write(cluster, 0, userKey("key:0"), set("w")).status).not.toBe("ok");
    }
    cluster.start(2);
    expect(runUntil(cluster, 8000, () => statsOf(cluster, 1).mode === "voter")).toBe(true);
    for (const key of keys) expect(viewsOf(cluster, key)[1]?.votes).toBe(true);
  });

  it("is restored while clients write old and new keys (P31)", () => {
    const cluster = started(4, { medium: MEDIA[engine] });
    const keys = keysOf(30);
    for (const key of keys) write(cluster, 0, key, set("v"));
    cluster.kill(1);
    cluster.wipe(1);
    cluster.start(1);
    let written = 0;
    const isVoter = (): boolean => cluster.node(1) !== null && statsOf(cluster, 1).mode === "voter";
    for (; written < 400 && !isVoter(); written++) {
      const key = written % 2 === 0 ? userKey(`new:${written}`) : (keys[written % 30] ?? userKey("none"));
      expect(write(cluster, written % 4 === 0 ? 0 : 2, key, set(`w${written}`)).status).toBe("ok");
    }
    expect(runUntil(cluster, 8000, isVoter)).toBe(true);
    expect(runUntil(cluster, 5000, () => !statsOf(cluster, 1).restoring)).toBe(true);
    cluster.kill(2);
    for (const key of keys) expect(textOf(read(cluster, 1, key))).toMatch(/^[vw]/);
    for (let i = 0; i < written; i += 2) {
      expect(textOf(read(cluster, 1, userKey(`new:${i}`)))).toBe(`w${i}`);
    }
  });

  it("votes for a key that was absent and in use during the whole restoration (P31)", () => {
    const cluster = started(4, { medium: MEDIA[engine] });
    const key = userKey("late");
    cluster.kill(1);
    cluster.wipe(1);
    restart(cluster, 1);
    const readOn = (): void => void cluster.read(1, key, readOn);
    readOn();
    expect(runUntil(cluster, 8000, () => statsOf(cluster, 1).mode === "voter")).toBe(true);
    expect(runUntil(cluster, 8000, () => !statsOf(cluster, 1).restoring)).toBe(true);
    expect(write(cluster, 0, key, set("v")).status).toBe("ok");
    expect(viewsOf(cluster, key)[1]?.votes).toBe(true);
  });

  it("counts as restoring while a position without its vote is undecided (P31)", () => {
    const cluster = started(4, { medium: MEDIA[engine] });
    const key = userKey("undecided");
    write(cluster, 0, key, set("v"));
    cluster.run(50);
    cluster.kill(1);
    cluster.wipe(1);
    cluster.network.cut(0, 2);
    cluster.network.cut(2, 0);
    cluster.write(0, key, set("w"), () => undefined);
    restart(cluster, 1);
    expect(runUntil(cluster, 15_000, () => !statsOf(cluster, 1).restoring)).toBe(false);
    cluster.network.heal();
    expect(runUntil(cluster, 30_000, () => !statsOf(cluster, 1).restoring)).toBe(true);
    expect(viewsOf(cluster, key)[1]?.votes).toBe(true);
  });

  it("continues its restoration after it was killed (P31)", () => {
    const cluster = started(5, { medium: MEDIA[engine] });
    const keys = keysOf(40);
    for (const key of keys) write(cluster, 0, key, set("v"));
    cluster.kill(1);
    cluster.wipe(1);
    for (let i = 0; i < 6; i++) {
      cluster.start(1);
      cluster.run(20 + i * 15);
      cluster.kill(1);
    }
    restart(cluster, 1);
    expect(runUntil(cluster, 8000, () => statsOf(cluster, 1).mode === "voter")).toBe(true);
    expect(statsOf(cluster, 1).loss).toBe(1);
    cluster.kill(0);
    for (const key of keys) expect(textOf(read(cluster, 1, key))).toBe("v");
  });

  it("does not restore what two replicas have lost (P31)", () => {
    const cluster = started(6, { medium: MEDIA[engine] });
    const keys = keysOf(5);
    for (const key of keys) write(cluster, 0, key, set("v"));
    for (const victim of [1, 2]) {
      cluster.kill(victim);
      cluster.wipe(victim);
    }
    cluster.start(1);
    restart(cluster, 2);
    cluster.run(6000);
    for (const victim of [1, 2]) {
      expect(statsOf(cluster, victim)).toMatchObject({ mode: "learner", lossOpen: true, keysRestored: 0 });
      expect(statsOf(cluster, victim).sweepFound.lostTwice).toBe(5);
    }
    for (const key of keys) expect(viewsOf(cluster, key).map(({ votes }) => votes)).toEqual([true, false, false]);
    expect(read(cluster, 0, userKey("key:1")).status).toBe("refused");

    // An operator decides for one of them, and the other one learns from it.
    expect(cluster.node(0)?.acceptLoss()).toBe(false);
    expect(cluster.node(1)?.acceptLoss()).toBe(true);
    for (const victim of [1, 2]) {
      expect(runUntil(cluster, 12_000, () => statsOf(cluster, victim).mode === "voter")).toBe(true);
    }
    cluster.kill(0);
    for (const key of keys) expect(textOf(read(cluster, 1, key))).toBe("v");
    write(cluster, 2, keys[0] ?? userKey("key:1"), set("w"));
  });

  // The key must be in the list of at least one replica. Otherwise the first one would close its loss, and the write
  // would be lost.
  it("does not take a key for a new one that two lost disks may have held (P31)", () => {
    const cluster = started(8, { medium: MEDIA[engine] });
    const key = userKey("key:1");
    cluster.kill(0);
    write(cluster, 1, key, set("v"));
    for (const victim of [1, 2]) {
      cluster.kill(victim);
      cluster.wipe(victim);
    }
    restart(cluster, 0, 1, 2);
    cluster.run(6000);
    for (const victim of [1, 2]) {
      expect(statsOf(cluster, victim)).toMatchObject({ mode: "learner", lossOpen: true });
      expect(statsOf(cluster, victim).sweepFound.lostDisks).toBe(1);
    }
    expect(read(cluster, 0, key).status).toBe("refused");
    expect(cluster.node(2)?.acceptLoss()).toBe(true);
    for (const victim of [2, 1]) {
      expect(runUntil(cluster, 12_000, () => statsOf(cluster, victim).mode === "voter")).toBe(true);
    }
    expect(textOf(read(cluster, 0, key))).toBeNull();
  });
});

describe("a replica on an old copy of its disk", () => {
  // While the replica waited for its peers' answers, it opened instances for new keys. Those voted later, unaware of
  // the loss.
  it("has no vote for a key that it met while it waited for its peers' answers (P31)", () => {
    const cluster = started(12);
    const key = userKey("k");
    write(cluster, 0, key, set("x"));
    cluster.run(50);
    // Without the commit notice the position looks undecided, so a replica that meets the key recovers it.
    const copy = memoryDisk(cluster, 2).copy();
    for (let i = 0; i < 30; i++) write(cluster, 0, userKey(String(i)), set("v"));
    cluster.run(1500); // the peers store its watermark
    cluster.kill(2);
    cluster.disks[2] = copy;
    cluster.network.cut(0, 2);
    cluster.network.cut(2, 0);
    cluster.start(2);
    expect(runUntil(cluster, 1000, () => (cluster.opened(2)?.stats().lossReason ?? "") !== "")).toBe(true);
    expect(statsOf(cluster, 2).state).toBe("waiting");
    // The key is written all the time, so that the replica meets it before and after.
    let isEnough = false;
    const again = (): void => {
      const onWrite = (): void => {
        if (!isEnough) again();
      };
      cluster.opened(1)?.write(key, set("v"), { onWrite, onRead: () => undefined }, 0);
    };
    again();
    cluster.run(20);
    cluster.network.heal();
    expect(runUntil(cluster, 3000, () => statsOf(cluster, 2).state === "serving")).toBe(true);
    let steps = 0;
    while (runUntil(cluster, 0.1, () => false) || statsOf(cluster, 2).keysRestored === 0) {
      expect(votesGivenBy(cluster, 2, key)).toBe(false);
      steps++;
    }
    expect(steps).toBeGreaterThan(5);
    isEnough = true;
    expect(runUntil(cluster, 5000, () => statsOf(cluster, 2).mode === "voter")).toBe(true);
    expect(viewsOf(cluster, key, 2)[2]).toMatchObject({ votes: true });
  });

  it("keeps the vote for a collected key, for which only the copy has a record above the horizon (F14)", () => {
    const scene = new Scene(1, { collects: true, passSeconds: 0.5 });
    const [{ cluster }, key] = [scene, sceneKey("k")];
    scene.write(0, key, set("x"));
    scene.write(0, key, DELETE);
    scene.awaitForgotten(key);
    const before = memoryDisk(cluster, 2).copy();
    scene.isolate(2, true);
    scene.tryWrite(2, key, set("y"));
    cluster.run(100);
    expect(heldBy(cluster, 2, key).top).toBeGreaterThan(2);
    const copy = memoryDisk(cluster, 2).copy();
    cluster.kill(2);
    cluster.run(3000); // what it has sent is lost with its connections
    scene.isolate(2, false);
    cluster.disks[2] = before;
    restart(cluster, 2);
    for (const other of keysOf(30)) write(cluster, 0, other, set("v"));
    cluster.run(1500); // the peers store its watermark
    cluster.kill(2);
    cluster.disks[2] = copy;
    restart(cluster, 2);
    const isRestored = (): boolean => statsOf(cluster, 2).keysRestored > 30 && statsOf(cluster, 2).mode === "voter";
    expect(runUntil(cluster, 5000, isRestored)).toBe(true);
    cluster.kill(2);
    restart(cluster, 2);
    cluster.kill(1);
    expect(write(cluster, 0, key, set("z"))).toMatchObject({ status: "ok" });
  });
});

describe("a replica without a vote", () => {
  // It could not propose the tombstone, and no other replica met the expired value. So its reads were never answered.
  it("has an expired value replaced by a voter (P25, P30)", () => {
    const cluster = started(11);
    const key = userKey("k");
    write(cluster, 0, key, setFor(cluster, 200));
    const isOrdered = answered<true>(cluster, (done) => cluster.opened(2)?.setLearner(true, () => done(true)));
    expect(isOrdered).toBe(true);
    expect(textOf(read(cluster, 2, key))).toBe("v");
    cluster.run(400);
    const sinceUs = cluster.time.nowUs;
    expect(textOf(read(cluster, 2, key))).toBeNull();
    expect(cluster.time.nowUs - sinceUs).toBeLessThan(500_000);
    cluster.run(100);
    expect(heldBy(cluster, 0, key)).toMatchObject({ chosen: 2 });
  });
});

describe("a group of one", () => {
  it("ends a requested pass at once, because there are no peers (P28)", () => {
    const cluster = started(3, { replicas: 1 });
    write(cluster, 0, userKey("k"), set("v"));
    expect(verified(cluster, 0)).toMatchObject({ differing: 0, learners: 0 });
  });

  it("restores nothing, so that it can be backed up", () => {
    const cluster = started(3, { replicas: 1 });
    cluster.run(2000);
    expect(statsOf(cluster, 0)).toMatchObject({ mode: "voter", restoring: false });
  });
});

describe("a key with a damaged record", () => {
  it("is restored from the others, and this replica votes for it again under a new loss (P30, P31)", () => {
    const cluster = started(7);
    const keys = keysOf(20);
    for (const key of keys) write(cluster, 0, key, set("v"));
    cluster.run(50);
    for (const key of keys.slice(0, 3)) breakRecords(cluster, 1, key);
    cluster.store(1)?.scrubAll();
    const isRestored = (): boolean => statsOf(cluster, 1).loss > 0 && statsOf(cluster, 1).keysRestored >= 3;
    expect(runUntil(cluster, 6000, isRestored)).toBe(true);
    expect(statsOf(cluster, 1)).toMatchObject({ mode: "voter", lossOpen: false, corruptKeys: 0 });
    for (const key of keys) expect(viewsOf(cluster, key)[1]?.votes).toBe(true);
    cluster.kill(2);
    for (const key of keys) expect(textOf(read(cluster, 1, key))).toBe("v");
  });

  it("is restored at a second replica that has lost it, soon after a late decision for the first (P31)", () => {
    const cluster = started(7, { repair: { verifySeconds: 60 } });
    const key = userKey("rotten");
    write(cluster, 0, key, set("v"));
    cluster.run(50);
    cluster.kill(2);
    cluster.wipe(2);
    breakRecords(cluster, 0, key);
    cluster.store(0)?.scrubAll();
    cluster.run(500);
    restart(cluster, 2);
    cluster.run(9000);
    expect(cluster.node(0)?.acceptLoss()).toBe(true);
    const votes = (replica: number): boolean =>
      statsOf(cluster, replica).mode === "voter" && !statsOf(cluster, replica).restoring;
    expect(runUntil(cluster, 5000, () => votes(0) && votes(2))).toBe(true);
    cluster.kill(1);
    expect(textOf(read(cluster, 2, key))).toBe("v");
  });

  it("becomes a new key if no other replica holds it (P30)", () => {
    const cluster = started(8);
    const key = userKey("alone");
    write(cluster, 0, key, set("v"));
    cluster.run(50);
    for (const replica of [0, 2]) memoryDisk(cluster, replica).keys.delete(key);
    breakRecords(cluster, 1, key);
    cluster.kill(1);
    restart(cluster, 1);
    expect(runUntil(cluster, 8000, () => statsOf(cluster, 1).corruptKeys === 0)).toBe(true);
    expect(runUntil(cluster, 8000, () => viewsOf(cluster, key)[1]?.votes === true)).toBe(true);
  });
});

describe("verification", () => {
  it("finds and repairs 100 of 100 differences, and reports each once (P28)", () => {
    const cluster = started(9);
    const keys = keysOf(300);
    for (const key of keys) write(cluster, 0, key, set("a"));
    cluster.run(50);
    expect(verified(cluster, 2)).toMatchObject({ behind: 0, diverged: 0 });
    for (const key of keys.slice(0, 50)) memoryDisk(cluster, 2).keys.delete(key);
    const older = new Map(keys.slice(50, 100).map((key) => [key, [...(memoryDisk(cluster, 2).keys.get(key) ?? [])]]));
    for (const key of keys.slice(50, 100)) write(cluster, 0, key, set("b"));
    cluster.run(50);
    for (const [key, records] of older) memoryDisk(cluster, 2).keys.set(key, records);
    expect(verified(cluster, 2)).toMatchObject({ behind: 100, diverged: 0 });
    for (const key of keys) expect(heldBy(cluster, 2, key)).toEqual(heldBy(cluster, 0, key));
    expect(verified(cluster, 2)).toMatchObject({ behind: 0, diverged: 0 });
  });

  it("stops and reports a key with two entries at one position, and no other key (P6, P28)", () => {
    const cluster = started(10);
    const [one, other] = [userKey("one"), userKey("other")];
    for (const key of [one, other]) write(cluster, 0, key, set("a"));
    cluster.run(50);
    const source = memoryDisk(cluster, 2).keys.get(other);
    write(cluster, 1, userKey("forged"), set("another"));
    cluster.run(50);
    const forged = memoryDisk(cluster, 0).keys.get(userKey("forged"));
    if (source === undefined || forged === undefined) throw new Error("no records");
    memoryDisk(cluster, 2).keys.set(one, [...forged]);
    const alarms = cluster.alarms.length;
    expect(verified(cluster, 2)).toMatchObject({ diverged: 1 });
    cluster.run(100);
    expect(cluster.alarms.slice(alarms).join("\n")).toMatch(/"one": two different entries/);
    expect(read(cluster, 2, one)).toMatchObject({ status: "refused", code: "CORRUPT" });
    expect(textOf(read(cluster, 2, other))).toBe("a");
  });

  it("does not report keys in flight (P28)", () => {
    const cluster = started(11);
    const keys = keysOf(8);
    let over = false;
    const insist = (i: number): void => {
      if (over) return;
      const key = keys[i % keys.length];
      if (key !== undefined) cluster.write(i % 2, key, set(String(i)), () => insist(i + 1));
    };
    insist(0);
    let found = 0;
    for (let i = 0; i < 20; i++) {
      const { behind, diverged } = verified(cluster, 2);
      found += behind + diverged;
    }
    over = true;
    expect(found).toBe(0);
  });

  it("keeps to its rate (P26)", () => {
    const cluster = started(12, { repair: { keysPerSecond: 50 } });
    const keys = keysOf(200);
    cluster.kill(2);
    for (const key of keys) write(cluster, 0, key, set("v"));
    cluster.start(2);
    cluster.runUntilServing(2000);
    cluster.run(2500);
    const held = keys.filter((key) => heldBy(cluster, 2, key).top > 0).length;
    expect(held).toBeGreaterThan(10);
    expect(held).toBeLessThan(150);
    expect(runUntil(cluster, 10_000, () => keys.every((key) => heldBy(cluster, 2, key).top > 0))).toBe(true);
  });

  it("recovers an undecided position after a restart, without any request for the key (P27)", () => {
    const cluster = started(13);
    const key = userKey("k");
    write(cluster, 0, key, set("a"));
    for (const peer of [1, 2]) cluster.network.cut(0, peer);
    cluster.write(0, key, set("b"), () => undefined);
    cluster.run(30);
    for (const replica of [0, 1, 2]) cluster.kill(replica);
    cluster.network.heal();
    cluster.startAll();
    expect(cluster.runUntilServing(3000)).toBe(true);
    const isSettled = (): boolean => [0, 1, 2].every((replica) => heldBy(cluster, replica, key).chosen === 2);
    expect(runUntil(cluster, 8000, isSettled)).toBe(true);
  });
});
