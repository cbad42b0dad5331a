// Goal: a restore brings the users back, never leaves a cluster open by accident, and can keep clients out.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { backupCluster } from "../../src/tools/transfer/backup/cluster-backup.ts";
import { restoreCluster, type RestoreOptions } from "../../src/tools/transfer/backup/cluster-restore.ts";
import { letClientsIn } from "../../src/tools/transfer/backup/cluster-restore.ts";
import { bulk } from "../server/sessions.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { backup } from "./commands.ts";
import { Printed, TestCluster } from "./nodes.ts";

const OK = { simple: "OK" };
const SIZE = Buffer.from("größe").toString("latin1");
const SHOP = ["shop", "on", ">secret", "~shop:*", "&shop:*", "db=0", "+@all", "-@admin", "(%R~prices:* +get)"];
const refused = (code: string) => ({ error: expect.stringMatching(`^${code} `) as unknown });

async function restore(target: TestCluster, from: string, options: Partial<RestoreOptions> = {}) {
  const printed = new Printed();
  const all = { config: target.config, from, policy: "missing", rate: 0, ...options } as const;
  return { code: await restoreCluster(all, printed), text: printed.lines.join("\n"), events: printed.events };
}

/** The backup of a cluster after these commands. */
async function backupAfter(...commands: (readonly string[])[]): Promise<[TestCluster, string]> {
  const [source, to] = [await TestCluster.start(1), join(temporaryDirectory(), "backup")];
  for (const words of commands) await source.ask(0, ...words);
  await backup(source, to);
  return [source, to];
}

it("users return with their rules, and one that exists is treated like a key", async () => {
  const [source, from] = await backupAfter(["ACL", "SETUSER", ...SHOP], ["SET", "shop:1", "paid"]);
  const target = await TestCluster.start(1);
  expect((await restore(target, from, { users: false })).text).toContain("Left out: 1 user");
  expect(await restore(target, from, { prefixes: ["shop:"] })).toMatchObject({ code: 0 });
  expect(await target.ask(0, "ACL", "GETUSER", "shop")).toBeNull();
  expect(await restore(target, from)).toMatchObject({
    code: 0,
    text: expect.stringContaining("users: 1 of 1") as unknown,
  });
  expect(await target.ask(0, "ACL", "LIST")).toEqual(await source.ask(0, "ACL", "LIST"));
  expect(await target.ask(0, "AUTH", "shop", "secret")).toEqual(OK);

  await target.ask(0, "ACL", "SETUSER", "shop", "resetpass", ">newer");
  const plain = await restore(target, from);
  expect([plain.code, plain.text]).toEqual([1, expect.stringContaining('the user "shop" exists with other rules')]);
  expect((await restore(target, from, { policy: "keep" })).code).toBe(0);
  expect(await target.ask(0, "AUTH", "shop", "newer")).toEqual(OK);
  expect((await restore(target, from, { policy: "replace" })).code).toBe(0);
  expect(await target.ask(0, "AUTH", "shop", "newer")).toEqual(refused("WRONGPASS"));
});

it("a login without ACL commands neither reads nor writes users, and both commands say so", async () => {
  const [source, whole] = await backupAfter(["ACL", "SETUSER", ...SHOP]);
  await source.ask(0, "ACL", "SETUSER", "default", "-acl");
  const [to, printed] = [join(temporaryDirectory(), "backup"), new Printed()];
  expect(await backupCluster({ config: source.config, to, rate: 0 }, printed)).toBe(1);
  expect(printed.lines.join()).toContain("Missing: the users");
  const allowed = { config: source.config, to: `${to}2`, rate: 0, allowMissing: true };
  expect(await backupCluster(allowed, printed)).toBe(0);
  expect(readFileSync(join(to, "manifest.json"), "utf8")).not.toContain("shop");
  expect((await restore(source, to)).text).toMatch(/Users were not saved.*lets anyone in/s);
  await expect(restore(source, whole)).rejects.toThrow(/may not run ACL SETUSER/);
});

it("a cluster that needed a login is restored closed, or not at all", async () => {
  const [source] = await backupAfter(["SET", "secret", "value"]);
  const [dir, target] = [temporaryDirectory(), await TestCluster.start(1)];
  await source.ask(0, "ACL", "SETUSER", "default", ">password");
  const passwordFile = join(dir, "password");
  writeFileSync(passwordFile, "password");
  await backupCluster({ config: source.config, passwordFile, to: join(dir, "stored"), rate: 0 }, new Printed());

  await expect(restore(target, join(dir, "stored"), { users: false })).rejects.toThrow(/would let anyone in/);
  await expect(restore(target, join(dir, "stored"), { prefixes: ["s"] })).rejects.toThrow(/would let anyone in/);
  expect(await target.ask(0, "GET", "secret")).toBeNull();
  expect((await restore(await TestCluster.start(1), join(dir, "stored"), { users: false, allowOpen: true })).code).toBe(
    0,
  );

  expect((await restore(target, join(dir, "stored"))).text).toMatch(/kept out.*Clients are let in/s);
  const client = target.connect(0);
  expect(await client.ask("GET", "secret")).toEqual(refused("NOAUTH"));
  await client.ask("AUTH", "password");
  expect(await client.ask("GET", "secret")).toEqual(bulk("value"));
});

it("differing keys are named, and an exclusive restore that fails keeps clients out, also after a restart", async () => {
  const [, from] = await backupAfter(["RPUSH", "mail:wait", "old"], ["SET", SIZE, "1"], ["SET", "same", "1"]);
  const target = await TestCluster.start(3);
  await target.ask(0, "RPUSH", "mail:wait", "new");
  await target.ask(0, "MSET", SIZE, "2", "same", "1");
  const worker = target.connect(1);
  worker.send(["BLPOP", "other", "0"]);
  await until("it waits", async () => JSON.stringify(await target.ask(1, "INFO")).includes("blocked_clients:1"));

  const { code, text, events } = await restore(target, from, { exclusive: true, allowOldVersions: true });
  expect(code).toBe(1);
  expect(text).toContain('  different: "größe" in database 0\n  different: "mail:wait" in database 0\n');
  expect(events.filter(({ event }) => event === "different")).toHaveLength(2);
  expect(text).toContain("Clients are still kept out");
  expect(await worker.receive()).toBeUndefined();
  await target.stop(2);
  const { http } = await target.open(2);
  await until("it is out of recovery", async () =>
    JSON.stringify(await target.ask(2, "GET", "same")).includes("kept out"),
  );
  expect(JSON.stringify(await target.ask(2, "INFO", "persistence"))).toContain("loading:1");
  expect((await fetch(`http://127.0.0.1:${http?.port}/v1/keys/a`, { method: "PUT", body: "1" })).status).toBe(503);

  expect(await letClientsIn({ config: target.config }, new Printed())).toBe(0);
  await target.serving(2);
});
