// Goal: --verify finds every acknowledged put after SIGKILL, continues with new puts, and exits with code 3 if data are
// lost. The comparison with fio fills its table. Method: the compiled command as a child process, with small stores.
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { keyOf, valueOf } from "../../../src/tools/disk/crash/records.ts";
import { readLocalLog } from "../../../src/tools/disk/crash/progress-log.ts";
import { LoopDevice, loopDevicesWork } from "../../storage/loop-device.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/processes.mjs";
import { type Ended, RunningCommand, runCommand } from "../command.ts";

const LOOP = loopDevicesWork();
const FIO = spawnSync("fio", ["--version"]).status === 0;

let directory = "";

beforeEach(() => {
  directory = temporaryDirectory();
});

function words(mode: string, size = "256MiB"): readonly string[] {
  return ["bench", "disk", "--json", "--dir", directory, "--size", size, "--keys", "2000", "--verify", mode];
}

/**
 * Writes until `batches` more batches are acknowledged, then sends SIGKILL. The progress goes to stdout and is kept in
 * the log.
 */
async function writeAndKill(log: string, batches: number, size?: string): Promise<void> {
  const command = new RunningCommand([...words("write", size), "--state", "-", "--seed", "7"]);
  await until("enough is acknowledged", () => !command.running || command.stdout.split("\n").length > batches);
  command.signal("SIGKILL");
  const { signal, stdout } = await command.ended;
  expect(signal).toBe("SIGKILL");
  writeFileSync(log, stdout.slice(0, stdout.lastIndexOf("\n") + 1), { flag: "a" });
}

function check(log: string): Promise<Ended> {
  return runCommand([...words("check"), "--state", log]);
}

function verified(ended: Ended): unknown {
  return ended.stdout
    .split("\n")
    .filter((line) => line !== "")
    .map((line): unknown => JSON.parse(line))
    .find((line) => (line as { event?: string }).event === "verified"); // the command's own output
}

describe("bench disk --verify", () => {
  it("finds every acknowledged put after SIGKILL, twice in a row, in a store that grows", async () => {
    const log = join(directory, "progress.jsonl");
    for (const sessions of [1, 2]) {
      await writeAndKill(log, 100, ["64MiB", "1GiB"][sessions - 1]);
      const ended = await check(log);
      expect(ended, ended.text).toMatchObject({ code: 0 });
      expect(verified(ended)).toMatchObject({ sessions, wrong: 0 });
    }
    const [first, second] = await readLocalLog(log);
    expect(first?.through).toBeGreaterThan(3000);
    expect(second?.plan.first).toBeGreaterThan(first?.through ?? Number.POSITIVE_INFINITY);
  });

  it("exits with 3 if the store is an older copy, or is missing", { tags: "long" }, async () => {
    const log = join(directory, "progress.jsonl");
    const volume = join(directory, "volume.plog");
    await writeAndKill(log, 50);
    copyFileSync(volume, join(directory, "old"));
    await writeAndKill(log, 100);
    copyFileSync(join(directory, "old"), volume);
    const old = await check(log);
    expect(old.code, old.stdout).toBe(3);
    expect(old.stdout).toMatch(/older put|absent/);
    rmSync(volume);
    const gone = await check(log);
    expect(gone.code, gone.stdout).toBe(3);
    expect(gone.stdout).toMatch(/the store was empty/);
  });

  it("exits with 3 if records are damaged", { tags: "slow" }, async () => {
    const log = join(directory, "progress.jsonl");
    const volume = join(directory, "volume.plog");
    await writeAndKill(log, 100);
    const bytes = readFileSync(volume);
    // All data blocks of the first extent except the head. No record of it stays intact.
    for (let at = 4096 * 3 + 2000; at < 4096 * 200; at += 4096) bytes[at] = (bytes[at] ?? 0) ^ 0x40;
    writeFileSync(volume, bytes);
    const ended = await check(log);
    expect(ended.code, ended.text).toBe(3);
  });

  it("keeps its log beside the data, and stops after --seconds", { tags: "slow" }, async () => {
    const written = await runCommand([...words("write"), "--seconds", "1"]);
    expect(written, written.stderr).toMatchObject({ code: 0 });
    truncateSync(join(directory, "verify.jsonl"), readFileSync(join(directory, "verify.jsonl")).length - 3);
    const ended = await runCommand(words("check"));
    expect(ended, ended.text).toMatchObject({ code: 0 });
  });

  // With durability "device", the test itself must not flush, or it would prove nothing.
  it("tests a disk without flushes on request, with the log on another disk", { tags: "long" }, async () => {
    const there = [...words("write"), "--durability", "device", "--seconds", "1"];
    const beside = await runCommand(there);
    expect(beside).toMatchObject({ code: 2, stdout: expect.stringContaining("on another machine") as string });
    const written = await runCommand([...there, "--state", "-"]);
    expect(written, written.stderr).toMatchObject({ code: 0 });
    const log = join(directory, "progress.jsonl");
    writeFileSync(log, written.stdout);
    expect(await check(log)).toMatchObject({ code: 0 });
  });

  it.each([
    ["an unknown durability", ["--verify", "write", "--durability", "none"]],
    ["an unknown mode", ["--verify", "sometimes"]],
    ["an invalid size", ["--size", "much"]],
    ["no progress log", ["--verify", "check"]],
  ])("%s exits with 2", async (_, more) => {
    const ended = await runCommand(["bench", "disk", "--dir", directory, ...more]);
    expect(ended).toMatchObject({ code: 2, stdout: "" });
    expect(ended.stderr.length).toBeGreaterThan(10);
  });

  it("writes equal data for equal seeds, and different data for others", () => {
    const plan = { event: "plan", seed: 3, keys: 1000, first: 0 } as const;
    const other = { ...plan, seed: 4 };
    const serials = Array.from({ length: 100 }, (_, i) => i * 7);
    const contentOf = (of: typeof plan | typeof other): readonly string[] =>
      serials.map((serial) => keyOf(of, serial) + Buffer.from(valueOf(of, serial)).toString("hex"));
    expect(contentOf(plan)).toEqual(contentOf(plan));
    expect(contentOf(plan).filter((text, i) => text === contentOf(other)[i])).toEqual([]);
    expect(new Set(serials.map((serial) => keyOf(plan, serial))).size).toBeGreaterThan(80);
  });
});

describe("bench disk", () => {
  it.runIf(FIO)("compares the engine with fio (needs fio: apt-get install fio)", { tags: "slow" }, async () => {
    const ended = await runCommand([...words("").slice(0, 5), "--size", "128MiB", "--seconds", "1"]);
    expect(ended, ended.stderr).toMatchObject({ code: 0 });
    const rows = ended.stdout.split("\n").filter((line) => line.includes('"event":"row"'));
    const figures = rows.map((row) => JSON.parse(row) as { work: string; unit: string; fio: number; engine: number });
    for (const { engine } of figures.slice(0, 4)) expect(engine).toBeGreaterThan(0);
    expect(figures.slice(4).map(({ work, unit, fio }) => [work, unit, fio > 0])).toEqual([
      ["random reads, 32 at once", "per second", true],
      ["sequential reads", "bytes per second", true],
      ["sequential writes, fsync every 32 MiB", "bytes per second", true],
    ]);
  });

  it.runIf(FIO)("leaves no files when it is stopped (needs fio)", async () => {
    const command = new RunningCommand(["bench", "disk", "--dir", directory, "--size", "128MiB", "--seconds", "30"]);
    await until("it measures", () => command.stdout.includes("measuring") && readdirSync(directory).length > 0);
    command.signal("SIGINT");
    expect(await command.ended).toMatchObject({ code: 1 });
    expect(readdirSync(directory)).toEqual([]);
  });

  describe.skipIf(!LOOP)("on a block device (needs root and loop devices)", () => {
    const place = ["bench", "disk", "--json", "--size", "128MiB"];
    let device: LoopDevice;

    beforeEach(() => {
      device = new LoopDevice(192 << 20);
    });
    afterEach(() => {
      device.remove();
    });

    // The data that fio writes must be removed before the engine opens the device.
    it.runIf(FIO)("compares the engine with fio, on a new device and again (needs fio)", { tags: "long" }, async () => {
      for (const seconds of ["1", "1"]) {
        const ended = await runCommand([...place, "--dir", device.path, "--destroy", "--seconds", seconds]);
        expect(ended, ended.stderr).toMatchObject({ code: 0 });
        expect(ended.stdout.split("\n").filter((line) => line.includes('"event":"row"'))).toHaveLength(4);
      }
      // The benchmark must remove its store, or other stores could not use the device.
      expect(readFileSync(device.file).equals(Buffer.alloc(192 << 20))).toBe(true);
    });

    it("verifies the data that it has written", { tags: "slow" }, async () => {
      const state = ["--state", join(directory, "progress.jsonl"), "--keys", "500"];
      const there = [...place, "--dir", device.path, ...state];
      const written = await runCommand([...there, "--destroy", "--verify", "write", "--seconds", "1"]);
      expect(written, written.stderr).toMatchObject({ code: 0 });
      const ended = await runCommand([...there, "--verify", "check"]);
      expect(ended, ended.stderr).toMatchObject({ code: 0 });
      expect(verified(ended)).toMatchObject({ sessions: 1, wrong: 0 });
    });

    // The device must be checked before fio writes to it.
    it("writes nothing to a device that is mounted", { tags: "slow" }, async () => {
      expect(spawnSync("mkfs.ext4", ["-q", device.path]).status).toBe(0);
      const mounted = join(directory, "mounted");
      mkdirSync(mounted);
      expect(spawnSync("mount", ["-o", "ro", device.path, mounted]).status).toBe(0);
      try {
        const before = readFileSync(device.file);
        const ended = await runCommand([...place.slice(0, 2), "--dir", device.path, "--destroy", "--size", "128MiB"]);
        expect(ended).toMatchObject({ code: 3, stderr: expect.stringContaining("is in use") as string });
        expect(readFileSync(device.file).equals(before)).toBe(true);
      } finally {
        spawnSync("umount", [mounted]);
      }
    });

    it("needs --destroy to overwrite a device, and refuses one that is too small", async () => {
      const unasked = await runCommand(["bench", "disk", "--size", "128MiB", "--dir", device.path]);
      expect(unasked).toMatchObject({ code: 2, stderr: expect.stringContaining("--destroy") as string });
      const small = await runCommand(["bench", "disk", "--size", "1GiB", "--dir", device.path, "--destroy"]);
      expect(small).toMatchObject({ code: 2, stderr: expect.stringContaining("smaller than --size 1GiB") as string });
    });
  });
});
