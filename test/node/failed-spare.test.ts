// Goal: a node stops when its disk fails, also before it has a replica. Method: simulated nodes, and a write that fails.
import { expect, it, onTestFinished } from "vitest";
import { memoryMedium } from "../../src/sim/memory-medium.ts";
import { NodesScene } from "../verification/nodes/scene.ts";

it("a spare that cannot store the cluster map stops, and takes its place after a restart", () => {
  const errors: string[] = [];
  const scene = new NodesScene(3, {
    medium: memoryMedium((at) => ({ batch: () => (at === 3 && errors.length === 0 ? "failed" : "ok") })),
    watch: { onFatal: ({ id }, { message }) => errors.push(`${id}: ${message}`) },
  });
  onTestFinished(() => scene.end());
  scene.operator.carryOut(["replace"]);
  const spare = scene.host("n4");
  scene.until("the spare stops", () => spare.process === null);
  expect(errors).toEqual([expect.stringMatching(/^n4: the store failed/)]);
  scene.start(spare);
  scene.until("it is a member", () => scene.members.includes(spare));
  scene.untilWhole();
});
