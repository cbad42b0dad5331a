// Goal: six nodes in two groups serve every key at every node, also with a dead node. Method: simulated nodes, which begin
// with such groups or get them by a rebalance.
import { expect, it, onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.js";
import { IGNORE_REPLIES } from "../../src/values/keys.js";
import { Pipelined } from "../router/pipelined.js";
import { NodesScene } from "../verification/nodes/scene.js";

const KEYS = Array.from({ length: 20 }, (_, at) => userKey(`key:${at}`));

function appendToAll(scene: NodesScene, id: string): void {
  const clients = KEYS.map((key) => new Pipelined(scene.node(id), key));
  for (const client of clients) client.append();
  scene.until("the writes end", () => clients.every(({ isAnswered }) => isAnswered));
  expect(clients.flatMap(({ outcomes }) => outcomes)).toEqual(KEYS.map(() => "ok"));
}

it.each(["separate", "overlapping"] as const)("nodes that begin with %s groups", { tags: "slow" }, (groups) => {
  const scene = new NodesScene(6, { zones: 3, groups });
  onTestFinished(() => scene.end());
  appendToAll(scene, "n1");
  if (groups === "overlapping") scene.operator.carryOut(["separate"]);
  expect(scene.runUntil(() => scene.hosts.every(({ id }) => scene.node(id).groupStats().length === 1), 60_000)).toBe(
    true,
  );
  scene.kill(scene.host("n1"));
  scene.run(100);
  for (const id of ["n2", "n4"]) appendToAll(scene, id);
  const lengths: unknown[] = [];
  for (const key of KEYS) {
    scene
      .node("n6")
      .read(
        key,
        { ...IGNORE_REPLIES, onRead: (_, read) => lengths.push(read.status === "ok" && read.value.length) },
        0,
      );
  }
  scene.until("the reads end", () => lengths.length === KEYS.length);
  expect(lengths).toEqual(KEYS.map(() => 3));
});
