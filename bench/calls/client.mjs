// Clients of the library: their rate beside the package etcd3, what six nodes and a message cost, idle clients, and the death of a node.
import { fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { connect, openNode } from "../../src/index.ts";
import { freePorts } from "../../test/support/processes.mjs";
import { endWithUs } from "../../test/support/reaper.mjs";
import { helpOf } from "../lib/options.mjs";
import { SENDERS, sendFor, WAYS } from "./messages.mjs";

const FILL_CALLERS = 256;
const KEYS = 10_000;
const VALUE = "x".repeat(120);
const READS_PER_WRITE = 3.3;
const IDLE_CLIENTS = 1000;
const SECRET = "the secret of a benchmark";

const options = new Command("bench:client")
  .description("Measures clients of the library. Systems take turns, and each figure is the median of its runs.")
  .option("--points <list>", "some of rate, groups, message, idle, kill", "rate,groups,message,idle,kill")
  .option("--etcd3 <directory>", "a project that has installed the package etcd3; with it, `etcd` must be in PATH")
  .option("--callers <number>", "that each wait for their result", Number, 64)
  .option("--seconds <number>", "of one run", Number, 3)
  .option("--runs <number>", "of each system", Number, 3)
  .option("--dir <directory>", "for the data", tmpdir())
  .option("--json", "print JSON lines")
  .option("--as-node <options>", "run one node of the benchmark")
  .addHelpText("after", () => helpOf("bench:client"))
  .parse()
  .opts();

const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];
const report = (row) => console.log(options.json ? JSON.stringify(row) : Object.entries(row).flat().join(" "));

async function startNodes(directory, count, more = {}) {
  const addresses = (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
  const nodes = Object.fromEntries(addresses.map((peer, at) => [`n${at + 1}`, { peer, zone: `z${at % 3}` }]));
  const home = mkdtempSync(join(directory, "nodes-"));
  const children = Object.keys(nodes).map((node) => {
    const own = {
      cluster: "bench",
      node,
      nodes,
      data: join(home, node),
      storage: { size: "256MiB" },
      groups: "separate",
      ...more,
    };
    const child = fork(import.meta.filename, ["--as-node", JSON.stringify(own)], { execArgv: ["--no-warnings"] });
    endWithUs(child);
    return child;
  });
  await Promise.all(children.map((child) => once(child, "message")));
  const usageOf = async (child) => (child.send("usage"), (await once(child, "message"))[0]);
  const open = () => connect({ cluster: "bench", nodes: addresses, requestMs: 30_000, ...more });
  return {
    children,
    open,
    addresses,
    usage: () => Promise.all(children.map(usageOf)),
    stop: () => children.map((child) => child.kill("SIGKILL")),
  };
}

async function startEtcd(directory) {
  const { Etcd3 } = createRequire(join(resolve(options.etcd3), "index.js"))("etcd3");
  const urls = (await freePorts(6)).map((port) => `http://127.0.0.1:${port}`);
  const all = [0, 1, 2].map((at) => `e${at}=${urls[at + 3]}`).join();
  const children = [0, 1, 2].map((at) => {
    const words = [
      `--name=e${at}`,
      `--data-dir=${join(directory, `e${at}`)}`,
      `--initial-cluster=${all}`,
      "--log-level=fatal",
    ];
    for (const flag of ["listen-client-urls", "advertise-client-urls"]) words.push(`--${flag}=${urls[at]}`);
    for (const flag of ["listen-peer-urls", "initial-advertise-peer-urls"]) words.push(`--${flag}=${urls[at + 3]}`);
    const child = spawn("etcd", words, { stdio: "ignore" });
    endWithUs(child);
    return child;
  });
  const isUp = (url) =>
    fetch(`${url}/health`).then(
      ({ ok }) => ok,
      () => false,
    );
  while ((await Promise.all(urls.slice(0, 3).map(isUp))).includes(false)) await sleep(200);
  const client = new Etcd3({ hosts: urls.slice(0, 3) });
  const db = { get: (key) => client.get(key).buffer(), set: (key, value) => client.put(key).value(value).exec() };
  return { db, stop: () => (client.close(), children.map((child) => child.kill("SIGKILL"))) };
}

/** Returns the number of calls. Each key belongs to one of `dbs`. */
async function load(dbs, seconds) {
  let calls = 0;
  const endMs = performance.now() + 1000 * seconds;
  const caller = async () => {
    for (; performance.now() < endMs; calls++) {
      const number = Math.floor(Math.random() * KEYS);
      const [db, key] = [dbs[number % dbs.length], `key/${number}`];
      await (Math.random() * (READS_PER_WRITE + 1) < 1 ? db.set(key, VALUE) : db.get(key));
    }
  };
  await Promise.all(Array.from({ length: options.callers }, caller));
  return calls;
}

async function fill(dbs) {
  let next = 0;
  const caller = async () => {
    for (let number = next++; number < KEYS; number = next++)
      await dbs[number % dbs.length].set(`key/${number}`, VALUE);
  };
  await Promise.all(Array.from({ length: FILL_CALLERS }, caller));
  await load(dbs, options.seconds);
}

/** The median of each measurement, which take turns. */
async function inTurns(measurements) {
  const results = measurements.map(() => []);
  for (let run = 0; run < options.runs; run++)
    for (const [at, measure] of measurements.entries()) results[at].push(await measure());
  return results.map(median);
}

const POINTS = {
  async rate(directory) {
    const [nodes, etcd] = [await startNodes(directory, 3), options.etcd3 && (await startEtcd(directory))];
    const dbs = [await nodes.open(), ...(etcd ? [etcd.db] : [])];
    for (const db of dbs) await fill([db]);
    const [plogdb, etcd3] = await inTurns(
      dbs.map((db) => async () => Math.round((await load([db], options.seconds)) / options.seconds)),
    );
    report({ point: "rate", plogdb, ...(etcd && { etcd3, ratio: +(plogdb / etcd3).toFixed(2) }) });
    await dbs[0].close();
    for (const one of [nodes, etcd]) one?.stop();
  },

  async groups(directory) {
    const systems = [
      [await startNodes(directory, 6)],
      [await startNodes(directory, 3), await startNodes(directory, 3)],
    ];
    const clients = await Promise.all(systems.map((clusters) => Promise.all(clusters.map(({ open }) => open()))));
    for (const dbs of clients) await fill(dbs);
    const cpuUsOf = async (clusters) =>
      (await Promise.all(clusters.map(({ usage }) => usage()))).flat().reduce((sum, { cpuUs }) => sum + cpuUs, 0);
    const [six, twoThrees] = await inTurns(
      systems.map((clusters, at) => async () => {
        const [beforeUs, calls] = [await cpuUsOf(clusters), await load(clients[at], options.seconds)];
        return ((await cpuUsOf(clusters)) - beforeUs) / calls;
      }),
    );
    report({
      point: "groups",
      sixUs: Math.round(six),
      twoThreesUs: Math.round(twoThrees),
      ratio: +(six / twoThrees).toFixed(2),
    });
    await Promise.all(clients.flat().map((db) => db.close()));
    for (const { stop } of systems.flat()) stop();
  },

  /** The CPU time of all nodes for a message of a chat, as a batch and as a transaction. */
  async message(directory) {
    for (const count of [3, 6]) {
      const nodes = await startNodes(directory, count);
      const db = await nodes.open();
      const cpuUs = async () => (await nodes.usage()).reduce((sum, usage) => sum + usage.cpuUs, 0);
      const measurements = WAYS.map((way) => async () => {
        const beforeUs = await cpuUs();
        const messages = await sendFor(db, way, options.seconds);
        return ((await cpuUs()) - beforeUs) / messages;
      });
      for (const warmUp of measurements) await warmUp();
      const [batchUs, transactionUs] = (await inTurns(measurements)).map(Math.round);
      const ratio = +(batchUs / transactionUs).toFixed(3);
      report({ point: "message", nodes: count, senders: SENDERS, batchUs, transactionUs, ratio });
      await db.close();
      nodes.stop();
    }
  },

  async idle(directory) {
    const nodes = await startNodes(directory, 1, { secret: SECRET });
    const [before] = await nodes.usage();
    const clients = [];
    while (clients.length < IDLE_CLIENTS) clients.push(...(await Promise.all(Array.from({ length: 50 }, nodes.open))));
    await Promise.all(clients.map((db) => db.get("key")));
    await sleep(1000 * options.seconds);
    const [after] = await nodes.usage();
    report({ point: "idle", clients: clients.length, MiB: Math.round((after.rss - before.rss) / 2 ** 20) });
    await Promise.all(clients.map((db) => db.close()));
    nodes.stop();
  },

  /** The time from the kill until a new call of each caller has succeeded. Half of them are writes. */
  async kill(directory) {
    const [ms] = await inTurns([
      async () => {
        const nodes = await startNodes(directory, 3);
        const db = await nodes.open();
        await load([db], 1);
        const sinceMs = performance.now();
        nodes.children[0].kill("SIGKILL");
        await once(nodes.children[0], "exit");
        const call = (at) => (at % 2 === 0 ? db.set(`key/${at}`, VALUE) : db.get(`key/${at}`)).catch(() => call(at));
        await Promise.all(Array.from({ length: options.callers }, (_, at) => call(at)));
        const tookMs = performance.now() - sinceMs;
        await db.close();
        nodes.stop();
        return tookMs;
      },
    ]);
    report({ point: "kill", ms: Math.round(ms) });
  },
};

if (options.asNode === undefined) {
  const directory = mkdtempSync(join(options.dir, "plogdb-bench-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  process.on("SIGINT", () => process.exit(130));
  for (const point of options.points.split(",")) await POINTS[point](directory);
} else {
  await (await openNode(JSON.parse(options.asNode))).settled;
  process.on("message", () => {
    const { user, system } = process.cpuUsage();
    process.send({ cpuUs: user + system, rss: process.memoryUsage.rss() });
  });
  process.on("disconnect", () => process.exit());
  process.send("ready");
}
