// Goal: whoever reads all keys of a cluster gets each key once, and none that was deleted before its step was read to the
// end. Method: a damaged record makes the first reading of a step fail after it has found the key.
import { expect, it, onTestFinished } from "vitest";
import { readAllKeys } from "../../src/tools/transfer/backup/all-keys.ts";
import { Nodes } from "../../src/tools/transfer/backup/nodes.ts";
import type { KeyValue } from "../../src/codec/key-value.ts";
import { TestCluster } from "./nodes.ts";

/** Buckets that belong to one step. The first steps of a range are smaller. */
const [FIRST, END] = [2000, 16_000];

async function read(nodes: Nodes, onProblem: (problem: string) => void): Promise<readonly KeyValue[]> {
  const found: KeyValue[] = [];
  await readAllKeys(nodes, {
    take: (items) => {
      found.push(...items);
      return Promise.resolve();
    },
    onShare: () => undefined,
    onProblem,
    isOver: () => false,
  });
  return found;
}

it("reads no key that was deleted before its step was read again", async () => {
  const cluster = await TestCluster.start(1);
  await cluster.fill(
    0,
    Array.from({ length: 200 }, (_, i) => [`k${i}`, "v"]),
  );
  const nodes = await Nodes.of({ config: cluster.config });
  onTestFinished(() => nodes.close());
  const before = await read(nodes, () => undefined);
  expect(before).toHaveLength(200);
  const [damaged, deleted] = before.filter(({ bucket }) => bucket >= FIRST && bucket < END).map(({ key }) => key);
  if (damaged === undefined || deleted === undefined) throw new Error("a quarter of the keys are in these buckets");
  const repair = cluster.damage(0, damaged);
  let problems = 0;
  const after = await read(nodes, (problem) => {
    if (problem !== "" && problems++ === 0) void cluster.ask(0, "DEL", deleted).then(repair);
  });
  expect(problems).toBeGreaterThan(0);
  expect(after.map(({ key }) => key).toSorted()).toEqual(
    before.flatMap(({ key }) => (key === deleted ? [] : [key])).toSorted(),
  );
});
