// Goal: a cluster is upgraded node by node under load, and each node can go back until the last one runs the new release.
// First attempts fail only at the node that restarts, no acknowledged write is lost, and the history of all clients is
// linearizable. What the older release lacks begins when the last node was replaced, and not before: transactions,
// structures, joint commits, and forgetting deleted keys (F18, P35). Method: real processes of the released program
// (released/, written by write-volumes.mjs) and of this one. The short form has three nodes of the first and of the last
// release. PLOGDB_LONG=1 runs each release in both sizes, and takes every node forwards and back.
import { readFileSync, writeFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { slotOfKey } from "../../src/base/hash-slot.js";
import { GROWTH_LEVEL, JOINT_LEVEL, NEWEST_LEVEL, RELEASES, TRANSACTIONS_LEVEL } from "../../src/base/levels.js";
import { Bank } from "../cluster/loads/bank.js";
import { order } from "../cluster/loads/orders.js";
import { listed, lost, SlotLoad } from "../cluster/loads/slot-load.js";
import { nowUs, Workload } from "../cluster/loads/workload.js";
import { COMMAND } from "../support/built.mjs";
import { Cluster, type ClusterNode, LONG, runCommand, SEED, startCommand, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { startSpare } from "../support/spare.mjs";
import { checkHistory, describeFailures, MAX_CONFIGURATIONS } from "../verification/swarm/linearizability.js";
import { repliesTo, sharedReads, writeShared } from "./contents.mjs";
import { releases, unpackProgram } from "./programs.js";
import { PATIENT } from "../support/patience.mjs";

type Step = readonly [node: number, to: "new" | "old"];

/** Nodes go forwards, back, and forwards again. The `last` ones keep the way back open until the final steps. */
function stepsFor(count: number, last: readonly number[]): Step[] {
  const others = Array.from({ length: count }, (_, node) => node).filter((node) => !last.includes(node));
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
/** This release forgets no keys, moves no slots, and serves only the keys of its own groups. */
const FIRST_RELEASE = "0.1.0";
const CALLERS = 6;
/** Acknowledged writes before and after each restart. */
const WRITES = LONG ? 200 : 25;
/** Each node looks for dead keys all the time. The first release does not know the option. */
const COLLECTION = "collection: { passSeconds: 1 }\n";
const DEAD = Array.from({ length: 50 }, (_, i) => `dead:${i}`);

function supports(name: string, level: number): boolean {
  return RELEASES.some(({ version, protocol }) => version === name && protocol >= level);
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
  await load.start().further(WRITES);
  expect(await node.process?.end("SIGTERM"), node.describe()).toBe(0);
  useProgram(node, command);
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

/** An older node is in the cluster: the others hold all dead keys, and say why. */
async function expectDeadKeysKept(cluster: Cluster): Promise<void> {
  const old = cluster.nodes.filter(({ command }) => command !== COMMAND).map(({ plan }) => plan.id);
  const reason = `all nodes have to be upgraded; older: ${old.join(", ")}`;
  await until("the new nodes name the older ones", async () =>
    (await infos(cluster)).every((info) => info.get("dead_keys_problem") === reason),
  );
  for (const info of await infos(cluster)) {
    expect(["forgotten_keys", "frozen_ticks_most"].map((name) => info.get(name))).toEqual(["0", "0"]);
  }
  await until("they hold all dead keys", async () =>
    (await infos(cluster)).every((info) => Number(info.get("dead_keys")) >= DEAD.length),
  );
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

/** An older node is in the cluster: the new node refuses what that one could not read, and still runs the released forms. */
async function expectOneKeyOnly(node: ClusterNode): Promise<void> {
  const client = await node.connect();
  await client.must("MULTI");
  await client.must("SET", "{early}a", "1");
  await expect(client.must("SET", "{early}b", "1")).rejects.toThrow("CROSSKEY");
  await expect(client.must("EXEC")).rejects.toThrow("EXECABORT");
  client.close();
  const script = "for _, key in ipairs(KEYS) do redis.call('SET', key, 1) end return #KEYS";
  await expect(node.ask(["EVAL", script, "2", "{early}a", "{early}b"])).rejects.toThrow("CROSSKEY");
  await expect(node.ask(["HSET", "{early}a", "field", "1"])).rejects.toThrow("CROSSKEY");
  expect(await node.ask(["MGET", "{early}a", "{early}b"])).toEqual([null, null]);
  expect(await node.ask(["EVAL", script, "1", "{early}c"])).toBe(1);
  expect(await node.ask(["MSET", "{early}c", "2", "{early}d", "2"])).toBe("OK");
}

/** The older node answers only the questions of its own release. */
async function expectKeysListed(node: ClusterNode): Promise<void> {
  const keys = ["{early}listed:a", "{early}listed:b"];
  for (const key of [...keys, "{early}listed:gone"]) await node.ask(["SET", key, "1"]);
  await node.ask(["DEL", "{early}listed:gone"]);
  expect(((await node.ask(["KEYS", "{early}listed:*"])) as string[]).sort()).toEqual(keys);
  expect(await node.ask(["DBSIZE"])).toBeGreaterThan(0);
  await node.ask(["DEL", ...keys]);
}

/** Also those of the releases that all print 0.1.0. */
async function expectVersionsShown(cluster: Cluster, name: string): Promise<void> {
  const { stdout } = await runCommand(["cluster", "status", "--config", cluster.node(0).plan.configFile], cluster.dir);
  const newest = RELEASES.at(-1)?.version;
  for (const { plan, command } of cluster.nodes) {
    expect(stdout).toMatch(new RegExp(`^${plan.id} .* ${command === COMMAND ? newest : name} *$`, "m"));
  }
  expect(stdout).toContain(`The nodes run several releases: ${name}, ${newest}.`);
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
    await startSpare(cluster, `n${cluster.nodes.length + i + 1}`, zone, STORAGE, PATIENT);
  await order(cluster, "add", ...cluster.spares.map(({ plan }) => plan.id), "--wait");
  return new Cluster(cluster.dir, [...cluster.nodes, ...cluster.spares], null);
}

/** Adds the acknowledged writes to `written`. */
async function upgrade(cluster: Cluster, name: string, written: Map<string, string>): Promise<void> {
  const old = cluster.node(0).command;
  const isOneGroup = cluster.nodes.length === 3;
  const bySlot = await listed(cluster, 0);
  const workload = new Workload(cluster, { clients: 6, counters: 4, registers: 12, seed: SEED, pinned: true }).start();
  let bank = supports(name, TRANSACTIONS_LEVEL) ? await Bank.open(cluster) : null;
  if (isOneGroup) await deleteKeys(cluster);
  // Each group leaves the level of the first release by itself (P34). The third zone has a member of every group.
  const last = name === FIRST_RELEASE && !isOneGroup ? [2, 5] : [cluster.nodes.length - 1];
  const steps = stepsFor(cluster.nodes.length, last);
  let forgettingFrom = 0;
  for (const [step, [index, to]] of steps.entries()) {
    // Each group still has a node of the first release, so a count reads every key, also those of the other group.
    if (last.length > 1 && step === steps.length - last.length)
      expect(await cluster.node(0).ask(["DBSIZE"])).toBeGreaterThanOrEqual(written.size);
    if (step === steps.length - 1) {
      const holders = bySlot[slotOfKey(Buffer.from("early"))] ?? [];
      const newer = cluster.node(holders.find((node) => node !== index) ?? 0);
      await expectKeysListed(newer);
      if (bank === null) await expectOneKeyOnly(newer);
      else await bank.works(WRITES);
      if (isOneGroup && !supports(name, JOINT_LEVEL)) expect(await countJointCommits(cluster)).toBe(0);
      await expectVersionsShown(cluster, name);
      if (supports(name, GROWTH_LEVEL)) await expectSharedBothWays(cluster, cluster.node(index), newer);
      if (name === FIRST_RELEASE && isOneGroup) {
        await expectDeadKeysKept(cluster);
        forgettingFrom = nowUs(); // no version may jump before the last step (F18)
      }
    }
    for (const [key, value] of await replace(cluster, index, to === "new" ? COMMAND : old, bySlot))
      written.set(key, value);
  }
  await until("all nodes use the new protocol", async () =>
    (await infos(cluster)).every((info) => info.get("protocol_version") === String(NEWEST_LEVEL)),
  );
  // The first release takes two notes of a newer node for damaged keys, and counts that as a loss of these keys.
  const loss = name === FIRST_RELEASE ? "loss_all" : "loss";
  for (const info of await infos(cluster)) expect(info.get(loss), info.get("loss_reason")).toBe("0");
  await workload.further(WRITES);
  await workload.stop();
  bank ??= await Bank.open(cluster);
  await bank.works(WRITES);
  await bank.stop();
  await bank.expectBooks(cluster.node(2));
  if (isOneGroup) {
    expect(await countJointCommits(cluster)).toBeGreaterThan(0);
    if (name !== FIRST_RELEASE) await deleteKeys(cluster); // earlier processes have forgotten the first ones
    await expectDeadKeysForgotten(cluster);
  }
  await workload.readAll();
  console.log(`seed ${SEED}; ${written.size} writes; ${workload.summary()}`);
  expect(describeFailures(checkHistory(workload.history, MAX_CONFIGURATIONS, forgettingFrom))).toBe("");
}

const tested = releases.filter((name) => LONG || name === FIRST_RELEASE || name === releases.at(-1));

describe.each(tested)("a cluster of %s", { tags: "slow", timeout: 900_000 }, (name) => {
  const canMove = name !== FIRST_RELEASE;

  // Six nodes have moved slots: before the upgrade if the release can do that, and else after it.
  it.each(LONG ? [3, 6] : [3])("with %d nodes is upgraded node by node under load", async (count) => {
    const old = unpackProgram(name);
    await withCluster({ nodes: canMove ? 3 : count, command: old, storage: STORAGE, extra: PATIENT }, async (first) => {
      const before = new SlotLoad(first, await listed(first, 0), -1, CALLERS).start();
      await before.further(4 * WRITES);
      await before.stop();
      const written = before.acknowledged;
      let cluster = count === 6 && canMove ? await grow(first, ["a", "b", "c"]) : first;
      await upgrade(cluster, name, written);
      if (count === 6 && !canMove) cluster = await grow(first, ["a"]);
      expect(await lost(cluster, await listed(cluster, 0), written)).toEqual([]);
      const [oldKey = ""] = written.keys();
      await expectStructures(cluster, oldKey);
      written.delete(oldKey);

      const node = cluster.node(0);
      await node.process?.end("SIGTERM");
      useProgram(node, old);
      if (supports(name, NEWEST_LEVEL)) {
        // No stored format has changed, so the way back stays open.
        await node.start();
        expect(await node.insist(["LLEN", "list"])).toBe(300);
        expect(await lost(cluster, await listed(cluster, 0), written)).toEqual([]);
        return;
      }
      const refused = node.spawn();
      await until("the older release refuses the data", () => !refused.running);
      expect([refused.exitCode, refused.stderr]).toEqual([3, expect.stringMatching(/newer (release of )?plogdb/)]);
    });
  });
});
