/**
 * Goal: in steady state, writes cause no changes of file system metadata (D1). No file is opened, created, resized,
 * renamed or removed, and no directory is flushed. Only the mark of D47 is, by a thread that writes nothing. Method: strace
 * records the system calls of a process that puts, between two words that it writes to stderr. Without strace the tests are
 * skipped, and their name says so.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import "../support/built.mjs";
import { directoryOfFile } from "../support/temporary-directory.ts";

const CHILD = fileURLToPath(new URL("addon-child.mjs", import.meta.url));
const PUTS = 400;
const METADATA =
  "open,openat,openat2,creat,unlink,unlinkat,rename,renameat,renameat2,link,linkat,symlink,symlinkat,mkdir,mkdirat," +
  "truncate,ftruncate,fallocate,fsync,sync,syncfs,sync_file_range";
const DATA = "pwrite64,pwritev,pwritev2,fdatasync,write";

/** Some containers forbid tracing although strace is installed. */
const traces = spawnSync("strace", ["-f", "-o", "/dev/null", "true"]).status === 0;
const note = traces ? "" : " (skipped: strace is missing or not permitted)";

const directory = directoryOfFile();

/** The system calls between the two words, each with its line of the trace. */
function traceSteadyPuts(): readonly { readonly thread: string; readonly name: string; readonly line: string }[] {
  const log = join(directory, "trace");
  const tracer = ["-f", "-y", "-qq", "-s", "100", "-o", log, "-e", "signal=none", "-e", `trace=${METADATA},${DATA}`];
  const ended = spawnSync("strace", [...tracer, process.execPath, CHILD, "steady puts", join(directory, "data")]);
  expect(ended.stderr.toString()).toBe("steady begins\nsteady ends\n");
  expect(ended.status).toBe(0);
  const lines = readFileSync(log, "utf8").split("\n");
  const begin = lines.findIndex((line) => line.includes('"steady begins'));
  const end = lines.findIndex((line) => line.includes('"steady ends'));
  expect(begin).toBeGreaterThan(0);
  expect(end).toBeGreaterThan(begin);
  return lines.slice(begin + 1, end).flatMap((line) => {
    const [, thread, name] = /^(\d+)\s+(\w+)\(/.exec(line) ?? [];
    if (line.includes('"/sys/devices/system/cpu/')) return []; // V8 reads this when its threads first meet at a lock
    return thread === undefined || name === undefined ? [] : [{ thread, name, line }];
  });
}

describe.skipIf(!traces)(`system calls of the write path${note}`, () => {
  it("are only writes and flushes, about one of each per put", () => {
    const calls = traceSteadyPuts();
    const metadata = METADATA.split(",");
    const writers = new Set(calls.filter((call) => !metadata.includes(call.name)).map((call) => call.thread));
    const changes = calls.filter(
      ({ thread, line }) => writers.has(thread) || !/ (renameat2?|fsync)\(\d+<[^>]*\.mark>/.test(line),
    );
    expect(changes.filter((call) => metadata.includes(call.name)).map((call) => call.line)).toEqual([]);
    const count = (names: readonly string[]): number => calls.filter((call) => names.includes(call.name)).length;
    const writes = count(["pwrite64", "pwritev", "pwritev2"]);
    const flushes = count(["fdatasync"]);
    console.log(`per put: ${(writes / PUTS).toFixed(3)} pwrite64, ${(flushes / PUTS).toFixed(3)} fdatasync`);
    // One write per put, and sometimes a run that seals an extent.
    expect(writes).toBeGreaterThanOrEqual(PUTS);
    expect(writes).toBeLessThan(PUTS * 1.1);
    expect(flushes).toBeGreaterThanOrEqual(PUTS);
    expect(flushes).toBeLessThan(PUTS * 1.1);
  });
});

it.skipIf(!traces)(`a new store flushes the directory above each one that it creates${note}`, () => {
  const log = join(directory, "flushes");
  const tracer = ["-f", "-y", "-o", log, "-e", "trace=fsync"];
  const program = `require("plogdb/storage").openStore({ path: process.argv[1], size: "8MiB" }).then((store) => store.close())`;
  spawnSync("strace", [...tracer, process.execPath, "-e", program, join(directory, "a", "b")]);
  for (const flushed of ["", "/a", "/a/b"]) expect(readFileSync(log, "utf8")).toContain(`${directory}${flushed}>`);
});
