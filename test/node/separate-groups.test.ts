// Goal: six nodes in two groups serve every key at every node, also with a dead node. Method: simulated nodes, which begin
// with such groups or get them by a rebalance.
import { expect, it, onTestFinished } from "vitest";
import { type Key, userKey } from "../../src/base/key.ts";
import { IGNORE_REPLIES } from "../../src/values/keys.ts";
import { Pipelined } from "../router/pipelined.ts";
import { writes } from "../verification/nodes/joint/scene.ts";
import { NodesScene } from "../verification/nodes/scene.ts";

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

it.each(["replace", "shrink"] as const)(
  "separate groups all follow the order to %s (M14)",
  { tags: "slow" },
  (change) => {
    const alarms: string[] = [];
    const scene = new NodesScene(6, {
      zones: 3,
      groups: "separate",
      watch: { onAlarm: (_, text) => alarms.push(text) },
    });
    onTestFinished(() => scene.end());
    appendToAll(scene, "n1");
    scene.operator.carryOut([change]);
    const isFollowed = (): boolean =>
      scene.members.every(({ process }) => process?.opened?.layout.version === scene.map.version);
    expect(scene.runUntil(() => scene.operator.waitsFor === null && isFollowed(), 30_000)).toBe(true);
    appendToAll(scene, scene.members.at(-1)?.id ?? "");
    expect(alarms).toEqual([]);
  },
);

it("a group restores a lost disk while a transaction on its keys waits for a group without a majority", () => {
  const scene = new NodesScene(6, { zones: 3, groups: "separate" });
  onTestFinished(() => scene.end());
  appendToAll(scene, "n1");
  const keyAt = (id: string, prefix: string): Key =>
    KEYS.map((_, at) => userKey(`${prefix}${at}`)).find((key) => scene.node(id).holds(key)) ?? expect.fail(id);
  const [own, other] = [keyAt("n1", "t"), keyAt("n4", "t")];
  // The first key is the primary one, so the outcome lies in the second group.
  scene.node("n4").commits.commit([writes(other), writes(own)], 0, Infinity, () => undefined);
  scene.until("n1 has an intent", () => scene.node("n1").groupKeys(0)?.changing.list().has(own) === true);
  for (const id of ["n4", "n5"]) scene.kill(scene.host(id));
  scene.wipe(scene.host("n3"));
  scene.start(scene.host("n3"));
  scene.until("n3 votes again", () => scene.host("n3").process?.opened?.node.stats().mode === "voter");
  scene.kill(scene.host("n2"));
  expect([scene.set("n1", keyAt("n1", "u"), "new"), scene.get("n1", own)]).toEqual(["ok", "refused"]);
});

it("the other group ignores a map that only one member of the home has, and follows two (M14)", () => {
  const scene = new NodesScene(6, { zones: 3, groups: "separate" });
  onTestFinished(() => scene.end());
  scene.run(1000);
  const layoutAt = (id: string) => scene.host(id).process?.opened?.layout;
  const map = { ...scene.map, version: 9 };
  scene.network.cut(["n1"], ["n2", "n3"]);
  layoutAt("n1")?.adopt(map);
  scene.run(1000);
  expect(layoutAt("n4")?.version).toBeLessThan(9);
  layoutAt("n2")?.adopt(map);
  scene.until("n4 follows", () => layoutAt("n4")?.version === 9);
});
