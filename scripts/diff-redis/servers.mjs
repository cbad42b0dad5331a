// Starts the two servers on free ports of the loopback interface: a redis-server without persistence, and a plogdb
// cluster of three nodes.
import { spawnSync } from "node:child_process";
import { Cluster } from "../../test/support/cluster.mjs";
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

/** Returns the ports of both, and a function that stops them. */
export async function startServers(program) {
  const cluster = await Cluster.start({ storage: "{ size: 1GiB, durability: none }", extra: "logLevel: warn" });
  try {
    const redis = await startRedis(program, cluster.dir);
    return {
      redis: redis.port,
      ours: cluster.nodes.map(({ plan }) => plan.clientPort),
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
