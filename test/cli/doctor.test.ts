// Goal: doctor names what will cause trouble, and nothing on a good machine. Method: its judgements on the text of Linux's own
// files, and a run on a directory and on configurations.
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { checkDisk, judgeCache, judgeFileSystem, judgeFlaws, judgeFlush } from "../../src/cli/doctor/disk.ts";
import { checkClientPorts, doctor, type DoctorOptions } from "../../src/cli/doctor/doctor.ts";
import { checkRunningNode } from "../../src/cli/doctor/health.ts";
import { loadConfig } from "../../src/config/index.ts";
import { type DeviceFacts, flawsOf, writeCacheOf } from "../../src/storage/places/devices.ts";
import { accessOf } from "../../src/tools/common/access.ts";
import { TestCluster } from "../support/test-cluster.ts";
import type { Finding } from "../../src/cli/doctor/finding.ts";
import { planCluster } from "../../src/cli/local/layout.ts";
import { placementOf } from "../../src/map/index.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { judgeClock, judgeFiles, judgeProcessors, judgeSwap } from "../../src/cli/doctor/machine.ts";
import { controlGroupLimits } from "../../src/config/machine-limits.ts";
import { LoopDevice, loopDevicesWork } from "../storage/loop-device.ts";
import { judgeSizes } from "../../src/cli/doctor/sizes.ts";

const GIB = 2 ** 30;
const LIMITS = "Limit                     Soft Limit           Hard Limit           Units\nMax open files ";

it.each<[name: string, good: Finding, bad: Finding, level: Finding["level"]]>([
  ["processors", judgeProcessors(4), judgeProcessors(0.5), "note"],
  ["swap", judgeSwap("Filename Type\n"), judgeSwap("Filename Type\n/dev/sda2 partition\n"), "note"],
  [
    "files",
    judgeFiles(`${LIMITS} 65536 65536 files`, 10_000),
    judgeFiles(`${LIMITS} 1024 65536 files`, 10_000),
    "problem",
  ],
  ["clock", judgeClock(true), judgeClock(false), "problem"],
  ["file system", judgeFileSystem("d", "ext4"), judgeFileSystem("d", "nfs4"), "problem"],
  ["copy-on-write", judgeFileSystem("d", "xfs"), judgeFileSystem("d", "zfs"), "note"],
  ["flush", judgeFlush("d", [900, 1000, 1100]), judgeFlush("d", [900, 150_000, 160_000]), "problem"],
])("judges %s", (_, good, bad, level) => {
  expect(good.level).toBe("ok");
  expect(bad.level).toBe(level);
  expect(bad.action).not.toBe("");
});

it("warns of writes without a flush, unless the disk's cache is protected", () => {
  expect(judgeCache("d", "flush", "write back")).toEqual([]);
  expect(judgeCache("d", "device", "write through")).toEqual([]);
  expect(judgeCache("d", "device", "write back")).toMatchObject([{ level: "problem" }]);
  expect(judgeCache("d", "none", null)).toMatchObject([{ level: "problem" }]);
});

const SOUND: DeviceFacts = {
  isRaw: true,
  isReadOnly: false,
  logicalSectorBytes: 4096,
  physicalSectorBytes: 4096,
  isMisaligned: false,
  zones: undefined,
};

it.each<[Partial<DeviceFacts>, string[], string[]]>([
  [{}, [], []],
  [{ zones: "host-managed" }, ["problem"], ["note"]],
  [{ zones: "host-aware" }, ["note"], ["note"]],
  [{ isReadOnly: true }, ["problem"], ["note"]],
  [{ logicalSectorBytes: 16_384, physicalSectorBytes: 16_384 }, ["problem"], ["note"]],
  [{ physicalSectorBytes: 16_384 }, ["note"], ["note"]],
  [{ isMisaligned: true }, ["note"], ["note"]],
])("judges a device with %o, as a volume and below a file", (facts, ofDevice, ofFile) => {
  const levels = (isRaw: boolean): string[] =>
    judgeFlaws("d", flawsOf({ ...SOUND, ...facts, isRaw })).map(({ level }) => level);
  expect(levels(true)).toEqual(ofDevice);
  expect(levels(false)).toEqual(ofFile);
});

it("believes a disk that reports a write cache, although the kernel was told otherwise", () => {
  const disk = temporaryDirectory();
  mkdirSync(join(disk, "queue"));
  writeFileSync(join(disk, "queue/write_cache"), "write through\n");
  expect(writeCacheOf(disk)).toBe("write through");
  mkdirSync(join(disk, "device/scsi_disk/0:0:0:0"), { recursive: true });
  writeFileSync(join(disk, "device/scsi_disk/0:0:0:0/cache_type"), "write back, no read (daft)\n");
  expect(writeCacheOf(disk)).toBe("write back");
});

it.skipIf(!loopDevicesWork())("judges the cache, size and content of a block device", async () => {
  const device = new LoopDevice(16 << 20);
  onTestFinished(() => device.remove());
  const problems = async (bytes: number, durability: "flush" | "device" | "none"): Promise<string> =>
    (await checkDisk(device.path, bytes, durability))
      .flatMap(({ level, text }) => (level === "problem" ? text : []))
      .join();
  expect(await problems(16 << 20, "flush")).toBe("");
  expect(await problems(16 << 20, "device")).toContain("write cache");
  expect(await problems(16 << 20, "none")).toContain("durability none");
  expect(await problems(32 << 20, "flush")).toContain("has 16MiB");
  writeFileSync(device.path, "XFSB");
  expect(await problems(16 << 20, "flush")).toContain("contains an XFS file system");
});

async function findingsOf(
  options: DoctorOptions,
): Promise<{ readonly code: number; readonly found: readonly Finding[] }> {
  const found: Finding[] = [];
  const plain = (text: string): string => text;
  const event = (_: string, fields: object): void => {
    found.push(fields as Finding);
  };
  const code = await doctor(options, { json: true, event, line: () => undefined, bold: plain, dim: plain });
  return { code, found };
}

it("measures the place of the data, and leaves nothing there", async () => {
  const dir = temporaryDirectory();
  const { found } = await findingsOf({ dir });
  expect(found.map(({ text }) => text).join("\n")).toMatch(/a durable write takes \d/);
  expect(readdirSync(dir)).toEqual([]);
  const config = join(dir, "plogdb.yaml");
  writeFileSync(config, "cluster: x\nnode: n1\n");
  const { code, found: others } = await findingsOf({ config, dir });
  expect(code).toBe(1);
  expect(others[0]).toMatchObject({ about: "configuration", level: "problem" });
});

it("notes a store that is too small for a node with peers", () => {
  const judged = (count: number, size: string): readonly Finding[] => {
    const file = join(temporaryDirectory(), "plogdb.yaml");
    const entries = [1, 2, 3].map((n) => [`n${n}`, { peer: `127.0.0.1:710${n}`, client: `127.0.0.1:700${n}` }]);
    const own = { cluster: "x", node: "n1", data: ["n1"], listen: "127.0.0.1:7001", peer: "127.0.0.1:7101" };
    writeFileSync(
      file,
      JSON.stringify({ ...own, nodes: Object.fromEntries(entries.slice(0, count)), storage: { size } }),
    );
    return judgeSizes(loadConfig(file, {}, {})).filter(({ about }) => about === "storage.size");
  };
  expect(judged(3, "16MiB")).toMatchObject([{ level: "note", action: "raise it to 64MiB or more" }]);
  expect([judged(3, "64MiB"), judged(1, "16MiB")]).toEqual([[], []]);
});

it("notes nodes of several groups that have no port for cluster clients", () => {
  const judged = (count: number, withPort: number, masters: "one" | "all" = "one") => {
    const { nodes } = planCluster(temporaryDirectory(), count, 7000);
    const entries = nodes.map(({ id, clientPort: port, clusterClientPort }, replica) => {
      const address = { host: "127.0.0.1", port };
      const second = clusterClientPort !== null && replica < withPort ? { clusterClientPort } : {};
      return { id, replica, peer: address, client: address, zone: "abc".charAt(replica % 3), ...second };
    });
    const placement = placementOf(entries);
    if (typeof placement === "string") throw new Error(placement);
    return checkClientPorts({ nodes: entries, placement, masters });
  };
  expect(judged(3, 0)).toEqual([]);
  expect(judged(3, 0, "all")).toMatchObject([{ level: "note" }]);
  expect(judged(6, 6)).toEqual([]);
  expect(judged(6, 4)).toMatchObject([{ level: "note", text: expect.stringContaining("of n5, n6 show") as string }]);
});

it("tells a cluster with overlapping groups what it loses, by its file or by its running node", async () => {
  const judged = async ({ config }: TestCluster) => {
    const findings = await checkRunningNode(loadConfig(config, {}, {}), accessOf({ config }));
    return findings.flatMap(({ about, text, action }) => (about === "groups" ? `${text}. ${action}` : [])).join();
  };
  expect(await judged(await TestCluster.plan(3))).toBe("");
  expect(await judged(await TestCluster.plan(6, { settings: { groups: "separate" } }))).toBe("");
  expect(await judged(await TestCluster.plan(6))).toMatch(/4 overlapping groups.*fewer requests.*groups: separate/);
  expect(await judged(await TestCluster.start(6))).toMatch(/n1 is in 4 overlapping groups.*cluster rebalance/);
});

it.each<[where: string, memberships: string, files: Record<string, string>]>([
  ["a service with MemoryHigh", "0::/", { "memory.high": `${GIB}`, "memory.max": "max", "cpu.max": "50000 100000" }],
  ["a container", "0::/", { "memory.max": `${GIB}`, "cpu.max": "50000 100000" }],
  [
    "a service and its slice",
    "0::/a.slice/b.service",
    {
      "a.slice/memory.max": `${GIB}`,
      "a.slice/b.service/memory.max": "max",
      "a.slice/cpu.max": "max 100000",
      "a.slice/b.service/cpu.max": "50000 100000",
    },
  ],
  [
    "cgroup v1",
    "5:memory:/a\n3:cpu,cpuacct:/hidden\n1:name=systemd:/",
    {
      "memory/memory.limit_in_bytes": "9223372036854771712",
      "memory/a/memory.limit_in_bytes": `${GIB}`,
      "cpu,cpuacct/cpu.cfs_quota_us": "50000",
      "cpu,cpuacct/cpu.cfs_period_us": "100000",
    },
  ],
])("finds the limits of %s", (_where, memberships, files) => {
  const read = (path: string): string | null =>
    path === "/proc/self/cgroup"
      ? `${memberships}\n`
      : (files[path.replace("/sys/fs/cgroup/", "")]?.concat("\n") ?? null);
  expect(controlGroupLimits(read)).toEqual({ memoryBytes: GIB, processors: 0.5 });
});

it.each([
  [{ memoryBytes: GIB }, 1, /^ok 1GiB, with space for 3.8 million keys[^;]*$/],
  [{ memoryBytes: 4 * GIB }, 4, /^ok 4GiB, with space for 15.4 million keys/],
  [{ memoryBytes: 32 * GIB }, 1, /^problem storage.memory is 32GiB, but .* has 8GiB/],
  [{ memoryBytes: GIB / 4 }, 4, /^problem .* limit of 64MiB/],
  [{ cacheBytes: 8 * GIB }, 1, /^problem 8GiB/],
  [{ sizeBytes: GIB / 64 }, 1, /;note when a store of 16MiB is full/],
  [{ sizeBytes: GIB / 8 }, 4, /;note when a store of 128MiB is full/],
])("judges the sizes %j for %i workers on a machine of 8 GiB", (given, workers, expected) => {
  const storage = { sizeBytes: GIB, cacheBytes: GIB / 16, ...given };
  const findings = judgeSizes({ storage, workers, data: ["a"], nodes: new Array(3 * workers) }, 8 * GIB);
  expect(findings.map(({ level, text }) => `${level} ${text}`).join(";")).toMatch(expected);
});
