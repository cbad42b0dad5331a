// Goal: an import from a Redis Cluster loses no key and no change while slots move between masters, also to one that
// joins meanwhile. Method: three real redis-server processes in cluster mode, and slots that move as redis-cli moves them.
import { describe, expect, it, onTestFinished } from "vitest";
import { SLOTS, slotOfKey } from "../../src/base/hash-slot.ts";
import type { ImportOptions } from "../../src/tools/transfer/redis/import-target.ts";
import { exportCluster } from "../../src/tools/transfer/redis/redis-export.ts";
import { importFromRedis } from "../../src/tools/transfer/redis/redis-import.ts";
import { freePorts, until } from "../support/processes.mjs";
import { hasRedis, RedisServer } from "../support/redis-server.mjs";
import { RespFailure } from "../support/resp.mjs";
import { Printed, TestCluster } from "./nodes.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const KEYS = 500;
const keyOf = (i: number): string => `key:${i % KEYS}`;

interface Master {
  readonly server: RedisServer;
  readonly id: string;
  readonly busPort: number;
}

async function startMaster(port: number, busPort: number): Promise<Master> {
  const words = ["--cluster-enabled", "yes", "--cluster-port", String(busPort), "--cluster-node-timeout", "60000"];
  const server = await RedisServer.start(port, temporaryDirectory(), words);
  onTestFinished(() => server.close());
  const id = await server.client.must("CLUSTER", "MYID");
  if (typeof id !== "string") throw new Error("an id is text");
  return { server, id, busPort };
}

class RedisCluster {
  readonly masters: readonly Master[];
  /** Number of the master, by slot. */
  readonly owners = new Uint8Array(SLOTS);

  private constructor(masters: readonly Master[]) {
    this.masters = masters;
  }

  /** The third master has no slots, and does not belong to the cluster yet. */
  static async start(): Promise<RedisCluster> {
    const ports = await freePorts(6);
    const masters = [0, 1, 2].map((i) => startMaster(ports[i] ?? 0, ports[3 + i] ?? 0));
    const cluster = new RedisCluster(await Promise.all(masters));
    for (const [i, { server }] of cluster.masters.entries()) {
      await server.client.must("CLUSTER", "SET-CONFIG-EPOCH", String(i + 1));
    }
    const half = SLOTS / 2;
    await cluster.ask(0, "CLUSTER", "ADDSLOTSRANGE", "0", String(half - 1));
    await cluster.ask(1, "CLUSTER", "ADDSLOTSRANGE", String(half), String(SLOTS - 1));
    cluster.owners.fill(1, half);
    await cluster.join(1, 2);
    return cluster;
  }

  ask(master: number, ...words: string[]): Promise<unknown> {
    const found = this.masters[master];
    if (found === undefined) throw new Error("no such master");
    return found.server.client.must(...words);
  }

  async join(master: number, size: number): Promise<void> {
    const { server, busPort } = this.masters[master] ?? {};
    await this.ask(0, "CLUSTER", "MEET", "127.0.0.1", String(server?.port), String(busPort));
    for (let i = 0; i < size; i++) {
      await until("the masters know each other", async () => {
        const info = String(await this.ask(i, "CLUSTER", "INFO"));
        return info.includes("cluster_state:ok") && info.includes(`cluster_known_nodes:${size}`);
      });
    }
  }

  /** Sends a command to the master that has the key, as clients do. */
  async write(key: string, ...words: string[]): Promise<void> {
    let master = this.owners[slotOfKey(Buffer.from(key))] ?? 0;
    for (let isAsking = false; ;) {
      const client = this.masters[master]?.server.client;
      if (isAsking) void client?.call(["ASKING"]);
      const answer = await client?.call(words);
      if (answer?.status !== "reply") throw new Error("the master has stopped");
      if (!(answer.value instanceof RespFailure)) return;
      isAsking = answer.value.prefix === "ASK";
      const port = Number(answer.value.message.split(":").at(-1));
      const next = this.masters.findIndex(({ server }) => server.port === port);
      if (next >= 0) master = next;
      else if (answer.value.prefix !== "TRYAGAIN") throw new Error(answer.value.message);
    }
  }

  async move(slot: number, to: number): Promise<void> {
    const from = this.owners[slot] ?? 0;
    const [source, target] = [this.masters[from], this.masters[to]];
    if (source === undefined || target === undefined) throw new Error("no such master");
    await this.ask(to, "CLUSTER", "SETSLOT", String(slot), "IMPORTING", source.id);
    await this.ask(from, "CLUSTER", "SETSLOT", String(slot), "MIGRATING", target.id);
    for (;;) {
      const keys = (await this.ask(from, "CLUSTER", "GETKEYSINSLOT", String(slot), "100")) as string[];
      if (keys.length === 0) break;
      const place = ["127.0.0.1", String(target.server.port)];
      await this.ask(from, "MIGRATE", ...place, "", "0", "5000", "KEYS", ...keys);
    }
    // Otherwise an older message of the source can take the slot back, and Redis ends up with no owner for it.
    const epoch = await this.#epochOf(from);
    await until("the target knows the epoch of the source", async () => (await this.#epochOf(to)) >= epoch);
    for (const i of [to, from]) await this.ask(i, "CLUSTER", "SETSLOT", String(slot), "NODE", target.id);
    this.owners[slot] = to;
  }

  async #epochOf(master: number): Promise<number> {
    return Number(/cluster_current_epoch:(\d+)/.exec(String(await this.ask(master, "CLUSTER", "INFO")))?.[1]);
  }
}

describe.runIf(hasRedis)("an import from a Redis Cluster", () => {
  it("follows keys whose slots move, also to a new master", { tags: "slow" }, async () => {
    const [target, redis, printed] = [await TestCluster.start(1), await RedisCluster.start(), new Printed()];
    for (let i = 0; i < KEYS; i++) await redis.write(keyOf(i), "SET", keyOf(i), "first");
    const from = redis.masters[0]?.server.address ?? "";
    const options: ImportOptions = { config: target.config, from, isOnce: false, isVerified: true };
    const running = importFromRedis(options, printed);
    let isWriting = true;
    const writing = (async () => {
      for (let i = 0; isWriting; i++) {
        const key = keyOf(i * 7);
        if (i % 5 === 0) await redis.write(key, "DEL", key);
        else await redis.write(key, "SET", key, `value ${i}`);
      }
    })();
    const slots = Array.from({ length: 40 }, (_, i) => slotOfKey(Buffer.from(keyOf(i))));
    for (const slot of slots.slice(0, 15)) await redis.move(slot, 1 - (redis.owners[slot] ?? 0));
    await until("the import follows changes", () => printed.events.some(({ event }) => event === "following"));
    await redis.join(2, 3);
    for (const slot of slots.slice(8)) if (redis.owners[slot] !== 2) await redis.move(slot, 2);
    isWriting = false;
    await writing;
    process.emit("SIGINT");
    expect(await running).toBe(0);
    expect(printed.events.at(-1)).toMatchObject({ event: "verified", different: 0, missing: 0, additional: 0 });
    let keys = 0;
    for (const i of redis.masters.keys()) keys += Number(await redis.ask(i, "DBSIZE"));
    expect(await target.ask(0, "DBSIZE")).toBe(keys);
    for (const i of redis.masters.keys()) await redis.ask(i, "FLUSHALL");
    expect(await exportCluster({ config: target.config, to: from }, printed), "and back to all masters").toBe(0);
    expect(printed.events.at(-1)).toMatchObject({ event: "verified", kept: keys });
  });

  it("that follows no changes refuses to begin while a slot moves", async () => {
    const [target, redis] = [await TestCluster.start(1), await RedisCluster.start()];
    await redis.ask(1, "CLUSTER", "SETSLOT", "5", "IMPORTING", redis.masters[0]?.id ?? "");
    await redis.ask(0, "CLUSTER", "SETSLOT", "5", "MIGRATING", redis.masters[1]?.id ?? "");
    const from = redis.masters[0]?.server.address ?? "";
    const options: ImportOptions = { config: target.config, from, isOnce: true, isVerified: false };
    await expect(importFromRedis(options, new Printed())).rejects.toThrow("leave out --once");
  });
});
