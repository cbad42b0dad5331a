// Goal: a disk that has lost state, or belongs to another cluster, never votes.
// Method: scripted scenarios on the simulated cluster.
import { describe, expect, it } from "vitest";
import { nodeKey, userKey } from "../../src/base/key.ts";
import { memoryMedium } from "../../src/sim/memory-medium.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { QUIET, SimulatedCluster } from "../verification/group/cluster.ts";
import { MEDIA } from "../verification/swarm/engine-medium.ts";
import {
  answered,
  breakRecords,
  codesOf,
  memoryDisk,
  read,
  restart,
  set,
  started,
  textOf,
  viewsOf,
  write,
} from "./harness.ts";

const KEY = userKey("k");

/** The replica serves and has no vote for the key, and its peers know the loss (P30). */
function expectLearner(cluster: SimulatedCluster, replica: number, loss = 1): void {
  expect(cluster.runUntilServing(3000)).toBe(true);
  expect(codesOf(cluster)).toEqual([]);
  expect(cluster.opened(replica)?.stats()).toMatchObject({ state: "serving", loss });
}

function votersOf(cluster: SimulatedCluster): number[] {
  return viewsOf(cluster, KEY)
    .filter(({ votes }) => votes)
    .map(({ replica }) => replica);
}

describe("a disk that lost state", () => {
  it("makes the replica a learner if it is a recent copy whose watermark no peer has stored", () => {
    const cluster = started(21);
    write(cluster, 0, KEY, set("old"));
    const copy = memoryDisk(cluster, 1).copy();
    for (let i = 0; i < 3; i++) write(cluster, 1, KEY, set("new"));
    cluster.kill(1);
    cluster.disks[1] = copy;
    cluster.start(1);
    cluster.run(200);
    expectLearner(cluster, 1);
    expect(textOf(read(cluster, 1, KEY))).toBe("new");
    expect(write(cluster, 1, KEY, set("newer")).status).toBe("ok");
    expect(textOf(read(cluster, 0, KEY))).toBe("newer");
  });

  it("stays without a vote, however often it is started, until all peers have answered", () => {
    const cluster = started(22);
    const copy = memoryDisk(cluster, 1).copy();
    for (let i = 0; i < 3; i++) write(cluster, 1, KEY, set("new"));
    cluster.run(1500);
    cluster.kill(1);
    cluster.disks[1] = copy;
    cluster.kill(2);
    for (let start = 1; start <= 40; start++) {
      cluster.start(1);
      cluster.run(200);
      expect(cluster.node(1), `start ${start}`).toBe(null);
      expect(cluster.opened(1)?.stats().waitingFor).toEqual(["n3"]);
      cluster.kill(1);
    }
    cluster.start(1);
    cluster.start(2);
    expectLearner(cluster, 1);
    expect(textOf(read(cluster, 1, KEY))).toBe("new");
  });

  it.each(["memory", "native"] as const)(
    "makes the replica a learner even if it was started alone many times before (store: %s)",
    (engine) => {
      // Each start writes. So incarnation and watermark of the copy passed what the others remembered, and it voted.
      const cluster = started(25, { medium: MEDIA[engine] });
      write(cluster, 0, KEY, set("old"));
      cluster.run(1500);
      const disk = cluster.disks[1];
      if (disk === undefined) throw new Error("no disk");
      const copy = disk.copy();
      for (let i = 0; i < 3; i++) write(cluster, 1, KEY, set("new"));
      cluster.run(1500);
      for (const replica of [0, 1, 2]) cluster.kill(replica);
      cluster.disks[1] = copy;
      for (let start = 1; start <= 40; start++) {
        cluster.start(1);
        cluster.run(200);
        cluster.kill(1);
      }
      cluster.startAll();
      cluster.run(500);
      expectLearner(cluster, 1);
      expect(textOf(read(cluster, 1, KEY))).toBe("new");
      cluster.end();
    },
  );

  it("is refused if it belongs to another node", () => {
    const cluster = started(23);
    for (const replica of [0, 1]) cluster.kill(replica);
    cluster.disks[0] = memoryDisk(cluster, 1);
    expect(() => cluster.start(0)).toThrow(/belongs to node n2/);
  });

  it("makes the replica a learner, under one loss, if it has lost records of unknown keys", () => {
    const cluster = started(24);
    write(cluster, 0, KEY, set("v"));
    cluster.kill(0);
    memoryDisk(cluster, 0).lostPlaces = [{ volume: 0, life: 7, from: 20, to: 24 }];
    for (let start = 0; start < 2; start++) {
      cluster.start(0);
      cluster.run(100);
      expectLearner(cluster, 0);
      if (start === 0) cluster.kill(0);
    }
    expect(textOf(read(cluster, 0, KEY))).toBe("v");
  });

  // Damage between two places joins them, so their number proves nothing.
  it("makes the replica a learner again if more was lost, even if the number of places is lower", () => {
    const cluster = started(24);
    write(cluster, 0, KEY, set("v"));
    const of = (from: number, to: number) => ({ volume: 0, life: 7, from, to });
    const damage = [[of(20, 22), of(26, 28)], [of(20, 22)], [of(20, 28)], [of(20, 28)]];
    const losses = [1, 1, 2, 2];
    for (const [i, places] of damage.entries()) {
      cluster.kill(0);
      memoryDisk(cluster, 0).lostPlaces = places;
      cluster.start(0);
      cluster.run(100);
      expectLearner(cluster, 0, losses[i]);
    }
    expect(textOf(read(cluster, 0, KEY))).toBe("v");
  });

  it("stops a node without peers if records of unknown keys are lost", () => {
    const cluster = started(24, { replicas: 1 });
    write(cluster, 0, KEY, set("v"));
    cluster.kill(0);
    memoryDisk(cluster, 0).lostPlaces = [{ volume: 0, life: 7, from: 20, to: 24 }];
    cluster.start(0);
    cluster.run(100);
    expect(codesOf(cluster)).toEqual(["damaged"]);
  });

  const identities = [nodeKey("identity"), nodeKey("identity-copy")];

  it("is trusted if one of its two identity records is damaged or missing", () => {
    for (const [at, key] of identities.entries()) {
      const cluster = started(25 + at);
      write(cluster, 0, KEY, set("v"));
      cluster.kill(0);
      const { keys } = memoryDisk(cluster, 0);
      const [record] = keys.get(key) ?? [];
      if (record === undefined) throw new Error("no identity on disk");
      if (at === 0) record.corrupt = true;
      else keys.delete(key);
      for (let start = 0; start < 2; start++) {
        cluster.start(0);
        expectLearner(cluster, 0, 0);
        cluster.run(100);
        expect(
          memoryDisk(cluster, 0)
            .keys.get(key)
            ?.every(({ corrupt }) => !corrupt),
        ).toBe(true);
        if (start === 0) cluster.kill(0);
      }
    }
  });

  it("is refused without an identity if it holds other records", () => {
    for (const isGone of [true, false]) {
      const cluster = started(24);
      write(cluster, 0, KEY, set("v"));
      cluster.kill(0);
      for (const key of identities) {
        const { keys } = memoryDisk(cluster, 0);
        if (isGone) keys.delete(key);
        else for (const record of keys.get(key) ?? []) record.corrupt = true;
      }
      cluster.start(0);
      cluster.run(100);
      expect(codesOf(cluster)).toEqual(["damaged"]);
    }
  });

  it("does not vote by an operator's order, over restarts, until the order is revoked (P30)", () => {
    const cluster = started(27);
    write(cluster, 0, KEY, set("v"));
    const order = (on: boolean): void => {
      answered(cluster, (done: (ended: true) => void) => cluster.opened(1)?.setLearner(on, () => done(true)));
    };
    expect(votersOf(cluster)).toEqual([0, 1, 2]);
    order(true);
    cluster.kill(1);
    restart(cluster, 1);
    cluster.run(100);
    expect(votersOf(cluster)).toEqual([0, 2]);
    expect(cluster.opened(1)?.stats().mode).toBe("learner-by-order");
    expect(write(cluster, 1, KEY, set("w")).status).toBe("ok");
    order(false);
    expect(votersOf(cluster)).toEqual([0, 1, 2]);
  });
});

describe("a node of another cluster", () => {
  it("is refused under the same names, and the others continue", () => {
    const other = new SimulatedCluster({ ...QUIET, seed: 33 });
    for (let replica = 0; replica < 3; replica++)
      other.disks[replica] = new MemoryDisk(String(replica).padStart(32, "f"));
    other.startAll();
    expect(other.runUntilServing(2000)).toBe(true);
    for (let replica = 0; replica < 3; replica++) other.kill(replica);
    const cluster = started(34);
    cluster.kill(1);
    cluster.disks[1] = memoryDisk(other, 1);
    cluster.start(1);
    cluster.run(200);
    expect(cluster.node(0)?.stats().peers[1]?.state).toBe("refused");
    expect([cluster.node(0), cluster.node(2)]).not.toContain(null);
    expect(write(cluster, 0, KEY, set("v")).status).toBe("ok");
    expect(codesOf(cluster), "the foreign node reports it").toEqual(["foreign"]);
  });

  it("does not open a disk of this cluster", () => {
    let strange = false;
    const cluster = started(31, { clusterIdOf: () => (strange ? "other" : "sim") });
    cluster.kill(0);
    strange = true;
    cluster.start(0);
    cluster.run(100);
    expect(codesOf(cluster)).toEqual(["foreign"]);
  });

  it("is refused, and the bootstrap waits", () => {
    const cluster = new SimulatedCluster({
      ...QUIET,
      seed: 32,
      clusterIdOf: (replica) => (replica === 2 ? "other" : "sim"),
    });
    cluster.startAll();
    cluster.run(1000);
    expect(cluster.node(0)).toBe(null);
    const stats = cluster.opened(0)?.stats();
    expect(stats?.waitingFor).toEqual(["n3"]);
    expect(stats?.peers[2]).toMatchObject({ state: "refused", detail: expect.stringContaining("cluster") as unknown });
  });
});

describe("a key that is damaged on one disk", () => {
  it("is served from the others, with one alarm", () => {
    const cluster = started(41);
    write(cluster, 0, KEY, set("v"));
    cluster.run(100); // its own record is durable, even if the others were the majority
    cluster.kill(0);
    breakRecords(cluster, 0, KEY);
    restart(cluster, 0);
    for (let i = 0; i < 5; i++) {
      expect(textOf(read(cluster, 0, KEY))).toBe("v");
      cluster.run(500);
    }
    expect(cluster.alarms).toHaveLength(1);
    expect(cluster.alarms[0]).toMatch(/does not vote for the key until it is restored/);
  });

  it("includes a value that is unreadable", () => {
    let rotten = false;
    const cluster = started(42, {
      cacheBytes: 0,
      medium: memoryMedium((replica) =>
        replica === 0 ? { read: (key) => (rotten && key === KEY ? "corrupt" : "ok") } : {},
      ),
    });
    write(cluster, 1, KEY, set("v"));
    cluster.run(500);
    rotten = true;
    expect(textOf(read(cluster, 0, KEY)), "never absent").toBe("v");
    expect(cluster.alarms.length).toBeGreaterThan(0);
  });

  it("does not include values that are only on disk", () => {
    const cluster = started(43, { cacheBytes: 0 });
    for (let i = 0; i < 20; i++) write(cluster, i % 3, userKey(`k${i}`), set(`v${i}`));
    for (let replica = 0; replica < 3; replica++) cluster.kill(replica);
    cluster.startAll();
    expect(cluster.runUntilServing(2000)).toBe(true);
    for (let i = 0; i < 20; i++) expect(textOf(read(cluster, (i + 1) % 3, userKey(`k${i}`)))).toBe(`v${i}`);
    expect(cluster.store(0)?.stats().diskReads).toBeGreaterThan(0);
  });
});
