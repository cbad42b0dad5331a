// Goal: --verify check passes a disk only with evidence for all rounds, and changes nothing. Method: real writers that
// are killed; then the data or the log are changed as a bad disk or a mistake would change them.
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { openStore } from "../../../src/api/storage.ts";
import { keyOf } from "../../../src/tools/disk/crash/records.ts";
import { addLine, type DataKind, type Round } from "../../../src/tools/disk/crash/rounds.ts";
import { judgeLog, type Verdict } from "../../../src/tools/disk/crash/verdict.ts";
import { inspect } from "../../../src/tools/disk/crash/verify.ts";
import { until } from "../../support/processes.mjs";
import { directoryOfFile, temporaryDirectory } from "../../support/temporary-directory.ts";
import { type Ended, RunningCommand, runCommand } from "../command.ts";

const size = 16 << 20;
let dir = "";

beforeEach(() => {
  dir = join(temporaryDirectory(), "disk");
});

function words(step: string, state: string): string[] {
  return ["bench", "disk", "--dir", dir, "--size", String(size), "--keys", "200", "--verify", step, "--state", state];
}

/** Returns the log of one round. */
async function round(data: DataKind, lines = 20, ms = 0): Promise<string> {
  const command = new RunningCommand([...words("write", "-"), "--data", data, "--seed", String(lines)]);
  await until(
    "enough is acknowledged",
    () => !command.running || (roundsOf(command.stdout)[0]?.times.filter((time) => time > ms).length ?? 0) > lines,
  );
  command.signal("SIGKILL");
  const ended = await command.ended;
  expect(ended.signal, ended.stderr).toBe("SIGKILL");
  return ended.stdout;
}

const copies = directoryOfFile();
const firstLogs = new Map<DataKind, [string, string]>();

/** Gives the disk its state after one or two rounds, which are written once for all tests. Returns the logs of both. */
async function diskAfter(data: DataKind, rounds: 1 | 2): Promise<[string, string]> {
  const kept = async (number: number): Promise<string> => {
    const log = await round(data, 19 + number);
    cpSync(dir, join(copies, data + String(number)), { recursive: true });
    return log;
  };
  const logs = firstLogs.get(data) ?? [await kept(1), await kept(2)];
  firstLogs.set(data, logs);
  cpSync(join(copies, data + String(rounds)), dir, { recursive: true });
  return logs;
}

function roundsOf(log: string): Round[] {
  const rounds: Round[] = [];
  for (const line of log.split("\n")) addLine(rounds, line);
  return rounds;
}

function check(log: string): Promise<Ended> {
  writeFileSync(`${dir}.log`, log);
  return runCommand(words("check", `${dir}.log`));
}

async function judge(data: DataKind, log: string): Promise<Verdict> {
  return judgeLog(roundsOf(log), await inspect(data, { dir, size }));
}

/** Without the fields that version 0.1.0 did not write. */
function asReleased(log: string): string {
  return log.replaceAll(/,"(data|ms)".*/g, "}");
}

describe.each(["records", "blocks"] as const)("the check of %s", (data) => {
  it("finds a lost round that a later one has overwritten", async () => {
    let log = (await diskAfter(data, 2)).join("");
    expect((await judge(data, log)).exitCode).toBe(0);
    await diskAfter(data, 1);
    log += await round(data, 600);
    expect(await check(log)).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(/FAILED in round 2: \d+ lost.* \d+ ms/),
    });
    if (data === "records") expect(await judge(data, asReleased(log))).toMatchObject({ exitCode: 3, rounds: 2 });
  });

  it("changes nothing, and fails for data that are cut off, missing or another disk's", async () => {
    const log = await round(data);
    const file = join(dir, readdirSync(dir)[0] ?? "");
    const before = readFileSync(file);
    expect(await check(log)).toMatchObject({ code: 0 });
    expect(readFileSync(file).equals(before)).toBe(true);
    for (const bytes of [size / 2, 0]) {
      truncateSync(file, bytes);
      expect((await judge(data, log)).exitCode).toBe(3);
      expect(readFileSync(file).length).toBe(bytes);
    }
    rmSync(dir, { recursive: true });
    expect(await check(log)).toMatchObject({ code: 3 });
    expect(existsSync(dir)).toBe(false);
    await round(data);
    expect((await judge(data, log)).lines().join()).toContain("another disk");
  });

  it("gives no verdict if the log lacks a round, its end, or all acknowledgements", async () => {
    const [a, b] = await diskAfter(data, 2);
    const c = await round(data, 60, 1000);
    const begun = c.split("\n").slice(0, 2).join("\n");
    expect((await judge(data, a + b + c)).exitCode).toBe(0);
    for (const log of [a + b, a + c, a + b + begun, begun]) {
      expect((await judge(data, log)).lines()).toEqual([expect.stringContaining("NO VERDICT")]);
    }
    expect((await judge(data, b + c)).lines().at(-1)).toMatch(/2 rounds.*earlier rounds .* NOT checked/);
  });

  it("gives no verdict if a log file lacks even a short end, and names that gap of a pipe", async () => {
    const read = (): string => readFileSync(`${dir}.log`, "utf8");
    const writer = new RunningCommand([...words("write", `${dir}.log`), "--data", data]);
    await until("the log grows", () => existsSync(`${dir}.log`) && read().split("\n").length > 20);
    await writer.end("SIGKILL");
    const later = await round(data);
    expect((await judge(data, read() + later)).fields()).toMatchObject({ passed: true, shortRounds: 0 });
    // With such late times, only the count of writes shows the gap.
    const short =
      read()
        .split("\n")
        .slice(0, -7)
        .join("\n")
        .replaceAll(/"ms":[\d.]+\}$/gm, '"ms":1e9}') + later;
    expect((await judge(data, short)).lines()).toEqual([expect.stringMatching(/NO VERDICT.* writes of round 1/)]);
    expect((await judge(data, short.replace(/,"ahead":\d+/, ""))).lines()[0]).toContain("acknowledgements of 1 round");
  });
});

describe("the power-cut test", () => {
  it("says whether the machine has restarted, and blames no other disk that has the same name", async () => {
    const log = await round("blocks");
    expect((await check(log)).stdout).toMatch(/PASSED.*a power cut was NOT TESTED/);
    expect((await check(log.replace('"boot":"', '"boot":"earlier'))).stdout).toMatch(/PASSED.*restarted after 1 of 1/);
    rmSync(dir, { recursive: true });
    const elsewhere = log.replace('"identity":"', '"identity":"other');
    expect(await check(elsewhere)).toMatchObject({ code: 1, stdout: expect.stringContaining("another disk") });
    expect((await judge("blocks", elsewhere + (await round("blocks")))).exitCode).toBe(1);
  });

  it("finds a single lost key that a later round has overwritten", async () => {
    const first = await round("records", 100);
    const store = await openStore({ path: dir, size, name: "bench" });
    for (const { plan } of roundsOf(first)) {
      const keys = Array.from({ length: 200 }, (_, serial) => keyOf(plan, serial));
      const serialOf = (key: string): number => Buffer.from(store.records(key)[0]?.header ?? []).readDoubleLE();
      await store.delete(keys.reduce((a, b) => (serialOf(a) < serialOf(b) ? a : b)));
    }
    await store.close();
    expect(await judge("records", first + (await round("records", 200)))).toMatchObject({ exitCode: 3, rounds: 1 });
  });

  it("gives no verdict for an empty log, or for one that went through the power cut on the tested disk", async () => {
    await runCommand([...words("write", `${dir}.log`), "--seconds", "1"]);
    const restarted = readFileSync(`${dir}.log`, "utf8").replaceAll('"boot":"', '"boot":"earlier');
    expect(await check(restarted)).toMatchObject({ code: 1, stdout: expect.stringContaining("on another machine") });
    expect(await check("")).toMatchObject({ code: 2 });
  });

  it("writes neither blocks nor its log into files with other data", async () => {
    mkdirSync(dir);
    const file = join(dir, "blocks.dat");
    writeFileSync(file, "mine");
    for (const state of ["-", file]) {
      expect(await runCommand([...words("write", state), "--data", "blocks"])).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("holds other data"),
      });
    }
    expect(readFileSync(file, "utf8")).toBe("mine");
  });

  it("keeps its log over the network, and stops when the listener is gone", async () => {
    const listener = new RunningCommand(["bench", "disk", "listen", "127.0.0.1:0", "--state", `${dir}.log`, "--json"]);
    const url = String((await listener.event("listening")).url);
    const write = async (number: number): Promise<RunningCommand> => {
      const writer = new RunningCommand(words("write", url));
      await until("the log grows", () => (roundsOf(readFileSync(`${dir}.log`, "utf8"))[number]?.times.length ?? 0) > 9);
      return writer;
    };
    const first = await write(0);
    expect(await runCommand(words("check", url))).toMatchObject({ code: 3, stderr: expect.stringContaining("in use") });
    await first.end("SIGKILL");
    expect(await runCommand(words("check", url))).toMatchObject({ code: 0, stdout: expect.stringContaining("PASSED") });
    const second = await write(1);
    await listener.end("SIGKILL");
    expect(await second.ended).toMatchObject({ code: 1, stderr: expect.stringContaining("must run there") });
    expect(await judge("blocks", readFileSync(`${dir}.log`, "utf8"))).toMatchObject({ exitCode: 0, rounds: 2 });
  });
});
