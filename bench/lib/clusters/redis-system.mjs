// Redis with two replicas, on the same machine and disk. Its log is flushed before each reply, and clients wait until one
// replica has the write in its memory. So two machines know an acknowledged write, as with plogdb, but Redis is not
// consistent: a failover can lose such writes. All clients use the primary. Debian package: redis-server.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { freePorts, until } from "../../../test/support/processes.mjs";
import { RedisServer } from "../../../test/support/redis-server.mjs";

const NODES = 3;

/** `enters`: for each server, the words of a program that runs it. */
export async function startRedis(dir, enters = []) {
  const ports = await freePorts(NODES);
  const home = join(dir, "redis");
  const start = (port, i) => {
    const data = join(home, `r${i + 1}`);
    mkdirSync(data, { recursive: true });
    const primary = i === 0 ? [] : ["--replicaof", `127.0.0.1 ${ports[0]}`];
    const log = ["--appendonly", "yes", "--appendfsync", "always"];
    return RedisServer.start(port, data, ["--bind", "127.0.0.1", ...log, ...primary], "redis-server", enters[i] ?? []);
  };
  const servers = await Promise.all(ports.map(start));
  await until("redis has two replicas", async () => {
    const text = await servers[0].client.must("INFO", "replication");
    return text.split("state=online").length === NODES;
  });
  return {
    name: "redis",
    protocol: "resp-wait",
    ports: ports.slice(0, 1),
    processes: servers.map(({ process }) => process),
    /** Redis does not count its flushes, nor messages between servers. */
    async counters() {
      return { flushes: Number.NaN, messages: Number.NaN };
    },
  };
}
