// Goal: a backup succeeds while slots move, and the moves go on afterwards (M15). Method: real servers over stores in memory.
import { join } from "node:path";
import { expect, it } from "vitest";
import { moveProgress } from "../../src/map/move-progress.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { backup, restore } from "./commands.ts";
import { contentsOf } from "./contents.ts";
import { TestCluster } from "./nodes.ts";

const PAIRS = Array.from({ length: 300 }, (_, at) => [`k${at}`, `v${at}`] as const);

it("has every key of a cluster that is growing", { tags: "slow" }, async () => {
  const source = await TestCluster.start(3, { spares: ["d"], settings: { repair: { keys: 100 } } });
  const [target, to] = [await TestCluster.start(1), join(temporaryDirectory(), "backup")];
  const { map } = source.node(0);
  await source.fill(0, PAIRS);
  await until("the order is given", async () => {
    await source.ask(0, "REPLICA", "MOVES", "ADD", "n4");
    return map.map.order !== undefined;
  });
  await until("some slots have moved", () => map.map.ranges.some(({ wasMoved }) => wasMoved));
  expect(await backup(source, to)).toMatchObject({ keys: PAIRS.length, unreadable: 0 });
  const { slotsLeft } = moveProgress(map.map);
  expect(slotsLeft).toBeGreaterThan(0);
  await until("the moves go on", () => moveProgress(map.map).slotsLeft < slotsLeft);
  expect(await restore(target, to)).toMatchObject({ code: 0, written: PAIRS.length });
  expect(await contentsOf(target.connect(0))).toEqual(await contentsOf(source.connect(0)));
});
