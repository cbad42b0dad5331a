// Goal: orders to move slots change the map only when the cluster can carry them out, and each refusal says what to do. Method:
// the function, with reports of nodes that do not exist.
import { describe, expect, it } from "vitest";
import type { ServerConfig } from "../../src/config/index.ts";
import type { NodeReport } from "../../src/services/monitoring/cluster-report.ts";
import { type MoveCommand, orderMoves } from "../../src/services/orders/move-slots.ts";
import { type ClusterMap, firstMap, type MapNode, placementOf } from "../../src/map/index.ts";
import { orderedNodes } from "../../src/map/move-plan.ts";
import { COMPLETE, LACKING } from "../support/complete-copy.ts";

type Parts = Parameters<typeof orderMoves>[0];

function nodeOf(number: number): MapNode {
  const address = { host: `h${number}`, port: 1 };
  return { id: `n${number}`, peer: address, client: address, zone: "abc".charAt((number - 1) % 3) };
}

class Cluster {
  map: ClusterMap;
  readonly reports = new Map<string, NodeReport>();
  spares: readonly MapNode[];
  /** Runs while the order reads the map. */
  meanwhile = (): void => undefined;
  #parts: Parts;

  constructor(count: number, spares: number) {
    const nodes = Array.from({ length: count }, (_, i) => nodeOf(i + 1));
    const placement = placementOf(nodes);
    if (typeof placement === "string") throw new Error(placement);
    this.map = firstMap(placement);
    this.spares = Array.from({ length: spares }, (_, i) => nodeOf(count + i + 1));
    for (const { id } of nodes) this.report(id, {});
    const change = (edit: (map: ClusterMap) => ClusterMap | string, done: (result: unknown) => void): void => {
      this.meanwhile();
      const next = edit(this.map);
      if (typeof next === "string") return done(new Error(next));
      this.map = next;
      done(next);
    };
    const self = (): ClusterMap => this.map;
    const map = {
      get map(): ClusterMap {
        return self();
      },
      change,
    };
    const queries = { reports: () => Promise.resolve(this.reports) };
    const config = { nodes, placement, nodeId: "n1", peer: nodes[0]?.peer };
    this.#parts = {
      map,
      queries,
      slotSizes: { whyTooSmall: () => Promise.resolve(null) },
      spares: () => this.spares,
      config,
      source: null,
    } as unknown as Parts;
  }

  set source(source: Parts["source"]) {
    this.#parts = { ...this.#parts, source };
  }

  report(node: string, fields: Partial<NodeReport>, liveBytes = 0): void {
    this.reports.set(node, { ...COMPLETE, node, disk: { liveBytes, totalBytes: 100 }, ...fields } as NodeReport);
  }

  order(command: MoveCommand): Promise<string | null> {
    return orderMoves(this.#parts, command);
  }
}

describe("an order to move slots", () => {
  it("names the nodes that are to hold the keys, and may be repeated and taken back", async () => {
    const cluster = new Cluster(3, 3);
    expect(await cluster.order({ kind: "add", nodes: ["n4", "n5", "n6"] })).toBeNull();
    expect(orderedNodes(cluster.map)).toEqual(["n1", "n2", "n3", "n4", "n5", "n6"]);
    expect(cluster.map.order?.groups).toHaveLength(2);
    expect(cluster.map.lineage).toMatch(/^[0-9a-f]{16}$/);
    const { version } = cluster.map;
    expect(await cluster.order({ kind: "add", nodes: ["n5"] })).toBeNull();
    expect(cluster.map.version).toBe(version);
    expect(await cluster.order({ kind: "remove", nodes: ["n4", "n5", "n6"] })).toBeNull();
    expect(cluster.map.order?.groups).toEqual([["n1", "n2", "n3"]]);
  });

  it("removes no node while another one lacks keys, unless the operator insists", async () => {
    const cluster = new Cluster(6, 0);
    cluster.report("n2", { catchUp: LACKING.catchUp });
    const nodes = ["n4", "n5", "n6"];
    expect(await cluster.order({ kind: "remove", nodes })).toMatch(/^n2 lacks keys.*--anyway$/);
    expect(await cluster.order({ kind: "remove", nodes, isForced: true })).toBeNull();
  });

  it("takes no node that has connected after the check of the stores' sizes", async () => {
    const cluster = new Cluster(3, 0);
    cluster.meanwhile = () => {
      cluster.spares = [nodeOf(4)];
    };
    expect(await cluster.order({ kind: "add", nodes: ["n4"] })).toMatch(/^n4 is not connected/);
    expect(await cluster.order({ kind: "add", nodes: ["n4"] })).toBeNull();
  });

  it("needs nodes that run, and a size that the cluster can have", async () => {
    const cluster = new Cluster(3, 2);
    const add = (...nodes: string[]): Promise<string | null> => cluster.order({ kind: "add", nodes });
    expect(await add("n9")).toBe(
      'n9 is not connected: start it with "join" in its configuration, and wait until it runs',
    );
    expect(await cluster.order({ kind: "replicas", copies: 5 })).toBe(
      "the cluster would have 3 nodes for 5 copies of each key",
    );
    expect(await cluster.order({ kind: "remove", nodes: ["n1"] })).toBe(
      "the cluster would have 2 nodes for 3 copies of each key",
    );
    expect(await cluster.order({ kind: "remove", nodes: ["n9"] })).toBe("there is no node n9");
    expect(await cluster.order({ kind: "pause" })).toBe("no slots were ordered to move");
    expect(cluster.map.version).toBe(1);
    expect(await add("n4")).toBeNull();
    expect(await add("n5")).toBeNull();
    expect(await cluster.order({ kind: "replicas", copies: 5 })).toBeNull();
    expect(cluster.map.order?.groups.map((members) => members.toSorted())).toEqual([["n1", "n2", "n3", "n4", "n5"]]);
    expect(await cluster.order({ kind: "remove", nodes: ["n4"] })).toMatch(/4 nodes for 5 copies of each key/);
    expect(await cluster.order({ kind: "replicas", copies: 3 })).toBeNull();
    expect(await cluster.order({ kind: "remove", nodes: ["n4", "n5"] })).toBeNull();
  });

  it("lets a single node grow when its configuration names others, which it would ask on an empty disk", async () => {
    const add = { kind: "add", nodes: ["n2", "n3"] } as const;
    const cluster = new Cluster(1, 2);
    expect(await cluster.order(add)).toMatch(/start it again with "join" .* join: \[h2:1, h3:1\]$/);
    let join = [{ host: "h1", port: 1 }];
    cluster.source = { file: "/n1.yaml", read: () => ({ join }) as unknown as ServerConfig };
    expect(await cluster.order(add)).toMatch(/Add this line to \/n1.yaml, .* join: \[h2:1, h3:1\]$/);
    expect(cluster.map.version).toBe(1);
    join = [...join, { host: "h2", port: 1 }];
    expect(await cluster.order(add)).toBeNull();
    expect(cluster.map.order?.groups).toEqual([["n1", "n2", "n3"]]);
  });

  it("is taken while a node is away", async () => {
    const cluster = new Cluster(3, 3);
    cluster.reports.delete("n2");
    expect(await cluster.order({ kind: "add", nodes: ["n4", "n5", "n6"] })).toBeNull();
  });

  it("leaves no node with more data than it has space for", async () => {
    const cluster = new Cluster(9, 0);
    for (const id of orderedNodes(cluster.map)) cluster.report(id, {}, 60);
    const remove = { kind: "remove", nodes: ["n7", "n8", "n9"] } as const;
    expect(await cluster.order(remove)).toBe("n1 has space for 83 % of its new share: add a node, or use --anyway");
    expect(await new Cluster(9, 0).order({ ...remove, isForced: true })).toBeNull();
    for (const id of orderedNodes(cluster.map)) cluster.report(id, {}, 40);
    expect(await cluster.order(remove)).toBeNull();
  });

  it("does not leave all keys to one node, or copies in the same zone, without being told so", async () => {
    const cluster = new Cluster(6, 0);
    const remove = { kind: "remove", nodes: ["n2"] } as const;
    expect(await cluster.order(remove)).toBe(
      "the 5 remaining nodes are in the zones a, a, b, c, c: n5 would hold a copy of everything; add a node in zone b, or use --anyway",
    );
    expect(await cluster.order({ kind: "remove", nodes: ["n2", "n5"] })).toBe(
      "the remaining nodes are in 2 zones, so some of the 3 copies of a key would share a zone: add a node in another one, or use --anyway",
    );
    expect(await cluster.order({ ...remove, isForced: true })).toBeNull();
    expect(orderedNodes(cluster.map)).toEqual(["n1", "n3", "n4", "n5", "n6"]);
  });

  it("keeps slots at certain nodes, of different zones", async () => {
    const cluster = new Cluster(6, 1);
    const move = (...nodes: string[]): Promise<string | null> =>
      cluster.order({ kind: "move", first: 0, last: 99, nodes });
    expect(await move("n1", "n2")).toMatch(/^each key has 3 copies/);
    expect(await move("n1", "n2", "n7")).toMatch(/^n7 holds no keys/);
    expect(await move("n1", "n4", "n2")).toMatch(/different zones, but these nodes are in a, a, b/);
    expect(await move("n1", "n2", "n6")).toBeNull();
    expect(cluster.map.order?.pinned).toEqual([{ first: 0, last: 99, members: ["n1", "n2", "n6"] }]);
    expect(await cluster.order({ kind: "replace", node: "n1", by: "n7" })).toBeNull();
    expect(cluster.map.order?.pinned[0]?.members).toEqual(["n7", "n2", "n6"]);
    expect(await cluster.order({ kind: "rebalance" })).toBeNull();
    expect(cluster.map.order?.pinned).toEqual([]);
  });
});
