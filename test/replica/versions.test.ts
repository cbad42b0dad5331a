/**
 * Goal: a replica keeps the level of its cluster, and never goes back (P35). Method: a simulated group, in which one
 * replica claims to be of the previous release.
 */
import { describe, expect, it } from "vitest";
import { OLDEST_PROTOCOL_VERSION as OLD, PROTOCOL_VERSION as NEW } from "../../src/base/levels.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { claimVersion, runUntil, started, startedWithOldReplica } from "./harness.ts";

function levelsOf(cluster: SimulatedCluster): (number | undefined)[] {
  return [0, 1, 2].map((replica) => cluster.opened(replica)?.stats().protocolVersion);
}

describe("the level of a replica", () => {
  it("stays while one replica is of the previous release, and spreads from a peer that has the new one", () => {
    const cluster = startedWithOldReplica(3);
    cluster.run(1000);
    expect(levelsOf(cluster).slice(0, 2)).toEqual([OLD, OLD]);
    cluster.kill(2);
    cluster.start(2);
    cluster.run(2000);
    cluster.opened(0)?.raiseLevel(NEW);
    cluster.run(1000);
    expect(levelsOf(cluster)).toEqual([NEW, NEW, NEW]);
    cluster.end();
  });

  it("is kept on the disk: a replica that starts alone has it, and refuses an older release", () => {
    const cluster = started(4);
    cluster.run(1000);
    for (const replica of [0, 1, 2]) cluster.kill(replica);
    cluster.start(0);
    cluster.run(1000);
    expect(levelsOf(cluster)).toEqual([NEW, undefined, undefined]);
    cluster.start(2);
    runUntil(cluster, 1000, () => cluster.network.ends()[2]?.hello !== null);
    claimVersion(cluster, 2, OLD);
    cluster.run(2000);
    const peer = cluster.opened(0)?.stats().peers[2];
    expect(peer?.state).toBe("refused");
    expect(peer?.detail).toContain(`the cluster needs version ${NEW}`);
    cluster.end();
  });
});
