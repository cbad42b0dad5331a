// Goal: a cluster is upgraded node by node under load, and each node can go back until the last one runs the new release.
// First attempts fail only at the node that restarts, no acknowledged write is lost, and the history of all clients is
// linearizable. Deleted keys are forgotten when the last node was replaced, and not before (F18). Method: real processes
// of the released program (released/, written by write-volumes.mjs) and of this one. PLOGDB_LONG=1 takes every node
// forwards and back.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { NEWEST_LEVEL } from "../../src/base/levels.js";
import { listed, lost, SlotLoad } from "../cluster/slot-load.js";
import { nowUs, Workload } from "../cluster/workload.js";
import { COMMAND } from "../support/built.mjs";
import { type Cluster, type ClusterNode, LONG, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { checkHistory, describeFailures, MAX_CONFIGURATIONS } from "../verification/swarm/linearizability.js";
import { temporaryDirectory } from "../support/temporary-directory.js";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const RELEASED = fileURLToPath(new URL("released/", import.meta.url));
const END = `-program-${process.arch}.tar.gz`;
const releases = readdirSync(RELEASED)
  .filter((file) => file.endsWith(END))
  .map((file) => file.slice(0, -END.length));

type Step = readonly [node: number, to: "new" | "old"];

/** One node goes back on the way. All three run the new release only after the last step. */
const SHORT: readonly Step[] = [
  [0, "new"],
  [1, "new"],
  [0, "old"],
  [0, "new"],
  [2, "new"],
];
/** Each node goes forwards, back, and forwards again. */
const COMPLETE: readonly Step[] = [
  [0, "new"],
  [1, "new"],
  [0, "old"],
  [2, "new"],
  [1, "old"],
  [0, "new"],
  [2, "old"],
  [1, "new"],
  [2, "new"],
];
/** This release forgets no keys, and refuses the data once all nodes were upgraded. */
const FIRST_RELEASE = "bf82c18";
const CALLERS = 6;
/** Acknowledged writes before and after each restart. */
const WRITES = 50;
/** Each node looks for dead keys all the time. The older release does not know the option. */
const COLLECTION = "collection: { passSeconds: 1 }\n";
const DEAD = Array.from({ length: 50 }, (_, i) => `dead:${i}`);

/** Returns the command of the release. Its packages are those of this checkout. */
function unpackProgram(name: string): string {
  const folder = temporaryDirectory();
  const tar = spawnSync("tar", ["-xzf", join(RELEASED, name + END), "-C", folder], { encoding: "utf8" });
  expect(tar.stderr).toBe("");
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const command = join(folder, "dist/cli/main.js");
  expect(existsSync(command)).toBe(true);
  return command;
}

function useProgram(node: ClusterNode, command: string): void {
  const { configFile } = node.plan;
  const text = readFileSync(configFile, "utf8").replace(COLLECTION, "");
  writeFileSync(configFile, command === COMMAND ? text + COLLECTION : text);
  node.command = command;
}

/** Restarts a node with another program while clients write. Returns the acknowledged writes. */
async function replace(cluster: Cluster, index: number, command: string, bySlot: readonly (readonly number[])[]) {
  const node = cluster.node(index);
  const load = new SlotLoad(cluster, bySlot, index, CALLERS);
  load.start();
  const untilMore = async (): Promise<void> => {
    const goal = load.acknowledged.size + WRITES;
    await until("clients write", () => load.acknowledged.size >= goal);
  };
  await untilMore();
  expect(await node.process?.end("SIGTERM"), node.describe()).toBe(0);
  useProgram(node, command);
  await node.start();
  await until("the node votes", async () => (await node.info()).get("mode") === "voter");
  await untilMore();
  await load.stop();
  expect(load.failures.filter((failure) => failure.node !== index)).toEqual([]);
  return load.acknowledged;
}

async function deleteKeys(cluster: Cluster): Promise<void> {
  const client = await cluster.node(0).connect();
  for (const key of DEAD) {
    await client.must("SET", key, "value");
    await client.must("DEL", key);
  }
  client.close();
}

/** What the nodes of this release report. */
async function infos(cluster: Cluster): Promise<ReadonlyMap<string, string>[]> {
  return Promise.all(cluster.nodes.filter(({ command }) => command === COMMAND).map((node) => node.info()));
}

/** An older node is in the cluster: the others hold all dead keys, and say why. */
async function expectDeadKeysKept(cluster: Cluster): Promise<void> {
  const old = cluster.nodes.filter(({ command }) => command !== COMMAND).map(({ plan }) => plan.id);
  const reason = `all nodes have to be upgraded; older: ${old.join(", ")}`;
  await until("the new nodes name the older ones", async () =>
    (await infos(cluster)).every((info) => info.get("dead_keys_problem") === reason),
  );
  for (const info of await infos(cluster)) {
    expect(["forgotten_keys", "frozen_ticks_most"].map((name) => info.get(name))).toEqual(["0", "0"]);
    expect(Number(info.get("dead_keys"))).toBeGreaterThanOrEqual(DEAD.length);
  }
}

async function expectDeadKeysForgotten(cluster: Cluster): Promise<void> {
  await until("all nodes forget the dead keys", async () =>
    (await infos(cluster)).every((info) => info.get("dead_keys") === "0"),
  );
  for (const node of cluster.nodes) {
    expect(Number((await node.info()).get("forgotten_keys"))).toBeGreaterThanOrEqual(DEAD.length);
    const client = await node.connect();
    for (const key of DEAD) expect(await client.must("GET", key)).toBe(null);
    client.close();
  }
}

describe.each(releases)("a cluster of %s", (name) => {
  it("is upgraded node by node, forwards and back, under load", { tags: "slow" }, async () => {
    const old = unpackProgram(name);
    await withCluster({ command: old, storage: "{ size: 64MiB, durability: flush }" }, async (cluster) => {
      const bySlot = await listed(cluster, 0);
      const workload = new Workload(cluster, { clients: 4, counters: 4, registers: 12, seed: 1 });
      workload.start();
      await deleteKeys(cluster);
      const acknowledged = new Map<string, string>();
      const steps = LONG ? COMPLETE : SHORT;
      let forgettingFrom = name === FIRST_RELEASE ? Infinity : 0;
      for (const [step, [index, to]] of steps.entries()) {
        if (step === steps.length - 1) forgettingFrom = Math.min(forgettingFrom, nowUs()); // no version may jump before the last step (F18)
        const writes = await replace(cluster, index, to === "new" ? COMMAND : old, bySlot);
        for (const [key, value] of writes) acknowledged.set(key, value);
        if (name === FIRST_RELEASE && cluster.nodes.some((node) => node.command === old))
          await expectDeadKeysKept(cluster);
      }
      await workload.stop();
      if (name !== FIRST_RELEASE) await deleteKeys(cluster); // earlier processes have forgotten the first ones
      await expectDeadKeysForgotten(cluster);
      await workload.readAll();
      console.log(`${acknowledged.size} writes; ${workload.summary()}`);
      expect(describeFailures(checkHistory(workload.history, MAX_CONFIGURATIONS, forgettingFrom))).toBe("");
      expect(await lost(cluster, bySlot, acknowledged)).toEqual([]);
      await until("all nodes use the new protocol", async () => {
        return (await infos(cluster)).every((info) => info.get("protocol_version") === String(NEWEST_LEVEL));
      });
      const node = cluster.node(0);
      await node.process?.end("SIGTERM");
      useProgram(node, old);
      if (name !== FIRST_RELEASE) {
        await node.start();
        expect(await lost(cluster, bySlot, acknowledged)).toEqual([]);
        return;
      }
      const refused = node.spawn();
      expect([await refused.exited, refused.stderr]).toEqual([3, expect.stringContaining("start a newer plogdb")]);
    });
  });
});
