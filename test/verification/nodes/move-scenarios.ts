/** Moves with faults at exact moments. Each scenario returns a violation, or null. */
import { SLOTS } from "../../../src/base/hash-slot.ts";
import { userKey } from "../../../src/base/key.ts";
import type { ClusterMap, Stage } from "../../../src/map/cluster-map.ts";
import { withAddedNodes, withoutNodes } from "../../../src/map/move-orders.ts";
import { ClusterMapService } from "../../../src/node/cluster-map-service.ts";
import { NodeNotes } from "../../../src/node/node-notes.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import { NodesScene } from "./scene.ts";

const KEY = userKey("k");
const OLD = ["n1", "n2", "n3"];

function untilStage(scene: NodesScene, stage: Stage): void {
  scene.until(`the stage is ${stage}`, () => scene.map.ranges[0]?.stage === stage);
}

/** All slots are being copied from n1, n2 and n3 to three other nodes. */
function copying(): NodesScene {
  const scene = new NodesScene(3, { tuning: { slotsPerMove: SLOTS } });
  scene.set("n1", KEY, "old");
  const spares = OLD.map(() => scene.add());
  const first = { ...scene.configured, lineage: "a" };
  const edit = (map: ClusterMap): ClusterMap | string => {
    const grown = withAddedNodes(
      map,
      first,
      spares.map(({ self }) => self),
    );
    return typeof grown === "string" ? grown : withoutNodes(grown, first, OLD);
  };
  scene.operator.give({ spares, edit }, () => undefined);
  untilStage(scene, "copy");
  scene.run(2);
  return scene;
}

/** The old nodes have no space for the maps of the takeover. They restart, and reach only each other (M1). */
export function restartWithOldMap(): string | null {
  const scene = copying();
  const restore = replaced(NodeNotes.prototype, "save", () => (_name, _bytes, done) => done("disk-full"));
  try {
    untilStage(scene, "take");
    if (scene.set("n4", KEY, "new") !== "ok") return "the new group does not serve";
    for (const id of OLD) scene.kill(scene.host(id));
  } finally {
    restore();
  }
  scene.isolate(...OLD);
  scene.startAll();
  scene.run(1000);
  const value = scene.get("n1", KEY);
  return value === "refused" ? null : `after a write of the new group, the old one reads: ${value}`;
}

/** The coordinator stops just before it writes a step, and continues when another one has ended the move (M1). */
export function lateCoordinator(): string | null {
  const scene = copying();
  const restore = replaced(
    ClusterMapService.prototype,
    "change",
    (change) =>
      function (this: ClusterMapService, edit, done) {
        restore();
        change.call(this, edit, done);
        scene.hosts.find(({ process }) => process?.opened?.map === this)?.process?.events.close();
      },
  );
  untilStage(scene, "held");
  const { version } = scene.map;
  for (const { process } of scene.hosts) process?.events.open();
  const isBack = scene.runUntil(() => scene.map.ranges.some(({ group }) => group === 0), 3000, 1);
  return isBack ? `the slots left group 0 with map ${version}, and are back with map ${scene.map.version}` : null;
}

/** Lets the move end, and then reads the key at the new group. */
function lostByMove(scene: NodesScene): string | null {
  if (!scene.runUntil(() => scene.map.ranges[0]?.stage === "held", 5000)) return "the move does not end";
  const value = scene.get("n4", KEY);
  return value === "new" ? null : `after an acknowledged write, the new group reads: ${value}`;
}

/** One old replica misses the last write, and reaches only the new group (M6). */
export function replicaBehindAtClose(): string | null {
  const scene = copying();
  scene.network.cut(["n1"], ["n2", "n3"]);
  scene.network.cut(["n2", "n3"], ["n1"]);
  if (scene.set("n2", KEY, "new") !== "ok") return "the old group does not serve";
  scene.run(3000);
  scene.network.heal();
  return lostByMove(scene);
}

/** The only replica which knows that the last write is chosen dies (M6). */
export function undecidedAtClose(): string | null {
  const scene = copying();
  if (scene.set("n3", KEY, "new") !== "ok") return "the old group does not serve";
  scene.kill(scene.host("n3"));
  return lostByMove(scene);
}
