// Goal: a node with a second port for clients sends cluster clients there, and applies the same users and limits to both.
// Method: a server over a service in memory. test/clients runs real clients at both ports of real clusters.
import { createServer } from "node:net";
import { Redis } from "ioredis";
import { describe, expect, it, onTestFinished } from "vitest";
import type { ServerConfig } from "../../src/config/index.ts";
import type { ClusterMap } from "../../src/map/cluster-map.ts";
import { listenOn } from "../../src/server/connection/listener.ts";
import { SLOTS } from "../../src/map/index.ts";
import { mapOf } from "../support/map.ts";
import { freePort } from "../support/processes.mjs";
import { openClient, startTestServer, testConfig } from "./harness.ts";
import { error, errorLike } from "./sessions.ts";

async function twoPorts(): Promise<Pick<ServerConfig, "nodes"> & { readonly port: number }> {
  const port = await freePort();
  return { port, nodes: testConfig().nodes.map((node) => ({ ...node, clusterClientPort: port })) };
}

/** As after `plogdb cluster add` in a small cluster: n1 is a member of both groups, and first for a third of the slots. */
function twoGroups(port: number): ClusterMap {
  const nodes = ["n1", "n2", "n3", "n4"].map((id, i) => {
    const client = { host: "127.0.0.1", port: i + 1 };
    return { id, zone: id, peer: client, client, clusterClientPort: id === "n1" ? port : i + 11 };
  });
  const groups = [
    ["n1", "n2", "n3"],
    ["n1", "n2", "n4"],
  ].map((members, i) => {
    return { number: i + 1, members };
  });
  const ranges = groups.map(({ number }, i) => ({
    first: (i * SLOTS) / 2,
    last: ((i + 1) * SLOTS) / 2 - 1,
    group: number,
  }));
  return mapOf(2, nodes, groups, ranges);
}

describe("CLUSTER SHARDS", () => {
  it("names each node once, with all slots for which CLUSTER SLOTS names it first", async () => {
    const { server, layout, service } = await startTestServer();
    service.isReachable = () => true;
    layout.adopt(twoGroups(10));
    const client = new Redis(server.client.port, "127.0.0.1", { protocol: 2 });
    onTestFinished(() => client.disconnect());
    const shards = (await client.call("CLUSTER", "SHARDS")) as [string, number[], string, string[][]][];
    const ids = shards.flatMap(([, , , nodes]) => nodes.map(([, id]) => id));
    expect([ids.length, new Set(ids).size]).toEqual([4, 4]);
    const masters = new Array<string | undefined>(SLOTS);
    for (const [, bounds, , [master]] of shards) {
      for (let at = 0; at < bounds.length; at += 2) masters.fill(master?.[1], bounds[at], (bounds[at + 1] ?? 0) + 1);
    }
    for (const [first, last, master] of await client.cluster("SLOTS")) {
      expect([...new Set(masters.slice(first, last + 1))]).toEqual([master?.[2]]);
    }
  });
});

describe("a second port for clients", () => {
  it("is the one that cluster clients are sent to", async () => {
    const { port, nodes } = await twoPorts();
    const { connect, server } = await startTestServer({ nodes });
    expect(server.clusterClients).toEqual({ host: "127.0.0.1", port });
    expect(server.client.port).not.toBe(port);
    for (const client of [connect(), openClient(port)]) {
      for (const word of ["SLOTS", "SHARDS"]) {
        const answer = JSON.stringify(await client.ask("CLUSTER", word));
        expect(answer).toContain(String(port));
        expect(answer).not.toContain(String(server.client.port));
      }
      expect(JSON.stringify(await client.ask("CLUSTER", "NODES"))).toContain(`127.0.0.1:${port}@`);
      expect(await client.ask("DBSIZE")).toBe(0);
    }
  });

  it("refuses lists at both ports while no other member of the groups answers", async () => {
    const { port, nodes } = await twoPorts();
    const { client, layout } = await startTestServer({ nodes, timeouts: { requestMs: 50 } });
    layout.adopt(twoGroups(port));
    for (const one of [client, openClient(port)]) {
      for (const words of [["SCAN", "0"], ["KEYS", "*"], ["DBSIZE"], ["RANDOMKEY"]]) {
        expect(await one.ask(...words)).toEqual(errorLike(/^NOQUORUM no majority of n1, n2/));
      }
    }
  });

  it("shares the users and the limit of connections with the first", async () => {
    const { port, nodes } = await twoPorts();
    const { connect } = await startTestServer({ nodes }, { maxClients: 2 });
    const clients = [connect(), openClient(port)];
    const ids = await Promise.all(clients.map((client) => client.ask("CLIENT", "ID")));
    expect(new Set(ids).size).toBe(2);
    expect(JSON.stringify(await clients[0]?.ask("CLIENT", "LIST"))).toContain(`laddr=127.0.0.1:${port}`);
    expect(await openClient(port).receive()).toEqual(error("ERR max number of clients reached"));
  });

  it("is named if another program uses it, and then the node listens nowhere", async () => {
    const { port, nodes } = await twoPorts();
    const other = createServer();
    onTestFinished(() => void other.close());
    await listenOn(other, { host: "127.0.0.1", port }, "test");
    const listen = { host: "127.0.0.1", port: await freePort() };
    await expect(startTestServer({ nodes, listen })).rejects.toThrow(/^nodes\.n1\.clusterClientPort: .*in use/);
    const { server } = await startTestServer({ listen });
    expect(server.client).toEqual(listen);
  });
});
