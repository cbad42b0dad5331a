// Goal: clients and operators see a lack of memory as the manual says, and the node recovers by itself (D37).
import { join } from "node:path";
import { expect, it } from "vitest";
import { runCommand } from "../../support/cluster.mjs";
import { until } from "../../support/processes.mjs";
import { TestCluster } from "../../support/test-cluster.ts";

/** The test's process is larger than this limit, so keys get only their least share of 16 MiB. */
const STORAGE = { memory: "128MiB", size: "256MiB", durability: "none" };
const nameOf = (number: number): string => `${number}:`.padEnd(4000, "k");

it("warns, refuses what adds data, serves the rest, and resumes after deletions", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(1, { store: "files", settings: { storage: STORAGE } });
  const ask = async (...words: string[]): Promise<string> => JSON.stringify(await cluster.connect(0).ask(...words));
  const stats = () => cluster.node(0).service.stats();
  const client = cluster.connect(0);
  const backup = join(cluster.directory, "backup");
  await ask("RPUSH", "queue", "first", "second");
  await ask("RPUSH", "jobs", ...Array.from({ length: 100 }, (_, at) => String(at).padEnd(500, "j")));
  await ask("XADD", "stream", "1-1", "f", "v".repeat(9000));
  await ask("XGROUP", "CREATE", "stream", "g", "0");
  await ask("SET", "saved", "1");
  await runCommand(["backup", "--config", cluster.config, "--to", backup], cluster.directory);
  await ask("DEL", "saved");
  let count = 0;
  const fillTo = async (share: number): Promise<void> => {
    while (stats().keyBytes < share * stats().keyLimitBytes && stats().memoryLevel !== "full")
      await client.ask("MSET", ...Array.from({ length: 20 }, () => [nameOf(count++), "v"]).flat());
  };

  await fillTo(0.85);
  await until("it warns", async () => (await ask("REPLICA", "STATUS")).includes("refuses writes after about"));
  await fillTo(1);
  await until("it is full", async () => (await ask("REPLICA", "STATUS")).includes("out-of-memory"));
  expect(await ask("INFO", "everything")).toMatch(/maxmemory:134217728.*mem_index:\d.*keys_that_fit:0/);
  for (const words of ["SET a 1", "MSET a 1 b 2", "RPUSH queue third", "EVAL redis.call('INCR',KEYS[1]) 1 a"])
    expect(await ask(...words.split(" ")), words).toContain("OOM command not allowed");
  expect([await ask("GET", nameOf(0)), await ask("LPOP", "queue"), await ask("EXPIRE", "queue", "9999")]).toEqual([
    '{"bulk":"v"}',
    '{"bulk":"first"}',
    "1",
  ]);
  const allowed = [
    ...["BRPOP absent jobs 1", "LPOP jobs 40", "RENAME jobs old", "XREADGROUP GROUP g c STREAMS stream >"],
    ...["XACK stream g 1-1", "ACL SETUSER app off", "EVAL redis.call('DEL','a');redis.call('SET','a','1') 0"],
  ];
  for (const words of allowed) {
    await fillTo(1);
    expect(await ask(...words.split(" ")), words).not.toContain("error");
  }
  expect(await ask("EVAL", "#!lua flags=allow-oom\nreturn redis.call('INCR','a')", "0")).toBe("2");
  const restore = await runCommand(
    ["restore", "--config", cluster.config, "--from", backup, "--prefix", "saved"],
    cluster.directory,
  );
  expect(restore.exitCode).not.toBe(0);
  expect(restore.stderr).toContain("keys fill the memory");

  for (let from = 0; from < count / 5; from += 10)
    expect(await client.ask("DEL", ...Array.from({ length: 10 }, (_, at) => nameOf(from + at)))).toBe(10);
  await until("writes resume", async () => JSON.stringify(await client.ask("SET", "a", "1")).includes("OK"));
});
