// Writes at full speed to three small stores: values that expire, and names that are set, deleted and never used again.
// Shows whether a store keeps its speed, its size and its memory over time. Exit code 1: a write was refused.
//
// npm run bench:soak -- [--seconds 3600] [--writers 100] [--size 64MiB] [--json]
//
// --help explains the columns.
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../test/support/cluster.mjs";
import { RespFailure } from "../test/support/resp.mjs";
import { withHome } from "./lib/home.mjs";
import { readBenchOptions } from "./lib/options.mjs";

const LONG_VALUE = "v".repeat(2000);
const SHORT_VALUE = "v".repeat(20);
const LIFE_MS = 1000;
const ROWS = 20;
const MIB = 2 ** 20;

const { seconds, writers, size, dir, json } = readBenchOptions(
  "bench:soak",
  "Small stores at full speed, for as long as you like.",
  { seconds: 3600, writers: 100, size: "64MiB", dir: tmpdir() },
);

const counts = { writes: 0, refused: 0 };
const refusals = new Map();

async function write(client, ...words) {
  const answer = await client.call(words, 60_000);
  const isDone = answer.status === "reply" && !(answer.value instanceof RespFailure);
  if (isDone) counts.writes++;
  else {
    counts.refused++;
    const why = answer.status === "reply" ? answer.value.message : answer.status;
    refusals.set(why, (refusals.get(why) ?? 0) + 1);
  }
}

/** Every name is new. */
async function writeNames(client, writer, isOver) {
  for (let i = 0; !isOver(); i++) {
    const name = `${writer}:${i}`;
    if (i % 4 === 0) await write(client, "SET", name, LONG_VALUE, "PX", String(LIFE_MS));
    else {
      await write(client, "SET", name, SHORT_VALUE);
      await write(client, "DEL", name);
    }
  }
}

/** Each figure is the highest one of the three nodes, but `writtenMib` is that of the first node. */
async function readRow(cluster, startMs, last) {
  const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
  const most = (field) => Math.max(...infos.map((info) => Number(info.get(field))));
  const second = Math.round((performance.now() - startMs) / 1000);
  return {
    second,
    writesPerSec: Math.round((counts.writes - (last?.writes ?? 0)) / Math.max(1, second - (last?.second ?? 0))),
    refused: counts.refused,
    liveMib: Math.round(most("live_bytes") / MIB),
    deadKeys: most("dead_keys"),
    indexMib: Number((most("index_bytes") / MIB).toFixed(1)),
    residentMib: Math.max(...cluster.nodes.map((node) => node.process.memoryMib())),
    writtenMib: Math.round(Number(infos[0].get("bytes_written")) / MIB),
    writes: counts.writes,
  };
}

const rows = [];
let turns = 0;
await withHome(dir, async (home) => {
  const cluster = await Cluster.start({ parent: home, storage: `{ size: ${size} }`, extra: "logLevel: warn" });
  const startMs = performance.now();
  const isOver = () => performance.now() >= startMs + seconds * 1000;
  const clients = await Promise.all(cluster.nodes.map((node) => node.connect()));
  const writing = clients.flatMap((client, node) =>
    Array.from({ length: writers }, (_, i) => writeNames(client, `${node}:${i}`, isOver)),
  );
  for (let row = 1; row <= ROWS; row++) {
    await sleep(Math.max(0, startMs + (row * seconds * 1000) / ROWS - performance.now()));
    rows.push(await readRow(cluster, startMs, rows.at(-1)));
    if (!json) console.error(JSON.stringify(rows.at(-1)));
  }
  await Promise.all(writing);
  const info = await cluster.node(0).info();
  turns = Number((Number(info.get("bytes_written")) / Number(info.get("bytes_limit"))).toFixed(1));
  for (const client of clients) client.close();
});
if (!json) console.table(rows);
console.log(JSON.stringify({ rows, turns, ...counts, refusals: Object.fromEntries(refusals) }));
process.exitCode = counts.refused === 0 ? 0 : 1;
