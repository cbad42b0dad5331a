// Starts the two servers on free ports of the loopback interface: a redis-server without persistence, and a plogdb
// cluster of three nodes.
import { spawnSync } from "node:child_process";
import { Cluster } from "../../test/support/cluster.mjs";
import { PATIENT } from "../../test/support/patience.mjs";
import { freePort, killAll, ServerProcess, until } from "../../test/support/processes.mjs";
import { RespClient } from "../../test/support/resp-client.mjs";

export function redisVersion(program) {
  const result = spawnSync(program, ["--version"], { encoding: "utf8" });
  return result.status === 0 ? (/v=(\S+)/.exec(result.stdout)?.[1] ?? "?") : null;
}

export async function startRedis(program, directory) {
  const port = await freePort();
  const options = ["--save", "", "--appendonly", "no", "--bind", "127.0.0.1", "--dir", directory];
  const server = new ServerProcess(program, ["--port", String(port), ...options], directory);
  await until("redis-server serves", async () => {
    if (!server.running)
      throw new Error(`redis-server ended with ${server.exitCode}\n${server.stdout}${server.stderr}`);
    const client = await RespClient.connect(port);
    client?.close();
    return client !== null;
  });
  return { port, server };
}

/** How often a node has invalidated the caches of all its clients. */
async function countGaps(httpPort) {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  const count = /^plogdb_server_tracking_gaps_total\S* (\d+)$/m.exec(metrics)?.[1];
  if (count === undefined) throw new Error("/metrics has no counter of gaps");
  return Number(count);
}

/** Returns the ports of both, and a function that stops them. */
export async function startServers(program, memory = undefined) {
  const cluster = await Cluster.start({
    storage: `{ size: 1GiB, durability: none${memory === undefined ? "" : `, memory: ${memory}`} }`,
    extra: `logLevel: warn\n${PATIENT}`,
  });
  try {
    const redis = await startRedis(program, cluster.dir);
    return {
      redis: redis.port,
      ours: cluster.nodes.map(({ plan }) => plan.clientPort),
      gapsAt: (node) => countGaps(cluster.nodes[node].plan.httpPort),
      stop: async () => {
        await redis.server.end("SIGKILL");
        await cluster.destroy();
      },
    };
  } catch (error) {
    await killAll();
    await cluster.destroy();
    throw error;
  }
}
