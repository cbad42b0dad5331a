// Goal: an intact cluster gets over a map that only a spare knows, without an alarm. The map of an earlier cluster is never
// followed, and is reported (M14). Method: whole nodes on virtual time.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { type ClusterMap, withReplacement } from "../../src/map/index.ts";
import { withAddedNodes } from "../../src/map/move-orders.ts";
import { NodeNotes } from "../../src/node/node-notes.ts";
import type { Medium } from "../../src/sim/medium.ts";
import { memoryMedium } from "../../src/sim/memory-medium.ts";
import { NodesScene } from "../verification/nodes/scene.ts";
import { replaced } from "../verification/swarm/mutants/replaced.ts";

const KEY = userKey("k");
const MEMBERS = ["n1", "n2", "n3"];

/** Three members, and the spare n4. */
class Scene extends NodesScene {
  readonly alarms: string[];

  constructor(seed = 1) {
    const alarms: string[] = [];
    const memory = memoryMedium();
    // The disks of two scenes get different storage ids.
    const medium: Medium = { ...memory, newDisk: (disk) => memory.newDisk({ ...disk, replica: seed }) };
    super(3, { seed, medium, cacheBytes: 0, watch: { onAlarm: ({ id }, text) => alarms.push(`${id}: ${text}`) } });
    this.alarms = alarms;
    this.set("n1", KEY, "value");
    this.start(this.add());
    this.run(3000);
  }

  versionAt(id: string): number | undefined {
    return this.host(id).process?.opened?.layout.version;
  }

  /** n1 writes version 2 of the map. Returns when `id` knows it. */
  order(kind: "growth" | "replacement", id = "n4"): void {
    const { self } = this.host("n4");
    const edit = (map: ClusterMap): ClusterMap | string =>
      kind === "growth"
        ? withAddedNodes(map, { ...this.configured, lineage: "a" }, [self])
        : withReplacement(map, this.configured, "n1", self);
    this.host("n1").process?.opened?.map.change(edit, () => undefined);
    this.until(`${id} knows the order`, () => this.versionAt(id) === 2);
  }

  stop(...ids: string[]): void {
    for (const id of ids) this.kill(this.host(id));
  }

  restart(...ids: string[]): void {
    this.stop(...ids);
    for (const id of ids) this.start(this.host(id));
  }
}

describe.each(["growth", "replacement"] as const)("only a spare knows the order of a %s", (kind) => {
  it("and two members serve after a power cut", () => {
    const scene = new Scene();
    const restore = replaced(NodeNotes.prototype, "save", () => () => undefined);
    try {
      scene.order(kind);
      scene.stop(...MEMBERS);
    } finally {
      restore();
    }
    for (const id of ["n2", "n3"]) {
      scene.restart(id);
      scene.run(1000);
    }
    expect(scene.get("n3", KEY)).toBe("value");
    scene.run(15_000);
    expect(scene.alarms).toEqual([]);
  });

  it("and a member without a vote for it learns it from one that has stayed connected", () => {
    const scene = new Scene();
    scene.stop("n3");
    scene.order(kind, "n1");
    scene.network.cut(["n1"], ["n2"]);
    scene.run(5);
    scene.stop("n1");
    const mend = scene.network.cut(["n2"], ["n3"]);
    scene.restart("n3");
    scene.run(600);
    mend();
    scene.run(15_000);
    expect(scene.get("n3", KEY)).toBe("value");
    expect(scene.alarms).toEqual([]);
  });
});

it("raises no alarm at a member that hears only a spare for some seconds, and stalls meanwhile", () => {
  const scene = new Scene();
  scene.stop("n3");
  scene.order("growth");
  scene.isolate("n3", "n4");
  scene.restart("n3");
  scene.run(3000);
  expect(scene.node("n3").stats().state).toBe("waiting");
  scene.host("n3").process?.events.close();
  scene.run(15_000);
  scene.host("n3").process?.events.open();
  scene.network.heal();
  scene.untilWhole();
  expect(scene.alarms).toEqual([]);
});

describe("a disk of an earlier cluster with the same names", () => {
  function withEarlierDisk(id: string): Scene {
    const earlier = new Scene(2);
    earlier.order("growth");
    earlier.isolate("n4");
    earlier.run(3000);
    earlier.stop(id);
    const scene = new Scene();
    scene.stop(id);
    scene.host(id).disk = earlier.host(id).disk;
    return scene;
  }

  it("suspends members until all peers have confirmed their disks, and is reported", () => {
    const scene = withEarlierDisk("n4");
    scene.stop("n3");
    scene.restart("n1", "n2", "n4");
    scene.run(1000);
    expect(scene.get("n1", KEY)).toBe("refused");
    scene.run(11_000);
    expect(scene.alarms.filter((text) => text.includes("n4 has a newer cluster map"))).toHaveLength(2);
    scene.restart("n3");
    scene.run(1000);
    expect(scene.get("n1", KEY)).toBe("value");
    expect(scene.versionAt("n1")).toBe(1);
  });

  it("does not spread its map as a refused member of the same group", () => {
    const scene = withEarlierDisk("n3");
    scene.network.cut(["n3"], ["n2", "n4"]);
    scene.restart("n3");
    scene.run(3000);
    expect(scene.versionAt("n1")).toBe(1);
  });
});
