// What `deletePrefix` costs. All nodes and the client run in this process, so its CPU time is that of them all.
import { mkdtempSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { freePorts } from "../../test/support/processes.mjs";
import { VALUE } from "../lib/clusters/comparison.mjs";
import { medianRow } from "../lib/table.mjs";

const KEYS = 10_000;
const PUTS_AT_ONCE = 500;
/** Replicas store some records after the reply, which belongs to the cost. */
const AFTER_MS = 250;

async function fill(db, prefix) {
  for (let from = 0; from < KEYS; from += PUTS_AT_ONCE) {
    const keys = Array.from({ length: PUTS_AT_ONCE }, (_, at) => `${prefix}${from + at}`);
    await db.batch(keys.map((key) => ({ type: "put", key, value: VALUE })));
  }
  await sleep(AFTER_MS);
}

async function measure(db, prefix) {
  await fill(db, prefix);
  const before = process.cpuUsage();
  const sinceMs = performance.now();
  const deleted = await db.deletePrefix(prefix);
  const ms = performance.now() - sinceMs;
  await sleep(AFTER_MS);
  const { user, system } = process.cpuUsage(before);
  if (deleted !== KEYS) throw new Error(`${deleted} keys were deleted, not ${KEYS}`);
  return { ms, cpuMs: (user + system) / 1000 };
}

/**
 * `checkout`: the built folder whose library is measured. The first run only warms the nodes up. Each call has a new cluster,
 * because the collection of earlier tombstones would count too.
 */
export async function deletionCost(home, count, through, { checkout, runs }) {
  const { connect, openNode } = await import(pathToFileURL(resolve(checkout, "dist/index.js")).href);
  const ports = await freePorts(count);
  const nodes = Object.fromEntries(ports.map((port, at) => [`n${at + 1}`, `127.0.0.1:${port}`]));
  const open = (node) =>
    openNode({
      cluster: "bench",
      node,
      nodes,
      data: mkdtempSync(join(home, "node-")),
      storage: { size: "256MiB" },
      requestMs: 30_000,
    });
  const all = await Promise.all(Object.keys(nodes).map(open));
  await Promise.all(all.map((node) => node.settled));
  const client = await connect({ cluster: "bench", nodes: Object.values(nodes) });
  try {
    const rows = [];
    while (rows.length <= runs) rows.push(await measure(through === "node" ? all[0] : client, `${rows.length}/`));
    return { nodes: count, through, ...medianRow(rows.slice(1)) };
  } finally {
    await client.close();
    await Promise.all(all.map((node) => node.close()));
  }
}
