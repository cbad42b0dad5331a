// Load for tests in which slots move: clients that count up numbers or write rising ones, and the operator's commands.
import { Cluster as RedisCluster } from "ioredis";
import { createCluster } from "redis";
import { expect } from "vitest";
import { type Cluster, type ClusterNode, runCommand } from "../support/cluster.mjs";
import { pause, until } from "../support/processes.mjs";

const KEYS = 500;
const WRITERS = 4;
/** Long, because the test machine can be busy. */
export const MOVED_WITHIN_MS = 300_000;

/** Clients of one kind, which count up numbers. Each has its own keys. */
class Counting {
  readonly failures: string[] = [];
  readonly #sums = new Map<string, number>();
  readonly #name: string;
  readonly #increase: (key: string) => Promise<unknown>;
  #longestMs = 0;
  #calls = 0;
  #isOver = false;
  readonly #writers: Promise<void>[];

  constructor(name: string, increase: (key: string) => Promise<unknown>) {
    this.#name = name;
    this.#increase = increase;
    this.#writers = Array.from({ length: WRITERS }, (_, writer) => this.#write(writer));
  }

  async #write(from: number): Promise<void> {
    for (let at = from; !this.#isOver; at = (at + WRITERS) % KEYS) {
      const key = `${this.#name}:${String(at)}`;
      const sinceMs = performance.now();
      try {
        await this.#increase(key);
        this.#sums.set(key, (this.#sums.get(key) ?? 0) + 1);
      } catch (error) {
        this.failures.push(`${key}: ${String(error)}`);
      }
      this.#calls++;
      this.#longestMs = Math.max(this.#longestMs, performance.now() - sinceMs);
    }
  }

  /** Also the longest wait since the last report. */
  report(): string {
    const text = `${this.#name}: ${String(this.#calls)} calls, the longest took ${this.#longestMs.toFixed(0)} ms`;
    [this.#calls, this.#longestMs] = [0, 0];
    return text;
  }

  async end(): Promise<ReadonlyMap<string, number>> {
    this.#isOver = true;
    await Promise.all(this.#writers);
    return this.#sums;
  }
}

/** Runs a command of `plogdb cluster`, again until all new nodes are connected. Returns what it prints. */
export async function order(cluster: Cluster, ...words: string[]): Promise<string> {
  const all = ["cluster", ...words, "--config", cluster.node(0).plan.configFile];
  let result: unknown;
  let printed = "";
  const isTaken = async (): Promise<boolean> => {
    const { exitCode, stdout, stderr } = await runCommand(all, cluster.dir, MOVED_WITHIN_MS);
    result = [exitCode, stderr];
    printed = stdout;
    return !stderr.includes("is not connected") && !stderr.includes("are not connected");
  };
  await until(`plogdb cluster ${words.join(" ")} is taken`, isTaken, MOVED_WITHIN_MS);
  expect(result).toEqual([0, ""]);
  return printed;
}

/**
 * Unmodified clients of both kinds count up numbers while `body` runs its orders to their ends. No call may fail. Returns how often
 * each key was counted up.
 */
export async function countDuring(
  cluster: Cluster,
  body: (run: (...words: string[]) => Promise<void>) => Promise<void>,
): Promise<ReadonlyMap<string, number>> {
  const addresses = cluster.nodes.map(({ plan }) => ({ host: "127.0.0.1", port: plan.clientPort }));
  const ioredis = new RedisCluster(addresses);
  const nodeRedis = createCluster({ rootNodes: addresses.map((socket) => ({ socket })) });
  nodeRedis.on("error", () => undefined); // calls that fail say so themselves
  const all: Counting[] = [];
  try {
    await nodeRedis.connect();
    all.push(new Counting("ioredis", (key) => ioredis.incr(key)));
    all.push(new Counting("node-redis", (key) => nodeRedis.incr(key)));
    await body(async (...words) => {
      await order(cluster, ...words, "--wait");
      for (const counting of all) {
        console.log(`${words.join(" ")}; ${counting.report()}`);
        expect(counting.failures).toEqual([]);
      }
    });
    const sums = await Promise.all(all.map((counting) => counting.end()));
    for (const [i, counting] of all.entries()) {
      expect(counting.failures).toEqual([]);
      expect(sums[i]?.size).toBeGreaterThan(0);
    }
    return new Map(sums.flatMap((one) => [...one]));
  } finally {
    for (const counting of all) void counting.end();
    ioredis.disconnect();
    nodeRedis.destroy();
  }
}

export async function valuesAt(node: ClusterNode, keys: Iterable<string>): Promise<Map<string, number>> {
  const reader = await node.connect();
  const found = await Promise.all([...keys].map(async (key) => [key, Number(await reader.must("GET", key))] as const));
  reader.close();
  return new Map(found);
}

/** Writes rising numbers, each key by one writer. A call that fails may have been applied, also later. */
export class Rising {
  readonly #client: RedisCluster;
  readonly #acknowledged = new Map<string, number>();
  #isOver = false;
  readonly #writers: Promise<void>[];

  constructor(client: RedisCluster) {
    this.#client = client;
    this.#writers = Array.from({ length: WRITERS }, (_, writer) => this.#write(writer));
  }

  async #write(from: number): Promise<void> {
    for (let number = 1, at = from; !this.#isOver; number++, at = (at + WRITERS) % KEYS) {
      const key = `rising:${String(at)}`;
      try {
        await this.#client.set(key, String(number));
        this.#acknowledged.set(key, number);
      } catch {
        await pause(10); // a process was killed
      }
    }
  }

  async further(count: number): Promise<void> {
    const sum = (): number => [...this.#acknowledged.values()].reduce((all, number) => all + number, 0);
    const wanted = sum() + count;
    await until("clients write", () => sum() >= wanted, MOVED_WITHIN_MS);
  }

  async end(): Promise<ReadonlyMap<string, number>> {
    this.#isOver = true;
    await Promise.all(this.#writers);
    return this.#acknowledged;
  }
}
