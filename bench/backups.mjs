// A series of backups, as of one for each minute of a day, made without pauses. It compares the last ones with the first,
// and restores to three drawn times. Exit code 1: a restore has other values than the node had then.
//
// npm run bench -- backups [--count 1440] [--keys 20000] [--changes 100] [--dir DIR]
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openNode } from "../src/index.ts";
import { freePort } from "../test/support/processes.mjs";
import { withHome } from "./lib/home.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { medianOf } from "./lib/table.mjs";

const { count, keys, changes, dir } = readBenchOptions(
  "bench:backups",
  "A long series of backups, and restores from it.",
  {
    count: 1440,
    keys: 20_000,
    changes: 100,
    dir: tmpdir(),
  },
);
const NAMES = Array.from({ length: keys }, (_, at) => `key:${at}`);
const draw = (below) => Math.floor(Math.random() * below);

async function open(data) {
  const nodes = { n1: `127.0.0.1:${await freePort()}` };
  const node = await openNode({ cluster: "bench", node: "n1", nodes, data, storage: { size: "256MiB" } });
  await node.ready;
  return node;
}

/** CPU time, because other work on the machine changes it least. */
async function cpuMsOf(run) {
  const before = process.cpuUsage();
  await run();
  const { user, system } = process.cpuUsage(before);
  return Math.round((user + system) / 1000);
}

async function makeSeries(node, folder, drawn) {
  const [minutes, times, states] = [NAMES.map(() => 0), [], []];
  const write = (at) => node.set(NAMES[at], String(minutes[at]).padEnd(120));
  await Promise.all(NAMES.map((_, at) => write(at)));
  for (let minute = 0; minute < count; minute++) {
    const changed = Array.from({ length: changes }, () => draw(keys));
    for (const at of changed) minutes[at] = minute;
    await Promise.all(changed.map(write));
    times.push(await cpuMsOf(() => node.backup(folder, { keep: count })));
    if (drawn.includes(minute)) states.push({ minute, before: new Date(), minutes: [...minutes] });
  }
  return { times, states };
}

async function restore(data, folder, { minute, before, minutes }) {
  const node = await open(data);
  const cpuMs = await cpuMsOf(() => node.restore(folder, { before }));
  const values = await Promise.all(NAMES.map((name) => node.get(name)));
  await node.close();
  const wrong = values.filter((value, at) => value === null || Number(Buffer.from(value)) !== minutes[at]).length;
  return { minute, cpuMs, wrong };
}

await withHome(dir, async (home) => {
  const [node, folder] = [await open(join(home, "source")), join(home, "backups")];
  // One time in each third of the series.
  const drawn = [0, 1, 2].map((third) => Math.floor(((third + Math.random()) * count) / 3));
  const { times, states } = await makeSeries(node, folder, drawn).finally(() => node.close());
  const restores = [];
  for (const [at, state] of states.entries()) restores.push(await restore(join(home, `copy${at}`), folder, state));
  const tenth = Math.ceil(count / 10);
  const [firstCpuMs, lastCpuMs] = [times.slice(0, tenth), times.slice(-tenth)].map((some) => medianOf(some));
  const newest = readdirSync(folder).sort().at(-2);
  const files = readdirSync(join(folder, newest)).length;
  console.log(JSON.stringify({ count, firstCpuMs, lastCpuMs, ratio: lastCpuMs / firstCpuMs, files, restores }));
  if (restores.some(({ wrong }) => wrong > 0)) process.exitCode = 1;
});
