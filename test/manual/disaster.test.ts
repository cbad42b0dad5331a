// Goal: after the loss of all disks, the steps of the Backup page bring jobs, sessions and users back, although the
// applications run all the time. Method: real processes, and the page's blocks with other names of files.
// @module-tag slow
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { hashPassword } from "../../src/config/password.ts";
import { Cluster, type ClusterNode, LONG, runCommand } from "../support/cluster.mjs";
import { blocksOf } from "../support/manual.ts";
import { until } from "../support/processes.mjs";
import { openShop } from "./shop.mjs";
import { PATIENT } from "../support/patience.mjs";

const IDS = Array.from({ length: LONG ? 40 : 5 }, (_, number) => `order-${number}`);
const RULES = "on >secret ~bull:* ~sess:* &bull:* db=0 +@all -@admin -function".split(" ");
const LOGIN = "--config n1.yaml --user ops --password-file ops.password".split(" ");

function blockWith(text: string): string {
  return blocksOf("docs/operate/backup.md").find((block) => block.text.includes(text))?.text ?? "";
}

/** Null: the node does not listen. */
async function askAsOps(node: ClusterNode, ...words: string[]): Promise<string | null> {
  const client = await node.tryConnect();
  await client?.ask("AUTH", "ops", "ops");
  const reply = await client?.ask(...words);
  client?.close();
  return JSON.stringify(reply) ?? null;
}

const succeeds = (request: Promise<unknown>): Promise<boolean> => request.then(Boolean, () => false);

// The application may be a user of the configuration, who can log in before the restore, or a user of the backup.
it("a cluster is destroyed under BullMQ and web sessions, and restored as the manual says", async () => {
  const password = await hashPassword("ops");
  const users = `users: { ops: { role: admin, password: "${password}" }, app: { role: write, password: "${password}" } }`;
  const cluster = await Cluster.plan({ storage: "{ size: 64MiB }", extra: `${users}\n${PATIENT}` });
  onTestFinished(() => cluster.destroy());
  writeFileSync(join(cluster.dir, "ops.password"), "ops");
  const [first, second] = [cluster.node(0), cluster.node(1)];
  const plogdb = async (words: readonly string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await runCommand(words, cluster.dir, 200_000);
    expect(exitCode, stdout + stderr).toBe(0);
    return stdout;
  };
  for (const node of cluster.nodes) node.spawn();
  await until(
    "the user exists",
    async () => (await askAsOps(first, "ACL", "SETUSER", "shop", ...RULES)) === '{"simple":"OK"}',
  );
  // The other nodes may still be starting.
  for (const node of cluster.nodes) {
    await until("the node serves", async () => (await askAsOps(node, "GET", "a")) === "null");
    await until("the node knows the user", async () => ((await askAsOps(node, "ACL", "USERS")) ?? "").includes("shop"));
  }
  const configured = await openShop({ port: first.plan.clientPort, username: "app", password: "ops" });
  const stored = await openShop({ port: second.plan.clientPort, username: "shop", password: "secret" });
  onTestFinished(async () => {
    await Promise.all([configured.close(), stored.close()]);
  });
  await Promise.all(IDS.flatMap((id) => [configured.addJob(id), stored.logIn(id, `visitor of ${id}`)]));
  expect(await plogdb(["backup", ...LOGIN, "--to", "tuesday"])).toContain("It has 1 user");

  await cluster.killAll();
  const early = until("the early job is added", () => succeeds(configured.addJob("early")), 280_000);
  for (const node of cluster.nodes) {
    node.eraseData();
    appendFileSync(node.plan.configFile, blockWith("awaitRestore"));
    node.spawn();
  }
  await until("the application is back", async () => /user=app/.test((await askAsOps(first, "CLIENT", "LIST")) ?? ""));
  await until("the node is out of recovery", async () => /kept out/.test((await askAsOps(first, "GET", "a")) ?? ""));
  await expect(configured.logIn("order-0", "too early")).rejects.toThrow(/LOADING/);
  let printed = "";
  for (const line of blockWith("plogdb cluster wait").trim().split("\n"))
    printed += await plogdb(line.replace("/backups/", "").split(" ").slice(1));
  expect(printed).toMatch(/Verified: .*users: 1 of 1 .*Clients are let in/s);

  await early;
  const done = new Set<string>();
  stored.work((id) => done.add(id));
  await until("all jobs have run", () => done.size === IDS.length + 1);
  await until("the sessions are back", () => succeeds(stored.visitorOf("order-0")));
  expect(await Promise.all(IDS.map(stored.visitorOf))).toEqual(IDS.map((id) => `visitor of ${id}`));
});
