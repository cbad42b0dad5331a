// Clients of the library: their rate beside the package etcd3, what six nodes and a message cost, idle clients, and the death of a node.
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { namesFrom, positiveNumber, wholeNumber } from "../../scripts/options.mjs";
import { connect, openNode } from "../../src/index.ts";
import { freePorts } from "../../test/support/processes.mjs";
import { endWithUs } from "../../test/support/reaper.mjs";
import { withHome } from "../lib/home.mjs";
import { helpOf } from "../lib/options.mjs";
import { callFor, fill, inTurns, LOADS, VALUE } from "./client-loads.mjs";
import { measureRates } from "./client-rate.mjs";
import { SENDERS, sendFor, WAYS } from "./messages.mjs";

const POINT_NAMES = ["rate", "groups", "message", "idle", "kill"];
const LOAD_NAMES = Object.keys(LOADS);
const IDLE_CLIENTS = 1000;
const SECRET = "the secret of a benchmark";

const countsFrom = (text) => text.split(",").map(wholeNumber());

const options = new Command("bench:client")
  .description("Measures clients of the library. Systems take turns, and each figure is the median of its runs.")
  .option("--points <list>", "what is measured", namesFrom(POINT_NAMES), POINT_NAMES)
  .option("--loads <list>", "of the point rate", namesFrom(LOAD_NAMES), LOAD_NAMES)
  .option("--etcd3 <directory>", "a project that has installed the package etcd3; with it, `etcd` must be in PATH")
  .option(
    "--callers <list>",
    "that each wait for their result; only rate uses more than the last",
    countsFrom,
    [1, 8, 64],
  )
  .option("--keys <number>", "with values of 120 bytes", wholeNumber(2), 10_000)
  .option("--seconds <number>", "of one run", positiveNumber, 3)
  .option("--warm-up <number>", "seconds before the runs of a load", positiveNumber, 6)
  .option("--runs <number>", "of each system", wholeNumber(), 3)
  .option("--dir <directory>", "for the data", tmpdir())
  .option("--json", "print JSON lines")
  .option("--as-node <options>", "run one node of the benchmark")
  .addHelpText("after", () => helpOf("bench:client"))
  .parse()
  .opts();

const callers = options.callers.at(-1);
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

/** One client for several clusters. Each key belongs to one of them. */
function sharded(dbs) {
  const dbOf = (key) => dbs[Number(key.split("/")[1]) % dbs.length];
  return { get: (key) => dbOf(key).get(key), set: (key, value) => dbOf(key).set(key, value) };
}

const mixFor = (db, seconds) => callFor(() => LOADS.mix(db, options.keys), callers, seconds);

const POINTS = {
  async rate(directory) {
    for await (const row of measureRates(directory, options)) report({ point: "rate", ...row });
  },

  async groups(directory) {
    const systems = [
      [await startNodes(directory, 6)],
      [await startNodes(directory, 3), await startNodes(directory, 3)],
    ];
    const clients = await Promise.all(systems.map((clusters) => Promise.all(clusters.map(({ open }) => open()))));
    const sides = clients.map(sharded);
    for (const db of sides) {
      await fill(db, options.keys);
      await mixFor(db, options.warmUp);
    }
    const cpuUsOf = async (clusters) =>
      (await Promise.all(clusters.map(({ usage }) => usage()))).flat().reduce((sum, { cpuUs }) => sum + cpuUs, 0);
    const [six, twoThrees] = await inTurns(
      systems.map((clusters, at) => async () => {
        const beforeUs = await cpuUsOf(clusters);
        const { calls } = await mixFor(sides[at], options.seconds);
        return ((await cpuUsOf(clusters)) - beforeUs) / calls;
      }),
      options.runs,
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
      const [batchUs, transactionUs] = (await inTurns(measurements, options.runs)).map(Math.round);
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
    const measure = async () => {
      const nodes = await startNodes(directory, 3);
      const db = await nodes.open();
      await mixFor(db, 1);
      const sinceMs = performance.now();
      nodes.children[0].kill("SIGKILL");
      await once(nodes.children[0], "exit");
      const call = (at) => (at % 2 === 0 ? db.set(`key/${at}`, VALUE) : db.get(`key/${at}`)).catch(() => call(at));
      await Promise.all(Array.from({ length: callers }, (_, at) => call(at)));
      const tookMs = performance.now() - sinceMs;
      await db.close();
      nodes.stop();
      return tookMs;
    };
    const [ms] = await inTurns([measure], options.runs);
    report({ point: "kill", ms: Math.round(ms) });
  },
};

if (options.asNode === undefined) {
  await withHome(options.dir, async (directory) => {
    for (const point of options.points) await POINTS[point](directory);
  });
} else {
  await (await openNode(JSON.parse(options.asNode))).settled;
  process.on("message", () => {
    const { user, system } = process.cpuUsage();
    process.send({ cpuUs: user + system, rss: process.memoryUsage.rss() });
  });
  process.on("disconnect", () => process.exit());
  process.send("ready");
}
