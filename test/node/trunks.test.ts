// Goal: nodes with several groups in common have one connection for all of them (P32). Method: simulated nodes.
import { expect, it, onTestFinished, vi } from "vitest";
import { PeerPort } from "../../src/net/peer-port.ts";
import { SimulatedNodes } from "../../src/sim/nodes.ts";

it.each([
  [3, 0],
  [6, 12],
])("%i nodes open %i trunks", (count, trunks) => {
  const takesTrunk = vi.spyOn(PeerPort.prototype, "takesTrunk");
  const nodes = new SimulatedNodes({ seed: 1, nodes: count });
  onTestFinished(() => {
    takesTrunk.mockRestore();
    nodes.end();
  });
  nodes.startAll();
  expect(nodes.runUntil(() => nodes.isServing, 10_000)).toBe(true);
  expect(takesTrunk).toHaveBeenCalledTimes(trunks);
});
