// Drops all packets between one of three sites and the others, changes most keys, and lets the site return. Clients of
// the other two sites send requests at a fixed rate. Each node has a network namespace of its own.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { Network, whyNoNetwork } from "../../test/support/network.mjs";
import { stepChart } from "../lib/chart.mjs";
import { withHome } from "../lib/home.mjs";
import { liveKey } from "../lib/live-key.mjs";
import { quantile } from "../lib/table.mjs";
import { etcdInSites, HOSTS, plogdbInSites } from "./site-systems.mjs";

const WARMUP_SECONDS = 8;
const PEAK_SECONDS = 5;
/** The fixed rate runs for this long before it is measured. */
const SETTLE_SECONDS = 3;
/** Keys that are created during the outage, and that no client touches afterwards. Only repair brings them to the site. */
const WITNESSES = 200;
const POLL_MS = 250;
const CATCH_UP_LIMIT_MS = 600_000;
const MOST_FAILED_SHARE = 1e-6;

/** Seconds until the site holds all witnesses. Null: not within the limit. */
async function catchUp(system, firstWitness) {
  const startMs = performance.now();
  for (let found = 0; found < WITNESSES;) {
    if (performance.now() - startMs > CATCH_UP_LIMIT_MS) return null;
    if ((await system.versionAtSite(liveKey(firstWitness + found))) > 0) found++;
    else await sleep(POLL_MS);
  }
  return Number(((performance.now() - startMs) / 1000).toFixed(1));
}

/** A load at a fixed rate. `phase` lets whole seconds of it pass, and notes the processor time of the nodes. */
async function startLoad(system, call, rate) {
  const cpu = (isAtSite) =>
    system.processes.reduce((sum, one, i) => sum + (system.site.includes(i) === isAtSite ? one.cpuSeconds() : 0), 0);
  await call("start", rate);
  const startMs = performance.now();
  const notes = [];
  let used = [cpu(false), cpu(true)];
  return {
    async phase(phase, seconds) {
      for (let i = 0; i < seconds; i++) {
        const [healthy, site] = used;
        await sleep(Math.max(0, startMs + (notes.length + 1) * 1000 - performance.now()));
        used = [cpu(false), cpu(true)];
        notes.push({ phase, healthyCpu: used[0] - healthy, siteCpu: used[1] - site });
      }
    },
    async stop() {
      const seconds = await call("stop");
      return notes.map((note, i) => ({ ...note, ...seconds[i] })).filter(({ phase }) => phase !== null);
    },
  };
}

async function experiment(system, network, call, { keys, changed, share, before, seconds, after, ...options }) {
  await call("connect");
  await call("write", 0, keys);
  await call("highestRate", WARMUP_SECONDS);
  const { highestRate, failedAtHighest } = await call("highestRate", PEAK_SECONDS);
  const rate = options.rate ?? Math.ceil(share * highestRate);
  if ((await system.versionAtSite(liveKey(keys))) !== 0) throw new Error("the site does not report the state of a key");
  let load = await startLoad(system, call, rate);
  await load.phase(null, SETTLE_SECONDS);
  await load.phase("before", before);
  network.isolate(system.site);
  await load.phase("outage", seconds / 2);
  const timeline = await load.stop();
  await call("write", 0, Math.round(changed * keys));
  await call("write", keys, keys + WITNESSES);
  if ((await system.versionAtSite(liveKey(keys))) > 0) throw new Error("the site is not cut off");
  load = await startLoad(system, call, rate);
  await load.phase("outage", seconds / 2);
  network.heal();
  let caughtUpSeconds;
  void catchUp(system, keys).then((took) => {
    caughtUpSeconds = took;
  });
  await load.phase("after", after);
  while (caughtUpSeconds === undefined) await load.phase("later", 1);
  return { highestRate, failedAtHighest, rate, caughtUpSeconds, timeline: timeline.concat(await load.stop()) };
}

/** Runs the experiment on a new network, which is removed also after a signal. */
function onNetwork(start, options) {
  let network = null;
  let clients = null;
  const body = async (home) => {
    network = Network.create(HOSTS);
    const system = await start(home, network.hosts);
    const targets = system.ports
      .map((port, i) => ({ port, address: network.hosts[i].address }))
      .filter((_, i) => !system.site.includes(i));
    const workerData = { protocol: system.protocol, targets, keys: options.keys };
    clients = new Worker(new URL("site-clients.mjs", import.meta.url), { workerData });
    const call = async (...message) => {
      clients.postMessage(message);
      return (await once(clients, "message"))[0];
    };
    return experiment(system, network, call, options);
  };
  return withHome(options.dir, body, () => {
    void clients?.terminate();
    network?.destroy();
  });
}

function figuresOf(seconds) {
  const sorted = Float64Array.from(seconds.flatMap(({ latencies }) => latencies)).sort();
  const sum = (name) => seconds.reduce((total, second) => total + second[name], 0);
  const [p50Ms, p99Ms, longestMs] = [0.5, 0.99, 1].map((q) => Number(quantile(sorted, q).toFixed(1)));
  const [healthyCores, siteCores] = ["healthyCpu", "siteCpu"].map((name) =>
    Number((sum(name) / seconds.length).toFixed(2)),
  );
  return { requests: sorted.length, failed: sum("failed"), p50Ms, p99Ms, longestMs, healthyCores, siteCores };
}

function resultOf(system, { timeline, ...run }) {
  const names = [...new Set(timeline.map(({ phase }) => phase))];
  const phases = Object.fromEntries(
    names.map((name) => [name, figuresOf(timeline.filter(({ phase }) => phase === name))]),
  );
  const { requests, failed } = figuresOf(timeline);
  const p99Ratio = Number((phases.after.p99Ms / phases.before.p99Ms).toFixed(2));
  const seconds = timeline.map((second) => ({ phase: second.phase, ...figuresOf([second]) }));
  return { system, ...run, requests, failed, p99Ratio, phases, seconds };
}

export function chartOf(results, { keys, changed, after }) {
  const count = (number) => Math.round(number).toLocaleString("en");
  const [cut, back] = ["outage", "after"].map((name) => results[0].seconds.findIndex(({ phase }) => phase === name));
  return stepChart({
    systems: Object.fromEntries(
      results.map(({ system, rate, seconds }) => [`${system}, ${count(rate)}/s`, seconds.slice(0, back + after)]),
    ),
    panels: [
      { title: "requests that failed or took more than 1 s, per second", valueOf: ({ failed }) => failed },
      { title: "p99 of each second, in ms", valueOf: ({ p99Ms }) => p99Ms, isLogarithmic: true },
    ],
    shaded: [cut, back],
    times: [
      [cut, "cut"],
      [back, "return"],
      [back + after, `${after} s`],
    ],
    caption: `Grey: one of three sites is cut off. Midway, the load pauses while ${count(changed * keys)} of ${count(keys)} keys are rewritten.`,
  });
}

/** `etcd`: its version, or null to leave it out. The exit code is 1 if requests to plogdb fail, or it does not catch up. */
export async function measureSiteOutage(options, etcd) {
  const { zone, against, chart, json } = options;
  const problem = whyNoNetwork();
  if (problem !== "") {
    console.error(
      `bench:outage: --site needs root, ip (iproute2) and nft (nftables) for network namespaces: ${problem}`,
    );
    process.exit(3);
  }
  const systems = [["plogdb", (home, hosts) => plogdbInSites(home, hosts, zone)]];
  if (etcd !== null) systems.push(["etcd", etcdInSites]);
  if (against !== "") {
    const command = resolve(against, "dist/cli/main.js");
    systems.push([basename(resolve(against)), (home, hosts) => plogdbInSites(home, hosts, zone, command)]);
  }
  const results = [];
  for (const [name, start] of systems) {
    if (!json) console.log(`${name}:`);
    const result = resultOf(name, await onNetwork(start, options));
    results.push(result);
    if (json) console.log(JSON.stringify(result));
    else console.table(result.phases);
  }
  console.log(JSON.stringify({ systems: results.map(({ phases, seconds, ...summary }) => summary), etcd }));
  if (chart !== undefined) writeFileSync(chart, chartOf(results, options));
  const [{ failed, requests, caughtUpSeconds }] = results;
  if (failed > MOST_FAILED_SHARE * requests || caughtUpSeconds === null) process.exitCode = 1;
}
