// @ts-check
// What happens to the cluster while the load goes on. Each event reports whether it was complete within its limit.
import { join } from "node:path";
import { runCommand } from "../../test/support/cluster.mjs";
import { pause } from "../../test/support/processes.mjs";
import { hasSettled } from "./pool.mjs";

/**
 * @typedef {object} Scene
 * @property {import("../../test/support/cluster.mjs").Cluster} cluster
 * @property {import("./pool.mjs").Pool} pool
 * @property {import("./stalled-disk.mjs").StalledDisk} disk that of the third node
 * @property {number} capacity requests per second
 * @property {{ keys: number, seconds: number, limit: number, spike: number, stallSeconds: number }} options
 */

const LOOK_MS = 500;
const SETS_AT_ONCE = 200;
const FLUSHED_DATABASE = "2";
const FIELDS = Array.from({ length: 10 }, (_, at) => [`field:${at}`, "v".repeat(20)]).flat();

/**
 * Writes keys that all expire at one moment. They have a database of their own, because sessions expire too.
 * @param {Scene["cluster"]} cluster
 * @param {number} count
 * @param {number} atMs
 */
export function writeExpiring(cluster, count, atMs) {
  return fill(cluster, "1", count, (number) => ["SET", `expiring:${number}`, "v", "PXAT", String(atMs)]);
}

/**
 * Writes the hashes that the event "flush" removes, into a further database.
 * @param {Scene["cluster"]} cluster
 * @param {number} count
 */
export function writeHashes(cluster, count) {
  return fill(cluster, FLUSHED_DATABASE, count, (number) => ["HSET", `hash:${number}`, ...FIELDS]);
}

/**
 * @param {Scene["cluster"]} cluster
 * @param {string} database
 * @param {number} count
 * @param {(number: number) => string[]} commandOf
 */
async function fill({ nodes }, database, count, commandOf) {
  let next = 0;
  const writers = nodes.map(async (node) => {
    const client = await node.connect();
    await client.must("SELECT", database);
    await client.must("CLIENT", "ORDER", "KEY");
    const write = () => client.must(...commandOf(next++));
    while (next < count) await Promise.all(Array.from({ length: Math.min(SETS_AT_ONCE, count - next) }, write));
    client.close();
  });
  await Promise.all(writers);
}

/**
 * @param {Scene} scene
 * @param {() => boolean | Promise<boolean>} holds
 */
async function comesTrue({ options }, holds) {
  for (const endMs = performance.now() + options.limit * 1000; performance.now() < endMs; await pause(LOOK_MS)) {
    if (await holds()) return true;
  }
  return false;
}

/**
 * @param {Scene} scene
 * @param {readonly string[]} words
 */
async function succeeds({ cluster, options }, words) {
  const config = ["--config", cluster.node(0).plan.configFile];
  return (await runCommand([...words, ...config], cluster.dir, options.limit * 1000)).exitCode === 0;
}

/** @param {Scene} scene */
function isThirdBack(scene) {
  return comesTrue(scene, async () => scene.pool.areAllHome && (await hasSettled(scene.cluster.node(2).plan)));
}

/** @param {Scene} scene */
function startThird(scene) {
  scene.cluster.node(2).spawn();
  return isThirdBack(scene);
}

/** @type {Readonly<Record<string, (scene: Scene) => Promise<boolean>>>} */
export const EVENTS = {
  expiry: (scene) =>
    comesTrue(
      scene,
      async () => !/^db1:keys=[1-9]/m.test(String(await scene.cluster.node(0).ask(["INFO", "keyspace"]))),
    ),
  async flush(scene) {
    const client = await scene.cluster.node(0).connect();
    await client.must("SELECT", FLUSHED_DATABASE);
    await client.must("FLUSHDB", "ASYNC");
    client.close();
    return comesTrue(scene, async () => {
      const reports = await Promise.all(scene.cluster.nodes.map((node) => node.ask(["INFO", "background"])));
      return reports.every((report) => /^background_flush:.*debt=0\b/m.test(String(report)));
    });
  },
  backup: (scene) => succeeds(scene, ["backup", "--to", join(scene.cluster.dir, "backup")]),
  async spike(scene) {
    const { pool, capacity, options } = scene;
    const usual = pool.perSecond;
    pool.perSecond = options.spike * capacity;
    await pause(options.seconds * 500);
    pool.perSecond = usual;
    return comesTrue(scene, () => pool.waiting === 0);
  },
  async "stalled disk"(scene) {
    scene.disk.stall();
    await pause(scene.options.stallSeconds * 1000);
    scene.disk.resume();
    return isThirdBack(scene);
  },
  async death(scene) {
    await scene.cluster.node(2).kill();
    await pause(scene.options.seconds * 1000);
    return startThird(scene);
  },
  async "lost disk"(scene) {
    await scene.cluster.node(2).kill();
    scene.cluster.node(2).eraseData();
    return startThird(scene);
  },
};
