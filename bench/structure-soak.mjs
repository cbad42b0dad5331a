// Creates and removes large structures on three small stores, at a fixed rate. Shows whether the space in use stays level.
// Exit code 1: a command failed, the space grew, or pages were left at the end.
//
// npm run bench -- structure-soak [--seconds 3600] [--kib 160] [--size 256MiB] [--json]
//
// --help explains the columns.
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../test/support/cluster.mjs";
import { RespFailure } from "../test/support/resp.mjs";
import { withHome } from "./lib/home.mjs";
import { readBenchOptions } from "./lib/options.mjs";

const MIB = 2 ** 20;
const ELEMENT_BYTES = 512;
const ELEMENTS_PER_COMMAND = 512;
const COMMANDS_PER_STRUCTURE = 8;
const ELEMENTS = ELEMENTS_PER_COMMAND * COMMANDS_PER_STRUCTURE;
/** This many complete structures exist at a time. */
const KEPT = 8;
const ROWS = 20;
const MOST_GROWTH = 1.2;
/** Long enough for two passes of the sweep. */
const LAST_WAIT_SECONDS = 180;

const TYPES = [
  { add: "HSET", count: "HLEN", words: (n, text) => [String(n), text] },
  { add: "RPUSH", count: "LLEN", words: (_, text) => [text] },
  { add: "SADD", count: "SCARD", words: (_, text) => [text] },
  { add: "ZADD", count: "ZCARD", words: (n, text) => [String(n), text] },
];
const REMOVALS = [["DEL"], ["UNLINK"], ["PEXPIRE", "100"], ["SET", "text", "PX", "1000"], ["SUNIONSTORE", "absent"]];

const { seconds, kib, size, dir, json } = readBenchOptions(
  "bench:structure-soak",
  "Large structures come and go on small stores. --kib: new elements per second, in KiB.",
  { seconds: 3600, kib: 160, size: "256MiB", dir: tmpdir() },
);

const problems = [];
/** After each structure: the live bytes of the fullest store. */
const levels = [];

async function ask(client, words) {
  const answer = await client.call(words, 60_000);
  if (answer.status === "reply" && !(answer.value instanceof RespFailure)) return answer.value;
  problems.push(`${words[0]} ${words[1]}: ${answer.value?.message ?? answer.status}`);
  console.error(problems.at(-1));
  return null;
}

async function create(client, number, startMs) {
  const { add, words } = TYPES[number % TYPES.length];
  for (let first = 0; first < ELEMENTS; first += ELEMENTS_PER_COMMAND) {
    const dueMs = startMs + (1000 * (number * ELEMENTS + first) * ELEMENT_BYTES) / (kib * 1024);
    await sleep(Math.max(0, dueMs - performance.now()));
    const numbers = Array.from({ length: ELEMENTS_PER_COMMAND }, (_, at) => first + at);
    await ask(client, [add, `s${number}`, ...numbers.flatMap((n) => words(n, String(n).padEnd(ELEMENT_BYTES)))]);
  }
}

async function remove(client, number) {
  const count = await ask(client, [TYPES[number % TYPES.length].count, `s${number}`]);
  if (count !== ELEMENTS) problems.push(`s${number} has ${count} elements`);
  const [command, ...rest] = REMOVALS[number % REMOVALS.length];
  await ask(client, [command, `s${number}`, ...rest]);
}

/** Each figure is the highest one of the three nodes. */
async function readFigures(cluster) {
  const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
  const most = (field) => Math.max(...infos.map((info) => Number(info.get(field))));
  return {
    liveMib: Number((most("live_bytes") / MIB).toFixed(1)),
    pages: most("pages"),
    deadKeys: most("dead_keys"),
    residentMib: Math.max(...cluster.nodes.map((node) => node.process.memoryMib())),
    turns: Number((most("bytes_written") / most("bytes_limit")).toFixed(1)),
  };
}

const rows = [];
let last;
await withHome(dir, async (home) => {
  const cluster = await Cluster.start({ parent: home, storage: `{ size: ${size} }`, extra: "logLevel: warn" });
  const clients = await Promise.all(cluster.nodes.map((node) => node.connect()));
  const startMs = performance.now();
  for (let number = 0, second = 0; second < seconds; number++) {
    const client = clients[number % clients.length];
    await create(client, number, startMs);
    const figures = await readFigures(cluster);
    if (number >= KEPT) {
      levels.push(figures.liveMib);
      await remove(client, number - KEPT);
    }
    second = Math.round((performance.now() - startMs) / 1000);
    if (second < ((rows.length + 1) * seconds) / ROWS) continue;
    rows.push({ second, structures: number + 1, ...figures });
    if (!json) console.error(JSON.stringify(rows.at(-1)));
  }
  await ask(clients[0], ["FLUSHALL", "SYNC"]);
  for (let waited = 0; waited < LAST_WAIT_SECONDS && last?.pages !== 0; waited++) {
    await sleep(1000);
    last = await readFigures(cluster);
  }
  for (const client of clients) client.close();
});

const third = Math.floor(levels.length / 3);
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
const growth = Number((sum(levels.slice(-third)) / sum(levels.slice(0, third))).toFixed(2));
if (third < TYPES.length) problems.push("the run was too short to show a level; raise --seconds or --kib");
else if (!(growth <= MOST_GROWTH)) problems.push(`the space in use grew ${growth} times`);
if (last.pages !== 0) problems.push(`${last.pages} pages are left after FLUSHALL`);
if (!json) console.table(rows);
console.log(JSON.stringify({ growth, last, problems, rows }));
process.exitCode = problems.length === 0 ? 0 : 1;
