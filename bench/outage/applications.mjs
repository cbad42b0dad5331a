// Measures what applications with Sentinel clients notice when their own node fails, beside Redis with three Sentinels.
//
// Each application sends requests at a fixed rate, whether replies come or not. A request increments a key of its own, so the
// keys show afterwards which writes were lost or applied twice.
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { Network, whyNoNetwork } from "../../test/support/network.mjs";
import { until } from "../../test/support/processes.mjs";
import { startPlogdb } from "../lib/clusters/plogdb-system.mjs";
import { startSentinels } from "../lib/clusters/sentinel-system.mjs";
import { withHome } from "../lib/home.mjs";
import { longestGap, medianRow } from "../lib/table.mjs";

const POLL_MS = 20;
const WARMUP_MS = 5000;
const AFTER_MS = 5000;
const SLOW_MS = 500;
/** A request without a reply by this time after the load counts as failed. */
const LAST_REPLY_MS = 15_000;
const READ_KEYS = 100;

const CLIENTS = {
  defaults: {},
  // The options of docs/use/ioredis.md.
  recipe: {
    retryStrategy: (attempts) => Math.min(10 * (attempts - 1), 1000),
    socketTimeout: 4000,
    sentinelCommandTimeout: 2000,
    connectTimeout: 3000,
  },
};

/** Each begins a fault of the first host, and returns the function that ends it. */
export const FAULTS = {
  async kill(system) {
    await system.kill(0);
    return () => system.restart(0);
  },
  hang({ first }) {
    first.child.kill("SIGSTOP");
    return () => first.child.kill("SIGCONT");
  },
  cut(_system, network) {
    network.isolate([0]);
    return () => network.heal();
  },
  async restart(system) {
    await system.end(0);
    return () => system.restart(0);
  },
};

const SYSTEMS = {
  async plogdb(home, hosts) {
    const system = await startPlogdb(home, { size: "256MiB", hosts });
    const sentinels = system.ports.map((port, at) => ({ host: hosts?.[at].address ?? "127.0.0.1", port }));
    const connections = [{ name: "test", sentinels }];
    return { ...system, first: system.processes[0], firstPort: system.ports[0], connections };
  },
  async redis(home, hosts) {
    const system = await startSentinels(home, hosts);
    await until("the Sentinels can fail over", system.isWhole);
    return system;
  },
};

class Application {
  requests = [];
  #client;
  #timer;

  /** Each application begins its list of Sentinels with another one. */
  constructor(kind, number, { name, sentinels }, periodMs) {
    this.kind = kind;
    this.number = number;
    const order = [...sentinels.slice(number), ...sentinels.slice(0, number)];
    this.#client = new Redis({ name, sentinels: order, ...CLIENTS[kind] }).on("error", () => undefined);
    const beginMs = performance.now();
    this.#timer = setInterval(() => {
      while (beginMs + this.requests.length * periodMs < performance.now())
        this.#send(`${kind}:${number}:${this.requests.length}`);
    }, periodMs);
  }

  #send(key) {
    const request = { key, startMs: performance.now(), endMs: null, ok: false };
    const end = (error) => {
      if (request.endMs === null) Object.assign(request, { endMs: performance.now(), ok: error === null, error });
    };
    this.requests.push(request);
    this.#client.incr(key).then(
      () => end(null),
      ({ message }) => end(message.split(" ")[0]),
    );
  }

  /** A node that is new or slow sends applications to another one. True if this one is at `port`; else it asks again. */
  staysAt(port) {
    if (this.#client.status !== "ready") return false;
    if (this.#client.stream.remotePort === port) return true;
    // ioredis repeats the unanswered requests, which says nothing about the fault.
    for (const request of this.requests) request.isRepeatedBySetup ||= request.endMs === null;
    this.#client.disconnect(true);
    return false;
  }

  async stop() {
    clearInterval(this.#timer);
    const untilMs = performance.now() + LAST_REPLY_MS;
    while (performance.now() < untilMs && this.requests.some(({ endMs }) => endMs === null)) await sleep(POLL_MS);
    for (const request of this.requests) request.endMs ??= performance.now();
    this.#client.disconnect();
  }
}

async function readCounts(requests, { name, sentinels }) {
  const client = new Redis({ name, sentinels: sentinels.toReversed() }).on("error", () => undefined);
  try {
    for (let at = 0; at < requests.length; at += READ_KEYS) {
      const some = requests.slice(at, at + READ_KEYS);
      let counts = null;
      const read = () => client.mget(some.map(({ key }) => key)).catch(() => null);
      await until("the keys are read", async () => (counts = await read()) !== null);
      for (const [i, request] of some.entries()) request.count = Number(counts[i]);
    }
  } finally {
    client.disconnect();
  }
}

function figuresOf(applications, faultMs, endMs) {
  const all = applications.flatMap(({ requests }) => requests);
  const longest = (some) => Math.round(Math.max(0, ...some.map((one) => one.endMs - one.startMs)));
  const since = all.filter((one) => one.endMs >= faultMs);
  const successes = ({ requests }) => requests.filter(({ ok }) => ok).map((one) => one.endMs);
  return {
    requests: since.length,
    pauseMs: Math.max(...applications.map((one) => longestGap(successes(one), faultMs, endMs))),
    longestMs: longest(since),
    longestBeforeMs: longest(all.filter((one) => one.endMs < faultMs && one.startMs > faultMs - WARMUP_MS / 2)),
    failed: since.filter(({ ok }) => !ok).length,
    slow: since.filter((one) => one.endMs - one.startMs > SLOW_MS).length,
    lost: all.filter(({ ok, count }) => ok && count === 0).length,
    doubled: all.filter(({ count, isRepeatedBySetup }) => count > 1 && !isRepeatedBySetup).length,
    errors: [...new Set(since.filter(({ ok }) => !ok).map(({ error }) => error ?? "no reply"))].join(),
  };
}

async function once(system, network, fault, { seconds, each }) {
  const periodMs = 1000 / each;
  const [connection] = system.connections;
  const kinds = Object.keys(CLIENTS);
  const applications = kinds.flatMap((kind) =>
    [0, 1, 2].map((number) => new Application(kind, number, connection, periodMs)),
  );
  // New processes are slow. The fault begins when all applications get their replies promptly.
  const keepsUp = ({ requests }) => requests.length * periodMs > WARMUP_MS && requests.at(-3)?.ok;
  // Without applications at the first node, its fault would show nothing. All of Redis's use its primary.
  const ofFirst = system.firstPort === undefined ? [] : applications.filter(({ number }) => number === 0);
  const isReady = () => applications.every(keepsUp) && ofFirst.every((one) => one.staysAt(system.firstPort));
  await until("the system keeps up with the applications", isReady);
  const faultMs = performance.now();
  const endFault = await FAULTS[fault](system, network);
  if (fault !== "restart") await sleep(seconds * 1000);
  await endFault();
  await sleep(AFTER_MS);
  const endMs = performance.now();
  await Promise.all(applications.map((one) => one.stop()));
  // A former primary drops its own writes only when it has become a replica.
  if (system.isWhole !== undefined) await until("Redis has a replica again", system.isWhole);
  await readCounts(
    applications.flatMap(({ requests }) => requests),
    connection,
  );
  const ofKind = (kind) => applications.filter((one) => one.kind === kind);
  return kinds.map((client) => ({ client, ...figuresOf(ofKind(client), faultMs, endMs) }));
}

/** The exit code is 1 if plogdb loses a write, or if its planned restart fails or doubles one. */
export async function measureApplications(options) {
  const { runs, dir, faults, json } = options;
  const noNetwork = whyNoNetwork();
  if (noNetwork !== "" && faults.includes("cut")) console.error(`bench:outage: no host is cut off: ${noNetwork}`);
  const rows = [];
  for (let run = 0; run < runs; run++) {
    for (const fault of faults.filter((one) => one !== "cut" || noNetwork === "")) {
      for (const [name, start] of Object.entries(SYSTEMS)) {
        const network = fault === "cut" ? Network.create(3) : undefined;
        const measure = async (home) => once(await start(home, network?.hosts), network, fault, options);
        for (const figures of await withHome(dir, measure, () => network?.destroy())) {
          rows.push({ fault, system: name, ...figures });
          (json ? console.log : console.error)(JSON.stringify(rows.at(-1)));
        }
      }
    }
  }
  const caseOf = ({ fault, system, client }) => `${fault} ${system} ${client}`;
  const summaries = [...new Set(rows.map(caseOf))].map((name) => {
    const some = rows.filter((row) => caseOf(row) === name);
    const sums = ["requests", "failed", "slow", "lost", "doubled"].map((column) => [
      column,
      some.reduce((sum, row) => sum + row[column], 0),
    ]);
    return { ...medianRow(some), ...Object.fromEntries(sums) };
  });
  if (!json) console.table(summaries);
  const isBroken = ({ fault, lost, failed, doubled }) => lost > 0 || (fault === "restart" && failed + doubled > 0);
  if (rows.some((row) => row.system === "plogdb" && isBroken(row))) process.exitCode = 1;
}
