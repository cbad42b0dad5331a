// Measures how long clients wait while machines are added and removed. Unmodified Redis clients send at a fixed rate, whatever
// the answers are, and each wait counts from the moment at which the operation was due.
//
// npm run bench:moves -- [--nodes 3,6,3] [--rate 400] [--keys 20000] [--seconds 10] [--slow-clock 1] [--json]
//
// --help explains the columns.
import { appendFileSync } from "node:fs";
import { cpus, tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { wholeNumber } from "../../scripts/options.mjs";
import { Cluster } from "../../test/support/cluster.mjs";
import { startSpare } from "../../test/support/spare.mjs";
import { withHome } from "../lib/home.mjs";
import { fillSystem } from "../lib/load-job.mjs";
import { liveKey } from "../lib/live-key.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { connectRedisClients } from "../lib/redis-clients.mjs";
import { resize } from "./resize.mjs";
import { useSlowClock } from "../lib/slow-clock.mjs";
import { printResult, quantile } from "../lib/table.mjs";

const VALUE_BYTES = 120;
const WARMUP_MS = 3000;
const LONG_MS = 50;

const { nodes, rate, keys, seconds, runs, size, dir, slowClock, json } = readBenchOptions(
  "bench:moves",
  "How long clients wait while machines are added and removed.",
  {
    nodes: [[3, 6, 3], (text) => text.split(",").map(wholeNumber())],
    "slow-clock": [1, wholeNumber()],
    rate: 400,
    keys: 20_000,
    seconds: 10,
    runs: 1,
    size: "128MiB",
    dir: tmpdir(),
  },
);
useSlowClock(slowClock);

/** Sends operations at a fixed rate through all clients in turn. */
class Load {
  #clients;
  #timer;
  #sent = 0;
  #beganMs = performance.now();
  #lastMs = this.#beganMs;
  #phase = newPhase();

  constructor(clients) {
    this.#clients = clients;
    this.#timer = setInterval(() => this.#sendDue(), 1);
  }

  #sendDue() {
    const nowMs = performance.now();
    this.#phase.ownStallMs = Math.max(this.#phase.ownStallMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    for (; this.#dueMs() <= nowMs; this.#sent++) void this.#send(this.#dueMs(), this.#phase);
  }

  #dueMs() {
    return this.#beganMs + (this.#sent * 1000) / rate;
  }

  async #send(dueMs, phase) {
    const client = this.#clients[this.#sent % this.#clients.length];
    const number = Math.floor(Math.random() * keys);
    const operation = Math.floor(Math.random() * 3);
    try {
      if (operation === 0) await client.get(liveKey(number));
      else if (operation === 1) await client.set(liveKey(number), "v".repeat(VALUE_BYTES));
      else await client.incr(`count:${number}`);
    } catch (error) {
      phase.errors.push(`${client.name}: ${error}`);
    }
    phase.waits.push(performance.now() - dueMs);
  }

  /** Begins another phase. Returns the figures of the last one. */
  next() {
    const { waits, errors, ownStallMs, times } = this.#phase;
    this.#phase = newPhase();
    const sorted = Float64Array.from(waits).sort();
    const ms = (value) => Number(value.toFixed(1));
    for (const error of errors.slice(0, 3)) console.error(`bench:moves: ${error}`);
    return {
      operations: waits.length - errors.length,
      errors: errors.length,
      p50Ms: ms(quantile(sorted, 0.5)),
      p99Ms: ms(quantile(sorted, 0.99)),
      longestMs: ms(sorted.at(-1) ?? 0),
      over50Ms: sorted.filter((wait) => wait > LONG_MS).length,
      ownStallMs: ms(ownStallMs),
      busy: busyShare(times, this.#phase.times),
    };
  }

  end() {
    clearInterval(this.#timer);
    for (const { close } of this.#clients) close();
  }
}

function newPhase() {
  return { waits: [], errors: [], ownStallMs: 0, times: processorTimes() };
}

function processorTimes() {
  const sum = (name) => cpus().reduce((total, { times }) => total + times[name], 0);
  return {
    ms: performance.now() * slowClock * cpus().length,
    busyMs: sum("user") + sum("nice") + sum("sys") + sum("irq"),
  };
}

/** The share of the machine's processors that was in use between two readings. */
function busyShare(before, after) {
  return Number(((after.busyMs - before.busyMs) / (after.ms - before.ms)).toFixed(2));
}

/** Starts the nodes that will be added. They have no keys until then. */
async function startSpares(cluster, storage) {
  const peers = [];
  for (let i = cluster.nodes.length; i < Math.max(...nodes); i++) {
    const { plan } = await startSpare(cluster, `n${i + 1}`, "abc"[i % 3], storage);
    peers.push(`127.0.0.1:${plan.peerPort}`);
  }
  // A single node may grow only if its file says where the others are.
  if (cluster.nodes.length === 1) appendFileSync(cluster.node(0).plan.configFile, `\njoin: [${peers.join(", ")}]\n`);
}

async function once(home, report) {
  const storage = `{ size: ${size}, durability: flush }`;
  const cluster = await Cluster.start({ nodes: nodes[0], parent: home, storage, extra: "logLevel: warn" });
  const ports = cluster.nodes.map(({ plan }) => plan.clientPort);
  await fillSystem({ protocol: "resp", ports }, keys, VALUE_BYTES);
  await startSpares(cluster, storage);
  const load = new Load(await connectRedisClients(ports));
  const phase = async (name, body) => {
    load.next();
    const beganMs = performance.now();
    await body();
    report({ phase: name, seconds: Number(((performance.now() - beganMs) / 1000).toFixed(1)), ...load.next() });
  };
  await sleep(WARMUP_MS);
  for (const [i, count] of nodes.entries()) {
    const before = nodes[i - 1] ?? count;
    const ids = Array.from({ length: Math.abs(count - before) }, (_, n) => `n${Math.min(count, before) + n + 1}`);
    if (ids.length > 0)
      await phase(`${before} to ${count}`, () => resize(cluster, count > before ? "add" : "remove", ids));
    await phase(count === 1 ? "1 node" : `${count} nodes`, () => sleep(seconds * 1000));
  }
  load.end();
}

let isFirst = true;
for (let run = 0; run < runs; run++) {
  await withHome(dir, (home) =>
    once(home, (row) => {
      printResult(row, isFirst, json);
      isFirst = false;
    }),
  );
}
process.exit(0);
