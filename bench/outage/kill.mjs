// Measures what clients notice when a node is killed. plogdb and etcd run three nodes each, one system after the other
// in every run.
//
// Each client waits for its reply before it sends the next request. After an error or a lost connection it uses the
// next node at once, as client libraries do.
import { resolve as resolvePath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startEtcd } from "../lib/clusters/etcd-system.mjs";
import { GrpcConnection } from "../lib/clusters/grpc-connection.mjs";
import { withHome } from "../lib/home.mjs";
import { liveKey } from "../lib/live-key.mjs";
import { fillSystem } from "../lib/load-job.mjs";
import { startPlogdb } from "../lib/clusters/plogdb-system.mjs";
import { RespConnection } from "../lib/resp-connection.mjs";
import { longestGap, medianRow, quantile } from "../lib/table.mjs";

const KEYS = 10_000;
const VALUE = "v".repeat(120);
const WARMUP_MS = 2000;
/** A client does not connect to a lost node again before this time has passed. */
const RECONNECT_MS = 100;

/**
 * Clients that each wait for their reply, with equal shares of reads and writes. Records first attempts and successes.
 */
class Load {
  attempts = [];
  successfulWrites = [];
  #system;
  #running = true;
  #loops = [];
  #lostAtMs = new Map();
  #serial = 0;

  constructor(system, clients) {
    this.#system = system;
    this.#loops = Array.from({ length: clients }, (_, client) => this.#loop(client));
  }

  async stop() {
    this.#running = false;
    await Promise.all(this.#loops);
  }

  async #connect(preferred) {
    const { ports, protocol } = this.#system;
    for (let turn = 0; this.#running; turn++) {
      const node = (preferred + turn) % ports.length;
      if (performance.now() < (this.#lostAtMs.get(node) ?? -RECONNECT_MS) + RECONNECT_MS) {
        if (turn % ports.length === ports.length - 1) await sleep(1);
        continue;
      }
      const connection = protocol === "resp" ? new RespConnection(VALUE) : new GrpcConnection(VALUE);
      try {
        await connection.open(ports[node]);
        return { connection, node };
      } catch {
        this.#lostAtMs.set(node, performance.now());
      }
    }
    return null;
  }

  async #loop(client) {
    let held = await this.#connect(client);
    for (let i = client; this.#running && held !== null; i++) {
      const isWrite = i % 2 === 0;
      const key = liveKey((i * 7919 + client * 104_729) % KEYS);
      const startMs = performance.now();
      let first = null;
      while (held !== null) {
        const { node } = held;
        const ok = await this.#call(held.connection, isWrite, key);
        const nowMs = performance.now();
        if (first === null) {
          first = { startMs, endMs: nowMs, ok, node };
          this.attempts.push(first);
        }
        if (ok) {
          if (isWrite) this.successfulWrites.push(nowMs);
          first.servedMs = nowMs;
          break;
        }
        held.connection.close();
        this.#lostAtMs.set(node, nowMs);
        held = await this.#connect(node + 1);
      }
    }
    held?.connection.close();
  }

  #call(connection, isWrite, key) {
    return new Promise((resolve) => {
      if (isWrite) connection.set(key, String(this.#serial++ % 1e8).padStart(8, "0"), resolve);
      else connection.get(key, resolve);
    });
  }
}

function p99(attempts) {
  const sorted = attempts.filter(({ ok }) => ok).map(({ startMs, endMs }) => endMs - startMs);
  sorted.sort((a, b) => a - b);
  return Number(quantile(sorted, 0.99).toFixed(1));
}

/** The highest p99 of any one second. A short disturbance disappears in the p99 of a longer time. */
function worstSecondP99(attempts, fromMs) {
  const bySecond = [];
  for (const attempt of attempts) {
    const second = Math.floor((attempt.startMs - fromMs) / 1000);
    bySecond[second] ??= [];
    bySecond[second].push(attempt);
  }
  return Math.max(...Object.values(bySecond).map(p99));
}

function longestWait(attempts) {
  return Math.round(attempts.reduce((worst, one) => Math.max(worst, (one.servedMs ?? one.endMs) - one.startMs), 0));
}

async function once(name, system, victim, { seconds, clients, ...options }) {
  await fillSystem(system, KEYS, VALUE.length);
  const load = new Load(system, clients);
  await sleep(WARMUP_MS);
  const beginMs = performance.now();
  await sleep(options.before * 1000);
  const killMs = performance.now();
  await system.kill(victim);
  await sleep(seconds * 1000);
  const restartMs = performance.now();
  system.restart(victim);
  await sleep(options.after * 1000);
  const endMs = performance.now();
  await load.stop();
  const during = load.attempts.filter((one) => one.endMs >= killMs && one.startMs < restartMs);
  const failed = during.filter(({ ok }) => !ok);
  const rate = (attempts, ms) => Math.round(attempts.filter(({ ok }) => ok).length / (ms / 1000));
  const before = load.attempts.filter((one) => one.startMs >= beginMs && one.endMs < killMs);
  const after = load.attempts.filter((one) => one.startMs >= restartMs && one.endMs < endMs);
  return {
    system: name,
    gapMs: longestGap(load.successfulWrites, killMs - 100, restartMs),
    failedPpm: Math.round((failed.length / during.length) * 1e6),
    failed: failed.length,
    failedBefore: before.filter(({ ok }) => !ok).length,
    failedAfter: after.filter(({ ok }) => !ok).length,
    elsewhere: failed.filter(({ node }) => node !== victim).length,
    worstMs: longestWait(during),
    worstAfterMs: longestWait(after),
    before: rate(before, killMs - beginMs),
    during: rate(during, restartMs - killMs),
    after: rate(after, endMs - restartMs),
    p99Before: p99(before),
    p99During: p99(during),
    p99After: p99(after),
    worstSecondBefore: worstSecondP99(before, beginMs),
    worstSecondAfter: worstSecondP99(after, restartMs),
  };
}

/** `etcd`: its version, or null to leave it out. */
export async function measureKills(options, etcd) {
  const { runs, dir, against, json } = options;
  const rows = [];
  for (let run = 0; run < runs; run++) {
    const stories = [["plogdb", (home) => startPlogdb(home, { size: "1GiB", nodeFlags: [] }), () => run % 3]];
    if (against !== "") {
      const command = resolvePath(against, "dist/cli/main.js");
      stories.push(["other", (home) => startPlogdb(home, { size: "1GiB", command }), () => run % 3]);
    }
    if (etcd !== null) {
      stories.push(["etcd, its leader", startEtcd, (system) => system.leader()]);
      stories.push(["etcd, another", startEtcd, async (system) => ((await system.leader()) + 1) % 3]);
    }
    if (run % 2 === 1) stories.reverse();
    for (const [name, start, choose] of stories) {
      await withHome(dir, async (home) => {
        const system = await start(home);
        rows.push({ run, ...(await once(name, system, await choose(system), options)) });
        if (!json) console.error(JSON.stringify(rows.at(-1)));
      });
    }
  }
  const names = [...new Set(rows.map(({ system }) => system))].toSorted().toReversed();
  const medians = names.map((system) => {
    const { run, ...medianFigures } = medianRow(rows.filter((row) => row.system === system));
    return medianFigures;
  });
  if (json) for (const row of rows) console.log(JSON.stringify(row));
  else console.table(medians);
  console.log(JSON.stringify({ medians, runs, etcd }));
}
