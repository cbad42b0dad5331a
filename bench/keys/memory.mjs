// The memory for a key with its value, at three nodes and in Redis, and how long a node takes to start with these keys.
// @ts-check
import { Cluster } from "../../test/support/cluster.mjs";
import { freePort, pause, until } from "../../test/support/processes.mjs";
import { RedisServer } from "../../test/support/redis-server.mjs";
import { build } from "../hdd/build.mjs";
import { withHome } from "../lib/home.mjs";
import { fillNodes } from "./fill-nodes.mjs";
import { liveKey } from "../lib/live-key.mjs";

const WAIT_MS = 3_600_000;
const KEYS_PER_COMMAND = 1000;

/** @typedef {{ dir: string, keys: number, valueBytes: number, rewrites: number, mechanical: boolean }} Options */

/** @param {Cluster["nodes"][number]} node */
async function start(node) {
  const beganMs = performance.now();
  const seconds = () => Number(((performance.now() - beganMs) / 1000).toFixed(1));
  node.spawn();
  await node.serving(WAIT_MS);
  const servesSeconds = seconds();
  await until(
    "the values are loaded",
    async () => (await pause(100), (await node.info()).get("cache_load_ratio") === "1"),
    WAIT_MS,
  );
  return { servesSeconds, loadedSeconds: seconds() };
}

/**
 * A row for the start of all nodes, and one for a node that was killed then. Sizes are those of that node.
 * @param {Options} options
 * @param {string} [command] of another build
 */
export function memoryOfNodes({ dir, keys, valueBytes, rewrites, mechanical }, command) {
  return withHome(dir, async (parent) => {
    const sizeBytes = Math.ceil((keys * 2.5 * (valueBytes + 190)) / 2 ** 26 + 1) * 2 ** 26;
    const hosts = new Array(3).fill({ address: "127.0.0.1", enter: mechanical ? [build("on-disk"), parent, "1"] : [] });
    const cluster = await Cluster.start({
      parent,
      hosts,
      storage: `{ size: ${sizeBytes} }`,
      ...(command && { command }),
    });
    const node = cluster.node(2);
    const emptyMib = node.process?.memoryMib() ?? 0;
    const sizes = async () => {
      await pause(2000);
      const info = await node.info();
      const [index, cache] = ["index_bytes", "cache_bytes"].map((name) => Math.round(Number(info.get(name)) / keys));
      const resident = Math.round((((node.process?.memoryMib() ?? 0) - emptyMib) * 2 ** 20) / keys);
      return {
        index,
        cache,
        resident,
        peakMib: node.process?.memoryMib("VmHWM"),
        uncachedKeys: Number(info.get("uncached_keys")),
      };
    };
    await fillNodes(cluster, { sizeBytes, keys, value: "v".repeat(valueBytes), rewrites });
    const [, , together] = await Promise.all(cluster.nodes.map(start));
    const first = { after: "start of all", ...together, ...(await sizes()) };
    await node.kill();
    return [first, { after: "kill -9", ...(await start(node)), ...(await sizes()) }];
  });
}

/** @param {Options} options */
export function memoryOfRedis({ dir, keys, valueBytes, rewrites }) {
  return withHome(dir, async (home) => {
    const redis = await RedisServer.start(await freePort(), home);
    const [emptyMib, value] = [redis.process.memoryMib(), "v".repeat(valueBytes)];
    for (let round = 0; round <= rewrites; round++) {
      for (let from = 0; from < keys; from += KEYS_PER_COMMAND) {
        const pairs = Array.from({ length: Math.min(KEYS_PER_COMMAND, keys - from) }, (_, at) => [
          liveKey(from + at),
          value,
        ]);
        await redis.client.must("MSET", ...pairs.flat());
      }
    }
    const resident = Math.round(((redis.process.memoryMib() - emptyMib) * 2 ** 20) / keys);
    const peakMib = redis.process.memoryMib("VmHWM");
    await redis.close();
    return { resident, peakMib };
  });
}
