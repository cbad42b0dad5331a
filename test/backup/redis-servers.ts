// Real servers for tests of import and export: the installed Redis, and the releases that variables name.
import { onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.ts";
import type { FileItem } from "../../src/tools/transfer/redis/rdb-file.ts";
import { LocalCommands } from "../support/local-commands.ts";
import { freePort, until } from "../support/processes.mjs";
import { hasRedis, RedisServer } from "../support/redis-server.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { valueOf, withoutCache } from "./contents.ts";

const PROGRAMS = {
  "the installed Redis": hasRedis ? "redis-server" : undefined,
  "Redis 8": process.env.PLOGDB_REDIS_8,
  Valkey: process.env.PLOGDB_VALKEY,
};

export const RELEASES = Object.entries(PROGRAMS).map(([name, program = ""]) => ({ name, program }));

export async function startRedis(
  words: readonly string[] = [],
  program?: string,
  dir = temporaryDirectory(),
): Promise<RedisServer> {
  const server = await RedisServer.start(await freePort(), dir, ["--bind", "127.0.0.1", ...words], program);
  onTestFinished(() => server.close());
  return server;
}

export async function startReplica(master: RedisServer, program?: string): Promise<RedisServer> {
  await master.client.must("CONFIG", "SET", "repl-diskless-sync", "no"); // saves a second
  const replica = await startRedis(["--replicaof", "127.0.0.1", String(master.port)], program);
  await untilInfo(replica, /master_link_status:up/);
  return replica;
}

export async function untilInfo({ client }: RedisServer, wanted: RegExp): Promise<void> {
  await until(String(wanted), async () => wanted.test((await client.must("INFO")) as string));
}

/** Runs commands that are separated by semicolons. Those that a release does not know fail, and change nothing. */
export async function run(client: RespClient, commands: string): Promise<void> {
  for (const command of commands.split(";")) await client.ask(...command.trim().split(" "));
}

/** What clients would see of a key that an import has read. */
export async function valueOfItem(item: FileItem | null): Promise<unknown> {
  if (item === null || "why" in item) return undefined;
  if (item.kind === "string") return withoutCache(Buffer.from(item.value).toString("latin1"));
  const [local, { tree }] = [new LocalCommands(), item.load()];
  local.call((keyspace) => {
    const copy = keyspace.create(userKey("k"), item.kind);
    copy.meta = tree.meta;
    for (const [key, value] of tree.range(0, tree.size)) copy.add(key, value);
  });
  return valueOf({ must: async (...words) => local.run(...words) }, "k");
}
