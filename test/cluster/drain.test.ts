// Goal: all nodes have the same cluster map. A change at one node reaches all others, including those that do not store
// the map, and survives a restart of all processes. A drained node can be stopped under load without a failed request.
// Method: real processes, the operator's command, and clients that reload the map continuously.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster, type Cluster as Running, runCommand } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { listed, lost, SlotLoad } from "./loads/slot-load.ts";
import { PATIENT } from "../support/patience.mjs";

const DRAINED = 0;
const ID = "n1";

let cluster: Running;

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 6, extra: PATIENT });
});

afterAll(async () => {
  await cluster.destroy();
});

/** Version of the map and drained nodes, as each node reports them. */
async function maps(): Promise<string[]> {
  const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
  return infos.map((info) => `${info.get("cluster_map_version") ?? ""}: ${info.get("cluster_drained") ?? ""}`);
}

async function all(map: string): Promise<void> {
  let seen: readonly string[] = [];
  await until(
    `all nodes have ${map}`,
    async () => (seen = await maps()).every((one) => one === map),
    undefined,
    () => seen.join(", "),
  );
}

async function drain(word: "on" | "off", through: number): Promise<void> {
  const { configFile } = cluster.node(through).plan;
  const run = await runCommand(["cluster", "drain", ID, word, "--config", configFile, "--json"], cluster.dir);
  expect([run.exitCode, run.stdout, run.stderr]).toEqual([0, expect.stringContaining('"drained":'), ""]);
}

/** True if no node names the drained one as a master. */
async function isMasterNowhere(): Promise<boolean> {
  const views = await Promise.all(cluster.nodes.map((_, i) => listed(cluster, i)));
  return views.every((bySlot) => bySlot.every((nodes) => nodes[0] !== DRAINED));
}

describe("the map of six nodes", { tags: "slow" }, () => {
  it("reaches all nodes, also those that do not store it", async () => {
    await all("1: ");
  });

  it("drains a node on request, and all nodes report it", async () => {
    await drain("on", 3);
    await all(`2: ${ID}`);
    expect(await isMasterNowhere()).toBe(true);
    const status = await runCommand(["cluster", "status", "--config", cluster.node(4).plan.configFile], cluster.dir);
    expect(status.stdout.split("\n").find((line) => line.startsWith(ID))).toContain("voter, drained");
  });

  it("allows stopping and starting the drained node under load without a failed request", async () => {
    const load = new SlotLoad(cluster, await listed(cluster, 1));
    load.start();
    await load.further(200);
    expect(await cluster.node(DRAINED).process?.end("SIGTERM")).toBe(0);
    await load.further(300);
    await load.stop();
    console.log(`${String(load.firstAttempts)} first attempts while a drained node was stopped, all answered`);
    expect(load.failures).toEqual([]);
    await cluster.node(DRAINED).start();
    expect(await lost(cluster, load.bySlot, load.acknowledged)).toEqual([]);
  });

  it("survives the end of all processes", async () => {
    await cluster.killAll();
    await cluster.startAll();
    await all(`2: ${ID}`);
  });

  it("includes the node again, which is then listed first for its share", async () => {
    await drain("off", 0);
    await all("3: ");
    // A node whose last flushes were slow is listed later until it writes again.
    const load = new SlotLoad(cluster, await listed(cluster, 5), -1, cluster.nodes.length).start();
    await load.until("it is listed first for some slots", async () =>
      (await listed(cluster, 5)).some(([first]) => first === DRAINED),
    );
    await load.stop();
  });

  it("can be changed only at the nodes that store it", async () => {
    const answers = await Promise.all(
      cluster.nodes.map(async (node) => {
        const client = await node.connect();
        const answer = await client.call(["REPLICA", "DRAIN", ID, "OFF"]);
        client.close();
        return JSON.stringify(answer);
      }),
    );
    expect(answers.filter((answer) => answer.includes("OK"))).toHaveLength(3);
    expect(answers.filter((answer) => answer.includes("ask one of them"))).toHaveLength(3);
    await all("3: ");
  });

  it("is not visible as a key", async () => {
    for (const key of (await cluster.node(0).ask(["KEYS", "*"])) as string[]) expect(key).toMatch(/^key:/);
  });
});
