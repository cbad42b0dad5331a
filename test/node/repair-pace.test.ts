// Goal: the limit of repair holds for a node, however many groups it is in (P26). Method: six simulated nodes.
import { expect, it, onTestFinished } from "vitest";
import { SimulatedNodes } from "../../src/sim/nodes.ts";
import { IGNORE_REPLIES } from "../../src/values/keys.ts";
import { keysOf, set } from "../replica/harness.ts";

it("repairs all groups of a returning node at one pace", () => {
  const keysPerSecond = 50;
  const nodes = new SimulatedNodes({ seed: 1, nodes: 6, tuning: { repair: { keysPerSecond } } });
  onTestFinished(() => nodes.end());
  nodes.startAll();
  expect(nodes.runUntil(() => nodes.isServing, 10_000)).toBe(true);
  const away = nodes.host("n3");
  nodes.kill(away);
  nodes.enter(nodes.host("n1"), (node) => {
    for (const key of keysOf(1600)) node.write(key, set("v"), IGNORE_REPLIES, 0);
  });
  nodes.runUntil(() => false, 1000);
  nodes.start(away);
  const seconds = 8;
  nodes.runUntil(() => false, seconds * 1000);
  let fetched = 0;
  nodes.enter(away, (node) => {
    fetched = node.stats().keysFetched;
  });
  expect(fetched).toBeLessThan(seconds * keysPerSecond);
  expect(fetched).toBeGreaterThan(keysPerSecond);
});
