// @ts-check
// Takes real clients through the faults of their node, and counts lost, doubled and failed commands.
//   node test/clients/matrix/matrix.mjs [--faults restart,kill,freeze,cut] [--clients go-redis,Jedis] [--master test-n1] [--workers 2]
//
// Each program gets the name of the master, a prefix and the Sentinels, and has the options of its recipe. Its request N increments
// the key PREFIX + N, or adds the job N. It prints "version V", then "ok N" or "failed N ERROR". A worker prints "ran N".
// The fault hits the node that is both the master and the first Sentinel, and lasts until all clients work again.
// Cluster clients get six nodes of their own. They also scan "stock:*" all the time, and print "scanned KEYS MASTERS".
import { appendFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Cluster, runCommand } from "../../support/cluster.mjs";
import { Network, whyNoNetwork } from "../../support/network.mjs";
import { freePorts, pause, until } from "../../support/processes.mjs";
import { RespClient } from "../../support/resp-client.mjs";
import { Application } from "./application.mjs";
import { CLIENTS } from "./clients.mjs";

/** While all programs start, requests can miss their timeouts. Those do not count. */
const WARMUP_MS = 5000;
/** A worker takes at most so many jobs at once. */
const TAKEN_JOBS = 4;
const STOCK = 900;
const RESUME_MS = 120_000;
/** Replies that were on their way do not show that a client works again. */
const SHORTEST_FAULT_MS = 3000;

/**
 * Each begins a fault, and returns the function that ends it.
 * @type {Record<string, (cluster: Cluster, at: number, network?: Network) => Promise<() => unknown> | (() => unknown)>}
 */
const FAULTS = {
  async restart(cluster) {
    let isSupervised = true;
    for (const node of cluster.nodes) void node.process?.exited.then(() => isSupervised && node.spawn());
    const run = await runCommand(["cluster", "restart", "--config", "n1.yaml"], cluster.dir, 300_000);
    isSupervised = false;
    if (run.exitCode !== 0) throw new Error(run.stdout + run.stderr);
    return () => undefined;
  },
  async kill(cluster, at) {
    await cluster.node(at).kill();
    return () => cluster.node(at).start();
  },
  async freeze(cluster, at) {
    const workers = await cluster.node(at).workers();
    for (const { pid } of workers) process.kill(pid, "SIGSTOP");
    return () => workers.map(({ pid }) => process.kill(pid, "SIGCONT"));
  },
  cut(_cluster, at, network) {
    network?.isolate([at]);
    return () => network?.heal();
  },
};

const { values } = parseArgs({
  options: {
    faults: { type: "string", default: Object.keys(FAULTS).join() },
    clients: { type: "string" },
    master: { type: "string", default: "test" },
    workers: { type: "string", default: "1" },
  },
});

/** Returns those that complete no new request in time. @param {readonly Application[]} applications */
async function stuckAmong(applications) {
  const sent = applications.map(({ acknowledged }) => Math.max(0, ...acknowledged));
  const stuck = () => applications.filter((one, at) => one.progress <= (sent[at] ?? 0) + 1);
  await until("all go on", () => stuck().every(({ death }) => death !== undefined), RESUME_MS).catch(() => undefined);
  return stuck();
}

/** Returns the index of the master, and the Sentinels from that node on. @param {Cluster} cluster */
async function startWithSentinels(cluster) {
  const ports = await freePorts(3);
  for (const [at, { plan }] of cluster.nodes.entries()) appendFileSync(plan.configFile, `sentinelPort: ${ports[at]}\n`);
  await cluster.startAll();
  await runCommand(["cluster", "wait", "--config", "n1.yaml"], cluster.dir);
  const client = await RespClient.connect(ports[0] ?? 0, { host: cluster.node(0).plan.host.address });
  const [, port] = [await client?.must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", values.master)].flat();
  client?.close();
  const master = cluster.nodes.findIndex(({ plan }) => plan.clientPort === Number(port));
  const all = cluster.nodes.map(({ plan }, at) => `${plan.host.address}:${ports[at]}`);
  return { master, sentinels: [...all.slice(master), ...all.slice(0, master)] };
}

/** The same for cluster clients. @param {Cluster} cluster */
async function startWithStock(cluster) {
  await cluster.startAll();
  await runCommand(["cluster", "wait", "--config", "n1.yaml"], cluster.dir);
  await cluster.node(0).insist(["MSET", ...Array.from({ length: STOCK }, (_, at) => [`stock:${at}`, "1"]).flat()]);
  return { master: 0, sentinels: cluster.nodes.map(({ plan }) => `${plan.host.address}:${plan.clusterClientPort}`) };
}

/**
 * Each scan that succeeds must be complete. After the fault, one must use all nodes.
 * @param {Application} application
 * @param {number} masters
 */
async function problemOfScans({ scans }, masters) {
  const from = scans.length + 1; // one can be under way
  const usesAll = () => scans.slice(from).some((scan) => scan.masters === masters);
  await until("it uses all nodes", usesAll, RESUME_MS).catch(() => undefined);
  if (scans.some(({ keys }) => keys < STOCK)) return "a scan has missed keys";
  return usesAll() ? undefined : "it does not use all nodes";
}

/**
 * @param {string} fault
 * @param {Application} application
 * @param {{ lost: number, doubled: number }} counts
 */
function problemOf(fault, { client, errors, death }, { lost, doubled }) {
  if (death !== undefined) return `a process has ended: ${death}`;
  // A job is lost if the reply to its BRPOP is. No server can prevent that in a crash.
  if (lost > (client.worker === undefined || fault === "restart" ? 0 : TAKEN_JOBS)) return "it has lost writes";
  if (fault !== "restart") return undefined;
  return doubled > 0 ? "it has doubled writes" : [...errors.values()].find((error) => error.includes("UNKNOWN"));
}

/**
 * @param {string} fault
 * @param {readonly import("./clients.mjs").Client[]} clients
 */
async function measure(fault, clients) {
  const begin = FAULTS[fault];
  if (begin === undefined) throw new Error(`there is no fault ${fault}`);
  const isCluster = clients.some((client) => client.isCluster);
  const nodes = isCluster ? 6 : 3;
  const network = fault === "cut" ? Network.create(nodes) : undefined;
  const extra = `mode: standalone\nprotectedMode: false${isCluster ? "\ngroups: separate" : ""}`;
  const settings = { nodes, clusterClientPorts: isCluster, storage: "{ size: 64MiB }", extra };
  const cluster = await Cluster.plan({ ...settings, workers: Number(values.workers), hosts: network?.hosts ?? [] });
  /** @type {Application[]} */
  const applications = [];
  try {
    const { master, sentinels } = await (isCluster ? startWithStock : startWithSentinels)(cluster);
    applications.push(...clients.map((client, at) => new Application(client, values.master, `c${at}-`, sentinels)));
    const [broken] = await stuckAmong(applications);
    if (broken)
      throw new Error(`${broken.client.name} does not start: ${broken.death ?? [...broken.errors.values()][0]}`);
    await pause(WARMUP_MS);
    for (const one of applications) one.beginCounting();
    const end = await begin(cluster, master, network);
    await pause(SHORTEST_FAULT_MS);
    const stuck = await stuckAmong(applications.filter(({ client }) => client.outlasts !== fault));
    await end();
    await pause(SHORTEST_FAULT_MS);
    const acknowledged = applications.map((one) => [...one.acknowledged]);
    stuck.push(...(await stuckAmong(applications)));
    const masters = nodes * Number(values.workers);
    const ofScans = isCluster ? await Promise.all(applications.map((one) => problemOfScans(one, masters))) : [];
    const rows = [];
    for (const [at, one] of applications.entries()) {
      const counts = await one.count(acknowledged[at] ?? [], cluster.node(0));
      const [client, error = ""] = [`${one.client.name} ${one.version}`, ...one.errors.values()];
      const scans = isCluster
        ? { scans: one.scans.length, short: one.scans.filter(({ keys }) => keys < STOCK).length }
        : {};
      rows.push({ fault, client, ...counts, ...scans, pauseMs: Math.round(one.pauseMs), error: error.slice(0, 50) });
      const problem = problemOf(fault, one, counts) ?? (stuck.includes(one) ? "it does not go on" : ofScans[at]);
      if (problem === undefined) continue;
      console.error(`FAILED: ${client}, ${fault}: ${problem}`);
      process.exitCode = 1;
    }
    console.table(rows);
  } finally {
    await Promise.all(applications.map((one) => one.end()));
    await cluster.destroy();
    network?.destroy();
  }
}

/** The nightly run reports the exit code 3 as an incomplete result. @param {string} what */
function leaveOut(what) {
  console.log(`left out: ${what}`);
  process.exitCode ??= 3;
}

const wanted = CLIENTS.filter(({ name }) => values.clients?.split(",").includes(name) ?? true);
const installed = wanted.filter(({ prepare }) => prepare());
if (installed.length === 0) throw new Error("none of these clients is installed");
for (const fault of values.faults.split(",")) {
  const obstacle = fault === "cut" ? whyNoNetwork() : "";
  const kinds = [undefined, true].map((kind) => installed.filter(({ isCluster }) => isCluster === kind));
  if (obstacle === "") for (const clients of kinds.filter(({ length }) => length > 0)) await measure(fault, clients);
  else leaveOut(`the cut (${obstacle})`);
}
for (const { name, command } of wanted.filter((one) => !installed.includes(one)))
  leaveOut(`${name} (${command[0]}); test/clients/matrix/clients.mjs says how to install it`);
