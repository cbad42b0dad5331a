/**
 * Goal: two nodes that can reach each other connect in the end, whatever happens to the connections on which they bound
 * each other (P29). Method: the simulated cluster with slow disks and a slow network, to hit one moment.
 */
import { describe, expect, it } from "vitest";
import { Relay } from "../../../src/mesh/relay.ts";
import { QUIET, SimulatedCluster } from "../../verification/group/cluster.ts";

describe("binding a peer", () => {
  it("accepts an answer on a new connection while the binding of the old one is being written", () => {
    // A peer came with a new incarnation. Its connection was replaced while its binding was being written. The peer's
    // answer on the new connection arrived between two writes and was dropped, and the nodes never talked again.
    const cluster = new SimulatedCluster({
      ...QUIET,
      seed: 7,
      network: { leastDelayUs: 30_000, mostDelayUs: 30_000, slowChance: 0, slowUs: 1 },
      leastFlushUs: 50_000,
      mostFlushUs: 50_000,
    });
    cluster.startAll();
    expect(cluster.runUntilServing(10_000)).toBe(true);
    cluster.kill(2);
    cluster.start(2);
    const stateAt = (replica: number): string | undefined => cluster.opened(replica)?.stats().peers[2 - replica]?.state;
    // The connection with the current process, not the end of the old one.
    const isConnected = (): boolean => (cluster.network.ends()[2]?.connectionWith(0) ?? null) !== null;
    cluster.time.runUntil(cluster.time.nowUs + 1_000_000, isConnected);
    expect(isConnected()).toBe(true);
    cluster.run(10); // writing the new incarnation takes 50 ms
    cluster.network.halfOpen(2, 0, 1);
    cluster.run(3000);
    expect([stateAt(0), stateAt(2)]).toEqual(["connected", "connected"]);
    cluster.end();
  });

  it("receives every message that a peer relays to it as soon as it can", () => {
    const ids = ["n1", "n2", "n3"];
    const received: string[] = [];
    const relays = new Map<number, Relay>();
    const cluster = new SimulatedCluster({
      ...QUIET,
      seed: 7,
      leastFlushUs: 50_000,
      mostFlushUs: 50_000,
      relayOf: (replica) => {
        const relay = new Relay(ids, ids[replica] ?? "", [ids]);
        relay.listen("servers", (from, bytes) => received.push(`${from} ${Buffer.from(bytes).toString()}`));
        relays.set(replica, relay);
        return relay;
      },
    });
    cluster.startAll();
    expect(cluster.runUntilServing(10_000)).toBe(true);
    cluster.kill(2);
    cluster.run(5); // the others notice the end of the connection
    cluster.start(2);
    const sent: string[] = [];
    for (let ms = 0; ms < 1000; ms++) {
      const isSent = relays.get(0)?.send("servers", ["n3"], Buffer.from(String(ms))).length === 0;
      if (isSent) sent.push(`n1 ${ms}`);
      cluster.run(1);
    }
    cluster.run(10);
    expect(sent.length).toBeGreaterThan(500);
    expect(received).toEqual(sent);
    cluster.end();
  });
});
