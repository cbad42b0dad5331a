// Structures, users, functions, unfinished transactions and logs: how write-volumes.mjs lets a release write them, and
// how they are read. The release and every later version answer the same reads, and released.test.ts compares the answers.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { Cluster } from "../support/cluster.mjs";
import { freePort, until } from "../support/processes.mjs";

export const PATIENT = "timeouts: { requestMs: 20000 }";
/** Elements of a structure that fits into its key, and of one that has pages. */
const SIZES = { small: 3, large: 600 };
const WRITERS = 12;
const YEAR_2200_MS = "7258118400000";
const TRANSACTION = `redis.call('RPUSH', KEYS[3], ARGV[1]) redis.call('HINCRBY', KEYS[2], 'count', 1)
  return redis.call('INCR', KEYS[1])`;

export const storageFor = (workers) => `{ size: ${64 * workers}MiB }`;
export const elementOf = (index) => String(index).padEnd(40, ".");
const hashOf = (reply) => createHash("sha256").update(JSON.stringify(reply)).digest("hex").slice(0, 16);
const keysOf = (writer) => ["string", "hash", "list"].map((type) => `writer:${writer}:${type}`);

async function fill(node) {
  for (const [size, count] of Object.entries(SIZES)) {
    const elements = Array.from({ length: count }, (_, index) => elementOf(index));
    const pairs = elements.flatMap((element, index) => [String(index / 4), element]);
    const add = "for i, one in ipairs(ARGV) do redis.call('XADD', KEYS[1], i .. '-1', 'field', one) end";
    await node.ask(["HSET", `hash:${size}`, ...pairs]);
    await node.ask(["PEXPIREAT", `hash:${size}`, YEAR_2200_MS]);
    await node.ask(["RPUSH", `list:${size}`, ...elements]);
    await node.ask(["SADD", `set:${size}`, ...elements]);
    await node.ask(["ZADD", `zset:${size}`, ...pairs]);
    await node.ask(["EVAL", add, "1", `stream:${size}`, ...elements]);
    await node.ask(["XGROUP", "CREATE", `stream:${size}`, "group", "0"]);
    await node.ask(["XREADGROUP", "GROUP", "group", "consumer", "COUNT", "2", "STREAMS", `stream:${size}`, ">"]);
  }
}

/** Writes a user, a library of functions and a string in pages, all called `name`. Releases have them from 0.4.0 on. */
export async function writeShared(node, name) {
  const length = `redis.register_function('${name}', function(keys) return redis.call('STRLEN', keys[1]) end)`;
  await node.ask([
    "ACL",
    "SETUSER",
    name,
    "on",
    ">secret",
    `~${name}:*`,
    `&${name}:*`,
    "db=0",
    "+@read",
    "(%W~log +set)",
  ]);
  await node.ask(["FUNCTION", "LOAD", `#!lua name=${name}\n${length}`]);
  await node.ask(["SETBIT", `${name}:bits`, "80000000", "1"]);
  await node.ask(["SETRANGE", `${name}:bits`, "70000", elementOf(1).repeat(2000)]);
}

/** The commands that show what `writeShared` wrote. */
export const sharedReads = (name) => [
  `AUTH ${name} secret`,
  `ACL GETUSER ${name}`,
  `FUNCTION LIST LIBRARYNAME ${name} WITHCODE`,
  `FCALL ${name} 1 ${name}:bits`,
  `BITCOUNT ${name}:bits`,
  `GETRANGE ${name}:bits 60000 160000`,
];

function structureReads() {
  return Object.keys(SIZES).flatMap((size) => [
    `HGETALL hash:${size}`,
    `HGET hash:${size} 0.5`,
    `PEXPIRETIME hash:${size}`,
    `LRANGE list:${size} 0 -1`,
    `SORT set:${size} ALPHA`,
    `SISMEMBER set:${size} ${elementOf(2)}`,
    `ZRANGE zset:${size} 0 -1 WITHSCORES`,
    `ZRANK zset:${size} ${elementOf(2)}`,
    `XRANGE stream:${size} - +`,
    `XPENDING stream:${size} group`,
  ]);
}

/** The hash of each reply, by its command. */
export async function repliesTo(node, commands) {
  const replies = {};
  for (const command of commands) replies[command] = hashOf(await node.insist(command.split(" ")));
  return replies;
}

/** How many transactions of this writer each of its three keys has seen. */
export async function readCounts(node, writer) {
  const [string, hash, list] = keysOf(writer);
  const reads = [
    ["GET", string],
    ["HGET", hash, "count"],
    ["LLEN", list],
  ];
  return (await Promise.all(reads.map((words) => node.insist(words)))).map(Number);
}

/** The intents and the records of joint commits, at all workers of a machine. One worker has only the latter. */
export async function unfinishedAt(machine) {
  const infos = await Promise.all((await machine.workers()).map(({ node }) => node.info()));
  return infos.reduce((sum, info) => sum + Number(info.get("intents")) + Number(info.get("joint_remembered")), 0);
}

/** Returns the number of acknowledged transactions of each writer. */
async function killDuringTransactions(cluster) {
  const processes = await cluster.allServing();
  const acknowledged = Array.from({ length: WRITERS }, () => 0);
  const writers = Promise.allSettled(
    acknowledged.map(async (_, writer) => {
      const client = await cluster.node(writer % 3).connect();
      for (;;) acknowledged[writer] = await client.must("EVAL", TRANSACTION, "3", ...keysOf(writer), "x".repeat(1000));
    }),
  );
  await until("each list has pages", () => acknowledged.every((count) => count > 5));
  for (const signal of ["SIGSTOP", "SIGKILL"]) for (const { pid } of processes) process.kill(pid, signal);
  await cluster.killAll();
  await writers;
  return acknowledged;
}

/** Fills a cluster of `command`, backs it up and kills it. `keep` gets the folder with the volumes and the backup. */
export async function writeStructures(command, workers, keep) {
  const cluster = await Cluster.start({ command, workers, storage: storageFor(workers), extra: PATIENT });
  try {
    await cluster.allServing();
    await fill(cluster.node(0));
    await writeShared(cluster.node(0), "shop");
    const replies = await repliesTo(cluster.node(1), [...structureReads(), ...sharedReads("shop")]);
    execFileSync(process.execPath, [command, "backup", "--config", "n1.yaml", "--to", "backup"], { cwd: cluster.dir });
    const acknowledged = await killDuringTransactions(cluster);
    keep(cluster.dir);
    cluster.node(0).spawn();
    await until(
      "the volumes have unfinished commits (if not, try again)",
      async () => (await unfinishedAt(cluster.node(0))) > 0,
    );
    return { workers, replies, acknowledged };
  } finally {
    await cluster.destroy();
  }
}

/** @param {string} data */
export async function logNodeOptions(data) {
  const nodes = { n1: `127.0.0.1:${await freePort()}` };
  return { cluster: "logs", node: "n1", data, nodes, storage: { size: "64MiB" } };
}

export async function readLogs({ logs }) {
  const plain = ({ index, value }) => [index, Buffer.from(value).toString()];
  const found = {};
  for (const entity of ["short", "long"]) {
    const { logId, first, last, checkpoint } = await logs.info(entity);
    const entries = hashOf((await logs.read(entity, { from: first, limit: last })).map(plain));
    found[entity] = { logId, first, last, checkpoint, entries };
  }
  return { ...found, snapshot: hashOf(plain(await logs.snapshot("long"))) };
}

/** A log that fits into its key, and one with pages, request ids and a snapshot. */
export async function writeLogs(openNode, data) {
  const node = await openNode(await logNodeOptions(data));
  try {
    await node.logs.append("short", "only");
    for (let index = 1; index <= 200; index++) {
      await node.logs.append("long", elementOf(index), { requestId: `request-${index}` });
    }
    await node.logs.checkpoint("long", 50, "state ".repeat(50_000));
    return await readLogs(node);
  } finally {
    await node.close();
  }
}
