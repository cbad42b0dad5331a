// Clusters of real processes, each with its own budget of CPU time, and its own model of a mechanical disk
// (native/bench/on_disk.cc). As in the test of PaxosStore, one machine dies, returns, and is then replaced.
import { setTimeout as sleep } from "node:timers/promises";
import { slotOfKey } from "../../src/base/hash-slot.ts";
import { reasonToWait } from "../../src/services/monitoring/readiness.ts";
import { hasRedis } from "../../test/support/redis-server.mjs";
import { Budgets } from "../curve/budgets.mjs";
import { etcdVersion, startEtcd } from "../lib/clusters/etcd-system.mjs";
import { startPlogdb } from "../lib/clusters/plogdb-system.mjs";
import { startRedis } from "../lib/clusters/redis-system.mjs";
import { withHome } from "../lib/home.mjs";
import { runJob } from "../lib/load-job.mjs";
import { printResult } from "../lib/table.mjs";
import { build } from "./build.mjs";
import { Clients } from "./clients.mjs";

export const PHASES = ["highest", "healthy", "dies", "returns", "replaced"];

const POLL_MS = 250;
const MOST_WAIT_MS = 3_600_000;

/** The model of the disk runs outside the budget. */
function hostsIn(home, count, { share, budgets }) {
  const onDisk = build("on-disk");
  return Array.from({ length: count }, () => {
    const { address, enter } = budgets.addHost();
    return { address, enter: [onDisk, home, String(share), ...enter] };
  });
}

function startOnDisks(home, nodes, options) {
  return startPlogdb(home, { size: "4GiB", cache: options.cache, nodes, hosts: hostsIn(home, nodes, options) });
}

/** Prints the highest rate, and the cores that the busiest server has used for it. */
async function findHighest(part, system, clients, options) {
  for (let round = 0; round <= (options.rewrites ?? 0); round++) await clients.fill();
  await clients.atHighestRate(); // compiles the code, before the budgets apply
  options.budgets.apply();
  const before = system.processes.map((one) => one.cpuSeconds());
  const highest = await clients.atHighestRate();
  const cpuSeconds = Math.max(...system.processes.map((one, at) => one.cpuSeconds() - before[at]));
  const cores = Number((cpuSeconds / options.phaseSeconds).toFixed(2));
  printResult({ part, phase: "highest", ...highest, cores }, true, options.json);
  return highest;
}

/** Runs the phases without a fault. Returns the function that runs a further one, unless --until has ended them. */
async function whileHealthy(part, system, clients, options) {
  const highest = await findHighest(part, system, clients, options);
  const run = async (phase, event) => {
    if (PHASES.indexOf(phase) > PHASES.indexOf(options.until)) return;
    printResult({ part, phase, ...(await clients.during(highest.perSecond / 2, event)) }, false, options.json);
  };
  await run("healthy", () => sleep(1000 * options.phaseSeconds));
  return run;
}

async function untilStatus(system, index, test) {
  for (const endMs = performance.now() + MOST_WAIT_MS; performance.now() < endMs; await sleep(POLL_MS)) {
    const status = await system.statusOf(index);
    if (status !== null && test(status)) return;
  }
  throw new Error(`node ${index + 1} does not recover`);
}

async function measurePlogdb(part, nodes, home, options) {
  const system = await startOnDisks(home, nodes, options);
  const bySlot = await system.portsBySlot();
  const clients = new Clients(system, (key) => bySlot[slotOfKey(Buffer.from(key))], options);
  const victim = nodes - 1;
  const run = await whileHealthy(part, system, clients, options);
  await run("dies", async () => {
    clients.avoid(system.ports[victim]);
    await Promise.all([system.kill(victim), sleep(1000 * options.phaseSeconds)]);
  });
  const recover = async () => {
    await untilStatus(system, victim, ({ state }) => state === "serving");
    if (options.eager) clients.use(system.ports[victim]);
    await untilStatus(system, victim, (status) => reasonToWait(status) === null);
  };
  await run("returns", async () => {
    system.restart(victim);
    await recover();
  });
  await run("replaced", async () => {
    if (options.eager) clients.avoid(system.ports[victim]);
    await system.replace(victim);
    await recover();
  });
}

/** bench:outage measures the death of its leader. A p99 here would only show the timeout of its requests. */
async function measureEtcd(home, options) {
  if (etcdVersion() === null) {
    console.error("bench:hdd: etcd is skipped (Debian: apt-get install etcd-server)");
    return;
  }
  const system = await startEtcd(home, { hosts: hostsIn(home, 3, options) });
  await whileHealthy("etcd", system, new Clients(system, () => system.ports, options), options);
}

async function measureRedis(home, options) {
  if (!hasRedis) {
    console.error("bench:hdd: Redis is skipped (Debian: apt-get install redis-server)");
    return;
  }
  const system = await startRedis(
    home,
    hostsIn(home, 3, options).map(({ enter }) => enter),
  );
  await whileHealthy("redis", system, new Clients(system, () => system.ports, options), options);
}

async function measureQueue(home, options) {
  const { ports } = await startOnDisks(home, 3, options);
  const job = { ports, servers: 1, clients: options.callers, warmupMs: 5000, measureMs: 1000 * options.phaseSeconds };
  const { writes, seconds, p50Us, p99Us } = await runJob("queue-load.mjs", job);
  const [jobsPerSec, p50Ms, p99Ms] = [writes / seconds, p50Us / 1000, p99Us / 1000].map(Math.round);
  printResult({ part: "queue", jobsPerSec, p50Ms, p99Ms }, true, options.json);
}

/** Runs a part in a directory of its own. The budgets apply from its first measurement on. */
function partOf(measure) {
  return (options) => {
    const budgets = new Budgets(options.unlimited ? 0 : options.cores, options.cgroup);
    return withHome(
      options.dir,
      (home) => measure(home, { ...options, budgets }),
      () => budgets.remove(),
    );
  };
}

export const CLUSTERS = {
  six: partOf((home, options) => measurePlogdb("six", 6, home, options)),
  three: partOf((home, options) => measurePlogdb("three", 3, home, options)),
  etcd: partOf(measureEtcd),
  redis: partOf(measureRedis),
  queue: (options) => partOf(measureQueue)({ ...options, unlimited: true }),
};
