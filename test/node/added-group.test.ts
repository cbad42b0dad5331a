// Goal: a running node opens a replica of a further group, and closes it when the group ends. Another group can then use
// its namespace. Method: three real nodes with files and sockets in this process; the test gives them the layouts.
import { expect, it, onTestFinished, vi } from "vitest";
import type { ClusterMap } from "../../src/map/cluster-map.js";
import { BatchDelay } from "../../src/replica/loop/batch-delay.js";
import { SLOTS } from "../../src/map/index.js";
import { mapOf } from "../support/map.js";
import { until } from "../support/processes.mjs";
import { newNodes, type RealNodes } from "./real-nodes.js";

const IDS = ["n1", "n2", "n3"];
/** Slots 12182 and 5061. */
const [HIGH, LOW] = ["foo", "bar"];

/** Group 0 has the lower slots, and `added` the others. */
function layoutWith(nodes: RealNodes, version: number, added: number): ClusterMap {
  const groups = [
    { number: 0, members: IDS },
    { number: added, space: 2, members: IDS },
  ];
  const middle = SLOTS / 2;
  const ranges = [
    { first: 0, last: middle - 1, group: 0 },
    { first: middle, last: SLOTS - 1, group: added },
  ];
  return mapOf(version, nodes.get("n1").layout.nodes, groups, ranges);
}

async function follow(nodes: RealNodes, version: number, added: number): Promise<void> {
  for (const id of IDS) nodes.get(id).layout.adopt(layoutWith(nodes, version, added));
  await until(`all nodes serve group ${added}`, () =>
    IDS.every((id) => {
      const groups = nodes.get(id).service.groupStats();
      return groups.some(({ group, stats }) => group === added && stats.state === "serving") && groups.length === 2;
    }),
  );
}

const keysOf = (nodes: RealNodes, id: string, limit = 10_000): string[] => {
  const keys: string[] = [];
  let cursor = 0n;
  do cursor = nodes.get(id).service.scanKeys(cursor, limit, (key) => keys.push(key.slice(1)));
  while (cursor !== 0n);
  return keys.toSorted();
};

it("is opened and closed while the nodes run", async () => {
  const nodes = await newNodes();
  await nodes.start(...IDS);
  await nodes.serving(...IDS);
  await nodes.write("n1", LOW, "0");
  await nodes.write("n1", HIGH, "0");
  await follow(nodes, 10, 1);
  // This test copies no keys, so the new group begins without any.
  expect(await nodes.read("n2", HIGH)).toBeNull();
  await nodes.write("n1", HIGH, "1");
  expect([await nodes.read("n2", LOW), await nodes.read("n2", HIGH)]).toEqual(["0", "1"]);
  expect(keysOf(nodes, "n2")).toEqual([LOW, HIGH]);

  await nodes.stop("n3");
  await nodes.write("n1", HIGH, "2");
  await nodes.start("n3");
  await follow(nodes, 10, 1);
  expect(await nodes.read("n3", HIGH)).toBe("2");

  // Group 1 ends, and group 2 gets its namespace. One node stops at once, with the old data on its disk.
  for (const id of IDS) nodes.get(id).layout.adopt(layoutWith(nodes, 11, 2));
  await nodes.stop("n3");
  await nodes.start("n3");
  await follow(nodes, 11, 2);
  for (const id of IDS) expect(await nodes.read(id, HIGH)).toBeNull();
  await nodes.write("n3", HIGH, "3");
  expect([await nodes.read("n1", LOW), await nodes.read("n1", HIGH)]).toEqual(["0", "3"]);
  expect(keysOf(nodes, "n1")).toEqual([LOW, HIGH]);
});

it("lists the keys that a read has found, before the node has stored them", async () => {
  const nodes = await newNodes();
  await nodes.start(...IDS);
  await nodes.serving(...IDS);
  await follow(nodes, 10, 1);
  // No timer submits a delayed batch, so its records stay in memory until other input causes a turn.
  const { submitTick } = BatchDelay.prototype;
  const delay = vi.spyOn(BatchDelay.prototype, "submitTick").mockImplementation(function (this: BatchDelay, bytes) {
    const tick = submitTick.call(this, bytes);
    return tick === 0 ? 0 : tick + 60_000;
  });
  onTestFinished(() => delay.mockRestore());
  const written: string[] = [];
  for (let i = 0; i < 40; i++) {
    written.push(`key:${i}`);
    await nodes.write(IDS[i % IDS.length] ?? "", `key:${i}`, "v");
    for (const id of IDS) {
      expect(await nodes.read(id, `key:${i}`)).toBe("v");
      for (const limit of [1, 1000]) expect(keysOf(nodes, id, limit)).toEqual(written.toSorted());
    }
  }
});
