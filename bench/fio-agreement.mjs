// Runs the same job files with fio and with `plogdb bench disk`, in turns, and reads both results with the same code.
//
// npm run bench -- fio [--dir D] [--seconds 3] [--runs 5] [--only TEXT] [--json]
import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { FIO_MISSING, fioVersion } from "../src/tools/disk/measure/fio.ts";
import { fill } from "../src/tools/disk/measure/layout.ts";
import { figure, percent } from "../src/tools/disk/units.ts";
import { wholeNumber } from "../scripts/options.mjs";
import { readBenchOptions } from "./lib/options.mjs";

const { dir, seconds, runs, only, json } = readBenchOptions("bench:fio", "Plain I/O of plogdb bench disk beside fio.", {
  dir: ".",
  only: "",
  seconds: [3, wholeNumber()],
  runs: [5, wholeNumber()],
});

const MAIN = fileURLToPath(new URL("../dist/cli/main.js", import.meta.url));
const BYTES = 128 << 20;
const JOBS = {
  "4 KiB write + flush": "rw=write bs=4k direct=1 fdatasync=1",
  "2,300 B buffered write + flush": "rw=write bs=2300 fdatasync=1",
  "1 MiB write": "rw=write bs=1m direct=1",
  "4 KiB random read": "rw=randread bs=4k direct=1",
  ...Object.fromEntries(
    ["libaio", "io_uring"].flatMap((engine) =>
      [1, 32, 128].map((depth) => [
        `4 KiB random read, ${engine}, depth ${depth}`,
        `rw=randread bs=4k direct=1 ioengine=${engine} iodepth=${depth}`,
      ]),
    ),
  ),
};

function measure(command, ...words) {
  const [{ read, write, sync }] = JSON.parse(execFileSync(command, [...words, "--output-format=json"])).jobs;
  const latency = [sync.lat_ns, write.lat_ns, read.lat_ns].find(({ N }) => N > 0);
  return { "ops/s": read.iops + write.iops, "p99, µs": latency.percentile["99.000000"] / 1000 };
}

function median(values) {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/** The noise is the largest difference between two consecutive runs of fio. */
function report(job, metric, theirs, ours) {
  const [fio, plogdb] = [median(theirs), median(ours)];
  const noise = Math.max(...theirs.slice(1).map((value, i) => Math.abs(value - theirs[i]))) / fio;
  const difference = plogdb / fio - 1;
  const agrees = Math.abs(difference) <= noise;
  const cells = [job, metric, figure(fio), figure(plogdb), percent(difference), percent(noise), agrees ? "yes" : "no"];
  console.log(
    json ? JSON.stringify({ job, metric, fio, plogdb, difference, noise, agrees }) : `| ${cells.join(" | ")} |`,
  );
}

if (fioVersion() === null) throw new Error(FIO_MISSING);
using home = mkdtempDisposableSync(join(dir, "plogdb-bench-fio-"));
const [data, file] = [join(home.path, "data"), join(home.path, "job.fio")];
await fill(data, BYTES);
if (!json) console.log(`| job | | fio | plogdb | difference | noise of fio | agrees |\n${"|---".repeat(7)}|`);
for (const [name, options] of Object.entries(JOBS).filter(([job]) => job.includes(only))) {
  writeFileSync(
    file,
    [
      "[job]",
      `filename=${data}`,
      `size=${BYTES}`,
      "time_based",
      "thread", // a process of fio starts a session, to which Linux gives a larger share of a busy machine
      "lat_percentiles=1",
      `runtime=${seconds}`,
      ...options.split(" "),
      "",
    ].join("\n"),
  );
  const [theirs, ours] = [[measure("fio", file)], []];
  for (let run = 0; run < runs; run++) {
    ours.push(measure(process.execPath, MAIN, "bench", "disk", file, "--destroy"));
    theirs.push(measure("fio", file));
  }
  for (const metric of Object.keys(ours[0]))
    report(name, metric, ...[theirs, ours].map((all) => all.map((one) => one[metric])));
}
