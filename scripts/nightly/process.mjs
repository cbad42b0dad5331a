// Runs one command of the nightly run, with its output in a file. No process or temporary file outlives it.
// @ts-check
import { spawn } from "node:child_process";
import { appendFileSync, chmodSync, closeSync, mkdtempSync, openSync, readFileSync, rmSync, statSync } from "node:fs";
import { cpus, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { killTree } from "../../test/support/watchdog.mjs";
import { root } from "../steps.mjs";
import { endWithUs } from "../../test/support/reaper.mjs";

/**
 * `wasEnded`: by its limit, or by the signal.
 * @typedef {{ code: number | null, wasEnded: boolean, output: string }} Exit
 */

/**
 * @param {readonly string[]} argv the word "$TMPDIR" stands for its temporary directory
 * @param {{ log: string, limitSeconds: number, signal?: AbortSignal }} options the output is appended to `log`
 * @returns {Promise<Exit>}
 */
export async function runLimited([program = "", ...words], { log, limitSeconds, signal }) {
  const temporary = mkdtempSync(join(tmpdir(), "nightly-"));
  chmodSync(temporary, 0o1777); // some tests change their user
  appendFileSync(log, `$ ${[program, ...words].join(" ")}\n`);
  const from = statSync(log).size;
  const file = openSync(log, "a");
  const env = { ...process.env, TMPDIR: temporary };
  const args = words.map((word) => (word === "$TMPDIR" ? temporary : word));
  const child = spawn(program, args, { cwd: root, env, detached: true, stdio: ["ignore", file, file] });
  endWithUs(child, "group");
  closeSync(file);
  let wasEnded = false;
  const end = () => {
    wasEnded = true;
    if (child.pid !== undefined) killTree(child.pid);
  };
  const timer = setTimeout(end, limitSeconds * 1000);
  if (signal?.aborted) end();
  signal?.addEventListener("abort", end);
  child.on("error", (error) => appendFileSync(log, `${error.message}\n`));
  /** @type {number | null} */
  const code = await new Promise((resolve) => child.on("close", resolve));
  clearTimeout(timer);
  signal?.removeEventListener("abort", end);
  if (child.pid !== undefined) killGroup(child.pid);
  rmSync(temporary, { recursive: true, force: true, maxRetries: 5 });
  return { code, wasEnded, output: readFileSync(log).toString("utf8", from) };
}

/** True if other programs take a quarter of the processors. Call it between two commands. */
export async function isMachineBusy() {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length;
  const [before, since] = [idleMs(), performance.now()];
  await sleep(300);
  return idleMs() - before < 0.75 * (performance.now() - since);
}

/**
 * Finds the processes whose parent has ended.
 * @param {number} leader
 */
function killGroup(leader) {
  try {
    process.kill(-leader, "SIGKILL");
  } catch {
    // none is left
  }
}
