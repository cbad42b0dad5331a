// Runs before each file of tests, and keeps the watchdog of its process informed.
import { relative } from "node:path";
import { beforeEach, expect } from "vitest";
import { startWatchdog } from "./watchdog.mjs";

const LOADING_MS = 600_000;

// The files of a process share one thread.
const shared = globalThis as { watchTest?: ReturnType<typeof startWatchdog> };
const watch = (shared.watchTest ??= startWatchdog());
const file = relative(".", expect.getState().testPath ?? "");

watch(file, LOADING_MS);
beforeEach(({ task }) => {
  watch(`${file} > ${task.name}`, task.timeout);
});
