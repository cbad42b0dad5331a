// Unmodified BullMQ while one server after the other is killed and restarted: on plogdb, and on Redis with Sentinel.
// Exit code 1: plogdb has lost a job, or a run did not end. --help explains the columns.
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { namesFrom } from "../scripts/options.mjs";
import { until } from "../test/support/processes.mjs";
import { hasRedis } from "../test/support/redis-server.mjs";
import { withHome } from "./lib/home.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { startPlogdb } from "./lib/clusters/plogdb-system.mjs";
import { startSentinels } from "./lib/clusters/sentinel-system.mjs";
import { longestGap, printTable } from "./lib/table.mjs";

const KILLS = 3;
const PRODUCERS = 24;
const PATIENCE_MS = 120_000;
const RECONNECT_MS = 100;
/** The jobs of a worker whose server is dead return to the queue within seconds, however often that happens. */
const WORKER = {
  concurrency: 16,
  lockDuration: 5000,
  stalledInterval: 2000,
  maxStalledCount: 100,
  runRetryDelay: RECONNECT_MS,
};

async function startNodes(home, command) {
  const { ports, kill, restart, statusOf } = await startPlogdb(home, { size: "512MiB", command });
  const isWhole = async () =>
    (await Promise.all(ports.map((_, at) => statusOf(at)))).every(
      (status) => status?.state === "serving" && status.mode === "voter",
    );
  return { connections: ports.map((port) => ({ host: "127.0.0.1", port })), kill, restart, isWhole };
}

const SYSTEMS = { plogdb: startNodes, redis: startSentinels };

const options = readBenchOptions("bench:queue", "Lost jobs and pauses of BullMQ while servers are killed.", {
  systems: [Object.keys(SYSTEMS), namesFrom(Object.keys(SYSTEMS))],
  jobs: 10_000,
  rate: 250,
  "down-seconds": 3,
  dir: tmpdir(),
  against: "",
});

/** A producer's connection and a worker for each server. */
class Clients {
  addedAtMs = [];
  completedAtMs = [];
  /** How often each job has run, by its number. */
  runs = new Uint32Array(options.jobs);
  #queues;
  #workers;

  constructor(connections) {
    const all = connections.map((one) => ({ ...one, retryStrategy: () => RECONNECT_MS }));
    const failingFast = { enableOfflineQueue: false, maxRetriesPerRequest: 0 };
    this.#queues = all.map((one) => new Queue("jobs", { connection: { ...one, ...failingFast } }));
    this.#workers = all.map(
      (connection) => new Worker("jobs", async ({ data }) => ++this.runs[data.number], { ...WORKER, connection }),
    );
    for (const worker of this.#workers) worker.on("completed", () => this.completedAtMs.push(performance.now()));
    // Lost connections are the subject of the run.
    for (const one of [...this.#queues, ...this.#workers]) one.on("error", () => undefined);
  }

  ready() {
    return Promise.all([...this.#queues, ...this.#workers].map((one) => one.waitUntilReady()));
  }

  /** Adds the jobs with these numbers at the given rate. */
  async produce(from, to) {
    const beganMs = performance.now();
    let next = from;
    const producer = async () => {
      while (next < to) {
        const number = next++;
        await sleep(Math.max(0, beganMs + (1000 * (number - from)) / options.rate - performance.now()));
        await this.#add(number);
      }
    };
    await Promise.all(Array.from({ length: PRODUCERS }, producer));
  }

  /** After a failure, it uses the next connection. The job's id makes that safe. */
  async #add(number) {
    const untilMs = performance.now() + PATIENCE_MS;
    for (let turn = number; ; turn++) {
      try {
        await this.#queues[turn % this.#queues.length].add("job", { number }, { jobId: `job-${number}` });
        this.addedAtMs.push(performance.now());
        return;
      } catch (error) {
        if (performance.now() > untilMs) throw error;
        if (turn > number) await sleep(10);
      }
    }
  }

  /** Waits until no job is left, and returns the number of completed ones. A connection that is not back yet cannot be closed. */
  async drain() {
    const isEmpty = async (queue) => (await queue.getJobCountByTypes("waiting", "active").catch(() => 1)) === 0;
    await until(
      "each connection finds the queue empty",
      async () => (await Promise.all(this.#queues.map(isEmpty))).every(Boolean),
      PATIENCE_MS,
    );
    return this.#queues[0].getCompletedCount();
  }

  close() {
    return Promise.all([...this.#workers, ...this.#queues].map((one) => one.close()));
  }
}

async function measure(system) {
  const clients = new Clients(system.connections);
  await clients.ready();
  const rounds = [];
  for (let round = 0; round < KILLS; round++) {
    const [from, to] = [round, round + 1].map((part) => Math.round((options.jobs * part) / KILLS));
    const outage = async () => {
      await until(
        "a quarter of the round's jobs is added",
        () => clients.addedAtMs.length >= from + (to - from) / 4,
        PATIENCE_MS,
      );
      const atMs = performance.now();
      await system.kill(round);
      await sleep(options.downSeconds * 1000);
      await system.restart(round);
      return atMs;
    };
    await until("all servers are back", system.isWhole, PATIENCE_MS);
    const [killedAtMs] = await Promise.all([outage(), clients.produce(from, to)]);
    rounds.push([killedAtMs, clients.addedAtMs.at(-1)]);
    console.error(
      `after kill ${round + 1}: ${to} jobs added, ${clients.completedAtMs.length} completed, at ${Math.round(process.uptime())} s`,
    );
  }
  await until("all servers are back", system.isWhole, PATIENCE_MS);
  const completed = await clients.drain();
  await clients.close();
  const pauseOf = (times) => Math.max(...rounds.map((round) => longestGap(times, ...round)));
  return {
    added: clients.addedAtMs.length,
    completed,
    lost: clients.runs.filter((runs) => runs === 0).length,
    ranAgain: clients.runs.filter((runs) => runs > 1).length,
    addPauseMs: pauseOf(clients.addedAtMs),
    workPauseMs: pauseOf(clients.completedAtMs),
  };
}

if (options.systems.includes("redis") && !hasRedis) {
  console.error("bench:queue: redis-server is not installed (Debian: redis-server); --systems plogdb leaves it out");
  process.exit(3);
}
const rows = [];
const starts = options.systems.map((system) => [system, SYSTEMS[system]]);
if (options.against !== "")
  starts.push(["other", (home) => startNodes(home, resolve(options.against, "dist/cli/main.js"))]);
for (const [system, start] of starts) {
  rows.push({ system, ...(await withHome(options.dir, async (home) => measure(await start(home)))) });
  console.error(JSON.stringify(rows.at(-1)));
}
if (!options.json) printTable([Object.keys(rows[0]), ...rows.map(Object.values)]);
console.log(JSON.stringify({ rows }));
process.exitCode = rows.some((row) => row.system === "plogdb" && (row.lost > 0 || row.completed !== row.added)) ? 1 : 0;
