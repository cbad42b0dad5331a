// Goal: a node gets other disks without space for a second store, and its old data go only if the others hold every key.
// Method: real processes. Volumes that `data` names themselves cannot be set aside: loop devices, or else files.
import {
  appendFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { openStore } from "../../../src/api/storage.ts";
import type { ClusterMap } from "../../../src/map/index.ts";
import { whyIrreplaceable } from "../../../src/tools/replace/other-copies.ts";
import { LoopDevice, loopDevicesWork } from "../../storage/loop-device.ts";
import { Cluster, type ClusterNode, LONG, runCommand, SEED, startCommand } from "../../support/cluster.mjs";
import { PATIENT } from "../../support/patience.mjs";
import { pause, until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { extentBytesOf, loadConfig } from "../../../src/config/index.ts";
import { newStoresOf } from "../../../src/tools/replace/old-data.ts";
import { OldVolumes } from "../../../src/tools/replace/old-volumes.ts";
import { Random } from "../../../src/base/random.ts";

const KEYS = Array.from({ length: 30 }, (_, i) => `key${i}`);
const GROUP = { number: 0, isAdded: false, space: 0, members: ["n1", "n2", "n3"], past: [] };
const RANGE = { first: 0, last: 16383, group: 0, stage: "held", to: -1, wasMoved: false } as const;
const MAP: ClusterMap = { version: 1, nextGroup: 2, home: 0, groups: [GROUP], ranges: [RANGE], drained: [] };

function newDisk(): string {
  if (loopDevicesWork()) {
    const device = new LoopDevice(64 << 20);
    onTestFinished(() => device.remove());
    return device.path;
  }
  const file = join(temporaryDirectory(), "disk");
  writeFileSync(file, "");
  return file;
}

function socketsOf(pid: number): number {
  const folder = `/proc/${pid}/fd`;
  const isSocket = (fd: string): boolean => statSync(join(folder, fd), { throwIfNoEntry: false })?.isSocket() === true;
  return readdirSync(folder).filter((fd) => Number(fd) > 2 && isSocket(fd)).length;
}

function useDisks({ plan }: ClusterNode, ...disks: string[]): void {
  const text = readFileSync(plan.configFile, "utf8");
  writeFileSync(plan.configFile, text.replace(/^data:.*/m, `data: ${JSON.stringify(disks)}`));
}

async function planned(nodes: number): Promise<Cluster> {
  const cluster = await Cluster.plan({ nodes, storage: "{ size: 64MiB }", extra: PATIENT });
  onTestFinished(() => cluster.destroy());
  return cluster;
}

async function expectEnd({ plan }: ClusterNode, words: string, exitCode: number, text: string): Promise<void> {
  const run = await runCommand([...words.split(" "), "--config", plan.configFile], plan.dataDir);
  expect([run.exitCode, run.stdout + run.stderr]).toEqual([exitCode, expect.stringContaining(text)]);
}

it("keeps the old data while slots move, and if they have the only copy of the map", () => {
  expect(whyIrreplaceable("n4", MAP)).toBeNull();
  const groups = [GROUP, { ...GROUP, number: 1, members: ["n4"] }];
  const moving: ClusterMap = { ...MAP, groups, ranges: [{ ...RANGE, stage: "copy", to: 1 }] };
  expect(whyIrreplaceable("n4", moving)).toContain("slots are moving");
  expect(whyIrreplaceable("n4", { ...MAP, groups, home: 1 })).toContain("n4 has the only copy");
});

it.each([64, 100])("knows the extents of an old store of %d MiB, so that its like is not refused", async (mib) => {
  const { plan } = (await planned(1)).node(0);
  const config = loadConfig(plan.configFile, {}, {});
  expect(newStoresOf(config)).toMatchObject([{ oldExtentBytes: Infinity }]);
  await (await openStore({ path: plan.dataDir, size: `${mib}MiB`, name: config.nodeId })).close();
  expect(newStoresOf(config)).toMatchObject([{ oldExtentBytes: extentBytesOf(mib << 20) }]);
});

it("touches only the store that it has found at its start, and keeps nodes away meanwhile (W4)", async () => {
  const { plan } = (await planned(1)).node(0);
  const config = loadConfig(plan.configFile, {}, {});
  const open = () => openStore({ path: plan.dataDir, size: "64MiB", name: config.nodeId });
  const store = await open();
  const old = new OldVolumes(config);
  expect(() => old.lock()).toThrow("is in use");
  await store.close();
  {
    using locked = old.lock();
    expect(locked.directories).toEqual([plan.dataDir]);
    await expect(open()).rejects.toMatchObject({ code: "locked" });
  }
  rmSync(plan.dataDir, { recursive: true });
  await (await open()).close();
  expect(() => old.lock()).toThrow("another run has replaced the disks");
});

describe("the disks of a node", { tags: "slow" }, () => {
  it("are replaced and added in place, but not while another node is missing", async () => {
    const [kept, lost, spare, added] = [newDisk(), newDisk(), newDisk(), newDisk()];
    const cluster = await planned(3);
    const [n1, n2, n3] = [cluster.node(0), cluster.node(1), cluster.node(2)];
    useDisks(n3, kept, lost);
    await cluster.startAll();
    for (const key of KEYS) await n3.insist(["SET", key, key]);
    await expectEnd(n3, "server --check", 0, "is valid");

    const namesake = newDisk();
    await (await openStore({ path: namesake, size: "32MiB", name: "n3" })).close();
    useDisks(n3, namesake);
    await expectEnd(n3, "cluster replace n3", 3, `no other node knows the store in ${namesake}`);
    expect(await n3.insist(["STRLEN", "key0"])).toBe(4);

    await Promise.all([n2.kill(), n3.kill()]);
    useDisks(n3, kept, spare, added);
    await expectEnd(n3, "cluster replace n3", 1, "replace n3 when all others vote");
    await expectEnd(n3, "server --check", 3, `${spare} is empty, but ${kept} of the same store holds data`);

    await n2.start();
    n3.process = startCommand(["cluster", "replace", "n3", "--config", n3.plan.configFile], cluster.dir);
    await n3.serving();
    expect(n3.process.stdout).toContain(`the old data in ${kept} are deleted`);
    await until("n3 votes with all keys", async () => {
      const { mode, loss, keys } = await n3.report(["REPLICA", "STATUS"]);
      return mode === "voter" && !loss.restoring && keys >= KEYS.length;
    });
    await n1.kill();
    for (const key of KEYS) expect(await n3.insist(["STRLEN", key])).toBe(key.length);
  });

  it(`stay with their node when a stalled run continues after a second one (PLOGDB_SEED=${SEED})`, async () => {
    const cluster = await planned(3);
    const n3 = cluster.node(2);
    const random = new Random(SEED);
    const replace = () => startCommand(["cluster", "replace", "n3", "--config", n3.plan.configFile], cluster.dir);
    const hasAllKeys = async (): Promise<boolean> => {
      const { mode, loss, keys } = await n3.report(["REPLICA", "STATUS"]);
      return mode === "voter" && !loss.restoring && keys >= KEYS.length;
    };
    await cluster.startAll();
    for (let round = 0; round < (LONG ? 8 : 2); round++) {
      const running = n3.process;
      const first = replace();
      // It stalls while it asks the other nodes, or between the stop of the node and the start of the new one.
      if (round % 2 === 0) await until("the command has connected", () => socketsOf(first.pid) > 0);
      else await running?.exited;
      await pause(random.below(20));
      first.child.kill("SIGSTOP");
      const second = replace();
      await until(
        "the second run has ended or replaced the disks",
        () => !second.running || second.stdout.includes("empty disk"),
      );
      const isRefused = !second.running; // the first one holds the locks, or has started the node
      n3.process = isRefused ? first : second;
      if (isRefused) first.child.kill("SIGCONT");
      await n3.serving();
      for (const key of KEYS) await n3.insist(["SET", key, "v".repeat(round + 1)]);
      await until("n3 votes with all keys", hasAllKeys);
      const volume = statSync(join(n3.plan.dataDir, "volume.plog")).ino;
      first.child.kill("SIGCONT");
      if (!isRefused) expect(await first.exited).not.toBe(0);
      expect([n3.alive, statSync(join(n3.plan.dataDir, "volume.plog")).ino]).toEqual([true, volume]);
      for (const key of KEYS) expect(await n3.insist(["STRLEN", key])).toBe(round + 1);
    }
  });

  it("stay if the new ones are too small for the largest value or for the keys", async () => {
    const cluster = await Cluster.plan({ nodes: 3, storage: "{ size: 256MiB }", extra: PATIENT });
    onTestFinished(() => cluster.destroy());
    const [n1, n3] = [cluster.node(0), cluster.node(2)];
    await cluster.startAll();
    const resize = (size: string): void => {
      const { configFile } = n3.plan;
      writeFileSync(configFile, readFileSync(configFile, "utf8").replace(/size: \w+/, `size: ${size}`));
    };
    await n1.insist(["SET", "photo", "p".repeat(700_000)]);
    resize("128MiB");
    await expectEnd(n3, "cluster replace n3", 1, "raise storage.size to at least 17");
    for (const key of KEYS) await n1.insist(["SET", key, "p".repeat(900_000)]);
    resize("32MiB");
    await expectEnd(n3, "cluster replace n3", 1, "the new store of n3 is too small for its keys");
    expect(await n3.insist(["STRLEN", "photo"])).toBe(700_000);
  });

  it("are deleted only when a node that was away has fetched its keys", async () => {
    const cluster = await planned(3);
    const [n1, n2, n3] = [cluster.node(0), cluster.node(1), cluster.node(2)];
    useDisks(n3, newDisk());
    await cluster.startAll();
    await n1.insist(["SET", "first", "value"]);
    await n2.kill();
    for (const key of KEYS) await n1.insist(["SET", key, key]);
    appendFileSync(n2.plan.configFile, "\nrepair: { keys: 10 }\n");
    await n2.start();
    const replacing = startCommand(["cluster", "replace", "n3", "--config", n3.plan.configFile], cluster.dir);
    const old = n3.process;
    onTestFinished(async () => {
      await old?.end("SIGKILL");
    });
    n3.process = replacing;
    await until("the store is deleted", () => replacing.stdout.includes("are deleted"));
    expect((await n2.report(["REPLICA", "STATUS"])).keys).toBeGreaterThan(KEYS.length);
  });

  it("keep the only copy of the keys, and the data of another store", async () => {
    const [own, other] = [newDisk(), newDisk()];
    await (await openStore({ path: other, size: "32MiB", name: "other" })).close();
    const n1 = (await planned(1)).node(0);
    const missing = join(n1.plan.dataDir, "missing");
    useDisks(n1, missing);
    await expectEnd(n1, "server --check", 0, "is valid");
    expect(existsSync(missing)).toBe(false);
    const link = join(temporaryDirectory(), "by-id");
    symlinkSync(missing, link);
    useDisks(n1, link);
    await expectEnd(n1, "server --check", 0, "the disks were not checked");
    useDisks(n1, own);
    await n1.start();
    await expectEnd(n1, "cluster replace n1", 1, "n1 has the only copy of some keys. Add nodes first");
    useDisks(n1, own, other);
    await expectEnd(n1, "cluster replace n1", 3, `${other} belongs to node "other"`);
    await expectEnd(n1, "server --check", 3, "is one of 1 volumes, but 2 were given");
    expect(await n1.ask(["INCR", "key"])).toBe(1);
  });
});
