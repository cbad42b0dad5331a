// Goal: a group that was just added changes nothing for clients while one of its members is missing. Method: simulated nodes.
import { expect, it } from "vitest";
import { NodesScene } from "../verification/nodes/scene.ts";

it("counts only when it holds slots", () => {
  const scene = new NodesScene(3);
  scene.operator.carryOut(["grow"]);
  scene.until("n1 is in a new group", () =>
    scene.map.groups.some(({ isAdded, members }) => isAdded && members.includes("n1")),
  );
  for (const id of ["n4", "n5", "n6"]) scene.kill(scene.host(id));
  scene.run(300);
  const node = scene.node("n1");
  expect(node.groupStats().map(({ group, stats }) => [group, stats.state])).toEqual([[0, "serving"]]);
  expect(node.servesAllKeys, "clients with one address are not redirected").toBe(true);
  scene.startAll();
  scene.until("the slots have moved", () => scene.operator.waitsFor === null);
  expect(node.groupStats().map(({ stats }) => stats.state)).toEqual(Array(4).fill("serving"));
});
