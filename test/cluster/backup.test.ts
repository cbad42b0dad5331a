// Goal: a backup of six nodes under load restores every write that was acknowledged before it began into three nodes, while
// the commands and a node are killed on the way. Method: real processes; all disks of the first cluster are erased before
// the second one starts. It is a long test. PLOGDB_KEYS=1000000 sets the number of keys beside the load.
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { slotOfKey } from "../../src/base/hash-slot.ts";
import { type Cluster, type ClusterNode, runCommand, startCommand, tempDir, withCluster } from "../support/cluster.mjs";
import { pause, until } from "../support/processes.mjs";
import { each, listed, lost, SlotLoad } from "./loads/slot-load.ts";

const KEYS = Number(process.env["PLOGDB_KEYS"] ?? 20_000);
/** Ends a run that hangs, also on a busy machine. */
const MOST_MS = Math.max(1_800_000, KEYS * 6);
const STORAGE = `{ size: ${String(Math.max(256, Math.ceil(KEYS / 1000)))}MiB, durability: flush }`;

/** Sets all keys, each at a node that has it, until that is acknowledged. */
async function fill(cluster: Cluster, bySlot: readonly (readonly number[])[]): Promise<ReadonlyMap<string, string>> {
  const clients = await Promise.all(cluster.nodes.map((node) => node.connect()));
  const written = new Map<string, string>();
  const isSet = async (key: string): Promise<boolean> => {
    const node = bySlot[slotOfKey(Buffer.from(key))]?.[0] ?? -1;
    const answer = await clients[node]?.call(["SET", key, `value of ${key}`], 60_000);
    return answer?.status === "reply" && answer.value === "OK";
  };
  await each(Array(KEYS).keys(), async (number) => {
    const key = `filled:${String(number)}`;
    await until(`${key} is set`, () => isSet(key));
    written.set(key, `value of ${key}`);
  });
  for (const client of clients) client.close();
  return written;
}

/** Starts the command, kills it and a node when `isUnderWay`, and runs it again to its end. */
async function runTwice(
  words: readonly string[],
  dir: string,
  victim: ClusterNode,
  isUnderWay: () => boolean,
): Promise<string> {
  const first = startCommand([...words, "--json"], dir);
  while (first.running && !isUnderWay()) await pause(5);
  await victim.kill();
  await first.end("SIGKILL");
  const second = await runCommand([...words, "--json"], dir, MOST_MS);
  expect([second.exitCode, second.stderr]).toEqual([0, ""]);
  return second.stdout;
}

describe("a backup of six nodes under load", { tags: "long" }, () => {
  it("restores every write that was acknowledged before it began into three nodes", { timeout: MOST_MS }, async () => {
    const dir = tempDir();
    const to = join(dir, "backup");
    let expected: ReadonlyMap<string, string> = new Map();
    await withCluster({ nodes: 6, storage: STORAGE }, async (cluster) => {
      const bySlot = await listed(cluster, 0);
      const filled = await fill(cluster, bySlot);
      const load = new SlotLoad(cluster, bySlot);
      load.start();
      await load.further(100);
      const words = ["backup", "--config", cluster.node(3).plan.configFile, "--to", to];
      const printed = await runTwice(words, dir, cluster.node(1), () => {
        if (globSync("running-*/*.data", { cwd: to }).length === 0) return false;
        expected = new Map([...filled, ...load.acknowledged]); // before the second command begins
        return true;
      });
      await load.stop();
      expect(expected.size).toBeGreaterThanOrEqual(KEYS);
      console.log(`${String(expected.size)} writes before the backup; ${printed.split("\n").at(-2) ?? ""}`);
    });
    await withCluster({ nodes: 3, storage: STORAGE }, async (cluster) => {
      const client = await cluster.node(0).connect();
      const words = ["restore", "--config", cluster.node(0).plan.configFile, "--from", to];
      let keys: unknown = 0;
      const watch = setInterval(() => {
        void client.call(["DBSIZE"]).then((answer) => {
          if (answer.status === "reply") keys = answer.value;
        });
      }, 20);
      const printed = await runTwice(words, dir, cluster.node(2), () => Number(keys) > 100);
      clearInterval(watch);
      client.close();
      console.log(printed.split("\n").at(-2));
      expect(await lost(cluster, await listed(cluster, 0), expected)).toEqual([]);
    });
    rmSync(dir, { recursive: true });
  });
});
