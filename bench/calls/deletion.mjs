// The CPU time of `deletePrefix` at real servers and their client, in turns with that of another checkout.
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { CLUSTER_ID } from "../../test/support/cluster.mjs";
import { VALUE } from "../lib/clusters/comparison.mjs";
import { startPlogdb } from "../lib/clusters/plogdb-system.mjs";
import { medianRow } from "../lib/table.mjs";

const KEYS = 10_000;
const PUTS_AT_ONCE = 500;
const WARM_UP_RUNS = 5;
/** Replicas store some records after the reply, which belongs to the cost. */
const AFTER_MS = 100;
const THIS_CHECKOUT = resolve(import.meta.dirname, "../..");

/** Without garbage collection, because the tombstones of one run would be removed during the next one. */
async function start(home, checkout, nodes) {
  const command = resolve(checkout, "dist/cli/main.js");
  const servers = await startPlogdb(home, { size: "256MiB", nodes, command, extra: "collection: { enabled: false }" });
  const { connect } = await import(pathToFileURL(resolve(checkout, "dist/index.js")).href);
  const addresses = servers.peerPorts.map((port) => `127.0.0.1:${port}`);
  return { servers, client: await connect({ cluster: CLUSTER_ID, nodes: addresses, requestMs: 30_000 }) };
}

async function stop({ servers, client }) {
  await client.close();
  await Promise.all(servers.ports.map((_, index) => servers.kill(index)));
}

async function fill(client, prefix) {
  for (let from = 0; from < KEYS; from += PUTS_AT_ONCE) {
    const keys = Array.from({ length: PUTS_AT_ONCE }, (_, at) => `${prefix}${from + at}`);
    await client.batch(keys.map((key) => ({ type: "put", key, value: VALUE })));
  }
}

/** Of the servers and of this process, which is their client. */
function cpuMsOf({ processes }) {
  const { user, system } = process.cpuUsage();
  return processes.reduce((sum, server) => sum + 1000 * server.cpuSeconds(), (user + system) / 1000);
}

async function measure({ servers, client }, prefix) {
  await fill(client, prefix);
  await sleep(AFTER_MS);
  const before = cpuMsOf(servers);
  const deleted = await client.deletePrefix(prefix);
  await sleep(AFTER_MS);
  if (deleted !== KEYS) throw new Error(`${deleted} keys were deleted, not ${KEYS}`);
  return cpuMsOf(servers) - before;
}

/** `checkout`: the built folder of the other side. */
export async function deletionCost(home, nodes, { checkout, runs }) {
  const own = await start(home, THIS_CHECKOUT, nodes);
  const other = await start(home, checkout, nodes);
  try {
    const rows = [];
    while (rows.length < WARM_UP_RUNS + runs) {
      const cpuMs = await measure(own, `${rows.length}/`);
      const otherCpuMs = await measure(other, `${rows.length}/`);
      console.error(`${nodes} nodes: ${Math.round(cpuMs)} ms, the other checkout ${Math.round(otherCpuMs)} ms`);
      rows.push({ cpuMs, otherCpuMs, ofOther: cpuMs / otherCpuMs });
    }
    return { nodes, ...medianRow(rows.slice(WARM_UP_RUNS)) };
  } finally {
    await Promise.all([own, other].map(stop));
  }
}
