// Goal: a cluster of one node that starts again with `join` has one map of each version (M1), and its spare can name it to commands.
// Such a start writes no version, because a spare with a newer map would suspend an older copy of the only disk (M14).
// Method: simulated nodes. The first one has `join` in its configuration as soon as a second machine exists.
import { expect, it, onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { mapText } from "../../src/map/map-text.ts";
import { NodesScene } from "../verification/nodes/scene.ts";

const KEY = userKey("a");

it.each([
  { drained: [], stored: [1] },
  { drained: ["n1"], stored: [1, 2] },
])("gives its spare only the stored versions $stored", ({ drained, stored }) => {
  const versions = new Map<string, number>();
  const scene = new NodesScene(1, { watch: { onMap: (map) => versions.set(mapText(map), map.version) } });
  onTestFinished(() => scene.end());
  const first = scene.host("n1");
  expect(scene.set("n1", KEY, "1")).toBe("ok");
  for (const id of drained) first.process?.opened?.map.drain(id, true, () => undefined);
  scene.until("the map is stored", () => versions.size === stored.length);
  const spare = scene.add();
  for (let starts = 0; starts < 2; starts++) {
    scene.kill(first, "silent");
    scene.startAll();
    scene.until("they are connected", () => first.process?.opened?.spares().length === 1);
    scene.run(500);
    expect([...versions.values()]).toEqual(stored);
    expect(scene.get("n1", KEY)).toBe("1");
    for (const { process } of [first, spare])
      expect(process?.opened?.map.shownMap).toMatchObject({ drained, nodes: [first.self] });
    expect(spare.process?.opened?.spares()).toEqual([]);
  }
});

it("learns from its spare that it has lost the only copy, and answers no read", () => {
  const alarms: string[] = [];
  const scene = new NodesScene(1, { watch: { onAlarm: (_host, text) => alarms.push(text) } });
  onTestFinished(() => scene.end());
  const first = scene.host("n1");
  expect(scene.set("n1", KEY, "1")).toBe("ok");
  const spare = scene.add();
  scene.start(spare);
  scene.until("the spare has the map", () => spare.process?.opened?.layout.version === 1);
  scene.wipe(first);
  for (let starts = 0; starts < 2; starts++) {
    alarms.length = 0;
    scene.start(first);
    scene.until("the loss is reported", () => alarms.some((text) => text.includes("the only copy of some keys")));
    scene.run(5000);
    expect(scene.get("n1", KEY)).toBe("refused");
    scene.kill(first, "silent");
  }
});

it.each([false, true])(
  "finds its grown cluster on an empty disk after an outdated spare (restart: %s)",
  { tags: "slow" },
  (restarts) => {
    const scene = new NodesScene(1);
    onTestFinished(() => scene.end());
    const first = scene.host("n1");
    expect(scene.set("n1", KEY, "1")).toBe("ok");
    const outdated = scene.add();
    scene.start(outdated);
    scene.until("the spare has the map", () => outdated.process?.opened?.layout.version === 1);
    scene.operator.carryOut(["grow"]);
    scene.isolate("n2");
    expect(scene.runUntil(() => scene.operator.waitsFor === null, 60_000)).toBe(true);
    scene.wipe(first);
    scene.network.heal();
    scene.isolate("n1", "n2");
    scene.start(first);
    scene.until("it has the old map", () => first.process?.opened?.layout.version === 1);
    scene.run(5000);
    expect(scene.get("n1", KEY)).toBe("refused");
    if (restarts) scene.kill(first);
    scene.network.heal();
    scene.start(first);
    scene.untilWhole();
    expect(scene.get("n1", KEY)).toBe("1");
  },
);
