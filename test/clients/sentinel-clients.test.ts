// Goal: ioredis and node-redis, with nothing but three addresses and the cluster's name, get no error and count nothing twice
// while all nodes restart one after the other. Method: real servers in this process. test/manual/deploy.test.ts kills nodes.
import { Redis } from "ioredis";
import { createSentinel } from "redis";
import { expect, it, onTestFinished } from "vitest";
import { LONG } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";

const INCREMENT = "return redis.call('INCR', KEYS[1])";

/** A node that serves may not reach all others yet. The next stop would then leave some node without a majority. */
async function allReady(cluster: TestCluster): Promise<void> {
  for (const node of cluster.servers.keys()) {
    await until("the others are ready", async () => {
      const replicas = await cluster.ask(node, "SENTINEL", "REPLICAS", "test");
      return Array.isArray(replicas) && replicas.length === cluster.servers.length - 1;
    });
  }
}

it.for(LONG ? [3, 6] : [3])(
  "a restart of %i nodes is invisible to Sentinel clients",
  { tags: "slow" },
  async (count) => {
    const cluster = await TestCluster.start(count);
    const sentinels = cluster.servers.slice(0, 3).map(({ client }) => client);
    const ioredis = (options = {}): Redis => {
      const client = new Redis({ name: "test", sentinels, ...options }).on("error", () => undefined);
      onTestFinished(() => client.disconnect());
      return client;
    };
    const [plain, following, piping, blocking] = [ioredis(), ioredis({ failoverDetector: true }), ioredis(), ioredis()];
    const nodeRedis = await createSentinel({ name: "test", sentinelRootNodes: sentinels })
      .on("error", () => undefined)
      .connect();
    onTestFinished(() => nodeRedis.destroy());
    const last = (replies: [Error | null, unknown][] | null): unknown => {
      for (const [error] of replies ?? []) if (error !== null) throw error;
      return replies?.at(-1)?.[1];
    };
    /** Each adds 1 to its key, and returns the sum. */
    const requests: Record<string, (key: string) => Promise<unknown>> = {
      plain: (key) => plain.incr(key),
      script: (key) => plain.eval(INCREMENT, 1, key),
      following: (key) => following.incr(key),
      pipeline: (key) => piping.pipeline().incrby(key, 2).publish("news", key).decr(key).exec().then(last),
      transaction: (key) => piping.multi().incr(`${key}:other`).incr(key).exec().then(last),
      blocking: async (key) => {
        const [popped] = await Promise.all([
          blocking.blpop("list", 0),
          plain.incr(key).then((n) => plain.rpush("list", n)),
        ]);
        return Number(popped?.[1]);
      },
      nodeRedis: (key) => nodeRedis.incr(key),
      nodeRedisTransaction: async (key) => (await nodeRedis.multi().incr(`${key}:other`).incr(key).exec())[1],
    };
    const counts = new Map(Object.keys(requests).map((key) => [key, 0]));
    const problems: string[] = [];
    let isRunning = true;
    const loops = Object.entries(requests).map(async ([key, request]) => {
      for (let sum = 1; isRunning && problems.length === 0; sum++) {
        const reply = await request(key).catch(String);
        if (reply !== sum) problems.push(`${key}: ${String(reply)} instead of ${sum}`);
        counts.set(key, sum);
      }
    });
    const allGoOn = async (): Promise<void> => {
      const before = new Map(counts);
      const hasGoneOn = ([key, sum]: [string, number]): boolean => sum > (before.get(key) ?? 0) + 2;
      await until("all clients go on", () => problems.length > 0 || [...counts].every(hasGoneOn));
    };
    await allGoOn();
    for (let node = 0; node < (LONG ? 5 : 1) * count; node++) {
      await allReady(cluster);
      await cluster.stop(node % count);
      await allGoOn();
      await cluster.open(node % count);
      await cluster.serving(node % count);
    }
    isRunning = false;
    expect(problems).toEqual([]);
    await Promise.all(loops);
    expect(problems).toEqual([]);
  },
);
