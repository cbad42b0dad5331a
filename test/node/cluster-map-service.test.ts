// Goal: the cluster map is written once, concurrent changes are all kept, and an unknown outcome is reported as
// unknown. Method: the services of several nodes over one service in memory.
import { describe, expect, it, onTestFinished } from "vitest";
import { clusterKey, type Key } from "../../src/base/key.ts";
import { type MapNode, placementOf, type Placement } from "../../src/map/index.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { mapAfter } from "../../src/node/promises.ts";
import type { ReplySink } from "../../src/values/keys.ts";
import type { Operation } from "../../src/values/operation.ts";
import { ClusterMapService } from "../../src/node/cluster-map-service.ts";
import { serviceParts } from "../server/harness.ts";
import { NaiveService } from "../server/naive-service.ts";

const NODES = ["n1", "n2", "n3", "n4", "n5", "n6"];

function placement(): Placement {
  const placed = placementOf(NODES.map((id, i) => ({ id, zone: "abc".charAt(i % 3) })));
  if (typeof placed === "string") throw new Error(placed);
  return placed;
}

const HOLDERS = placement().groups[0]?.members ?? [];
const [ONE = "", TWO = ""] = HOLDERS;
const [OTHER = ""] = NODES.filter((id) => !HOLDERS.includes(id));

function openNode(
  service: NaiveService,
  nodeId: string,
  placed = placement(),
  nodes: readonly MapNode[] = [],
): { readonly maps: ClusterMapService; readonly known: KnownMap } {
  const known = new KnownMap(nodes, placed);
  const common = { service, known, nodeId, nodes, requestMs: 1, ...serviceParts() };
  const made = new ClusterMapService({ ...common, placement: placed });
  onTestFinished(() => {
    made.close();
  });
  return { maps: made, known };
}

/** Reports the next `unsure` writes as unknown. */
class Unsure extends NaiveService {
  unsure = 0;

  override write(key: Key, operation: Operation, sink: ReplySink, tag: number): void {
    if (this.unsure-- <= 0) {
      super.write(key, operation, sink, tag);
      return;
    }
    const onWrite = (): void => {
      sink.onWrite(tag, { status: "unknown", message: "the time is up" });
    };
    super.write(key, operation, { ...sink, onWrite }, tag);
  }
}

describe("the cluster-map service", () => {
  it("writes the initial map once", async () => {
    const service = new NaiveService();
    const [one, two] = [openNode(service, ONE), openNode(service, TWO)];
    one.maps.start();
    two.maps.start();
    await expect.poll(() => [one.known.version, two.known.version]).toEqual([1, 1]);
    expect(one.maps.map).toEqual(two.maps.map);
    await mapAfter((done) => one.maps.drain("n2", true, done));
    const late = openNode(service, ONE);
    late.maps.start();
    await expect.poll(() => late.known.version).toBe(2);
    expect(late.maps.map.drained).toEqual(["n2"]);
  });

  it("keeps the changes of other nodes, also concurrent ones", async () => {
    const service = new NaiveService();
    const [one, two] = [openNode(service, ONE).maps, openNode(service, TWO).maps];
    const all = await Promise.all([
      mapAfter((done) => one.drain("n2", true, done)),
      mapAfter((done) => two.drain("n3", true, done)),
      mapAfter((done) => one.drain("n4", true, done)),
    ]);
    expect(all.map(({ version }) => version).toSorted()).toEqual([2, 3, 4]);
    await mapAfter((done) => one.drain("n5", true, done));
    expect(one.map.drained).toEqual(["n2", "n3", "n4", "n5"]);
    expect((await mapAfter((done) => two.drain("n2", false, done))).drained).toEqual(["n3", "n4", "n5"]);
  });

  it("does not write when nothing changes", async () => {
    const service = new NaiveService();
    const one = openNode(service, ONE).maps;
    const before = await mapAfter((done) => one.drain("n2", true, done));
    expect(await mapAfter((done) => one.drain("n2", true, done))).toEqual(before);
  });

  it("refuses a change on a node that does not hold the map, and an unknown node id", async () => {
    const service = new NaiveService();
    await expect(mapAfter((done) => openNode(service, OTHER).maps.drain("n1", true, done))).rejects.toMatchObject({
      message: expect.stringContaining(`held by ${HOLDERS.join(", ")}`),
      isElsewhere: true,
    });
    await expect(mapAfter((done) => openNode(service, ONE).maps.drain("n7", true, done))).rejects.toThrow("no node n7");
  });

  it("continues with the newest map that it has seen, though the store holds an older one", async () => {
    const lost = new NaiveService();
    const before = openNode(lost, ONE);
    for (const id of ["n2", "n3", "n4"]) await mapAfter((done) => before.maps.drain(id, true, done));
    const service = new NaiveService(); // an operator gave up the store with the newest map (P31)
    const one = openNode(service, ONE);
    one.known.offer(before.known.bytes);
    expect((await mapAfter((done) => one.maps.drain("n5", true, done))).version).toBeGreaterThan(before.known.version);
    expect(one.maps.map.drained).toEqual(["n2", "n3", "n4", "n5"]);
  });

  it("reports an unknown outcome, and the next attempt finds out", async () => {
    const service = new Unsure();
    const one = openNode(service, ONE).maps;
    await mapAfter((done) => one.drain("n2", true, done));
    service.unsure = 1;
    await expect(mapAfter((done) => one.drain("n3", true, done))).rejects.toThrow("UNKNOWN");
    expect((await mapAfter((done) => one.drain("n3", true, done))).version).toBe(3);
  });

  it("neither uses nor overwrites a value that is not a map for this configuration", async () => {
    const service = new NaiveService();
    const value = new TextEncoder().encode("{}");
    const operation = { kind: "set", value, expiryMs: 0, condition: { kind: "none" }, returnOld: false } as const;
    await new Promise<void>((resolve) => {
      const onWrite = (): void => {
        resolve();
      };
      service.write(clusterKey("map"), operation, { onWrite, onRead: () => undefined }, 0);
    });
    const { maps: one, known } = openNode(service, ONE);
    await expect(mapAfter((done) => one.drain("n2", true, done))).rejects.toThrow("does not fit this configuration");
    expect([known.version, one.map.version]).toEqual([0, 1]);
  });

  it("completes a replacement when all other nodes can be reached, and not before", async () => {
    const away = new Set(["n2"]);
    const service = new NaiveService();
    service.isReachable = (nodeId) => !away.has(nodeId);
    const only = placementOf(["n1", "n2", "n3"].map((id) => ({ id, zone: id })));
    if (typeof only === "string") throw new Error(only);
    const { maps, known } = openNode(service, "n1", only);
    maps.start();
    await expect.poll(() => known.version).toBe(1);
    const address = { host: "h", port: 1 };
    await mapAfter((done) => maps.replace("n3", { id: "n4", peer: address, client: address, zone: "n4" }, done));
    await expect(
      mapAfter((done) => maps.replace("n1", { id: "n5", peer: address, client: address, zone: "n5" }, done)),
    ).rejects.toThrow("already replacing");
    expect(maps.map.groups[0]?.members).toEqual(["n1", "n2", "n3"]);
    away.clear();
    await expect.poll(() => maps.map.groups[0]?.members).toEqual(["n1", "n2", "n4"]);
  });

  it("has the present addresses of a node, once the map names the nodes", async () => {
    const service = new NaiveService();
    const only = placementOf(["n1", "n2", "n3"].map((id) => ({ id, zone: id })));
    if (typeof only === "string") throw new Error(only);
    const nodesAt = (port: number): MapNode[] =>
      ["n1", "n2", "n3"].map((id) => ({ id, peer: { host: id, port }, client: { host: id, port }, zone: id }));
    const first = openNode(service, "n1", only, nodesAt(1));
    first.maps.start();
    await expect.poll(() => first.known.version).toBe(1);
    await mapAfter((done) => first.maps.replace("n3", { ...nodesAt(1)[2], id: "n4" } as MapNode, done));
    first.maps.close();
    const moved = openNode(service, "n2", only, nodesAt(2));
    moved.maps.start();
    await expect.poll(() => moved.maps.map.nodes?.map(({ peer }) => peer.port)).toEqual([1, 2, 1, 1]);
  });
});
