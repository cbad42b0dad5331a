/**
 * Goal: nodes keep their guarantees under faults. Method: scripted scenarios on whole clusters of real nodes, on
 * virtual time (src/sim). test/verification/swarm runs random ones.
 */
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { QUIET, SimulatedCluster } from "../verification/group/cluster.ts";
import { MEDIA } from "../verification/swarm/engine-medium.ts";
import { read, restart, set, started, textOf, write } from "./harness.ts";

const ENGINES = ["memory", "native"] as const;

describe.each(ENGINES)("a simulated cluster on the %s engine", (engine) => {
  it("reads through any node what was written through any other one", () => {
    const cluster = started(1, { medium: MEDIA[engine] });
    for (let writer = 0; writer < 3; writer++) {
      for (let reader = 0; reader < 3; reader++) {
        const key = userKey(`k${writer}${reader}`);
        expect(write(cluster, writer, key, set("hello")).status).toBe("ok");
        expect(textOf(read(cluster, reader, key))).toBe("hello");
      }
    }
    expect(cluster.alarms).toEqual([]);
  });

  it("has all data after all nodes were killed at once", () => {
    const cluster = started(2, { medium: MEDIA[engine] });
    for (let i = 0; i < 50; i++) {
      expect(write(cluster, i % 3, userKey(`k${i}`), set(`v${i}`)).status).toBe("ok");
    }
    for (let replica = 0; replica < 3; replica++) cluster.kill(replica);
    cluster.startAll();
    expect(cluster.runUntilServing(2000)).toBe(true);
    for (let i = 0; i < 50; i++) {
      expect(textOf(read(cluster, (i + 1) % 3, userKey(`k${i}`)))).toBe(`v${i}`);
    }
  });

  it("continues without a delay when a node fails", () => {
    const cluster = started(3, { medium: MEDIA[engine] });
    for (let i = 0; i < 30; i++) write(cluster, i % 3, userKey(`k${i}`), set("a"));
    cluster.kill(2);
    cluster.run(30);
    for (let i = 0; i < 30; i++) {
      const before = cluster.time.nowUs;
      expect(write(cluster, i % 2, userKey(`k${i}`), set("b")).status).toBe("ok");
      expect(cluster.time.nowUs - before, "no time-out in it").toBeLessThan(5000);
    }
  });

  it("applies the first write through a node that was down while the key changed", () => {
    // The answer was once UNKNOWN, because the Submit looked like a proposal below the entry's list (P14).
    const cluster = started(6, { medium: MEDIA[engine] });
    const key = userKey("k");
    write(cluster, 2, key, set("first"));
    cluster.kill(2);
    for (let i = 0; i < 30; i++) expect(write(cluster, i % 2, key, set(`v${i}`)).status).toBe("ok");
    restart(cluster, 2);
    cluster.run(200);
    expect(write(cluster, 2, key, set("back")).status).toBe("ok");
    expect(textOf(read(cluster, 0, key))).toBe("back");
  });

  it("does not bootstrap a replaced disk that peers remember, but records a loss of all state (P29, P31)", () => {
    const cluster = started(4, { medium: MEDIA[engine] });
    write(cluster, 0, userKey("k"), set("v"));
    cluster.kill(1);
    cluster.wipe(1);
    cluster.kill(2);
    cluster.start(1);
    cluster.run(1000);
    expect(cluster.node(1), "all others are asked").toBe(null);
    restart(cluster, 2);
    expect(cluster.opened(1)?.stats()).toMatchObject({ loss: 1, incarnation: 2 });
    expect(textOf(read(cluster, 1, userKey("k")))).toBe("v");
    expect(write(cluster, 1, userKey("k"), set("w")).status).toBe("ok");
  });

  it("waits for all nodes at its bootstrap, and names the missing ones", () => {
    const cluster = new SimulatedCluster({ ...QUIET, seed: 5, medium: MEDIA[engine] });
    cluster.start(0);
    cluster.start(1);
    cluster.run(1000);
    expect(cluster.node(0)).toBe(null);
    restart(cluster, 2);
    cluster.kill(2);
    cluster.kill(0);
    cluster.start(0);
    expect(cluster.runUntilServing(2000), "afterwards any majority will do").toBe(true);
    expect(write(cluster, 0, userKey("k"), set("v")).status).toBe("ok");
  });
});
