// Redis with one replica and three Sentinels. Both servers flush their log before each reply. Replication is asynchronous.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts, ServerProcess, until } from "../../../test/support/processes.mjs";
import { RespClient } from "../../../test/support/resp-client.mjs";

const LOOPBACK = { address: "127.0.0.1", enter: [] };
const NAME = "queue";
/** The default of Sentinel is 30 s. */
const DOWN_AFTER_MS = 1000;

/** `hosts`: three of a Network. Each gets a Sentinel, the first one the primary, and the second one the replica. */
export async function startSentinels(home, hosts = [LOOPBACK, LOOPBACK, LOOPBACK]) {
  const ports = await freePorts(5);
  const placeOf = (port, at) => ({ host: hosts[at].address, port, enter: hosts[at].enter });
  const [servers, sentinels] = [ports.slice(0, 2).map(placeOf), ports.slice(2).map(placeOf)];
  const start = async (server, { host, port }) => {
    const role = server.port === port ? [] : [`replicaof ${host} ${port}`];
    server.process = await startRedis(home, server, ["appendonly yes", "appendfsync always", 'save ""', ...role]);
  };
  for (const server of servers) await start(server, servers[0]);
  await until("Redis has a replica", () => hasReplica(servers[0]));
  const watching = [
    `sentinel monitor ${NAME} ${servers[0].host} ${servers[0].port} 2`,
    `sentinel down-after-milliseconds ${NAME} ${DOWN_AFTER_MS}`,
    `sentinel failover-timeout ${NAME} ${3 * DOWN_AFTER_MS}`,
  ];
  await Promise.all(sentinels.map((sentinel) => startRedis(home, sentinel, watching, ["--sentinel"])));
  const primary = async () => {
    const [, port] = await ask(sentinels[2], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME);
    return servers.find((server) => server.port === Number(port));
  };
  const failedOver = (from) =>
    until("the Sentinels have chosen another primary", async () => (await primary()) !== from);
  const connection = { name: NAME, sentinels: sentinels.map(({ host, port }) => ({ host, port })) };
  let ended;
  return {
    connections: [connection, connection, connection],
    /** The process of the first primary. */
    first: servers[0].process,
    /** Kills the present primary. */
    async kill() {
      ended = await primary();
      await ended.process.end("SIGKILL");
    },
    /** Stops the present primary after an orderly failover. */
    async end() {
      ended = await primary();
      await ask(sentinels[2], "SENTINEL", "FAILOVER", NAME);
      await failedOver(ended);
      await ended.process.end("SIGTERM");
    },
    async restart() {
      await failedOver(ended);
      await start(ended, await primary());
    },
    isWhole: async () =>
      (await hasReplica(await primary())) && (await Promise.all(sentinels.map(canFailOver))).every(Boolean),
  };
}

/** Asks on a new connection, because a failover closes the old ones. */
function ask({ host, port }, ...words) {
  const client = new RespClient(port, { host });
  return client.must(...words).finally(() => client.close());
}

async function hasReplica(server) {
  return (await ask(server, "INFO", "replication")).includes("state=online");
}

async function canFailOver(sentinel) {
  const [replica = []] = await ask(sentinel, "SENTINEL", "REPLICAS", NAME);
  const others = await ask(sentinel, "SENTINEL", "SENTINELS", NAME);
  return replica[replica.indexOf("flags") + 1] === "slave" && others.length === 2;
}

async function startRedis(home, place, lines, flags = []) {
  const dir = join(home, String(place.port));
  mkdirSync(dir, { recursive: true });
  const file = join(dir, "redis.conf");
  writeFileSync(file, [`bind ${place.host}`, `port ${place.port}`, "protected-mode no", ...lines, ""].join("\n"));
  const [command, ...words] = [...place.enter, "redis-server", file, ...flags];
  const server = new ServerProcess(command, words, dir);
  const serves = () => ask(place, "PING").then(Boolean, () => false);
  await until("Redis serves", serves, undefined, () => server.stdout + server.stderr);
  return server;
}
