// Goal: an export names the streams of an RDB file on which newer servers would crash.
import { join } from "node:path";
import { expect, it } from "vitest";
import { exportCluster } from "../../src/tools/transfer/redis/redis-export.ts";
import { Printed, TestCluster } from "./nodes.ts";

it("only streams with an element of the disputed size are named, and make the export fail", async () => {
  const [cluster, printed] = [await TestCluster.start(1), new Printed()];
  for (const bytes of [16_377, 16_378, 16_379])
    await cluster.ask(0, "XADD", `s${bytes}`, "1-1", "f", "v".repeat(bytes));
  expect(await exportCluster({ config: cluster.config, to: join(cluster.directory, "keys.rdb") }, printed)).toBe(1);
  expect(printed.lines.at(-2)).toMatch(/^unfit: 1 key \(Redis 8.8.*, such as "s16378"$/);
});
