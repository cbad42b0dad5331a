// Goal: the commands show spares, and `--wait` outlasts the start of a new node. Method: real servers in this process.
import { expect, it } from "vitest";
import { clusterStatus } from "../../src/cli/admin/cluster-admin.ts";
import { addNodes } from "../../src/cli/admin/move-slots.ts";
import { Printed, TestCluster } from "../backup/nodes.ts";
import { until } from "../support/processes.mjs";

it("`cluster status` lists a spare, and `cluster add --wait` waits for one", { tags: "slow" }, async () => {
  const cluster = await TestCluster.plan(3, { spares: ["d", "e"] });
  await Promise.all([0, 1, 2, 3].map((node) => cluster.open(node)));
  for (const node of [0, 1, 2]) await cluster.serving(node);
  const { config } = cluster;
  const spares = async (): Promise<string[]> => {
    const output = new Printed();
    await clusterStatus({ config }, output);
    return output.lines.filter((line) => line.includes("is a spare"));
  };
  await until("n4 is listed", async () => (await spares()).length > 0);
  expect(await spares()).toEqual([expect.stringMatching(/^n4 at 127\.0\.0\.1:\d+, zone /)]);

  await expect(addNodes({ config }, ["n5"], new Printed())).rejects.toThrow("n5 is not connected");
  const output = new Printed();
  const added = addNodes({ config, wait: true }, ["n5"], output);
  await until("it waits", () => output.lines.includes("waiting up to 60 s for n5 to connect"));
  await cluster.open(4);
  expect(await added).toBe(0);
  expect(await spares()).toEqual([expect.stringMatching(/^n4 /)]);
});
