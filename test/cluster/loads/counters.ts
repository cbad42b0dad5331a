// A load of unmodified cluster clients that count up numbers. Each number has one writer, so its replies must rise.
import { Cluster as RedisCluster } from "ioredis";
import { createCluster } from "redis";
import { expect, onTestFinished } from "vitest";
import type { Cluster, ClusterNode } from "../../support/cluster.mjs";
import { Load, type Sent } from "./load.ts";
import { order } from "./orders.ts";

const CLIENTS = 8;
const KEYS_PER_CLIENT = 125;

type Increase = (key: string) => Promise<number>;

export class Counters extends Load {
  readonly failures: string[] = [];
  /** For each key, the number of acknowledged calls and the newest reply. */
  readonly #known = new Map<string, { readonly calls: number; readonly value: number }>();
  readonly #libraries: readonly Increase[];
  #serial = 0;

  constructor(cluster: Cluster, libraries: readonly Increase[]) {
    super(cluster, CLIENTS);
    this.#libraries = libraries;
  }

  protected async send(client: number): Promise<Sent> {
    const key = `counter:${client}:${this.#serial++ % KEYS_PER_CLIENT}`;
    const increase = this.#libraries[client % this.#libraries.length];
    const value = await increase?.(key).catch((error: unknown) => void this.failures.push(`${key}: ${String(error)}`));
    if (value === undefined) return null;
    const before = this.#known.get(key) ?? { calls: 0, value: 0 };
    expect(value, key).toBeGreaterThan(before.value);
    this.#known.set(key, { calls: before.calls + 1, value });
    return { node: -1, isWrite: true };
  }

  /** Libraries repeat the calls of a lost connection. So after a kill, a call may have been applied more than once. */
  async expectApplied(node: ClusterNode, how: "once" | "at least once"): Promise<void> {
    expect(this.#known.size).toBeGreaterThan(0);
    const reader = await node.connect();
    const checks = [...this.#known].map(async ([key, { calls, value }]) => {
      const found = Number(await reader.readInTime("GET", key));
      if (how === "once") expect(found, key).toBe(calls);
      else expect(found, key).toBeGreaterThanOrEqual(value);
    });
    await Promise.all(checks);
    reader.close();
  }
}

const addressesOf = (cluster: Cluster) =>
  cluster.nodes.map(({ plan }) => ({ host: "127.0.0.1", port: plan.clientPort }));

export function ioredis(cluster: Cluster): Increase {
  const client = new RedisCluster(addressesOf(cluster));
  client.on("error", () => undefined); // calls that fail say so themselves
  onTestFinished(() => client.disconnect());
  return (key) => client.incr(key);
}

/** ioredis and node-redis count while `body` runs its orders to their ends. No call may fail. */
export async function countDuring(
  cluster: Cluster,
  body: (run: (...words: string[]) => Promise<void>) => Promise<void>,
): Promise<Counters> {
  const nodeRedis = createCluster({ rootNodes: addressesOf(cluster).map((socket) => ({ socket })) });
  nodeRedis.on("error", () => undefined);
  await nodeRedis.connect();
  try {
    const counters = new Counters(cluster, [ioredis(cluster), (key) => nodeRedis.incr(key)]).start();
    await counters.further(200);
    await body(async (...words) => {
      await order(cluster, ...words, "--wait");
      expect(counters.failures).toEqual([]);
    });
    await counters.stop();
    expect(counters.failures).toEqual([]);
    return counters;
  } finally {
    nodeRedis.destroy();
  }
}

/** Gives an order, kills each process and then all at once, and waits until the order is carried out. */
export async function orderWithKills(cluster: Cluster, load: Load, ...words: string[]): Promise<void> {
  const nodes = [...cluster.nodes, ...cluster.spares];
  await order(cluster, ...words);
  for (const killed of [...nodes.map((node) => [node]), nodes]) {
    await Promise.all(killed.map((node) => node.kill()));
    for (const node of killed) node.spawn();
    await cluster.node(0).serving();
    await load.further(20);
  }
  await order(cluster, ...words, "--wait");
}
