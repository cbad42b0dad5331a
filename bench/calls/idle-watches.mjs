// What idle watches cost other calls. All nodes run in this process, so its CPU time is that of the cluster.
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openNode } from "../../src/index.ts";
import { freePorts } from "../../test/support/processes.mjs";

const KEYS = Array.from({ length: 1000 }, (_, at) => `tenant/orders/${at}`);
const BATCHES = 50;
const WARM_ROUNDS = 15;
const IDLE_MS = 2000;
const QUIET_PERCENT = 10;
const MOST_QUIET_TRIES = 10;

/** Each resolves when its watch has begun. */
const KINDS = {
  prefixes: (watch) => watch.ready,
  keys: (watch) => watch.next(),
};

async function cpuMsOf(run) {
  const before = process.cpuUsage();
  await run();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

async function idlePercent() {
  return Math.round((100 * (await cpuMsOf(() => sleep(IDLE_MS)))) / IDLE_MS);
}

async function otherCalls(node) {
  await Promise.all(KEYS.map((key) => node.set(key, "{}")));
  await Promise.all(KEYS.map((key) => node.get(key)));
  await Promise.all(KEYS.slice(0, BATCHES).map((key) => node.batch([{ type: "put", key, value: "{}" }])));
  await node.range({ prefix: "tenant/orders/" }).toArray();
}

/** The cheapest round counts, because background work and other programs only add to the others. */
async function costs(node, rounds) {
  const all = [];
  while (all.length < rounds) all.push(await cpuMsOf(() => otherCalls(node)));
  return { callsMs: Math.min(...all), idlePercent: await idlePercent() };
}

async function besideWatches(node, kind, { watches, rounds }) {
  const names = Array.from({ length: watches }, (_, at) => `tenant/${at}/`);
  const all = names.map((prefix) => node.watch(kind === "keys" ? prefix : { prefix }));
  await Promise.all(all.map(KINDS[kind]));
  const ends = Promise.all(all.map((watch) => watch.next()));
  // The streams of changes begin with a gap, after which the watches read once more.
  for (let tries = 0; tries < MOST_QUIET_TRIES && (await idlePercent()) > QUIET_PERCENT;) tries++;
  const result = await costs(node, rounds);
  for (const watch of all) watch.close();
  if ((await ends).some(({ done }) => !done)) throw new Error("a watch was not idle");
  return result;
}

/** A row for each kind of watch. The calls without watches run before and after it. */
export async function* idleWatches(parent, count, options) {
  const home = mkdtempSync(join(parent, "watches-"));
  const nodes = Object.fromEntries((await freePorts(count)).map((port, at) => [`n${at + 1}`, `127.0.0.1:${port}`]));
  const common = { cluster: "bench", nodes, groups: "separate", storage: { size: "128MiB" } };
  const all = await Promise.all(
    Object.keys(nodes).map((node) => openNode({ ...common, node, data: join(home, node) })),
  );
  try {
    await Promise.all(all.map((node) => node.settled));
    await costs(all[0], WARM_ROUNDS);
    let before = await costs(all[0], options.rounds);
    for (const kind of Object.keys(KINDS)) {
      const beside = await besideWatches(all[0], kind, options);
      const after = await costs(all[0], options.rounds);
      const withoutMs = (before.callsMs + after.callsMs) / 2;
      yield {
        nodes: count,
        kind,
        withoutMs: Math.round(withoutMs),
        besideMs: Math.round(beside.callsMs),
        besideOfWithout: Number((beside.callsMs / withoutMs).toFixed(2)),
        idlePercent: before.idlePercent,
        idleBesidePercent: beside.idlePercent,
      };
      before = after;
    }
  } finally {
    await Promise.all(all.map((node) => node.close()));
  }
}
