// Goal: a node that fails or closes answers every request once, and releases its disk. Only such a node is suspected.
// Method: scripted scenarios on the simulated cluster.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import type { PLogView } from "../../src/replica/service.ts";
import { memoryMedium } from "../../src/sim/memory-medium.ts";
import { QUIET, SimulatedCluster } from "../verification/group/cluster.ts";
import { answered, codesOf, read, restart, set, started, viewsOf, write } from "./harness.ts";

const KEY = userKey("k");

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
