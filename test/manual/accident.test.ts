// Goal: the scheduled backups of the Backup page and of deploy/ bring back one deleted key, and only that one.
// Method: a real node, and the commands as they are printed, with other names of files.
// @module-tag slow
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { hashPassword } from "../../src/config/password.ts";
import { Cluster, runCommand } from "../support/cluster.mjs";
import { blocksOf } from "../support/manual.ts";
import { PATIENT } from "../support/patience.mjs";
import { until } from "../support/processes.mjs";

const linesWith = (text: string): string[] =>
  blocksOf("docs/operate/backup.md")
    .find((block) => block.text.includes(text))
    ?.text.trim()
    .split("\n") ?? [];
const inDeploy = (file: string, pattern: RegExp): string =>
  pattern.exec(readFileSync(new URL(`../../deploy/${file}`, import.meta.url), "utf8"))?.[1] ?? "";

it("scheduled backups bring back one deleted key, and the log says who did what", async () => {
  const users = `users: { ops: { role: admin, password: "${await hashPassword("ops")}" } }`;
  const cluster = await Cluster.plan({ nodes: 1, storage: "{ size: 64MiB }", extra: `${users}\n${PATIENT}` });
  onTestFinished(() => cluster.destroy());
  writeFileSync(join(cluster.dir, "ops.password"), "ops");
  const node = cluster.node(0);
  const backups = () => readdirSync(join(cluster.dir, "plogdb")).filter((name) => name.endsWith("Z"));
  const run = async (line = ""): Promise<string> => {
    const local = line.replaceAll(/^plogdb |\/backups\/|\/etc\/plogdb\//g, "").replace("plogdb.yaml", "n1.yaml");
    const words = local
      .replace("--keep 14", "--keep 2")
      .replace("NAME", () => backups().at(-1) ?? "")
      .split(" ");
    const { exitCode, stdout, stderr } = await runCommand(words, cluster.dir, 200_000);
    expect(exitCode, stdout + stderr).toBe(0);
    return stdout;
  };
  node.spawn();
  await until("the node is ready", () => node.process?.stdout.includes('"ready"') === true);
  const [client, other] = [await node.connect(), await node.connect()];
  for (const one of [client, other]) await one.must("AUTH", "ops", "ops");
  await until("the node has databases", () => other.must("SELECT", "1").then(Boolean, () => false));
  for (const one of [client, other]) await one.must("MSET", "user:1", "old", "user:11", "old", "user:2", "old");

  const [backup, check] = linesWith("--keep 14");
  const ofTimer = inDeploy("plogdb-backup.service", /main\.js (.*)/);
  const ofCronJob = (parse(inDeploy("kubernetes-backup.yaml", /args: (.*)/)) as string[]).join(" ");
  await run(backup);
  await client.must("SET", "user:1", "saved");
  await run(ofTimer);
  await run(`${ofCronJob} --user ops --password-file ops.password`);
  expect(backups()).toHaveLength(2);

  await client.must("DEL", "user:1", "user:11");
  await client.must("SET", "user:2", "new");
  await other.must("FLUSHDB");
  const [dryRun, restore] = linesWith("--key user:1");
  expect(await run(dryRun)).toMatch(/^would create: "user:1" in database 0\nNothing was written/m);
  expect(await client.must("GET", "user:1")).toBeNull();
  await run(restore);
  expect(await client.must("MGET", "user:1", "user:11", "user:2")).toEqual(["saved", null, "new"]);
  expect(await other.must("DBSIZE")).toBe(0);

  for (const words of [["MULTI"], ["FLUSHALL"], ["EXEC"], ["EVAL", "redis.call('flushdb')", "0"]])
    await client.must(...words);
  await expect
    .poll(() => node.process?.stderr.match(/(?<=the user ops at 127\.0\.0\.1:\d+ ).*(?="})/g))
    .toEqual([
      ...new Array<string>(3).fill("has completed a backup"),
      "has sent FLUSHDB of database 1",
      expect.stringMatching(/^begins a restore of .*user:1/),
      "has sent FLUSHALL in a transaction",
      "has run FLUSHDB in a script",
    ]);

  await client.must("MSET", "user:1", "wrong", "user:3", "later", "other", "later");
  const [lookFirst, exact] = linesWith("--exact").map((line) =>
    `${line.slice(2)} --user ops --password-file ops.password`
      .replace("minutes", "plogdb")
      .replace("orders:", "user:")
      .replace(/\S+Z/, new Date().toISOString()),
  );
  expect(await run(lookFirst)).toContain('would delete: "user:3"');
  await run(exact);
  expect(await client.must("MGET", "user:1", "user:2", "user:3", "other")).toEqual(["saved", "old", null, "later"]);
  await cluster.killAll();
  expect((await run(check)).match(/is intact: 6 keys/g)).toHaveLength(2);
});
