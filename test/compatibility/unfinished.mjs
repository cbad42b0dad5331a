// @ts-check
// A cluster that is killed amid a move of slots and amid flushes: how write-volumes.mjs lets a release write it, and what
// it must contain. unfinished.test.ts starts it with this version.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { Cluster, ClusterNode, configText, newPlan, tempDir } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { PATIENT } from "./contents.mjs";

/** The stored map names the nodes' addresses. So they are always the same, on a host that no other test uses. */
const HOST = { address: "127.0.0.47", enter: [] };

/** @param {string} prefix @param {number} length */
const keysOf = (prefix, length) => Array.from({ length }, (_, at) => `${prefix}:${at}`);

/** In database 0. Their slots are moving to n4. */
export const KEPT = keysOf("kept", 400);
/** In database 1. One flush has begun to delete them. */
export const FLUSHED = keysOf("flushed", 2000);
/** In database 2. A client writes and flushes them in turns. */
export const CYCLED = keysOf("cycled", 20);

/** @param {string} key */
export const valueOf = (key) => `value of ${key}`;

/**
 * Three first nodes, and n4, which joins them. None runs yet.
 * @param {string} extra
 */
export function planCluster(extra = "") {
  const dir = tempDir();
  const plans = ["a", "b", "c", "a"].map((zone, at) =>
    newPlan(dir, `n${at + 1}`, zone, [7001 + at, 7101 + at, 7201 + at], HOST),
  );
  const first = plans.slice(0, 3);
  const join = `join: [${first.map(({ peerPort }) => `${HOST.address}:${peerPort}`).join(", ")}]`;
  const nodes = plans.map((plan) => {
    const isFirst = first.includes(plan);
    const options = { storage: "{ size: 64MiB }", extra: [PATIENT, extra, isFirst ? "" : join].join("\n") };
    writeFileSync(plan.configFile, configText(plan, isFirst ? first : [plan], options));
    return new ClusterNode(plan, dir, [], null);
  });
  return new Cluster(dir, nodes, null);
}

/** @param {ClusterNode} node @param {number} database */
export async function clientOf(node, database) {
  const client = await node.connect();
  await client.must("SELECT", String(database));
  return client;
}

/** @param {ClusterNode} node @param {number} database @param {readonly string[]} keys */
async function fill(node, database, keys) {
  const client = await clientOf(node, database);
  for (let at = 0; at < keys.length; at += 250)
    await client.must("MSET", ...keys.slice(at, at + 250).flatMap((key) => [key, valueOf(key)]));
  client.close();
}

/** @param {Cluster} cluster */
async function killAmidFlushes(cluster) {
  let cycles = 0;
  const cycle = async () => {
    const client = await clientOf(cluster.node(1), 2);
    for (; ; cycles++) {
      await client.must("MSET", ...CYCLED.flatMap((key) => [key, valueOf(key)]));
      await client.must("FLUSHDB");
    }
  };
  const cycling = cycle().catch(() => undefined);
  await until("flushes follow each other", () => cycles > 2);
  const reader = await clientOf(cluster.node(2), 1);
  const sample = FLUSHED.filter((_, at) => at % 50 === 0);
  const flush = (await clientOf(cluster.node(0), 1)).call(["FLUSHDB"], 60_000);
  while ((await reader.must("EXISTS", ...sample)) === sample.length);
  for (const node of cluster.nodes) node.process?.child.kill("SIGSTOP");
  await cluster.killAll();
  await cycling;
  if ((await flush).status === "reply") throw new Error("the flush has ended too early: try again");
}

/**
 * `keep` gets the folder with the volumes, and with a backup of the kept keys. The release needs moves and FLUSHDB.
 * @param {string} command
 * @param {(folder: string) => void} keep
 */
export async function writeUnfinished(command, keep) {
  const cluster = planCluster("repair: { keys: 1 }"); // so the move outlasts this
  /** @param {string[]} words */
  const run = (...words) =>
    execFileSync(process.execPath, [command, ...words, "--config", "n1.yaml"], { cwd: cluster.dir, stdio: "pipe" });
  try {
    for (const node of cluster.nodes) node.command = command;
    for (const node of cluster.nodes) node.spawn();
    for (const node of cluster.nodes.slice(0, 3)) await node.serving();
    await cluster.node(0).insist(["SELECT", "1"]);
    await fill(cluster.node(0), 0, KEPT);
    run("backup", "--to", "backup");
    await fill(cluster.node(0), 1, FLUSHED);
    run("cluster", "add", "n4");
    const isCopying = async () => String(await cluster.node(0).ask(["REPLICA", "MAP"])).includes('"copy"');
    await until("the copy begins", isCopying);
    await killAmidFlushes(cluster);
    keep(cluster.dir);
    await cluster.startAll();
    if (!(await isCopying())) throw new Error("the move has ended too early");
  } finally {
    await cluster.destroy();
  }
}
