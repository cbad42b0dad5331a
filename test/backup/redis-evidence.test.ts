// Goal: import and export succeed only if the other side really has the keys. Method: real servers as replicas, Sentinels
// and caches, and commands that change keys without naming them.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { exportCluster } from "../../src/tools/transfer/redis/redis-export.ts";
import { importFromRedis } from "../../src/tools/transfer/redis/redis-import.ts";
import { freePort, ServerProcess, until } from "../support/processes.mjs";
import { hasRedis } from "../support/redis-server.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { contentsOf } from "./contents.ts";
import { Printed, TestCluster } from "./nodes.ts";
import { RELEASES, run, startRedis, startReplica, untilInfo } from "./redis-servers.ts";

/** Starts an import that follows changes. Returns what ends it, with the exit code or the text of the error. */
async function follow(
  { config }: TestCluster,
  from: string,
  isVerified = false,
  printed = new Printed(),
): Promise<() => Promise<unknown>> {
  let isOver = false;
  const running = importFromRedis({ config, from, isOnce: false, isVerified, replace: true }, printed)
    .catch(String)
    .finally(() => (isOver = true));
  const wanted = isVerified ? "compared" : "following";
  await until(wanted, () => isOver || printed.events.some(({ event }) => event === wanted));
  return () => {
    if (!isOver) process.emit("SIGINT");
    return running;
  };
}

function importOnce({ config }: TestCluster, from: string, printed = new Printed()): Promise<number> {
  return importFromRedis({ config, from, isOnce: true, isVerified: true }, printed);
}

describe.each(RELEASES)("an import from a replica of $name", ({ program }) => {
  it.runIf(program)("finds database and keys of each command, without copying everything again", async () => {
    const [cluster, master, printed] = [await TestCluster.start(1), await startRedis([], program), new Printed()];
    const replica = await startReplica(master, program);
    await run(master.client, "select 1; mset a 1 b 2 c 3 d 4 e 5 f 6");
    const stop = await follow(cluster, replica.address, false, printed);
    await run(
      master.client,
      `set a new; del b; msetex 2 c new g new ex 1000; zadd z 1 a; zunionstore d 1 z; zmpop 1 z min; delex e; delifeq e 5;
      xgroup create s g 0 mkstream; publish channel a; bitop not h a; copy a i db 2; move f 3`,
    );
    expect(await stop()).toBe(0);
    expect(printed.events.at(-1)).toMatchObject({ event: "switched", flushes: 0 });
    expect(await contentsOf(cluster.connect(0))).toEqual(await contentsOf(master.client));
  });
});

describe.runIf(hasRedis)("an import", () => {
  it.each(["flushdb", "flushall", "swapdb 0 1"])("applies %s to the keys that it has copied", async (command) => {
    const [cluster, { client, address }] = [await TestCluster.start(1), await startRedis()];
    await cluster.ask(0, "SET", "own", "1");
    await run(client, "select 1; mset a 1 b 1; select 0; mset a 0 c 0");
    const stop = await follow(cluster, address);
    await run(client, `set before 1; ${command}; set after 1`);
    expect(await stop()).toBe(0);
    expect(await contentsOf(cluster.connect(0))).toEqual({ ...(await contentsOf(client)), "0 own": ["1", -1] });
  });

  it("is no replica for WAIT, and its verification finds changes that the server did not report", async () => {
    const [cluster, { client, address }, printed] = [await TestCluster.start(1), await startRedis(), new Printed()];
    const stop = await follow(cluster, address, true, printed);
    await client.must("SET", "a", "1");
    await until("the key arrives", async () => (await cluster.ask(0, "EXISTS", "a")) === 1);
    expect(await client.must("WAIT", "1", "200")).toBe(0);
    await client.must("EVAL", "redis.set_repl(redis.REPL_NONE) redis.call('set', 'hidden', 1)", "0");
    expect(await stop()).toBe(1);
    expect(printed.lines).toContain('not equal: 1 key (missing), such as "hidden"');
  });

  it("fails if the old server is written after the request to stop", async () => {
    const [cluster, { client, address }, printed] = [await TestCluster.start(1), await startRedis(), new Printed()];
    const stop = await follow(cluster, address, true, printed);
    printed.line = () => client.send(["INCR", "late"]);
    expect(await stop()).toMatch("still being written");
  });

  it("copies all other keys and fails beside odd ones, and beside a key that it may not read", async () => {
    const [cluster, printed] = [await TestCluster.start(1), new Printed()];
    const { client, address } = await startRedis(["--databases", "20"]);
    await client.must("MSET", "", "", "\xff\0\r\n", "1", "k".repeat(16_384), "1", "k".repeat(16_385), "1");
    await run(client, "set distant 1 pxat 9223372036854775807; setrange large 900000 a; select 17; set a 1");
    expect(await importOnce(cluster, address, printed)).toBe(1);
    const left = { "key above 16 KiB": 1, "database above 15": 1 };
    expect(printed.events.find(({ event }) => event === "copied")).toMatchObject({ keys: 5, left });
    await cluster.ask(0, "FLUSHALL");
    await run(client, "acl setuser default resetkeys ~distant");
    expect(await importOnce(cluster, address)).toBe(1);
    expect(await cluster.ask(0, "EXISTS", "distant")).toBe(1);
  });

  it("refuses replicas that can differ from their master, and an export refuses all", async () => {
    const [cluster, master] = [await TestCluster.start(1), await startRedis()];
    const replica = await startReplica(master);
    const stop = await follow(cluster, replica.address);
    await run(replica.client, "config set replica-read-only no");
    expect(await (await follow(cluster, replica.address))()).toMatch("accepts writes");
    await expect(exportCluster({ config: cluster.config, to: replica.address }, new Printed())).rejects.toThrow(
      master.address,
    );
    await run(master.client, "config set requirepass other");
    await expect(importOnce(cluster, replica.address)).rejects.toThrow("cannot confirm");
    await master.close();
    await untilInfo(replica, /master_link_status:down/);
    expect(await stop()).toMatch("keys can be old");
    await expect(importOnce(cluster, replica.address)).rejects.toThrow("keys can be old");
  });

  it("refuses a Sentinel, and names its master", async () => {
    const [cluster, master, dir, port] = [
      await TestCluster.start(1),
      await startRedis(),
      temporaryDirectory(),
      await freePort(),
    ];
    writeFileSync(
      join(dir, "conf"),
      `bind 127.0.0.1\nport ${port}\nsentinel monitor main 127.0.0.1 ${master.port} 1\n`,
    );
    const sentinel = new ServerProcess("redis-server", [join(dir, "conf"), "--sentinel"], dir);
    onTestFinished(async () => {
      await sentinel.end("SIGKILL");
    });
    await until("the Sentinel runs", () => sentinel.stdout.includes("+monitor"));
    await expect(importOnce(cluster, `127.0.0.1:${port}`)).rejects.toThrow(`name the master ${master.address} (main)`);
  });

  it("refuses a server that is loading", async () => {
    const [cluster, dir] = [await TestCluster.start(1), temporaryDirectory()];
    await run(
      (await startRedis(["--enable-debug-command", "yes"], undefined, dir)).client,
      "debug populate 100000; save",
    );
    const slowly = ["--key-load-delay", "1000", "--loading-process-events-interval-bytes", "1024"];
    await expect(importOnce(cluster, (await startRedis(slowly, undefined, dir)).address)).rejects.toThrow(/loading/i);
  });
});

describe.runIf(hasRedis)("an export", () => {
  it.each([
    ["allkeys-lru", /not kept: \d+ keys \(evicted/],
    ["noeviction", /not kept: \d+ keys \(refused: OOM/],
  ])("counts what a small server with %s has kept", async (policy, line) => {
    const [cluster, printed] = [await TestCluster.start(1), new Printed()];
    const redis = await startRedis(["--maxmemory", "3mb", "--maxmemory-policy", policy, "--databases", "1"]);
    await cluster.fill(
      0,
      Array.from({ length: 400 }, (_, i) => [`k${i}`, "x".repeat(10_000)]),
    );
    await run(cluster.connect(0), "select 5; set other 1");
    expect(await exportCluster({ config: cluster.config, to: redis.address }, printed)).toBe(1);
    expect(printed.lines.join("\n")).toMatch(line);
    expect(printed.lines.join("\n")).toContain('out of range), such as "other" in database 5');
    const { kept, lost } = printed.events.at(-1) as { kept: number; lost: Record<string, number> };
    expect(Object.values(lost).reduce((sum, count) => sum + count, kept)).toBe(401);
  });
});

it.runIf(hasRedis)("an import warns of a source that evicts keys, and of no other", async () => {
  const [cluster, redis] = [await TestCluster.start(1), await startRedis(["--maxmemory-policy", "allkeys-lru"])];
  for (const limit of ["0", "100mb"]) {
    const printed = new Printed();
    await run(redis.client, `config set maxmemory ${limit}`);
    expect(await importOnce(cluster, redis.address, printed)).toBe(0);
    expect(printed.lines.join().includes("evicts keys (allkeys-lru")).toBe(limit !== "0");
  }
});
