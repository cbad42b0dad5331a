// Goal: a cluster of one node that starts again with `join` has one map of each version (M1), and its spare learns its addresses.
// Method: simulated nodes. The first one has `join` in its configuration as soon as a second machine exists.
import { expect, it, onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.js";
import { mapText } from "../../src/map/map-text.js";
import { NodesScene } from "../verification/nodes/scene.js";

const KEY = userKey("a");

/** A single node that has stored a key and its map, and a spare that has not started yet. */
function newScene() {
  const versions = new Map<string, number>();
  const scene = new NodesScene(1, { watch: { onMap: (map) => versions.set(mapText(map), map.version) } });
  onTestFinished(() => scene.end());
  expect(scene.set("n1", KEY, "1")).toBe("ok");
  scene.until("the map is stored", () => versions.size > 0);
  const spare = scene.add();
  const restart = (): void => {
    scene.kill(scene.host("n1"), "silent");
    scene.startAll();
  };
  const expectServed = (): void => {
    scene.until("the spare knows the group", () => spare.process?.opened?.layout.isMember("n1") === true);
    expect(spare.process?.opened?.map.map.nodes).toEqual([scene.host("n1").self]);
    scene.until("they are connected", () => scene.host("n1").process?.opened?.spares().length === 1);
    scene.run(500);
    expect(scene.get("n1", KEY)).toBe("1");
  };
  return { scene, restart, expectServed, versions: () => [...versions.values()] };
}

it("names itself in a new version of the map, and only once", () => {
  const { restart, expectServed, versions } = newScene();
  for (let starts = 0; starts < 2; starts++) {
    restart();
    expectServed();
    expect(versions()).toEqual([1, 2]);
  }
});

it("keeps what earlier versions have changed", () => {
  const { scene, restart, expectServed, versions } = newScene();
  scene.host("n1").process?.opened?.map.drain("n1", true, () => undefined);
  scene.until("it is drained", () => scene.map.drained.length > 0);
  restart();
  expectServed();
  expect(versions()).toEqual([1, 2, 3]);
  expect(scene.map.drained).toEqual(["n1"]);
});

it("may lose its power at any moment of that start", () => {
  const versionsAtCut = new Set<number>();
  for (let ms = 1; ms <= 30; ms++) {
    const { scene, restart, expectServed, versions } = newScene();
    restart();
    scene.run(ms);
    versionsAtCut.add(scene.map.version);
    restart();
    expectServed();
    expect(versions()).toEqual([1, 2]);
  }
  expect([...versionsAtCut]).toEqual([1, 2]);
});
