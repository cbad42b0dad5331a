// Goal: the log of a running node of `cluster up` has a bound. Method: the test appends as a node does.
import { readFileSync, statSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { NodeLog } from "../../src/cli/local/node-log.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const BOUND = 16 * 2 ** 20;

it("rotates while the node runs, and keeps one older file", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const file = join(temporaryDirectory(), "plogdb.log");
  writeFileSync(file, "of the last start\n", { mode: 0o600 });
  const log = new NodeLog(file);
  for (const letter of ["a", "b"]) {
    writeSync(log.descriptor, Buffer.alloc(BOUND + 1, letter));
    const before = readFileSync(file);
    vi.advanceTimersByTime(1000);
    expect(readFileSync(`${file}.1`).equals(before)).toBe(true);
    expect([statSync(file).size, statSync(`${file}.1`).mode & 0o777]).toEqual([0, 0o600]);
  }
  writeSync(log.descriptor, "later\n");
  vi.advanceTimersByTime(1000);
  expect([readFileSync(file, "utf8"), log.close()]).toEqual(["later\n", "later\n"]);
});

it("ends with the lines of this start only", () => {
  const file = join(temporaryDirectory(), "plogdb.log");
  writeFileSync(file, "of the last start\n");
  const log = new NodeLog(file);
  writeSync(log.descriptor, "of this one\n");
  expect(log.close()).toBe("of this one\n");
});
