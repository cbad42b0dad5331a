// @ts-check
// One running client of the matrix, and what it has reported.
import { createInterface } from "node:readline";
import { ServerProcess } from "../../support/processes.mjs";
import { PROGRAMS } from "./clients.mjs";

export class Application {
  client;
  version = "";
  /** The numbers of the requests. @type {number[]} */
  acknowledged = [];
  /** @type {Map<number, string>} */
  errors = new Map();
  /** How often each job has run. @type {Map<number, number>} */
  runs = new Map();
  /** Those that have ended without an error. @type {{ keys: number, masters: number }[]} */
  scans = [];
  /** The longest time between two successes. */
  pauseMs = 0;
  #successMs = 0;
  #prefix;
  /** These must not end. */
  #processes;
  /** @type {ServerProcess | undefined} */
  #worker;
  #isOver = false;
  /** How often the busy worker has ended. Celery and RQ do so after a write in doubt, and rely on a supervisor. */
  workerEnds = 0;

  /**
   * @param {import("./clients.mjs").Client} client
   * @param {string} master
   * @param {string} prefix
   * @param {readonly string[]} sentinels
   */
  constructor(client, master, prefix, sentinels) {
    this.client = client;
    this.#prefix = prefix;
    const start = (/** @type {readonly string[]} */ [command = "", ...words], queue = prefix) => {
      const started = new ServerProcess(command, [...words, master, queue, ...sentinels], PROGRAMS);
      if (started.child.stdout) createInterface(started.child.stdout).on("line", (line) => this.#onLine(line));
      return started;
    };
    const { command, worker, canIdle } = client;
    this.#processes = [start(command), ...(worker && canIdle === true ? [start(worker, `${prefix}idle`)] : [])];
    if (worker) void this.#supervise(() => start(worker));
  }

  /** @param {() => ServerProcess} start */
  async #supervise(start) {
    for (; !this.#isOver; this.workerEnds++) {
      const worker = (this.#worker = start());
      await worker.exited;
      if (!this.#isOver) console.error(`a worker of ${this.client.name} has ended: ${worker.stderr.slice(-3000)}`);
    }
  }

  /** @param {string} line */
  #onLine(line) {
    const [kind, word = "", ...rest] = line.split(" ");
    const n = Number(word);
    if (kind === "version") this.version = word;
    else if (kind === "ok") this.acknowledged.push(n);
    else if (kind === "failed") this.errors.set(n, rest.join(" "));
    else if (kind === "scanned") this.scans.push({ keys: n, masters: Number(rest[0]) });
    else if (kind === "ran") this.runs.set(n, (this.runs.get(n) ?? 0) + 1);
    if (kind !== (this.client.worker ? "ran" : "ok")) return;
    if (this.#successMs > 0) this.pauseMs = Math.max(this.pauseMs, performance.now() - this.#successMs);
    this.#successMs = performance.now();
  }

  beginCounting() {
    this.acknowledged = this.acknowledged.slice(-1);
    this.errors.clear();
    this.scans = [];
    this.pauseMs = this.workerEnds = 0;
  }

  /** The number of the latest request that has succeeded. */
  get progress() {
    return Math.max(-1, ...(this.client.worker ? this.runs.keys() : this.acknowledged));
  }

  /** The last words of a process that has ended by itself. */
  get death() {
    const dead = this.#processes.find(({ running }) => !running);
    return dead && (dead.stdout.slice(-200) + dead.stderr).slice(-1000);
  }

  /**
   * @param {readonly number[]} acknowledged
   * @param {import("../../support/cluster.mjs").ClusterNode} node
   */
  async count(acknowledged, node) {
    const all = [...acknowledged, ...this.errors.keys()];
    const counts = this.client.worker
      ? all.map((n) => this.runs.get(n) ?? 0)
      : [await node.insist(["MGET", ...all.map((n) => this.#prefix + n)])].flat().map(Number);
    const lost = counts.slice(0, acknowledged.length).filter((count) => count === 0).length;
    return {
      requests: all.length,
      lost,
      doubled: counts.filter((count) => count > 1).length,
      failed: this.errors.size,
      workerEnds: this.workerEnds,
    };
  }

  async end() {
    this.#isOver = true;
    await this.#worker?.end("SIGKILL");
    await Promise.all(this.#processes.map((one) => one.end("SIGKILL")));
  }
}
