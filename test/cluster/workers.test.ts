// Goal: a machine with workers behaves like one node for its operator, and loses no key. Method: three real machines of
// two workers each, which are killed, started with wrong settings, and replaced.
import { appendFileSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startOf } from "../../src/storage/locks.ts";
import { canMakeCertificates } from "../support/certificates.mjs";
import { Cluster, type ClusterNode, firstPorts, runCommand, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { startSpare } from "../support/spare.mjs";

const STORAGE = "{ size: 64MiB }";
const EXTRA = "timeouts: { requestMs: 1500 }";
const KEYS = Array.from({ length: 40 }, (_, at) => `key${at}`);

async function fill(node: ClusterNode): Promise<void> {
  for (const key of KEYS) await node.insist(["SET", key, key]);
}

async function expectKeys(node: ClusterNode): Promise<void> {
  for (const key of KEYS) expect(await node.insist(["GET", key])).toBe(key);
}

describe("machines with workers", { tags: "slow", timeout: 600_000 }, () => {
  let cluster: Cluster;
  let probes = 0;
  const command = (...words: string[]) => runCommand([...words, "--config", "n1.yaml"], cluster.dir, 500_000);
  const succeed = async (...words: string[]): Promise<string> => {
    let run = await command(...words);
    // New nodes need a moment to connect, and restarted ones to vote.
    for (let left = 30; left > 0 && /is not connected|is not reached|does not vote/.test(run.stderr); left--)
      run = await command(...words);
    expect(run.exitCode, run.stdout + run.stderr).toBe(0);
    return run.stdout;
  };

  beforeAll(async () => {
    cluster = await Cluster.plan({ workers: 2, storage: STORAGE, extra: EXTRA });
    [probes = 0] = await firstPorts(1, 2);
    appendFileSync(cluster.node(0).plan.configFile, `probes: 127.0.0.1:${probes}\n`);
    await cluster.startAll();
    await cluster.allServing();
    await fill(cluster.node(0));
  }, 200_000);

  afterAll(() => cluster.destroy());

  it("share one port, where each worker serves all keys", async () => {
    const node = cluster.node(1);
    const pids = [await node.info(), await node.info()].map((info) => Number(info.get("process_id")));
    expect(new Set(pids)).toEqual(new Set((await node.workers()).map(({ pid }) => pid)));
    await expectKeys(node);
    await until("all keys are counted", async () => Number(await node.insist(["DBSIZE"])) === KEYS.length);
  });

  it("name their common port to Sentinel clients", async () => {
    const machine = cluster.node(1);
    for (const { node } of await machine.workers()) {
      const named = async () => JSON.stringify(await node.ask(["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "test"]));
      await until("it names its machine", async () => {
        if ((await named()) === `["127.0.0.1","${machine.plan.clientPort}"]`) return true;
        await fill(cluster.node(0)); // a machine whose last flushes were slow is not named until it writes again
        return false;
      });
      expect(await node.ask(["SENTINEL", "SENTINELS", "test"])).toHaveLength(2);
    }
  });

  it("are ready only while all workers are", async () => {
    const status = async (): Promise<number> => (await fetch(`http://127.0.0.1:${probes}/readyz`)).status;
    for (const { pid } of await cluster.node(0).workers()) {
      await until("n1 is ready", async () => (await status()) === 200);
      process.kill(pid, "SIGSTOP");
      expect(await status().finally(() => process.kill(pid, "SIGCONT"))).toBe(503);
    }
  });

  it("reload all workers after SIGHUP", async () => {
    const server = cluster.node(1).process;
    server?.child.kill("SIGHUP");
    await until("both have reloaded", () => server?.stderr.match(/are reloaded/g)?.length === 2);
    expect(server?.running).toBe(true);
  });

  it("are drained by their name, which all workers learn", async () => {
    await succeed("cluster", "drain", "n2", "on");
    for (const { node } of await cluster.allServing()) {
      await until("the map arrives", async () =>
        JSON.stringify(await node.report(["REPLICA", "MAP"])).includes('"drained":["n2.1/2","n2.2/2"]'),
      );
    }
    await succeed("cluster", "drain", "n2", "off");
  });

  it.each([
    ["a worker", 1],
    ["the parent", null],
  ])("end as a whole if %s is killed, and start again with their keys", async (victim, exitCode) => {
    const node = cluster.node(0);
    const pids = (await node.workers()).map(({ pid }) => pid);
    if (victim === "the parent") await node.kill();
    else for (const pid of pids.slice(1)) process.kill(pid, "SIGKILL");
    expect(await node.process?.exited).toBe(exitCode);
    await until("no worker is left", () => pids.every((pid) => startOf(pid) === null));
    await expectKeys(cluster.node(1));
    await node.start();
    await expectKeys(node);
  });

  it("end if one worker dies while another hangs", async () => {
    const node = cluster.node(0);
    for (const [at, { pid }] of (await node.workers()).entries()) process.kill(pid, at === 0 ? "SIGSTOP" : "SIGKILL");
    expect(await node.process?.exited).toBe(1);
    await node.start();
    await expectKeys(node);
  });

  it("refuse another number of workers, and a part of their data", async () => {
    const node = cluster.node(0);
    expect(await node.process?.end("SIGTERM")).toBe(0);
    const fewer = await command("server", "--workers", "1");
    expect([fewer.exitCode, fewer.stderr]).toEqual([3, expect.stringContaining("written with workers: 2, not 1")]);
    const [own, aside] = [join(node.plan.dataDir, "worker-1-of-2"), join(cluster.dir, "aside")];
    renameSync(own, aside);
    const partial = await command("server");
    expect([partial.exitCode, partial.stderr]).toEqual([3, expect.stringContaining("worker-1-of-2 is missing")]);
    mkdirSync(own);
    const emptied = await command("server");
    expect([emptied.exitCode, emptied.stderr]).toEqual([3, expect.stringContaining("volume.plog is missing")]);
    renameSync(aside, own);
    await node.start();
  });

  it("are replaced by one command when they are dead", async () => {
    await cluster.node(2).kill();
    const spare = await startSpare(cluster, "n4", "c", STORAGE, EXTRA, 2);
    await spare.workers();
    expect(await succeed("cluster", "replace", "n3", "n4")).toContain("n3 holds nothing any more");
    await cluster.node(1).kill();
    await expectKeys(spare);
  });

  it("get another number of workers from new machines", { tags: "long" }, async () => {
    await cluster.destroy();
    cluster = await Cluster.start({ storage: STORAGE });
    await fill(cluster.node(0));
    for (const zone of "abc") await (await startSpare(cluster, `m${zone}`, zone, STORAGE, "", 2)).workers();
    await succeed("cluster", "add", "ma", "mb", "mc");
    await succeed("cluster", "remove", "n1", "n2", "n3", "--wait");
    for (const node of cluster.nodes) await node.kill();
    for (const node of cluster.spares) await expectKeys(node);
  });

  it.runIf(canMakeCertificates)("use one certificate each", async () => {
    await cluster.killAll();
    await withCluster({ workers: 2, storage: STORAGE, tls: true }, async (secure) => {
      await fill(secure.node(0));
      await expectKeys(secure.node(1));
    });
  });
});
