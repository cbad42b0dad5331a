// Goal: the load of the tests cannot hide a node that writes nothing, or a wrong answer. Method: loads without a cluster.
import { expect, it } from "vitest";
import { Cluster } from "../../support/cluster.mjs";
import { Load, type Sent } from "./load.ts";

class Failing extends Load {
  protected send(): Promise<Sent> {
    return Promise.reject(new Error("a wrong answer"));
  }
}

const NO_NODES = new Cluster("", [], null);

it.each([
  [[], 100],
  [[110, 120], 80],
  [[50, 170, 180, 250], 70],
  [[120, 180], 60],
])("writes at %j leave a gap of %d ms between 100 and 200", (moments, gapMs) => {
  const load = new Failing(NO_NODES, 1);
  for (const atMs of moments) load.successes.push({ node: 0, isWrite: true, sentMs: atMs, atMs });
  expect([load.longestGapMs([0], 100, 200), load.longestGapMs([1], 100, 200)]).toEqual([gapMs, 100]);
});

it("the exception of a client fails the test", async () => {
  const load = new Failing(NO_NODES, 1).start();
  await expect(load.further(1)).rejects.toThrow("a wrong answer");
  await expect(load.stop()).rejects.toThrow("a wrong answer");
});
