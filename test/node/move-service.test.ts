// Goal: an order is carried out to its end, also when nodes that coordinate stop or act at once, and nothing moves while a
// replica is not ready. Method: the services of several nodes over one map, with replicas that only count.
import { setImmediate as nextTurn } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { mapAfter } from "../../src/node/promises.ts";
import type { MemberProgress, ProgressQuery } from "../../src/replica/moves/agreement.ts";
import { type MapNode, overlaps, type ClusterMap } from "../../src/map/cluster-map.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { mapHolders, placementOf } from "../../src/map/index.ts";
import { ClusterMapService } from "../../src/node/cluster-map-service.ts";
import { rebalanced, withAddedNodes, withPause, withPinnedSlots } from "../../src/map/move-orders.ts";
import { plannedMoves } from "../../src/map/move-plan.ts";
import { MoveService } from "../../src/node/move-service.ts";
import { serviceParts } from "../server/harness.ts";
import { NaiveService } from "../server/naive-service.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";

const NODES = [1, 2, 3, 4, 5, 6, 7].map((number): MapNode => {
  const id = `n${String(number)}`;
  return { id, peer: { host: id, port: 1 }, client: { host: id, port: 2 }, zone: id };
});
const FIRST = { nodes: NODES.slice(0, 3), placement: { digest: 0 }, lineage: "1" };

class Cluster {
  readonly #time = new VirtualTime();
  readonly #clock = new VirtualClock(this.#time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  readonly #service = new NaiveService();
  readonly #maps = new Map<string, ClusterMapService>();
  readonly #caches: KnownMap[] = [];
  readonly movers = new Map<string, MoveService>();
  readonly down = new Set<string>();
  /** What replicas report, beside what follows from the map. */
  reports: Partial<MemberProgress> = {};
  /** Called before each report. */
  beforeReport = (): void => undefined;
  /** Pairs such as "n2 n1": the node n2 considers n1 unreachable. */
  readonly cuts = new Set<string>();

  constructor() {
    const nodes = NODES.slice(0, 3);
    const placement = placementOf(nodes);
    if (typeof placement === "string") throw new Error(placement);
    // The added nodes coordinate too, because the map can move to them.
    for (const { id: nodeId } of NODES) {
      const known = new KnownMap(nodes, placement);
      known.listen(() => {
        for (const other of this.#caches) other.offer(known.bytes);
      });
      this.#caches.push(known);
      const common = {
        service: this.#service,
        known,
        nodeId,
        nodes,
        requestMs: 1,
        ...serviceParts(),
        clock: this.#clock,
      };
      const map = new ClusterMapService({ ...common, placement });
      this.#maps.set(nodeId, map);
      onTestFinished(() => {
        map.close();
      });
      this.startMover(nodeId);
    }
  }

  startMover(nodeId: string): void {
    const mover = new MoveService({
      budget: { share: 1 },
      map: this.mapOf(nodeId),
      nodeId,
      isReachable: (id) => !this.down.has(id) && !this.cuts.has(`${nodeId} ${id}`),
      askProgress: (id, group, query, done) => {
        setImmediate(() => {
          this.beforeReport();
          done(this.down.has(id) ? null : this.#report(group, query));
        });
      },
      ...serviceParts(),
      clock: this.#clock,
    });
    mover.start();
    this.movers.set(nodeId, mover);
    onTestFinished(() => {
      mover.close();
    });
  }

  get map(): ClusterMap {
    return this.mapOf("n1").map;
  }

  mapOf(id: string): ClusterMapService {
    const map = this.#maps.get(id);
    if (map === undefined) throw new Error(id);
    return map;
  }

  #report(group: number, { mayFreeze, ...slots }: ProgressQuery): MemberProgress {
    const range = this.map.ranges.find((one) => overlaps(one, slots));
    return {
      ...{ isWhole: true, isIndexed: true, isQuiet: true, missingKeys: 0, keys: 0, freeBytes: 1e9 },
      frozen: mayFreeze ? { id: 1, digest: "same", horizon: 0 } : null,
      copy: "same",
      hasImported: range?.stage === "take" && range.to === group,
      mapVersion: this.map.version,
      ...this.reports,
    };
  }

  add(nodes = NODES.slice(3, 6)): Promise<void> {
    return this.order((map) => withAddedNodes(map, FIRST, nodes, "overlapping"));
  }

  order(edit: (map: ClusterMap) => ClusterMap | string): Promise<void> {
    return this.changed((done) => this.mapOf("n1").change(edit, done));
  }

  /** Moves the time until `actual` returns the expected value. The map's store answers in turns of the event loop. */
  async reaches(actual: () => unknown, expected: unknown): Promise<void> {
    const endUs = this.#time.nowUs + 20_000_000;
    while (!isDeepStrictEqual(actual(), expected) && this.#time.nowUs < endUs) {
      this.#time.runUntil(this.#time.nowUs + 2000);
      await nextTurn();
    }
    expect(actual()).toEqual(expected);
  }

  async changed(change: Parameters<typeof mapAfter>[0]): Promise<void> {
    let isOver = false;
    await Promise.all([mapAfter(change).finally(() => (isOver = true)), this.reaches(() => isOver, true)]);
  }

  async ends(): Promise<void> {
    await this.reaches(
      () => this.map.ranges.every(({ stage }) => stage === "held") && plannedMoves(this.map).length,
      0,
    );
    expect(this.map.ranges.every(({ wasMoved }) => wasMoved)).toBe(true);
  }
}

describe("the move service", () => {
  it("moves all slots to the groups of the order", async () => {
    const cluster = new Cluster();
    await cluster.add();
    await cluster.ends();
    // The first group has ended: another one keeps the cluster map.
    await cluster.reaches(() => cluster.map.groups.map(({ isAdded }) => isAdded), new Array(8).fill(true));
  });

  it("gives a copy up for a backup, and resumes by itself if that backup dies (M15)", async () => {
    const cluster = new Cluster();
    const isResting = (): boolean => cluster.map.ranges.every(({ stage }) => stage === "held");
    cluster.reports = { missingKeys: -1 };
    await cluster.add();
    await cluster.reaches(isResting, false);
    for (const mover of cluster.movers.values()) mover.hold("backup", 5000);
    await cluster.reaches(isResting, true);
    cluster.reports = {};
    const { version } = cluster.map;
    let steps = 0;
    await cluster.reaches(() => ++steps > 1500, true);
    expect(cluster.map.version).toBe(version);
    expect([...cluster.movers.values()].map(({ waitsFor }) => waitsFor)).toContain("a backup is running");
    await cluster.reaches(() => [...cluster.movers.values()].some(({ pace }) => (pace?.secondsLeft ?? 0) > 0), true);
    await cluster.ends();
  });

  it("continues at another node while the first one is gone", async () => {
    const cluster = new Cluster();
    cluster.beforeReport = () => {
      if (!cluster.map.ranges.some(({ wasMoved }) => wasMoved)) return;
      cluster.movers.get("n1")?.close();
      cluster.down.add("n1");
      cluster.beforeReport = () => undefined;
    };
    await cluster.add();
    await cluster.reaches(() => cluster.movers.get("n2")?.waitsFor, "n1 does not answer");
    cluster.down.delete("n1");
    cluster.startMover("n1");
    await cluster.ends();
  });

  it("continues at the added nodes after the map has moved to them (M13)", async () => {
    const cluster = new Cluster();
    cluster.down.add("n2");
    await cluster.add();
    await cluster.reaches(() => mapHolders(cluster.map), ["n4", "n5", "n6"]);
    cluster.down.delete("n2");
    await cluster.ends();
  });

  it("says what helps if an order puts a node into too many groups", async () => {
    const cluster = new Cluster();
    await cluster.add(NODES.slice(3));
    await cluster.ends();
    const others = NODES.slice(1).map(({ id }) => id);
    const groups = others.flatMap((one, i) => others.slice(i + 1).map((other) => ["n1", one, other]));
    for (const [slot, members] of groups.entries())
      await cluster.order((map) => withPinnedSlots(map, FIRST, { first: slot, last: slot }, members));
    const complains = (): boolean =>
      [...cluster.movers.values()].some((one) => one.waitsFor.includes("too many groups"));
    await cluster.reaches(complains, true);
    await cluster.order((map) => rebalanced(map, FIRST, "separate"));
    await cluster.ends();
    expect(complains()).toBe(false);
  });

  it("does no harm when several nodes act at once", async () => {
    const cluster = new Cluster();
    // In each group that can keep the map, the second member does not reach the first one. So both act.
    cluster.cuts.add("n2 n1").add("n5 n4");
    await cluster.add();
    await cluster.ends();
  });

  it("waits for nodes that do not answer or do not vote, and says for which", async () => {
    const cluster = new Cluster();
    cluster.down.add("n5");
    await cluster.add();
    const waitsFor = (): string => cluster.movers.get("n1")?.waitsFor ?? "";
    await cluster.reaches(waitsFor, "n5 does not answer");
    expect(plannedMoves(cluster.map)).not.toEqual([]);
    cluster.reports = { isWhole: false };
    cluster.down.delete("n5");
    await cluster.reaches(() => waitsFor().includes("must vote for every key first"), true);
    cluster.reports = {};
    await cluster.ends();
    expect(waitsFor()).toBe("");
  });

  it("opens a range again that does not close in time, and moves less at a time with many keys", async () => {
    const cluster = new Cluster();
    cluster.reports = { isQuiet: false, keys: 250_000 };
    await cluster.add();
    const stage = (): string | undefined => cluster.map.ranges[0]?.stage;
    await cluster.reaches(stage, "close");
    expect(cluster.map.ranges[0]).toMatchObject({ first: 0, last: 203 });
    await cluster.reaches(stage, "copy");
    await cluster.changed((done) => cluster.mapOf("n2").change((map) => withPause(map, true), done));
    await cluster.reaches(() => cluster.map.ranges.length, 1);
    expect(stage()).toBe("held");
    cluster.reports = {};
    await cluster.changed((done) => cluster.mapOf("n2").change((map) => withPause(map, false), done));
    await cluster.ends();
  });
});
