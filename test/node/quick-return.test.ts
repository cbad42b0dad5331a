// Goal: each new process of a node follows the cluster map. Method: simulated nodes, and a machine that loses its power.
import { expect, it, onTestFinished } from "vitest";
import { NodesScene } from "../verification/nodes/scene.ts";
import { userKey } from "../../src/base/key.ts";
import { Spaces } from "../../src/node/spaces.ts";
import { Dropper } from "../../src/replica/moves/dropper.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { replaced } from "../verification/swarm/mutants/replaced.ts";

it("a node that returns on an empty disk before its connections have timed out finds its groups", () => {
  const scene = new NodesScene(5);
  onTestFinished(() => scene.end());
  scene.operator.carryOut(["three-copies"]);
  scene.until("the first group has ended", () => scene.map.groups.every(({ number }) => number !== 0));
  scene.run(2500); // until the nodes no longer ask for maps
  const host = scene.host("n1");
  scene.kill(host, "silent");
  scene.wipe(host);
  scene.start(host);
  scene.untilWhole();
  expect(host.process?.opened?.layout.version).toBe(scene.map.version);
});

it("a node that has died between a map and the release of its ended group deletes that group's keys", () => {
  const scene = new NodesScene(5);
  onTestFinished(() => scene.end());
  const [host, key] = [scene.host("n1"), userKey("k")];
  scene.set("n1", key, "value");
  const holdsOldCopy = (): boolean => host.disk instanceof MemoryDisk && host.disk.keys.has(key);
  onTestFinished(replaced(Dropper.prototype, "beat", () => () => undefined));
  const restore = replaced(Spaces.prototype, "release", () => () => undefined);
  scene.operator.carryOut(["three-copies"]);
  scene.until("the first group has ended", () => scene.map.groups.every(({ number }) => number !== 0));
  scene.run(200);
  scene.kill(host);
  restore();
  expect(holdsOldCopy()).toBe(true);
  scene.start(host);
  scene.until("the old copy is deleted", () => !holdsOldCopy());
});
