// Goal: a running node opens a replica of a further group, and closes it when the group ends. Another group can then use
// its namespace. Method: three real nodes with files and sockets in this process; the test gives them the layouts.
import { expect, it } from "vitest";
import type { ClusterMap } from "../../src/map/cluster-map.ts";
import { SLOTS } from "../../src/map/index.ts";
import { mapOf } from "../support/map.ts";
import { until } from "../support/processes.mjs";
import { newNodes, type RealNodes } from "./real-nodes.ts";
import { storedKeys } from "../support/stored-keys.ts";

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

const keysOf = (nodes: RealNodes, id: string): string[] => {
  const { service, layout } = nodes.get(id);
  return layout.ranges.flatMap((range) => storedKeys(service, range.group, [range]).map((key) => key.slice(1))).sort();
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
  await expect.poll(() => keysOf(nodes, "n2")).toEqual([LOW, HIGH]);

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
  await expect.poll(() => keysOf(nodes, "n1")).toEqual([LOW, HIGH]);
});
