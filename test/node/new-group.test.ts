// Goal: a group that was just added changes nothing for clients while one of its members is missing. Method: simulated nodes.
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.js";
import { NodesScene } from "../verification/nodes/scene.js";

it("counts only when it holds slots", () => {
  const scene = new NodesScene(3);
  scene.operator.carryOut(["grow"]);
  scene.until("the nodes are added", () => scene.map.order !== undefined);
  for (const id of ["n4", "n5", "n6"]) scene.kill(scene.host(id));
  scene.run(3000);
  const node = scene.node("n1");
  expect(scene.map.groups.some(({ isAdded, members }) => isAdded && members.includes("n1"))).toBe(true);
  expect(node.groupStats().map(({ group, stats }) => [group, stats.state])).toEqual([[0, "serving"]]);
  expect(node.servesAllKeys, "clients with one address are not redirected").toBe(true);
  expect(scene.set("n1", userKey("k"), "v")).toBe("ok");
  scene.startAll();
  scene.until("the slots have moved", () => scene.operator.waitsFor === null);
  expect(node.groupStats().map(({ stats }) => stats.state)).toEqual(Array(4).fill("serving"));
});
