// Goal: a server names a bad sector, finds disks that have changed their names, and `--check` knows unfit devices (D9, D42).
// Method: real processes. Loop devices get names such as /dev/sdb in a private /dev, and a preloaded library fails reads.
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { completeList, type Member } from "../../src/storage/native/find-volumes.ts";
import { LoopDevice, loopDevicesWork } from "../storage/loop-device.ts";
import { COMMAND } from "../support/built.mjs";
import { freePorts, ServerProcess, until } from "../support/processes.mjs";
import { RespClient } from "../support/resp-client.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { runCommand, writeConfig } from "./command.ts";

const DEVICE_BYTES = 64 << 20;
const hasCompiler = spawnSync("cc", ["--version"]).status === 0;
const hasDevices = loopDevicesWork() && spawnSync("unshare", ["--mount", "true"]).status === 0;

const FAILING_READS = `#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t pread64(int file, void* buffer, size_t length, off64_t offset) {
  if (offset <= BAD && BAD < offset + (off64_t)length && (fcntl(file, F_GETFL) & O_ACCMODE) == O_RDWR) {
    errno = EIO;
    return -1;
  }
  return syscall(SYS_pread64, file, buffer, length, offset);
}`;

/** A cluster of one node. */
class Machine {
  readonly home = temporaryDirectory();
  readonly file = join(this.home, "n1.yaml");
  readonly #ports: readonly number[];

  constructor(ports: readonly number[], data: string, storage = "") {
    this.#ports = ports;
    writeConfig(this.file, ports, `http: 127.0.0.1:${ports[2]}\n`);
    const text = readFileSync(this.file, "utf8").replace("./data", data).replace("64MiB", `64MiB${storage}`);
    writeFileSync(this.file, text);
  }

  /** Runs `plogdb server` behind `prefix`, until it is ready or has ended. */
  async start(prefix: readonly string[], ...flags: readonly string[]): Promise<ServerProcess> {
    const words = [...prefix, process.execPath, COMMAND, "server", "--config", this.file, ...flags];
    const server = new ServerProcess("env", words, this.home);
    onTestFinished(async () => {
      await server.end("SIGKILL");
    });
    await until("the start", () => !server.running || server.stdout.includes('"event":"ready"'));
    if (!server.running) await server.exited;
    return server;
  }

  async ask(...command: readonly string[]): Promise<unknown> {
    const client = new RespClient(this.#ports[0] ?? 0);
    try {
      return await client.ask(...command);
    } finally {
      client.close();
    }
  }

  async metrics(): Promise<string> {
    return (await fetch(`http://127.0.0.1:${this.#ports[2]}/metrics`)).text();
  }
}

function newDevice(): LoopDevice {
  const device = new LoopDevice(DEVICE_BYTES);
  onTestFinished(() => device.remove());
  return device;
}

/** A prefix for a command whose /dev has only these disks. Each also has a link in /dev/disk/by-id, by its loop device. */
function named(disks: Readonly<Record<string, LoopDevice>>): string[] {
  const steps = Object.entries(disks).map(([name, { path }]) => {
    const numbers = readFileSync(`/sys/block/${basename(path)}/dev`, "utf8")
      .trim()
      .replace(":", " ");
    return `mknod /dev/${name} b ${numbers}; ln -s ../../${name} /dev/disk/by-id/${basename(path)}`;
  });
  const script = ["set -e; mount -t tmpfs none /dev; mknod /dev/null c 1 3; mkdir -p /dev/disk/by-id", ...steps];
  return ["unshare", "--mount", "sh", "-c", `${script.join("; ")}; exec "$@"`, "sh"];
}

function isEmpty({ file }: LoopDevice): boolean {
  return readFileSync(file).equals(Buffer.alloc(DEVICE_BYTES));
}

it.runIf(hasCompiler)("the log and a metric name the device and offset of a bad sector", { tags: "slow" }, async () => {
  const machine = new Machine(await freePorts(3), "./data");
  const first = await machine.start([]);
  for (const key of ["lost", "kept", "other"]) await machine.ask("SET", key, `value of ${key}`);
  await first.end("SIGTERM");
  const volume = join(machine.home, "data/volume.plog");
  const offset = Math.floor(readFileSync(volume).lastIndexOf("value of lost") / 4096) * 4096;
  const library = join(machine.home, "failing.so");
  execFileSync("cc", ["-x", "c", "-shared", "-fPIC", `-DBAD=${offset}`, "-o", library, "-"], { input: FAILING_READS });
  const server = await machine.start([`LD_PRELOAD=${library}`]);
  await until("the log names the sector", () => server.stderr.includes(`${volume} cannot be read at offset ${offset}`));
  const metrics = await machine.metrics();
  expect(metrics).toContain(`plogdb_bad_sector{device="${volume}",offset="${offset}"} 1`);
  expect(metrics).toMatch(/^plogdb_node_bad_blocks_total [1-9]/m);
  expect(metrics).toMatch(/^plogdb_problem\{kind="bad-sectors".* 1$/m);
  expect(await machine.ask("GET", "other")).toEqual({ bulk: "value of other" });
});

describe("a list of volumes", () => {
  const listed = ["/dev/sdb", "/dev/sdc", "/dev/sdd"];
  const member = (name: string, number: number, storeId = "a"): Member => ({
    path: `/dev/${name}`,
    storeId,
    number,
    count: 3,
  });
  const present = [member("sdc", 0)];

  it("is completed by the missing volumes of its store", () => {
    const others = [member("sda", 0), member("sde", 2), member("sdf", 1, "b"), member("sdg", 1)];
    expect(completeList(listed, present, others)).toEqual(["/dev/sde", "/dev/sdc", "/dev/sdg"]);
  });

  it.each([
    ["one is absent", listed, [member("sde", 1)]],
    ["one has a copy", listed, [member("sde", 1), member("sdf", 1)]],
    ["one belongs to another store", listed, [member("sde", 1), member("sdf", 2, "b")]],
    [
      "a stable name lacks its volume",
      ["/dev/disk/by-id/x", "/dev/sdc", "/dev/sdd"],
      [member("sde", 1), member("sdf", 2)],
    ],
  ])("stays as it is if %s", (_, paths, others) => {
    expect(completeList(paths, present, others)).toEqual(paths);
  });
});

describe.runIf(hasDevices)("raw disks", { tags: "slow" }, () => {
  it("serve under any names, and an empty disk in the place of one stays empty", async () => {
    const a = newDevice();
    const b = newDevice();
    const empty = newDevice();
    const machine = new Machine(await freePorts(3), "/dev/sdb, /dev/sdc");
    const checked = await machine.start(named({ sdb: a, sdc: b }), "--check");
    expect(checked.stderr).toContain(`at any boot; name it /dev/disk/by-id/${basename(a.path)}`);
    const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);
    const first = await machine.start(named({ sdb: a, sdc: b }));
    await machine.ask("MSET", ...keys.flatMap((key) => [key, "v"]));
    await first.end("SIGTERM");
    for (const disks of [
      { sdb: b, sdc: a },
      { sda: a, sdb: empty, sdc: b },
      { sdc: a, sdd: b },
    ]) {
      const server = await machine.start(named(disks));
      expect(await machine.ask("EXISTS", ...keys)).toBe(keys.length);
      expect(server.stderr.includes("is not listed, but is used")).toBe(disks.sdb !== b);
      await server.end("SIGTERM");
    }
    expect(await (await machine.start(named({ sdb: empty, sdc: b }))).exited).toBe(3);
    expect(isEmpty(empty)).toBe(true);
  });

  it("are not formatted in silence", async () => {
    const own = newDevice();
    const empty = newDevice();
    const machine = new Machine(await freePorts(3), "/dev/sdb");
    const first = await machine.start(named({ sdb: own }));
    await first.end("SIGTERM");
    expect(first.stderr).toContain("/dev/sdb was empty, and is now formatted");
    for (const flags of [["--check"], []]) {
      const refused = await machine.start(named({ sdb: empty, sdc: own }), ...flags);
      expect(await refused.exited).toBe(3);
      expect(refused.stderr).toContain(`To use /dev/sdc, name it /dev/disk/by-id/${basename(own.path)}`);
    }
    expect(isEmpty(empty)).toBe(true);
  });

  it("are judged by --check", async () => {
    const device = newDevice();
    const ports = await freePorts(3);
    const check = (storage = ""): ReturnType<typeof runCommand> =>
      runCommand(["server", "--check", "--config", new Machine(ports, device.path, storage).file]);
    expect(await check()).toMatchObject({ code: 0, stderr: "" });
    expect((await check(", durability: device")).stderr).toContain("write cache");
    execFileSync("blockdev", ["--setro", device.path]);
    try {
      expect(await check()).toMatchObject({ code: 2, stderr: expect.stringContaining("read-only device") as string });
    } finally {
      execFileSync("blockdev", ["--setrw", device.path]); // the flag outlasts the loop device
    }
  });
});
