/**
 * Goal: how a node handles failures of its own disk, of its start and of its end. Method: scripted scenarios on the
 * simulated cluster. Each of them once ended without an answer, with a crash, or with a vote after a loss of state.
 */
import { describe, expect, it } from "vitest";
import { nodeKey, userKey } from "../../src/base/key.js";
import type { NodeError } from "../../src/replica/common/node-error.js";
import type { PLogView } from "../../src/replica/service.js";
import { memoryMedium } from "../../src/sim/memory-medium.js";
import { MemoryDisk } from "../../src/sim/store/memory-disk.js";
import { QUIET, SimulatedCluster } from "../../src/sim/cluster.js";
import { MEDIA } from "../verification/swarm/engine-medium.js";
import { answered, breakRecords, memoryDisk, read, restart, set, started, textOf, viewsOf, write } from "./harness.js";

const KEY = userKey("k");

function codesOf(cluster: SimulatedCluster): string[] {
  return cluster.fatal.map((error: NodeError) => error.code);
}

/** Fails every batch of the first replica while `on` is true. */
function failing(): { on: boolean; readonly of: (replica: number) => { batch?: () => "ok" | "failed" } } {
  const fault = {
    on: false,
    of: (replica: number) => (replica === 0 ? { batch: (): "ok" | "failed" => (fault.on ? "failed" : "ok") } : {}),
  };
  return fault;
}

describe("a node whose store failed", () => {
  it("answers waiting requests and all later ones", () => {
    const fault = failing();
    const cluster = started(1, { medium: memoryMedium(fault.of) });
    fault.on = true;
    const outcome = write(cluster, 0, KEY, set("v"));
    expect(outcome.status, "it may have been chosen by the others").toBe("unknown");
    expect(codesOf(cluster)).toEqual(["io"]);
    expect(write(cluster, 0, KEY, set("w"))).toMatchObject({ status: "not-applied", code: "FAILED" });
    expect(read(cluster, 0, KEY)).toMatchObject({ status: "refused", code: "FAILED" });
    expect(viewsOf(cluster, KEY).every((view) => !view.answered)).toBe(true);
  });

  it("answers a pending inspection", () => {
    const fault = failing();
    const cluster = started(2, { medium: memoryMedium(fault.of) });
    cluster.kill(2);
    fault.on = true;
    const views = answered<readonly PLogView[]>(cluster, (done) => {
      cluster.opened(0)?.inspect(KEY, done);
      cluster.write(0, KEY, set("v"), () => undefined);
    });
    expect(views).toHaveLength(3);
  });

  it("disconnects at once, so that the others do not wait for it", () => {
    const fault = failing();
    const cluster = started(3, { medium: memoryMedium(fault.of) });
    fault.on = true;
    write(cluster, 0, KEY, set("v"));
    cluster.run(5);
    for (const other of [1, 2]) {
      expect(cluster.node(other)?.stats().peers[0]?.state, `n1 as n${other + 1} sees it`).toBe("connecting");
    }
    expect(write(cluster, 1, KEY, set("w")).status).toBe("ok");
  });

  it("reports a failure before it listens", () => {
    const fault = failing();
    fault.on = true;
    const cluster = new SimulatedCluster({ ...QUIET, seed: 4, medium: memoryMedium(fault.of) });
    cluster.start(0);
    cluster.run(100);
    expect(codesOf(cluster)).toEqual(["io"]);
    expect(cluster.opened(0)).toBe(null);
    expect(cluster.disks[0]?.locked, "its disk is released").toBe(false);
  });
});

describe("a closed node", () => {
  it("answers each request that waits for a value from disk once", () => {
    const cluster = started(11, { cacheBytes: 0 });
    write(cluster, 0, KEY, set("v"));
    cluster.kill(0);
    restart(cluster, 0);
    let answers = 0;
    const sink = { onWrite: () => answers++, onRead: () => answers++ };
    const node = cluster.opened(0);
    node?.read(KEY, sink, 0);
    node?.write(KEY, set("w"), sink, 1);
    cluster.time.runUntil(cluster.time.nowUs + 20); // the turn that reads from the disk, without its answer
    answered(cluster, (done: (ended: true) => void) => cluster.close(0, () => done(true)));
    cluster.run(100);
    expect(answers).toBe(2);
    expect(node?.stats().lanes, "a closed node opens no instance").toBe(0);
    expect(cluster.alarms, "closing the store damages no key").toEqual([]);
    expect(cluster.disks[0]?.locked).toBe(false);
  });

  it("can be closed at every moment of its bootstrap, and its disk can be opened again", () => {
    for (let afterUs = 0; afterUs < 3000; afterUs += 50) {
      const cluster = new SimulatedCluster({ ...QUIET, seed: 12 });
      cluster.startAll();
      cluster.time.runUntil(20_000 + afterUs, () => cluster.opened(0) !== null);
      cluster.time.runUntil(cluster.time.nowUs + afterUs);
      const node = cluster.opened(0);
      if (node === null) throw new Error("it was not opened");
      let ended = 0;
      for (let i = 0; i < 2; i++) {
        cluster.close(0, () => {
          ended++;
        });
      }
      cluster.run(100);
      expect(ended, "both callers were informed").toBe(2);
      expect(node.stats().state).toBe("closed");
      expect(
        answered(cluster, (done) =>
          node.write(KEY, set("v"), { onWrite: (_, outcome) => done(outcome), onRead: () => undefined }, 0),
        ),
      ).toMatchObject({ status: "not-applied" });
      cluster.start(0);
      expect(cluster.runUntilServing(2000), `closed after ${afterUs} us`).toBe(true);
      expect(codesOf(cluster)).toEqual([]);
    }
  });

  it("can be closed after a failure", () => {
    const fault = failing();
    const cluster = started(13, { medium: memoryMedium(fault.of) });
    fault.on = true;
    write(cluster, 0, KEY, set("v"));
    answered(cluster, (done: (ended: true) => void) => cluster.close(0, () => done(true)));
    fault.on = false;
    restart(cluster, 0);
    expect(write(cluster, 0, KEY, set("w")).status).toBe("ok");
  });
});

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

  // Losses were once counted. Damage between two places joins them, and went unnoticed.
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

describe("a full disk", () => {
  const big = new Uint8Array(1500);

  it("refuses values, accepts deletions, and accepts values again when space was freed", () => {
    const cluster = started(51, { capacityBytes: 100_000 });
    let writes = 0;
    let last = write(cluster, 0, userKey("k0"), set(big));
    while (last.status === "ok" && writes < 200) last = write(cluster, 0, userKey(`k${++writes}`), set(big));
    expect(codesOf(cluster), "no node failed").toEqual([]);
    expect(last).toMatchObject({ status: "not-applied", code: "DISKFULL" });
    cluster.run(300);
    expect(write(cluster, 0, userKey("other"), set(big))).toMatchObject({ status: "not-applied", code: "DISKFULL" });
    for (let i = 0; i < 20; i++) {
      expect(write(cluster, i % 3, userKey(`k${i}`), { kind: "delete" }).status, `delete ${i}`).toBe("ok");
    }
    // A replica that accepted the deletion frees the value when it learns that the deletion was chosen. Any later
    // record of the key shows it.
    for (let i = 0; i < 20; i++) write(cluster, 0, userKey(`k${i}`), { kind: "delete" });
    cluster.run(500);
    expect(textOf(read(cluster, 1, userKey("k40")))).not.toBe(null);
    expect(codesOf(cluster)).toEqual([]);
  });
});

describe("a node that receives many large writes of one key at once", () => {
  it("divides them into batches that the engine accepts", () => {
    // Three or four values near the size limit of a small volume formed one batch, which was too large (D6).
    const cluster = started(71, { medium: MEDIA.native, capacityBytes: 16 << 20 });
    cluster.pause(2);
    for (let i = 0; i < 8; i++)
      expect(write(cluster, i % 2, KEY, set(new Uint8Array(28_000).fill(i + 1))).status).toBe("ok");
    cluster.resume(2);
    cluster.run(1000);
    expect(codesOf(cluster)).toEqual([]);
    expect(read(cluster, 2, KEY)).toMatchObject({ status: "ok", position: 8 });
  });
});

describe("a quiet cluster", () => {
  it("suspects no peer after a single write", () => {
    const cluster = started(61);
    cluster.run(4000);
    write(cluster, 0, KEY, set("v"));
    for (let ms = 0; ms < 150; ms++) {
      cluster.run(1);
      for (let replica = 0; replica < 3; replica++) {
        const states =
          cluster
            .node(replica)
            ?.stats()
            .peers.map((peer) => peer.state) ?? [];
        expect(states, `${ms} ms later at n${replica + 1}`).not.toContain("suspected");
      }
    }
  });
});
