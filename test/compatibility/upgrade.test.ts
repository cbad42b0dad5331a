// Goal: a cluster of the previous release is upgraded node by node under transactions, and each node can go back until
// the last one runs this release (P35). First attempts fail only at the node that restarts, no acknowledged write is
// lost, and the history of all clients is linearizable. Method: real processes of the recorded program and of this one.
// The short form has three nodes. PLOGDB_LONG=1 adds six nodes, and takes every node forwards and back.
import { describe, expect, it } from "vitest";
import { slotOfKey } from "../../src/base/hash-slot.ts";
import { OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION, RELEASES } from "../../src/base/levels.ts";
import { Bank } from "../cluster/loads/bank.ts";
import { order } from "../cluster/loads/orders.ts";
import { listed, lost, SlotLoad } from "../cluster/loads/slot-load.ts";
import { Workload } from "../cluster/loads/workload.ts";
import { COMMAND } from "../support/built.mjs";
import { Cluster, type ClusterNode, LONG, runCommand, SEED, startCommand, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { startSpare } from "../support/spare.mjs";
import { checkHistory, describeFailures, MAX_CONFIGURATIONS } from "../verification/swarm/linearizability.ts";
import { repliesTo, sharedReads, writeShared } from "./contents.mjs";
import { hasProgram, PREVIOUS, unpackProgram } from "./recorded.ts";
import { PATIENT } from "../support/patience.mjs";

type Step = readonly [node: number, to: "new" | "old"];

/** Nodes go forwards, back, and forwards again. The last one keeps the way back open until the final step. */
function stepsFor(count: number): Step[] {
  const last = [count - 1];
  const others = Array.from({ length: count - 1 }, (_, node) => node);
  const take = (nodes: readonly number[], ...ways: Step[1][]): Step[] =>
    nodes.flatMap((node) => ways.map((to): Step => [node, to]));
  return [
    ...take(LONG ? last : [], "new", "old"),
    ...take(others, "new"),
    ...take(LONG ? others : [0], "old", "new"),
    ...take(last, "new"),
  ];
}

const STORAGE = "{ size: 64MiB, durability: flush }";
const CALLERS = 6;
/** Acknowledged writes before and after each restart. */
const WRITES = LONG ? 200 : 25;
/** Each node looks for dead keys all the time. */
const EXTRA = `${PATIENT}\ncollection: { passSeconds: 1 }`;
const DEAD = Array.from({ length: 50 }, (_, i) => `dead:${i}`);

/** Restarts a node with another program while clients write. Returns the acknowledged writes. */
async function replace(cluster: Cluster, index: number, command: string, bySlot: readonly (readonly number[])[]) {
  const node = cluster.node(index);
  const load = new SlotLoad(cluster, bySlot, index, CALLERS);
  await load.start().further(WRITES);
  expect(await node.process?.end("SIGTERM"), node.describe()).toBe(0);
  node.command = command;
  await node.start();
  await until("the node votes", async () => (await node.info()).get("mode") === "voter");
  await load.further(WRITES);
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

/** What the upgraded nodes report. */
async function infos(cluster: Cluster): Promise<ReadonlyMap<string, string>[]> {
  return Promise.all(cluster.nodes.filter(({ command }) => command === COMMAND).map((node) => node.info()));
}

async function countJointCommits(cluster: Cluster): Promise<number> {
  return (await infos(cluster)).reduce((sum, info) => sum + Number(info.get("joint_commits")), 0);
}

async function expectDeadKeysForgotten(cluster: Cluster): Promise<void> {
  let last: ReadonlyMap<string, string>[] = [];
  const areForgotten = async (): Promise<boolean> => {
    // Collections pause after slow round trips, and nodes at rest measure those rarely.
    for (const node of cluster.nodes) await node.insist(["SET", `awake:${node.plan.id}`, "1"]);
    last = await infos(cluster);
    // `dead_keys` is an estimate, which can reach 0 a little early.
    return last.every((info) => info.get("dead_keys") === "0" && Number(info.get("forgotten_keys")) >= DEAD.length);
  };
  const fields = ["dead_keys", "forgotten_keys", "dead_keys_problem"];
  await until("all nodes forget the dead keys", areForgotten, undefined, () =>
    last.map((info) => fields.map((name) => `${name}: ${info.get(name) ?? ""}`).join(", ")).join("\n"),
  );
  for (const node of cluster.nodes) {
    const client = await node.connect();
    for (const key of DEAD) expect(await client.must("GET", key)).toBe(null);
    client.close();
  }
}

async function expectKeysListed(node: ClusterNode): Promise<void> {
  const keys = ["{early}listed:a", "{early}listed:b"];
  for (const key of [...keys, "{early}listed:gone"]) await node.ask(["SET", key, "1"]);
  await node.ask(["DEL", "{early}listed:gone"]);
  expect(((await node.ask(["KEYS", "{early}listed:*"])) as string[]).sort()).toEqual(keys);
  expect(await node.ask(["DBSIZE"])).toBeGreaterThan(0);
  await node.ask(["DEL", ...keys]);
}

async function expectVersionsShown(cluster: Cluster): Promise<void> {
  const { stdout } = await runCommand(["cluster", "status", "--config", cluster.node(0).plan.configFile], cluster.dir);
  const newest = RELEASES.at(-1)?.version;
  for (const { plan, command } of cluster.nodes) {
    expect(stdout).toMatch(new RegExp(`^${plan.id} .* ${command === COMMAND ? newest : PREVIOUS} *$`, "m"));
  }
  expect(stdout).toContain(`The nodes run several releases: ${PREVIOUS}, ${newest}.`);
}

/** `oldKey` was written by the older release. The list needs pages. */
async function expectStructures(cluster: Cluster, oldKey: string): Promise<void> {
  const elements = Array.from({ length: 300 }, (_, i) => String(i).padEnd(100));
  expect(await cluster.node(0).ask(["RPUSH", "list", ...elements])).toBe(elements.length);
  const script = "return redis.call('HSET', KEYS[2], 'field', redis.call('GETDEL', KEYS[1]))";
  expect(await cluster.node(1).ask(["EVAL", script, "2", oldKey, "hash"])).toBe(1);
  for (const node of cluster.nodes) {
    expect(await node.insist(["LRANGE", "list", "0", "-1"])).toEqual(elements);
    expect(await node.insist(["HGET", "hash", "field"])).toBe(`value of ${oldKey}`);
    expect(await node.insist(["GET", oldKey])).toBeNull();
  }
}

/** Each release reads the users, functions and long strings that the other writes, and backs them up. */
async function expectSharedBothWays(cluster: Cluster, older: ClusterNode, newer: ClusterNode): Promise<void> {
  for (const [name, writer, reader] of [
    ["byOlder", older, newer],
    ["byNewer", newer, older],
  ] as const) {
    await writeShared(writer, name);
    expect(await repliesTo(reader, sharedReads(name))).toEqual(await repliesTo(writer, sharedReads(name)));
    const words = ["backup", "--config", reader.plan.configFile, "--to", name];
    const backup = startCommand(words, cluster.dir, undefined, [], writer.command);
    expect(await backup.exited, backup.stderr).toBe(0);
  }
}

/** Moves slots to new nodes, which run the program of the first one. Returns the cluster with them. */
async function grow(cluster: Cluster, zones: readonly string[]): Promise<Cluster> {
  for (const [i, zone] of zones.entries())
    await startSpare(cluster, `n${cluster.nodes.length + i + 1}`, zone, STORAGE, EXTRA);
  await order(cluster, "add", ...cluster.spares.map(({ plan }) => plan.id), "--wait");
  return new Cluster(cluster.dir, [...cluster.nodes, ...cluster.spares], null);
}

async function levelsOf(cluster: Cluster): Promise<number[]> {
  const all = await Promise.all(cluster.nodes.map((node) => node.info()));
  return [...new Set(all.map((info) => Number(info.get("protocol_version"))))];
}

/** Only the last node still runs the previous release. */
async function expectMixedCluster(cluster: Cluster, bySlot: readonly (readonly number[])[]): Promise<void> {
  const last = cluster.nodes.length - 1;
  const holders = bySlot[slotOfKey(Buffer.from("early"))] ?? [];
  const newer = cluster.node(holders.find((node) => node !== last) ?? 0);
  await expectKeysListed(newer);
  await expectVersionsShown(cluster);
  await expectSharedBothWays(cluster, cluster.node(last), newer);
  expect(await levelsOf(cluster)).toEqual([OLDEST_PROTOCOL_VERSION]);
}

/** Adds the acknowledged writes to `written`. */
async function upgrade(cluster: Cluster, written: Map<string, string>): Promise<void> {
  const old = cluster.node(0).command;
  const bySlot = await listed(cluster, 0);
  const workload = new Workload(cluster, { clients: 6, counters: 4, registers: 12, seed: SEED, pinned: true }).start();
  const bank = await Bank.open(cluster);
  const steps = stepsFor(cluster.nodes.length);
  for (const [step, [index, to]] of steps.entries()) {
    await bank.works(WRITES);
    if (step === steps.length - 1) await expectMixedCluster(cluster, bySlot);
    for (const [key, value] of await replace(cluster, index, to === "new" ? COMMAND : old, bySlot))
      written.set(key, value);
  }
  await until("all nodes use the new protocol", async () => String(await levelsOf(cluster)) === `${PROTOCOL_VERSION}`);
  for (const info of await infos(cluster)) expect(info.get("loss"), info.get("loss_reason")).toBe("0");
  await workload.further(WRITES);
  await workload.stop();
  await bank.works(WRITES);
  await bank.stop();
  await bank.expectBooks(cluster.node(2));
  if (cluster.nodes.length === 3) {
    expect(await countJointCommits(cluster)).toBeGreaterThan(0);
    await deleteKeys(cluster);
    await expectDeadKeysForgotten(cluster);
  }
  await workload.readAll();
  console.log(`seed ${SEED}; ${written.size} writes; ${workload.summary()}`);
  // Both releases forget deleted keys from the start, so their versions can jump (F17).
  expect(describeFailures(checkHistory(workload.history, MAX_CONFIGURATIONS, 0))).toBe("");
}

describe.runIf(hasProgram)(`a cluster of ${PREVIOUS}`, { tags: "slow", timeout: 900_000 }, () => {
  // Six nodes have moved slots before the upgrade.
  it.each(LONG ? [3, 6] : [3])("with %d nodes is upgraded node by node under load", async (count) => {
    const old = unpackProgram();
    await withCluster({ nodes: 3, command: old, storage: STORAGE, extra: EXTRA }, async (first) => {
      const before = new SlotLoad(first, await listed(first, 0), -1, CALLERS).start();
      await before.further(4 * WRITES);
      await before.stop();
      const written = before.acknowledged;
      const cluster = count === 6 ? await grow(first, ["a", "b", "c"]) : first;
      await upgrade(cluster, written);
      expect(await lost(cluster, await listed(cluster, 0), written)).toEqual([]);
      const [oldKey = ""] = written.keys();
      await expectStructures(cluster, oldKey);

      const node = cluster.node(0);
      await node.process?.end("SIGTERM");
      node.command = old;
      const refused = node.spawn();
      await until("the previous release refuses the data", () => !refused.running);
      expect([refused.exitCode, refused.stderr]).toEqual([3, expect.stringMatching(/newer release of plogdb/)]);
    });
  });
});
