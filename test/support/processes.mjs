// @ts-check
// Server processes of tests, benchmarks and scripts: free ports, start, output, signals and CPU time. Only processes
// that this module has started are ever ended.
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { endWithUs } from "./reaper.mjs";

export { pause };

// The ports are below the range of outgoing connections. So the kernel does not assign them between the check and their
// use, or while a node is down. Each test worker has its own part of them.
const [FIRST_PORT = 0, LAST_PORT = 0] = (process.env["PLOGDB_TEST_PORTS"] ?? "10000-29999").split("-").map(Number);
const WORKERS = 4;
const PORTS_PER_WORKER = Math.floor((LAST_PORT - FIRST_PORT + 1) / WORKERS);
/** `fetch` and browsers refuse to connect to it. */
const BLOCKED_PORT = 10080;
const ATTEMPTS = 200;
/** Many conditions cost a server work, so the pause between polls grows with the wait. */
const POLL_MS = { least: 20, most: 100 };
/** Time limit for conditions that never become true. It is long, because machines can be busy. */
const TIMEOUT_MS = 100_000;
/** Of each stream, the end is kept. */
const MAX_OUTPUT = 16 * 2 ** 20;
/** On all architectures, /proc states CPU time in hundredths of a second. */
const TICKS_PER_SECOND = 100;

const firstPort = FIRST_PORT + (Number(process.env["VITEST_POOL_ID"] ?? 0) % WORKERS) * PORTS_PER_WORKER;
let next = Math.floor(Math.random() * PORTS_PER_WORKER); // makes a collision with another run on this machine unlikely

/**
 * @param {number} port
 * @returns {Promise<boolean>}
 */
function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/**
 * `count` consecutive free ports, at most PORTS_PER_WORKER. A port is returned again only after all others of the range.
 * @param {number} count
 */
export async function freePorts(count) {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    if (next + count > PORTS_PER_WORKER) next = 0;
    const ports = Array.from({ length: count }, (_, i) => firstPort + next + i);
    next += count;
    if (!ports.includes(BLOCKED_PORT) && (await Promise.all(ports.map(isFree))).every(Boolean)) return ports;
  }
  throw new Error("no free ports");
}

export async function freePort() {
  const [port = 0] = await freePorts(1);
  return port;
}

/**
 * Polls until `ready` returns true. After `timeoutMs` it throws, with the text of `describe`.
 * @param {string} what
 * @param {() => boolean | Promise<boolean>} ready
 * @param {() => string} describe
 */
export async function until(what, ready, timeoutMs = TIMEOUT_MS, describe = () => "") {
  const sinceMs = performance.now();
  while (!(await ready())) {
    const waitedMs = performance.now() - sinceMs;
    if (waitedMs > timeoutMs) throw new Error(`${what}: not within ${timeoutMs} ms\n${describe()}`);
    await pause(Math.min(POLL_MS.most, POLL_MS.least + waitedMs / 10));
  }
}

/** @type {Set<ServerProcess>} */
const running = new Set();

/** Kills all running processes that this module has started. */
export async function killAll() {
  await Promise.all([...running].map((one) => one.end("SIGKILL")));
}

/** @param {number} pid */
export function cpuSecondsOf(pid) {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

export class ServerProcess {
  child;
  stdout = "";
  stderr = "";
  running = true;
  /** @type {number | null} */
  exitCode = null;
  /** Resolves with the exit code after the last output. @type {Promise<number | null>} */
  exited;

  /**
   * The process does not get variables that configure plogdb or come from npm.
   * @param {string} command
   * @param {readonly string[]} args
   * @param {string} cwd
   */
  constructor(command, args, cwd) {
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^(PLOGDB_(?!TEST_LAZY)|npm_)/.test(name)),
    );
    this.child = endWithUs(spawn(command, args, { cwd, env, stdio: ["ignore", "pipe", "pipe"] }));
    running.add(this);
    this.child.stdout.on("data", (chunk) => {
      this.stdout = (this.stdout + chunk).slice(-MAX_OUTPUT);
    });
    this.child.stderr.on("data", (chunk) => {
      this.stderr = (this.stderr + chunk).slice(-MAX_OUTPUT);
    });
    this.exited = new Promise((resolve) => {
      const end = (/** @type {number | null} */ code) => {
        running.delete(this);
        this.running = false;
        this.exitCode = code;
        resolve(code);
      };
      this.child.once("close", end); // after the last output, unlike "exit"
      this.child.once("error", (error) => {
        this.stderr += error.message;
        end(null);
      });
    });
  }

  get pid() {
    return this.child.pid ?? -1;
  }

  /**
   * Sends the signal and waits until the process has ended.
   * @param {NodeJS.Signals} signal
   */
  async end(signal) {
    if (this.running) this.child.kill(signal);
    return this.exited;
  }

  /** CPU time of all threads, user and system. */
  cpuSeconds() {
    return cpuSecondsOf(this.pid);
  }

  /**
   * Memory in MiB: at present, or the most so far. 0 after the process has ended.
   * @param {"VmRSS" | "VmHWM"} field
   */
  memoryMib(field = "VmRSS") {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return 0;
    const status = readFileSync(`/proc/${this.pid}/status`, "latin1");
    return Math.round(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1] ?? 0) / 1024);
  }
}
