// Goal: a node on a copy of its files does not vote until that is safe, and a whole cluster moves without any step (P29, D47).
// Method: scripted scenarios on the simulated cluster, and real nodes whose directories are copied.
import { execFileSync } from "node:child_process";
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { openNode } from "../../src/open.ts";
import { text } from "../api/outcomes.ts";
import { freePorts, until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { memoryDisk, read, set, started, statsOf, textOf, write } from "./harness.ts";

const KEY = userKey("k");

function startAgain(cluster: SimulatedCluster, replica: number): void {
  cluster.kill(replica);
  cluster.start(replica);
  cluster.run(500);
}

/** n1 and n3 acknowledge a write that n2 misses. Then n2 and an older copy of n1 run. */
function withOldCopy(seed: number, isNoticed: boolean): SimulatedCluster {
  const cluster = started(seed);
  write(cluster, 0, KEY, set("old"));
  cluster.run(1500);
  cluster.kill(1);
  const copy = memoryDisk(cluster, 0).copy();
  copy.timesCopied = Number(isNoticed);
  startAgain(cluster, 0);
  expect(write(cluster, 0, KEY, set("new")).status).toBe("ok");
  cluster.run(1500);
  for (const replica of [0, 2]) cluster.kill(replica);
  cluster.disks[0] = copy;
  for (const replica of [0, 1]) cluster.start(replica);
  cluster.run(1500);
  return cluster;
}

describe("a replica on a copy of its files", () => {
  it.each([1, 2, 3])("forms no majority, however often it starts, until all peers have judged it (seed %i)", (seed) => {
    const cluster = withOldCopy(seed, true);
    for (let start = 0; start < 3; start++) {
      expect(statsOf(cluster, 0)).toMatchObject({ mode: "learner", waitingFor: ["n3"] });
      for (const replica of [0, 1]) {
        expect(read(cluster, replica, KEY).status).not.toBe("ok");
        expect(write(cluster, replica, userKey("other"), set("v")).status).not.toBe("ok");
      }
      startAgain(cluster, 0);
    }
    cluster.start(2);
    cluster.run(8000);
    expect(statsOf(cluster, 0)).toMatchObject({ mode: "voter", loss: 1 });
    cluster.kill(2);
    expect(textOf(read(cluster, 0, KEY))).toBe("new");
  });

  // n2 would reveal the copy, but cannot reach it. So only the copy could tell n3 of the write that n2 has missed.
  it("gives no vote back to a replica that has lost its disk", () => {
    const cluster = started(5);
    write(cluster, 0, KEY, set("old"));
    cluster.run(1500);
    const copy = Object.assign(memoryDisk(cluster, 0).copy(), { timesCopied: 1 });
    startAgain(cluster, 0);
    cluster.kill(1);
    expect(write(cluster, 0, KEY, set("new")).status).toBe("ok");
    for (const replica of [0, 2]) cluster.kill(replica);
    cluster.disks[0] = copy;
    cluster.network.cut(0, 1);
    cluster.network.cut(1, 0);
    cluster.wipe(2);
    for (const replica of [0, 1, 2]) cluster.start(replica);
    cluster.run(8000);
    expect(statsOf(cluster, 2)).toMatchObject({ mode: "learner", lossOpen: true });
  });

  it("serves the old value if the copy leaves no trace, and reports that when it is unmasked", () => {
    const cluster = withOldCopy(1, false);
    expect(textOf(read(cluster, 1, KEY))).toBe("old");
    cluster.start(2);
    cluster.run(1000);
    expect(cluster.alarms.join()).toContain("may have voted with old data");
  });

  // Only n1 and n3 have the write, and the power fails before n3 has noted how far n1 had come.
  it.each([1, 2, 3])("loses no write that its running node made just after the copy (seed %i)", (seed) => {
    const cluster = started(seed);
    write(cluster, 0, KEY, set("old"));
    cluster.run(3500);
    cluster.kill(1);
    const copy = Object.assign(memoryDisk(cluster, 0).copy(), { timesCopied: 1 });
    expect(write(cluster, 0, KEY, set("new")).status).toBe("ok");
    for (const replica of [0, 2]) cluster.kill(replica, "silent");
    cluster.disks[0] = copy;
    for (const replica of [0, 1, 2]) cluster.start(replica);
    cluster.run(8000);
    expect(statsOf(cluster, 0)).toMatchObject({ mode: "voter", loss: 1 });
    cluster.kill(2);
    expect(textOf(read(cluster, 0, KEY))).toBe("new");
  });

  it.each([[[0, 1]], [[0, 1, 2]]])("needs no operator after a crash if the replicas %j are copies", (copies) => {
    const cluster = started(6);
    write(cluster, 0, KEY, set("value"));
    for (const replica of [0, 1, 2]) cluster.kill(replica);
    for (const replica of copies) memoryDisk(cluster, replica).timesCopied++;
    for (const replica of [0, 1, 2]) {
      cluster.start(replica);
      cluster.run(300);
    }
    for (const replica of [0, 1, 2]) expect(statsOf(cluster, replica)).toMatchObject({ mode: "voter", loss: 0 });
    expect(textOf(read(cluster, 0, KEY))).toBe("value");
  });

  it("votes without a repair if its node was closed, and needs no confirmation at later starts", () => {
    const cluster = started(4);
    write(cluster, 0, KEY, set("value"));
    cluster.close(0, () => undefined);
    cluster.run(500);
    memoryDisk(cluster, 0).timesCopied++;
    cluster.kill(2);
    cluster.start(0);
    cluster.run(500);
    startAgain(cluster, 0); // before n3 has judged the copy
    cluster.start(2);
    cluster.run(500);
    cluster.kill(2);
    startAgain(cluster, 0);
    expect(write(cluster, 0, KEY, set("next")).status).toBe("ok");
    expect(statsOf(cluster, 0)).toMatchObject({ mode: "voter", loss: 0 });
  });
});

describe("real nodes", { tags: "slow" }, () => {
  async function clusterOf(names: readonly string[]) {
    const [home, ports] = [temporaryDirectory(), await freePorts(names.length)];
    const nodes = Object.fromEntries(names.map((name, at) => [name, `127.0.0.1:${ports[at]}`]));
    const open = async (node: string, disk: string, acceptLoss = false) => {
      const storage = { size: "64MiB", acceptLoss };
      const opened = await openNode({ cluster: "c", node, nodes, data: join(home, disk, node), storage });
      onTestFinished(() => opened.close());
      return opened;
    };
    return { home, open };
  }

  it("move to other disks together, and two of them need an operator", async () => {
    const { home, open } = await clusterOf(["n1", "n2", "n3"]);
    const runOn = async (disk: string, names: readonly string[], acceptLoss = false): Promise<void> => {
      const nodes = await Promise.all(names.map((name) => open(name, disk, acceptLoss)));
      await until(
        "a write",
        async () => (await Promise.allSettled([nodes[0]?.set(disk, "value")]))[0].status === "fulfilled",
      );
      expect(await nodes[1]?.get("first")).not.toBeNull();
      await Promise.all(nodes.map((node) => node.close()));
    };
    await runOn("first", ["n1", "n2", "n3"]);
    execFileSync("cp", ["-a", "first", "second"], { cwd: home });
    await runOn("second", ["n1", "n2", "n3"]);
    execFileSync("cp", ["-a", "second", "third"], { cwd: home });
    const two = await Promise.all(["n1", "n2"].map((name) => open(name, "third")));
    await expect(two[0]?.get("first")).rejects.toMatchObject({ code: "NOQUORUM" });
    await Promise.all(two.map((node) => node.close()));
    await runOn("third", ["n1", "n2"], true);
    await runOn("third", ["n1", "n2"]);
  });

  it("a single one that has lost the end of its log starts only after the loss was accepted once", async () => {
    const { home, open } = await clusterOf(["n1"]);
    const node = await open("n1", "disk");
    for (const value of ["the old value", "the new value", "the last value"]) await node.set("key", value);
    await node.close();
    const volume = join(home, "disk/n1/volume.plog");
    const from = readFileSync(volume).indexOf("the new value") & ~4095;
    const file = openSync(volume, "r+");
    writeSync(file, Buffer.alloc(2 ** 20 - (from % 2 ** 20)), 0, undefined, from);
    closeSync(file);
    for (let start = 0; start < 2; start++) {
      await expect(open("n1", "disk")).rejects.toMatchObject({
        code: "DAMAGED",
        message: expect.stringContaining("acceptLoss"),
      });
    }
    await (await open("n1", "disk", true)).close();
    expect(text(await (await open("n1", "disk")).get("key"))).toBe("the old value");
  });
});
