// Three nodes with many keys and a small cache, each on a model of a mechanical disk. Under a steady load, one node is
// cut off, crashes and loses its disk. Then follow a backup, and the expiry of a third of the keys at one moment.
//
// npm run bench:size -- [--keys 30000000] [--rewrites 0] [--cache 256MiB] [--phases cut,crash,disk,backup,expiry] [--json]
//
// --help explains the columns.
// @ts-check
import { statSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { reasonToWait } from "../../src/services/monitoring/readiness.ts";
import { namesFrom } from "../../scripts/options.mjs";
import { Cluster, runCommand } from "../../test/support/cluster.mjs";
import { RespFailure } from "../../test/support/resp.mjs";
import { build } from "./build.mjs";
import { fillNodes } from "../keys/fill-nodes.mjs";
import { withHome } from "../lib/home.mjs";
import { liveKey } from "../lib/live-key.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { printResult, quantile } from "../lib/table.mjs";

const VALUE = "v".repeat(120);
const BYTES_PER_KEY = 700;
const OUTAGE_MS = 10_000;
const CONNECTIONS = 100;
const PHASES = ["cut", "crash", "disk", "backup", "expiry"];

const options = readBenchOptions("bench:size", "Faults and bulk work of three nodes with many keys.", {
  keys: 30_000_000,
  rewrites: 0,
  cache: "256MiB",
  rate: 100,
  phases: [PHASES, namesFrom(PHASES)],
  "expire-after": 3600,
  "most-seconds": 3600,
  "real-disk": false,
  dir: tmpdir(),
});
const sizeBytes = Math.max(1, Math.ceil((options.keys * BYTES_PER_KEY) / 2 ** 30)) * 2 ** 30;

/** Requests at a fixed rate, half of them writes. Each has a connection to itself, or counts as failed. */
class Load {
  /** @type {import("../../test/support/resp-client.mjs").RespClient[]} */
  idle = [];
  /** @type {number[]} */
  #times = [];
  #failed = 0;

  start() {
    const beganMs = performance.now();
    let sent = 0;
    setInterval(() => {
      for (; sent < ((performance.now() - beganMs) * options.rate) / 1000; sent++) void this.#request();
    }, 2).unref();
  }

  async #request() {
    const [client, key, beganMs] = [
      this.idle.shift(),
      liveKey(Math.floor(Math.random() * options.keys)),
      performance.now(),
    ];
    const answer = await client?.call(Math.random() < 0.5 ? ["GET", key] : ["SET", key, VALUE], 60_000);
    if (answer?.status !== "reply" || answer.value instanceof RespFailure) this.#failed++;
    else this.#times.push(performance.now() - beganMs);
    if (client !== undefined) this.idle.push(client);
  }

  /** The figures since the last call. */
  take() {
    const figures = { p99Ms: Math.round(quantile(Float64Array.from(this.#times).sort(), 0.99)), failed: this.#failed };
    [this.#times, this.#failed] = [[], 0];
    return figures;
  }
}

/** @param {() => Promise<boolean>} isDone */
async function waitFor(isDone) {
  const endMs = performance.now() + 1000 * options.mostSeconds;
  while (!(await isDone().catch(() => false))) {
    if (performance.now() > endMs) return false;
    await sleep(250);
  }
  return true;
}

/** @param {string} home */
async function measure(home) {
  const enter = options.realDisk ? [] : [build("on-disk"), home, "0.25"];
  const hosts = new Array(3).fill({ address: "127.0.0.1", enter });
  const storage = `{ size: ${sizeBytes}, cache: ${options.cache} }`;
  const cluster = await Cluster.start({ storage, hosts, parent: home });
  const [first, victim, load] = [cluster.node(0), cluster.node(2), new Load()];
  const infoOf = async (/** @type {string} */ name, node = victim) => Number((await node.info()).get(name));
  const statuses = () => Promise.all(cluster.nodes.map((node) => node.report(["REPLICA", "STATUS"])));
  const settled = () => waitFor(async () => (await statuses()).every((status) => reasonToWait(status) === null));
  const phase = async (/** @type {string} */ name, /** @type {() => Promise<unknown>} */ run) => {
    load.take();
    const beganMs = performance.now();
    const isDone = (await run()) !== false;
    const seconds = Number(((performance.now() - beganMs) / 1000).toFixed(1));
    const info = await victim.info();
    const [indexMib, residentMib] = ["index_bytes", "used_memory_rss"].map((it) =>
      Math.round(Number(info.get(it)) / 2 ** 20),
    );
    const diskMib = Math.round(statSync(join(victim.plan.dataDir, "volume.plog")).blocks / 2048);
    const sizes = { keys: (await victim.report(["REPLICA", "STATUS"])).keys, indexMib, residentMib, diskMib };
    printResult({ phase: name, isDone, seconds, ...load.take(), ...sizes }, name === "start", options.json);
  };
  const restart = async (/** @type {string} */ name, /** @type {() => unknown} */ meanwhile) => {
    await victim.kill();
    await meanwhile();
    victim.spawn();
    await phase(name, () => victim.serving(1000 * options.mostSeconds));
    await phase("settled", settled);
    await phase("dbsize", () => victim.ask(["DBSIZE"]));
  };
  // `eraseData` would stop the clients of this process for seconds.
  const erase = () => rm(victim.plan.dataDir, { recursive: true }).then(() => mkdir(victim.plan.dataDir));

  await settled();
  const expiryMs = Date.now() + 1000 * options.expireAfter;
  await fillNodes(cluster, { sizeBytes, keys: options.keys, value: VALUE, rewrites: options.rewrites, expiryMs });
  for (const node of cluster.nodes) node.spawn();
  await phase("start", () => Promise.all(cluster.nodes.map((node) => node.serving(1000 * options.mostSeconds))));
  await phase("settled", settled);
  for (let i = 0; i < CONNECTIONS; i++) load.idle.push(await cluster.node(i % 2).connect());
  load.start();
  await phase("healthy", () => sleep(2 * OUTAGE_MS));
  if (options.phases.includes("cut")) {
    const pid = await infoOf("process_id");
    process.kill(pid, "SIGSTOP");
    await sleep(OUTAGE_MS);
    process.kill(pid, "SIGCONT");
    await phase("cut", () => sleep(500).then(settled));
  }
  if (options.phases.includes("crash")) await restart("crash", () => sleep(OUTAGE_MS));
  if (options.phases.includes("disk")) await restart("new disk", erase);
  if (options.phases.includes("backup")) {
    const words = ["backup", "--config", first.plan.configFile, "--to", join(home, "backup")];
    await phase("backup", async () => (await runCommand(words, home, 1000 * options.mostSeconds)).exitCode === 0);
  }
  if (options.phases.includes("expiry")) {
    await sleep(Math.max(0, expiryMs - Date.now()));
    const isRemoved = async () => /expires=0,/.test((await first.info()).get("db0") ?? "");
    await phase("expiry", () => waitFor(() => sleep(2000).then(isRemoved)));
  }
  for (const client of load.idle) client.close();
}

await withHome(options.dir, measure);
process.exit(0);
