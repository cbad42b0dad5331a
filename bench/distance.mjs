// What clients of a distant node wait for: two nodes are near each other, and the third is behind a long line.
//
// npm run bench:distance -- [--round-trips 20,160] [--requests 50] [--against DIR] [--json]
//
// --help explains the columns.
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { positiveNumber } from "../scripts/options.mjs";
import { Cluster, configText } from "../test/support/cluster.mjs";
import { RespFailure } from "../test/support/resp.mjs";
import { startDelayProxy } from "./lib/clusters/delay-proxy.mjs";
import { withHome } from "./lib/home.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { medianOf, printResult } from "./lib/table.mjs";

const STORAGE = "{ size: 64MiB, durability: flush }";
const DISTANT = "n3";
/** The near clients write for this long before a measurement, so that V8 has compiled the code of their nodes. */
const WARM_UP_MS = 10_000;
const ALONE_MS = 2000;

const options = readBenchOptions("bench:distance", "Reads and writes at a node that is far from the others.", {
  "round-trips": [[20, 160], (text) => text.split(",").map((word) => positiveNumber(word))],
  requests: 50,
  dir: tmpdir(),
  against: "",
});

/** Starts three nodes. The connections of the distant one go through proxies. */
async function startCluster(home, roundTripMs, command) {
  const cluster = await Cluster.plan({ parent: home, command });
  const plans = cluster.nodes.map(({ plan }) => plan);
  const proxies = await Promise.all(plans.map(({ peerPort }) => startDelayProxy(peerPort, roundTripMs)));
  for (const own of plans) {
    const isFar = (other) => other !== own && [own.id, other.id].includes(DISTANT);
    const seen = plans.map((other, i) => (isFar(other) ? { ...other, peerPort: proxies[i].port } : other));
    writeFileSync(own.configFile, configText(own, seen, { storage: STORAGE }));
  }
  await cluster.startAll();
  return { cluster, proxies };
}

const succeeded = (answer) => answer.status === "reply" && !(answer.value instanceof RespFailure);

/** Sends the command several times, one after the other. Times are in round trips. */
async function measure(node, words, roundTripMs) {
  const client = await node.connect();
  const times = [];
  let failed = 0;
  for (let i = 0; i < options.requests; i++) {
    const startMs = performance.now();
    if (!succeeded(await client.call(words))) failed++;
    else times.push((performance.now() - startMs) / roundTripMs);
  }
  client.close();
  return { median: Number(medianOf(times).toFixed(1)), worst: Number(Math.max(...times).toFixed(1)), failed };
}

/** Runs `body` while two clients of each near node count up the key "hot". */
async function whileHot(cluster, body) {
  let isOver = false;
  let writes = 0;
  let failed = 0;
  const write = async (index) => {
    const client = await cluster.node(index).connect();
    while (!isOver) {
      if (succeeded(await client.call(["INCR", "hot"]))) writes++;
      else failed++;
    }
    client.close();
  };
  const writers = [0, 0, 1, 1].map(write);
  await sleep(WARM_UP_MS);
  const rateDuring = async (step) => {
    const [before, startMs] = [writes, performance.now()];
    const result = await step();
    return { result, rate: (writes - before) / (performance.now() - startMs) };
  };
  const before = await rateDuring(() => sleep(ALONE_MS));
  const { result, rate } = await rateDuring(body);
  const after = await rateDuring(() => sleep(ALONE_MS));
  isOver = true;
  await Promise.all(writers);
  return {
    ...result,
    failed: result.failed + failed,
    nearShare: Number(((2 * rate) / (before.rate + after.rate)).toFixed(2)),
  };
}

async function once(roundTripMs, command) {
  return withHome(options.dir, async (home) => {
    const { cluster, proxies } = await startCluster(home, roundTripMs, command);
    const distant = cluster.node(2);
    const hot = await whileHot(cluster, () => measure(distant, ["INCR", "hot"], roundTripMs));
    const write = await measure(distant, ["INCR", "own"], roundTripMs);
    const read = await measure(distant, ["GET", "own"], roundTripMs);
    for (const proxy of proxies) proxy.close();
    return {
      system: command === undefined ? "plogdb" : "other",
      tripMs: roundTripMs,
      read: read.median,
      write: write.median,
      hot: hot.median,
      hotWorst: hot.worst,
      failed: read.failed + write.failed + hot.failed,
      nearShare: hot.nearShare,
    };
  });
}

const commands = [undefined, ...(options.against === "" ? [] : [resolve(options.against, "dist/cli/main.js")])];
let results = 0;
for (const roundTripMs of options.roundTrips)
  for (const command of commands) printResult(await once(roundTripMs, command), results++ === 0, options.json);
