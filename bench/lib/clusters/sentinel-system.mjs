// Redis with one replica and three Sentinels. Both servers flush their log before each reply. Replication is asynchronous.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts, ServerProcess, until } from "../../../test/support/processes.mjs";
import { RedisServer } from "../../../test/support/redis-server.mjs";
import { RespClient } from "../../../test/support/resp-client.mjs";

const HOST = "127.0.0.1";
const NAME = "queue";
/** The default of Sentinel is 30 s. */
const DOWN_AFTER_MS = 1000;

export async function startSentinels(home) {
  const [first, second, ...sentinelPorts] = await freePorts(5);
  const servers = new Map();
  const start = async (port, primary) => {
    const dir = join(home, String(port));
    mkdirSync(dir, { recursive: true });
    const role = port === primary ? [] : ["--replicaof", `${HOST} ${primary}`];
    servers.set(
      port,
      await RedisServer.start(port, dir, ["--bind", HOST, "--appendonly", "yes", "--appendfsync", "always", ...role]),
    );
  };
  for (const port of [first, second]) await start(port, first);
  await until("Redis has a replica", () => hasReplica(first));
  const sentinels = await Promise.all(sentinelPorts.map((port) => startSentinel(home, port, first)));
  const primary = async () => Number((await sentinels[0].must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME))[1]);
  const connection = { name: NAME, sentinels: sentinelPorts.map((port) => ({ host: HOST, port })) };
  let killed;
  return {
    connections: [connection, connection, connection],
    /** Kills the present primary. */
    async kill() {
      killed = await primary();
      await servers.get(killed).close();
    },
    async restart() {
      await until("the Sentinels have chosen another primary", async () => (await primary()) !== killed);
      await start(killed, await primary());
    },
    isWhole: async () =>
      (await hasReplica(await primary())) && (await Promise.all(sentinels.map(canFailOver))).every(Boolean),
  };
}

/** Asks on a new connection, because a failover closes the old ones. */
async function hasReplica(port) {
  const client = new RespClient(port);
  const text = await client.must("INFO", "replication").finally(() => client.close());
  return text.includes("state=online");
}

async function canFailOver(sentinel) {
  const [replica = []] = await sentinel.must("SENTINEL", "REPLICAS", NAME);
  const others = await sentinel.must("SENTINEL", "SENTINELS", NAME);
  return replica[replica.indexOf("flags") + 1] === "slave" && others.length === 2;
}

async function startSentinel(home, port, primary) {
  const file = join(home, `sentinel-${port}.conf`);
  const lines = [
    `bind ${HOST}`,
    `port ${port}`,
    `sentinel monitor ${NAME} ${HOST} ${primary} 2`,
    `sentinel down-after-milliseconds ${NAME} ${DOWN_AFTER_MS}`,
    `sentinel failover-timeout ${NAME} ${3 * DOWN_AFTER_MS}`,
  ];
  writeFileSync(file, `${lines.join("\n")}\n`);
  const sentinel = new ServerProcess("redis-server", [file, "--sentinel"], home);
  let client = null;
  await until(
    "a Sentinel serves",
    async () => (client = await RespClient.connect(port)) !== null,
    undefined,
    () => sentinel.stdout,
  );
  return client;
}
