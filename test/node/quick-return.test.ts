// Goal: each new process of a node gets the cluster map. Method: simulated nodes, and a machine that loses its power.
import { expect, it, onTestFinished } from "vitest";
import { NodesScene } from "../verification/nodes/scene.js";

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
