// Runs before each file of tests. Keeps the watchdog of its process informed, and cleans up after the file.
import { relative } from "node:path";
import { afterAll, beforeEach, expect } from "vitest";
import { endFile } from "../end-of-file.ts";
import { killAll } from "../processes.mjs";
import { startWatchdog } from "../watchdog.mjs";

const LOADING_MS = 600_000;

// The files of a process share one thread.
const shared = globalThis as { watchTest?: ReturnType<typeof startWatchdog> };
const watch = (shared.watchTest ??= startWatchdog());
const file = relative(".", expect.getState().testPath ?? "");

watch(file, LOADING_MS);
afterAll(endFile);
afterAll(killAll); // the processes of a test that has timed out
beforeEach(({ task }) => {
  watch(`${file} > ${task.name}`, task.timeout);
});
