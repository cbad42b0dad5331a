// Compares the storage engine with other stores and with fio, on one file system in one run. Run `npm run build` first.
//
// npm run bench:engine -- [--seconds 2] [--runs 5] [--keys 1000000] [--points a,b] [--systems a,b] [--dir D]
//     [--size-mib 4096] [--steady-mib 256] [--steady-full 0.8] [--against CHECKOUT] [--json]
//
// --help explains the columns.
import { execFile, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { FIO_MISSING, fioVersion, runFio } from "../src/tools/disk/measure/fio.ts";
import { inFile } from "../src/tools/disk/measure/jobs.ts";
import { fill } from "../src/tools/disk/measure/layout.ts";
import { namesFrom } from "../scripts/options.mjs";
import { withHome } from "./lib/home.mjs";
import { installPeers } from "./lib/peers.mjs";
import { loadSystem, SYSTEMS } from "./lib/systems/index.mjs";
import { medianOf, medianRow, printTable } from "./lib/table.mjs";
import { readBenchOptions } from "./lib/options.mjs";

const WORKER = fileURLToPath(new URL("./lib/engine-worker.mjs", import.meta.url));
const FIO_BYTES = 256 << 20;
/** Only on request: it shows what the growth of a file costs. */
const PREALLOCATED = "plogdb-preallocated";
const BASE = ["plogdb", "lmdb", "leveldb", "rocksdb", "sqlite"];
/** Variants of plogdb with data of their own, for comparisons among them. */
const STORES = ["store", "store-ordered", "store-against"];
const ORDERED = ["store-ordered", "lmdb", "leveldb"];
const TEN_MILLION = 10_000_000;
const TEN_MILLION_BYTES = 6 * 2 ** 30;

/** For each point: the systems that take part, the unit, and whether more or less is better. */
const POINTS = {
  put1: { systems: ["fio", ...BASE, PREALLOCATED], unit: "puts/s", better: "more" },
  put64: { systems: ["fio", ...Object.keys(SYSTEMS)], unit: "puts/s", better: "more" },
  batch100: { systems: [...BASE, PREALLOCATED, ...STORES], unit: "puts/s", better: "more" },
  get: { systems: BASE, unit: "reads/s", better: "more" },
  get64: { systems: ["plogdb"], unit: "reads/s", better: "more" },
  first: { systems: ORDERED, unit: "us", better: "less" },
  range100: { systems: ORDERED, unit: "ranges/s", better: "more" },
  insert64: { systems: STORES, unit: "puts/s", better: "more" },
  stream: { systems: ["plogdb", "fio"], unit: "bytes/s", better: "more" },
  beside: { systems: BASE, unit: "ms p99", better: "less" },
  open: { systems: BASE, unit: "ms", better: "less" },
  steady: { systems: ["plogdb"], unit: "device bytes / user byte", better: "less", fresh: true },
  merge: { systems: ["plogdb"], unit: "p99 merging / idle", better: "less", fresh: true },
  open10m: { systems: ["plogdb"], unit: "ms", better: "less", fresh: true },
};

const isPeer = (name) => !/^(plogdb|store|fio)/.test(name);

function readOptions() {
  const systems = ["fio", ...Object.keys(SYSTEMS)];
  return readBenchOptions("bench:engine", "The storage engine beside other stores and fio.", {
    seconds: 2,
    runs: 5,
    keys: 1_000_000,
    "value-bytes": 120,
    "size-mib": 4096,
    "steady-mib": 256,
    "steady-full": 0.8,
    points: [Object.keys(POINTS).filter((point) => point !== "open10m"), namesFrom(Object.keys(POINTS))],
    systems: [systems.filter((name) => name !== PREALLOCATED), namesFrom(systems)],
    dir: tmpdir(),
    against: "",
  });
}

/** Runs one worker. Throws with its error message. */
async function work(job) {
  const env = { ...process.env, ...SYSTEMS[job.system].env };
  const ended = promisify(execFile)(process.execPath, [WORKER, JSON.stringify(job)], { env });
  const { stdout, stderr, code = 0 } = await ended.catch((error) => error);
  const last = stdout.trim().split("\n").at(-1);
  if (code === 0) return JSON.parse(last);
  if (last.startsWith("{")) throw new Error(JSON.parse(last).failed);
  throw new Error(stderr.trim().split("\n").slice(-3).join(" ") || `ended with ${code}`);
}

/** The systems that can run, with their versions, and the reasons why others cannot. */
async function findSystems(options) {
  const available = new Map();
  const missing = [];
  if (options.systems.some((name) => isPeer(name))) installPeers();
  for (const name of options.systems) {
    if (name === "store-against" && !options.against) continue;
    if (name === "fio") {
      const version = fioVersion();
      if (version === null) missing.push(FIO_MISSING);
      else available.set(name, { version, settings: "direct=1, psync, one thread, fdatasync after every write" });
      continue;
    }
    try {
      const module = await loadSystem(name);
      available.set(name, {
        version: module.version(),
        settings: [module.settings, SYSTEMS[name].note].filter(Boolean).join("; "),
      });
    } catch (error) {
      missing.push(`${name}: ${error.message.split("\n")[0]}`);
    }
  }
  return { available, missing };
}

class Bench {
  #options;
  #home;
  #filled = new Set();
  #runBytes = 4 << 20;

  constructor(options, home) {
    this.#options = options;
    this.#home = home;
  }

  /** The results of one system at one point. */
  async measure(point, system, run) {
    if (system === "fio") return this.#fio(point);
    if (point === "open10m") return this.#openTenMillion(run);
    const job = this.#job(point, system, run);
    if (POINTS[point].fresh !== true) await this.#fill(job);
    if (point === "open") dropCaches(job.dir);
    try {
      const result = await work(job);
      if (result.runBytes !== undefined) this.#runBytes = Math.max(4096, Math.round(result.runBytes / 4096) * 4096);
      return result;
    } finally {
      if (POINTS[point].fresh === true) this.#remove(job.dir);
    }
  }

  #job(point, system, run) {
    const { keys, seconds } = this.#options;
    const fresh = POINTS[point].fresh === true;
    const dir = join(this.#home, fresh ? `${point}-${run}` : (SYSTEMS[system].home ?? SYSTEMS[system].module));
    mkdirSync(dir, { recursive: true });
    const sizeMib = fresh ? this.#options.steadyMib : this.#options.sizeMib;
    return {
      point,
      system,
      dir,
      keys,
      seconds,
      valueBytes: this.#options.valueBytes,
      seed: run,
      checkout: system === "store-against" ? resolve(this.#options.against) : undefined,
      sizeBytes: sizeMib * 2 ** 20,
      full: this.#options.steadyFull,
    };
  }

  /** Fills each system once. Its variants share the data. */
  async #fill(job) {
    if (this.#filled.has(job.dir)) return;
    this.#filled.add(job.dir);
    await work({ ...job, point: "fill" });
  }

  async #fio(point) {
    const file = join(this.#home, "fio.dat");
    if (!existsSync(file)) await fill(file, FIO_BYTES, "random");
    const blockBytes = point === "stream" ? this.#runBytes : 4096;
    const { seconds } = this.#options;
    const writes = { callers: 1, readShare: 0, order: "sequential", rate: 0, flushEvery: 1, direct: true };
    const job = { ...writes, name: point, bytes: blockBytes, regionBytes: FIO_BYTES, seconds };
    const { perSecond } = await runFio(inFile(file, job));
    return { value: point === "stream" ? perSecond * blockBytes : perSecond };
  }

  async #openTenMillion(run) {
    const dir = join(this.#home, `open10m-${run}`);
    mkdirSync(dir, { recursive: true });
    const job = { ...this.#job("open", "plogdb", run), dir, keys: TEN_MILLION, sizeBytes: TEN_MILLION_BYTES };
    const filled = await work({ ...job, point: "fill", fillCacheBytes: 0 });
    const opened = await work({ ...job, point: "open" });
    this.#remove(dir);
    return {
      ...opened,
      fillSeconds: filled.value,
      rssPerKey: filled.rssPerKey,
      indexBytesPerKey: filled.indexBytesPerKey,
    };
  }

  #remove(dir) {
    for (const path of [dir, `${dir}-idle`]) if (existsSync(path)) rmSync(path, { recursive: true });
  }
}

/** Flushes the files of a directory and removes them from the page cache. Other files stay cached. */
function dropCaches(dir) {
  for (const name of readdirSync(dir)) {
    const file = join(dir, name);
    if (!statSync(file).isFile()) continue;
    const args = [`of=${file}`, "oflag=nocache", "conv=notrunc,fdatasync", "count=0"];
    spawnSync("dd", args, { stdio: "ignore" });
  }
}

function rotated(list, by) {
  return list.map((_, i) => list[(i + by) % list.length]);
}

async function runAll(bench, options, available, failures) {
  const rows = [];
  for (let run = 1; run <= options.runs; run++) {
    for (const point of options.points) {
      const systems = POINTS[point].systems.filter((system) => available.has(system));
      // fio must follow the stream, because it uses the same run size. Otherwise the order changes from run to run.
      for (const system of point === "stream" ? systems : rotated(systems, run - 1)) {
        try {
          const row = { run, point, system, unit: POINTS[point].unit, ...(await bench.measure(point, system, run)) };
          rows.push(row);
          if (options.json) console.log(JSON.stringify(row));
          else process.stderr.write(`run ${run} ${point} ${system}: ${format(row.value)} ${row.unit}\n`);
        } catch (error) {
          failures.push(`${point} ${system} run ${run}: ${error.message}`);
          process.stderr.write(`bench:engine: ${failures.at(-1)}\n`);
        }
      }
    }
  }
  return rows;
}

function format(value) {
  if (!Number.isFinite(value)) return "-";
  if (value >= 100) return Math.round(value).toString();
  return value.toPrecision(3);
}

/** The median of the ratios per run, because the speed of the disk changes between runs. */
function ratioOf(rows, others) {
  const pairs = rows.flatMap((row) => {
    const other = others.find((one) => one.run === row.run);
    return other === undefined ? [] : [row.value / other.value];
  });
  return pairs.length === 0 ? undefined : medianOf(pairs);
}

function lineOf(point, system, rows) {
  const values = rows.map((row) => row.value);
  const spread = { median: medianOf(values), min: Math.min(...values), max: Math.max(...values), runs: values.length };
  const { run, value, ...more } = medianRow(rows);
  return { point, system, unit: POINTS[point].unit, ...spread, ...more };
}

/** Median, spread and ratios of each system, per point. */
function summarise(rows, options) {
  return options.points.flatMap((point) => {
    const here = new Map();
    for (const row of rows.filter((one) => one.point === point)) {
      here.set(row.system, [...(here.get(row.system) ?? []), row]);
    }
    const lines = [...here].map(([system, own]) => lineOf(point, system, own));
    const sign = POINTS[point].better === "more" ? 1 : -1;
    const peers = lines.filter(({ system }) => isPeer(system) || system === PREALLOCATED);
    const best = peers.sort((a, b) => sign * (b.median - a.median))[0]?.system;
    for (const line of lines) {
      const own = here.get(line.system);
      if (["plogdb", "store-ordered"].includes(line.system) && best !== undefined) {
        Object.assign(line, { bestPeer: best, timesBestPeer: ratioOf(own, here.get(best)) });
      }
      if (STORES.includes(line.system) && here.has("store")) line.timesStore = ratioOf(own, here.get("store"));
      if (line.system !== "fio" && here.has("fio")) line.timesFio = ratioOf(own, here.get("fio"));
    }
    return lines;
  });
}

const EXTRA = [
  "timesStore",
  "orderPerKey",
  "orderMs",
  "p99Us",
  "bytesPerUserByte",
  "enginePerUserByte",
  "copiesPerUserByte",
  "putsPerSec",
  "idleP99Us",
  "recoveryMs",
  "rssPerKey",
];

function show(table) {
  printTable([
    ["point", "system", "median", "min", "max", "unit", "x best peer", "x fio", ...EXTRA],
    ...table.map((row) => [
      row.point,
      row.system,
      format(row.median),
      format(row.min),
      format(row.max),
      row.unit,
      row.timesBestPeer === undefined ? "" : `${format(row.timesBestPeer)} (${row.bestPeer})`,
      row.timesFio === undefined ? "" : format(row.timesFio),
      ...EXTRA.map((name) => (row[name] === undefined ? "" : format(row[name]))),
    ]),
  ]);
}

async function compare(home, options) {
  const { available, missing } = await findSystems(options);
  const failures = [];
  const rows = await runAll(new Bench(options, home), options, available, failures);
  const table = summarise(rows, options);
  const settings = Object.fromEntries(
    [...available].map(([name, { version, settings: how }]) => [name, `${version}; ${how}`]),
  );
  if (options.json) console.log(JSON.stringify({ summary: "bench:engine", table, settings, missing, failures }));
  else {
    show(table);
    for (const [name, how] of Object.entries(settings)) console.log(`${name}: ${how}`);
    for (const what of [...missing, ...failures]) console.log(`skipped: ${what}`);
  }
  return failures.length === 0 ? 0 : 1;
}

const options = readOptions();
process.exitCode = await withHome(options.dir, (home) => compare(home, options));
