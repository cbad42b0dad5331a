// Goal: a backup contains every write that was acknowledged before it began, and restores values, deadlines and databases
// into a cluster of another size. Damage is reported before anything changes. Method: the commands themselves on real
// servers over stores in memory, which stop and return.
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { backupCluster } from "../../src/tools/transfer/backup/cluster-backup.ts";
import { GroupReader } from "../../src/backup/cluster/group-reader.ts";
import { Nodes } from "../../src/tools/transfer/backup/nodes.ts";
import { RetryLimit } from "../../src/backup/cluster/retry-limit.ts";
import { exportCluster } from "../../src/tools/transfer/redis/redis-export.ts";
import { DIGEST_BUCKETS } from "../../src/storage/store.ts";
import { RunningCommand } from "../cli/command.ts";
import { until } from "../support/processes.mjs";
import { bulk } from "../server/sessions.ts";
import { backup, restore } from "./commands.ts";
import { Printed, TestCluster } from "./nodes.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const FAR_MS = 4_102_444_800_000;

function pairs(count: number, value: string): [key: string, value: string][] {
  return Array.from({ length: count }, (_, i) => [`k${i}`, value]);
}

describe("a backup of three nodes", () => {
  it("restores keys of all databases into one node, and later ones incrementally", { tags: "slow" }, async () => {
    const [source, target, dir] = [await TestCluster.start(3), await TestCluster.start(1), temporaryDirectory()];
    const client = source.connect(0);
    const binary = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
    const large = "x".repeat(20 * 1024);
    await client.ask("SET", binary, binary);
    await client.ask("SET", "../../etc/passwd", "");
    await client.ask("SET", "large", large);
    await client.ask("SET", "deadline", "v", "PXAT", String(FAR_MS));
    await client.ask("SET", "deleted", "v");
    await client.ask("DEL", "deleted");
    await source.fill(0, pairs(500, ""));
    await client.ask("SELECT", "3");
    await client.ask("SET", "deadline", "other");

    const full = join(dir, "full");
    expect(await backup(source, full)).toMatchObject({ keys: 505, keysRead: 505, unreadable: 0 });
    expect(readdirSync(full).every((name) => /^[\w.-]+$/.test(name))).toBe(true);
    expect(statSync(full).mode & 0o077, "only for its owner").toBe(0);

    await client.ask("SET", "deadline", "newer");
    await client.ask("SELECT", "0");
    await client.ask("DEL", "k7");
    client.close();
    const next = join(dir, "next");
    const second = await backup(source, next, full);
    expect(second).toMatchObject({ keys: 504 });
    expect(second["keysRead"]).toBeLessThan(100);

    expect(await restore(target, next)).toMatchObject({ code: 0, keys: 504, written: 504, different: 0 });
    expect(await restore(target, next)).toMatchObject({ code: 0, written: 0, different: 0 });
    const [version] = (await target.ask(0, "VGET", "large")) as [number];
    expect(version, "above those that the source can give (E10)").toBeGreaterThan(1e12);
    expect(await target.ask(0, "GET", binary)).toEqual(await source.ask(1, "GET", binary));
    expect(await target.ask(0, "GET", "../../etc/passwd")).toEqual(bulk(""));
    expect(await target.ask(0, "GET", "large")).toEqual(bulk(large));
    expect(await target.ask(0, "PEXPIRETIME", "deadline")).toBe(FAR_MS);
    expect(await target.ask(0, "EXISTS", "deleted", "k7")).toBe(0);
    const other = target.connect(0);
    await other.ask("SELECT", "3");
    expect(await other.ask("GET", "deadline")).toEqual(bulk("newer"));
    other.close();
  });

  it("contains writes that only two nodes have, whichever is read", { tags: "slow" }, async () => {
    const [source, target, dir] = [await TestCluster.start(3), await TestCluster.start(1), temporaryDirectory()];
    for (const [round, away] of [0, 1, 2].entries()) {
      await source.stop(away);
      await source.fill((away + 1) % 3, pairs(200, String(round)));
      await source.open(away);
    }
    const to = join(dir, "backup");
    expect(await backup(source, to)).toMatchObject({ keys: 200 });
    expect(await restore(target, to)).toMatchObject({ code: 0, keys: 200, different: 0 });
    for (const i of [0, 50, 199]) expect(await target.ask(0, "GET", `k${i}`)).toEqual(bulk("2"));
  });

  it("reads damaged keys again the next time, although nothing has changed", async () => {
    const [source, dir] = [await TestCluster.start(1), temporaryDirectory()];
    await source.fill(0, pairs(3, "v"));
    source.damage(0, "k1");
    const options = { config: source.config, rate: 0 };
    const [first, second, printed] = [join(dir, "first"), join(dir, "second"), new Printed()];
    expect(await backupCluster({ ...options, to: first }, printed)).toBe(1);
    expect(await backupCluster({ ...options, to: second, since: first }, printed)).toBe(1);
    expect(printed.events.at(-1)).toMatchObject({ keys: 2, unreadable: 1 });
    expect(await restore(await TestCluster.start(1), second)).toMatchObject({ code: 1, written: 2, unreadable: 1 });
  });

  it("fails without a majority, as do restore and export", { tags: "slow" }, async () => {
    const [cluster, dir] = [await TestCluster.start(3), temporaryDirectory()];
    await cluster.fill(0, pairs(3, "v"));
    await backup(cluster, join(dir, "good"));
    for (const node of [1, 2]) await cluster.stop(node);
    const commands = [
      backup(cluster, join(dir, "bad")),
      restore(cluster, join(dir, "good")),
      exportCluster({ config: cluster.config, to: join(dir, "keys") }, new Printed()),
    ];
    await Promise.all(commands.map((command) => expect(command).rejects.toThrow("plogdb cluster status")));
    expect([readdirSync(dir), readdirSync(join(dir, "bad"))]).toEqual([["bad", "good"], []]);
  });

  it("leaves no part of an export behind after Ctrl-C", async () => {
    const [cluster, dir] = [await TestCluster.start(3), temporaryDirectory()];
    for (const node of [1, 2]) await cluster.stop(node); // so that the export cannot finish first
    const command = new RunningCommand(["export", "--config", cluster.config, "--to", join(dir, "keys")]);
    await until("the export begins", () => readdirSync(dir).length > 0);
    command.signal("SIGINT");
    expect(await command.ended).toMatchObject({ code: 1 });
    expect(readdirSync(dir)).toEqual([]);
  });

  it("keeps what it has read from a node that stops then", async () => {
    const source = await TestCluster.start(1);
    await source.fill(0, pairs(3, "v"));
    const nodes = await Nodes.of({ config: source.config });
    onTestFinished(() => nodes.close());
    const [group] = nodes.placement.groups;
    if (group === undefined) throw new Error("one node is a group");
    let items = 0;
    const sink = { add: () => items++, flush: () => source.stop(0) };
    const read = await new GroupReader(nodes, group, "").read(0, DIGEST_BUCKETS, 0, () => false, sink);
    expect(items).toBe(3);
    expect(read.digests.every((digest) => digest === null)).toBe(true);
  });

  it("continues when a node stops", async () => {
    const [source, dir] = [await TestCluster.start(3), temporaryDirectory()];
    await source.fill(0, pairs(500, "v"));
    const running = backup(source, join(dir, "backup"));
    await source.stop(1);
    expect(await running).toMatchObject({ keys: 500 });
  });
});

describe("a restore", () => {
  it("changes nothing if any file of the backup is damaged or missing", async () => {
    const [cluster, target, dir] = [await TestCluster.start(1), await TestCluster.start(1), temporaryDirectory()];
    await cluster.ask(0, "MSET", "a", "1", "b", "2", "c", "3");
    const from = join(dir, "backup");
    await backup(cluster, from);
    for (const name of readdirSync(from)) {
      const path = join(from, name);
      const good = readFileSync(path);
      for (const at of [0, good.length >> 1, good.length - 2]) {
        const bad = Buffer.from(good);
        bad[at] = (bad[at] ?? 0) ^ 1;
        writeFileSync(path, bad);
        await expect(restore(target, from), `${name} at ${at}`).rejects.toMatchObject({ exitCode: 3 });
      }
      writeFileSync(path, good.subarray(0, good.length - 2));
      await expect(restore(target, from), `${name}, cut off`).rejects.toMatchObject({ exitCode: 3 });
      writeFileSync(path, good);
    }
    expect(await target.ask(0, "DBSIZE")).toBe(0);
    expect(await restore(target, from)).toMatchObject({ code: 0, written: 3 });
  });

  it("leaves or overwrites existing keys, depending on the option", async () => {
    const [cluster, dir] = [await TestCluster.start(1), temporaryDirectory()];
    await cluster.ask(0, "MSET", "a:1", "old", "a:2", "old", "b:1", "old");
    const from = join(dir, "backup");
    await backup(cluster, from);
    await cluster.ask(0, "MSET", "a:1", "new", "b:1", "new");
    await cluster.ask(0, "DEL", "a:2");
    expect(await restore(cluster, from)).toMatchObject({ code: 1, written: 1, different: 2 });
    expect(await restore(cluster, from, { policy: "keep" })).toMatchObject({ code: 0, written: 0, different: 2 });
    expect(await cluster.ask(0, "MGET", "a:1", "a:2", "b:1")).toEqual(["new", "old", "new"].map(bulk));
    const one = await restore(cluster, from, { policy: "replace", prefixes: ["a:"] });
    expect(one).toMatchObject({ code: 0, keys: 2, written: 1, different: 0 });
    expect(await cluster.ask(0, "MGET", "a:1", "b:1")).toEqual(["old", "new"].map(bulk));
  });

  it("omits the locks of the library", async () => {
    const [source, target, from] = [await TestCluster.start(1), await TestCluster.start(1), temporaryDirectory()];
    await source.fill(0, pairs(1, "v"));
    await source.ask(0, "SET", "lock", "lock 5 a_b_c ", "PXAT", String(FAR_MS));
    await backup(source, join(from, "backup"));
    const report = await restore(target, join(from, "backup"));
    expect(report).toMatchObject({ code: 0, keys: 2, written: 1, expired: 1, different: 0 });
    expect(await target.ask(0, "EXISTS", "lock")).toBe(0);
  });

  it("omits what has expired since the backup", async () => {
    const [cluster, target, dir] = [await TestCluster.start(1), await TestCluster.start(1), temporaryDirectory()];
    await cluster.ask(0, "SET", "stays", "v");
    let from = "";
    let keys: unknown = 0;
    // A busy machine needs longer for a backup than the key lives.
    for (let seconds = 2; keys !== 2; seconds *= 2) {
      await cluster.ask(0, "SET", "goes", "v", "PXAT", String(Date.now() + seconds * 1000));
      from = join(dir, `backup ${seconds}`);
      keys = (await backup(cluster, from))["keys"];
    }
    await until("the key has expired", async () => (await cluster.ask(0, "GET", "goes")) === null);
    expect(await restore(target, from)).toMatchObject({ code: 0, written: 1, expired: 1, different: 0 });
  });

  it("refuses a directory without a complete backup, and a backup a directory in use", async () => {
    const [cluster, dir] = [await TestCluster.start(1), temporaryDirectory()];
    await expect(restore(cluster, dir)).rejects.toThrow("holds no complete backup");
    const options = { config: cluster.config, rate: 0 };
    writeFileSync(join(dir, "letter.txt"), "mine");
    await expect(backupCluster({ ...options, to: dir }, new Printed())).rejects.toThrow("holds other files");
    await backup(cluster, join(dir, "one"));
    await expect(backup(cluster, join(dir, "one"))).rejects.toThrow("already holds a backup");
  });
});

it("repeats requests for seconds, longer after a success, and for minutes only at a busy node", () => {
  const expectEnd = (limit: RetryLimit, problem: string, fromSecond: number, seconds: number): void => {
    const failAt = (second: number): void => limit.onFailure(problem, 1000 * (fromSecond + second));
    for (let second = 0; second < seconds; second++) failAt(second);
    expect(() => failAt(seconds)).toThrow(problem);
  };
  const limit = new RetryLimit();
  expectEnd(limit, "NOQUORUM", 0, 4);
  limit.onSuccess();
  expectEnd(limit, "NOQUORUM", 1000, 15);
  expectEnd(new RetryLimit(), "BUSY", 0, 120);
});
