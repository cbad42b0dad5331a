// Runs the benchmarks of the table of servers one after the other, and prints its figures as Markdown. Needs redis-server and etcd.
// Exit code 1: a benchmark has failed. Its figures are then left out.
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readBenchOptions } from "./lib/options.mjs";
import { medianRow } from "./lib/table.mjs";

const BENCHMARKS = {
  cluster: "cluster.mjs --peer etcd,redis --points write,read --runs 3 --seconds 2 --size 256MiB",
  latency: `calls/applications.mjs --points get-paced,set-paced --runs 3 --seconds 2 --warm-up 4 --dir ${tmpdir()}`,
  programs: "programs.mjs --peer redis --points bullmq --runs 3 --seconds 3 --warm-up 12",
  kill: "outage.mjs --runs 3 --seconds 3 --before 1 --after 1",
};

const count = (number) => Math.round(number).toLocaleString("en-US");
const ms = (number) => `${count(number)} ms`;
const fineMs = (us) => `${(us / 1000).toFixed(2)} ms`;

/** A row takes `column` from the results of `benchmark` that match `where`. `names`: its plogdb, Redis and etcd. */
function row(text, benchmark, where, column, format = count, names = ["plogdb", "redis", "etcd"]) {
  return { text, benchmark, where, column, format, names };
}

const rate = (text, benchmark, point) => row(text, benchmark, { point }, "opsPerSec");

const ROWS = [
  rate("durable writes per second", "cluster", "write"),
  rate("reads per second", "cluster", "read"),
  ...["get", "set"].flatMap((name) =>
    Object.entries({ median: "p50Us", p99: "p99Us" }).map(([figure, column]) =>
      row(
        `${name.toUpperCase()} at 1,000 per second: ${figure}`,
        "latency",
        { point: `${name}-paced` },
        column,
        fineMs,
      ),
    ),
  ),
  rate("jobs of BullMQ per second, with the data on a RAM disk", "programs", "bullmq"),
  row("pause of writes after `kill -9` of a node, or of etcd's leader", "kill", {}, "gapMs", ms, [
    "plogdb",
    "redis",
    "etcd, its leader",
  ]),
  row("the same after that of another node of etcd", "kill", {}, "gapMs", ms, ["", "", "etcd, another"]),
];

const options = readBenchOptions(
  "bench:summary",
  "Three servers beside Redis and etcd. It takes about seven minutes.",
  {
    out: "build/summary",
  },
);

/** The results of single runs, or medians where a benchmark prints no others. Null: it has failed. */
function run(name) {
  const [file, ...words] = BENCHMARKS[name].split(" ");
  console.error(`bench/${BENCHMARKS[name]}`);
  const { status, stdout } = spawnSync(process.execPath, [join(import.meta.dirname, file), ...words, "--json"], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  writeFileSync(join(options.out, `${name}.jsonl`), stdout);
  if (status !== 0) {
    process.exitCode = 1;
    return null;
  }
  const lines = stdout.trim().split("\n");
  return lines.map((line) => JSON.parse(line)).flatMap((one) => one.rows ?? (one.runs === undefined ? [one] : []));
}

function cellsOf({ benchmark, where, column, format, names }, results) {
  if (results[benchmark] === null) return names.map(() => "failed");
  const matching = results[benchmark].filter((one) => Object.entries(where).every(([name, is]) => one[name] === is));
  if (matching.length === 0) throw new Error(`${benchmark} has no result for ${JSON.stringify(where)}`);
  return names.map((name) => {
    const own = matching.filter(({ peer, system }) => (peer ?? system) === name);
    if (own.length === 0) return "";
    const failed = format === count ? own.reduce((sum, one) => sum + (one.errors ?? one.failed ?? 0), 0) : 0;
    return format(medianRow(own)[column]) + (failed > 0 ? ` (${count(failed)} failed)` : "");
  });
}

mkdirSync(options.out, { recursive: true });
const results = Object.fromEntries(Object.keys(BENCHMARKS).map((name) => [name, run(name)]));
const table = ROWS.map((one) => [one.text, ...cellsOf(one, results)]);
if (options.json) console.log(JSON.stringify({ table }));
else {
  console.log("| | plogdb | Redis | etcd |\n|---|---|---|---|");
  for (const cells of table) console.log(`| ${cells.join(" | ")} |`);
}
