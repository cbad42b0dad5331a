// Goal: an operator finds failed requests and slow commands among the ordinary ones.
import { expect, it } from "vitest";
import { SlowLog } from "../../../src/server/state/slow-log.ts";
import { TestCluster } from "../../support/test-cluster.ts";

it("keeps the slowest run of each command for up to an hour, however many writes follow", () => {
  const log = new SlowLog();
  const add = (name: string, durationUs: number): void =>
    log.add({ atSeconds: 1000, durationUs, words: [name], address: "", clientName: "" }, 128);
  add("sort", 900_000);
  for (let at = 0; at < 1000; at++) add("set", at === 5 ? 70_000 : 12_000);
  expect(log.groupsAt(2800)).toMatchObject([
    { name: "sort", count: 1 },
    { name: "set", count: 1000, slowest: { durationUs: 70_000 } },
  ]);
  expect(log.groupsAt(3600)).toEqual([]);
});

it("counts a request without a majority as failed, and a wrong command not", async () => {
  const cluster = await TestCluster.start(3, { settings: { timeouts: { requestMs: 500 } } });
  const client = cluster.connect(0);
  const refused = async (): Promise<number> =>
    Number(/refused=(\d+)/.exec(JSON.stringify(await client.must("INFO", "background")))?.[1]);
  const before = await refused();
  await expect(client.must("NONSENSE")).rejects.toThrow("unknown command");
  await Promise.all([cluster.stop(1), cluster.stop(2)]);
  await expect(client.must("GET", "key")).rejects.toThrow("NOQUORUM");
  expect(await refused()).toBe(before + 1);
});
