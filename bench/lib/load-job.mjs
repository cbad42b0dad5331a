// @ts-check
// Runs one load generator of this directory in its own process. The process gets its job as a message, and answers with
// "measuring" and "measured" when the measured time begins and ends.
import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { endWithUs } from "../../test/support/reaper.mjs";

/**
 * Resolves with the job's result. `onEvent` is called when the measured time begins ("measuring") and ends ("measured").
 * @template T
 * @param {string} file
 * @param {object} job
 * @param {(event: string) => void} onEvent
 * @returns {Promise<T>}
 */
export function runJob(file, job, onEvent = () => undefined) {
  return new Promise((resolve, reject) => {
    const child = fork(fileURLToPath(new URL(file, import.meta.url)), { execArgv: [] });
    endWithUs(child);
    child.on("error", reject);
    child.on("exit", (code) => reject(new Error(`the load process ended with ${code}`)));
    child.on("message", (/** @type {{ event: string, result: T, message: string }} */ message) => {
      if (message.event === "done") resolve(message.result);
      else if (message.event === "failed") reject(new Error(message.message));
      else onEvent(message.event);
    });
    child.send(job);
  });
}

/**
 * In the process of a load generator: runs its job, and sends the result.
 * @param {(job: any) => Promise<unknown>} run
 */
export function serveJob(run) {
  process.once("message", async (job) => {
    try {
      process.send?.({ event: "done", result: await run(job) });
      process.disconnect?.();
    } catch (error) {
      process.send?.({ event: "failed", message: error instanceof Error ? error.message : String(error) });
      process.exit(1);
    }
  });
}

const FILL_CLIENTS = 64;

/**
 * Writes each key once.
 * @param {{ protocol: string, ports: readonly number[], ca?: string | null }} system
 * @param {number} keys
 * @param {number} valueBytes
 */
export function fillSystem({ protocol, ports, ca }, keys, valueBytes) {
  // At most 4 MiB at once, because a new cluster on a busy machine would miss its deadlines with more.
  const clients = Math.min(FILL_CLIENTS, Math.ceil((4 << 20) / valueBytes));
  return runJob("load.mjs", { protocol, ports, ca, clients, keys, valueBytes, fill: true });
}

/**
 * Runs load.mjs against a system. Adds the processor time of its servers and the growth of their counters to the result.
 * @param {any} system
 * @param {object} job
 */
export async function measureLoad(system, job, file = "load.mjs") {
  /** @type {{ cpu: number, counters: Promise<Record<string, number>> }[]} */
  const samples = [];
  const { protocol, ports, ca, shares } = system;
  /** @type {object} */
  const load = await runJob(file, { protocol, ports, ca, shares, ...job }, () => {
    let cpu = 0;
    for (const server of system.processes) cpu += server.cpuSeconds();
    samples.push({ cpu, counters: system.counters() });
  });
  const [before, after] = samples;
  if (before === undefined || after === undefined)
    throw new Error("all clients failed before the end of the measurement");
  const [first, last] = await Promise.all([before.counters, after.counters]);
  const counters = Object.fromEntries(Object.entries(last).map(([name, count]) => [name, count - (first[name] ?? 0)]));
  return { ...load, cpuSeconds: after.cpu - before.cpu, counters };
}
