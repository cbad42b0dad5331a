/**
 * `plogdb bench disk`: measures the disk with fio, then the engine on the same file system or device. Each row compares
 * the same kind of work.
 */
import { mkdtempSync, rmSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { type KvStore, openStore } from "../../api/storage.js";
import { Random } from "../../base/random.js";
import { formatSize, parseSize } from "../../config/index.js";
import { makeDirectory } from "../../storage/make-directory.js";
import { CommandError, EXIT, type ExitCode } from "../exit.js";
import {
  FIO_MISSING,
  type FioJob,
  type FioResult,
  fioVersion,
  hasBytes,
  isInUse,
  prepareFile,
  runFio,
  wipeDevice,
} from "./fio.js";
import { type Output, table } from "../output.js";
import { exitNow, watchStopSignals } from "../stop-signal.js";

export interface BenchDiskFlags {
  readonly dir: string;
  readonly size: number;
  readonly seconds?: number;
  readonly destroy?: boolean;
  readonly verify?: string;
  readonly durability: string;
  readonly seed: number;
  readonly keys: number;
  readonly state?: string;
}

interface Row {
  readonly work: string;
  readonly unit: "per second" | "bytes per second";
  readonly fio: number | null;
  readonly engine: number;
}

const BLOCK_BYTES = 4096;
const RUN_BYTES = 1 << 20;
const SMALL_VALUE_BYTES = 120;
const READ_VALUE_BYTES = 2000;
const SPREAD = 8;
const CALLERS = 64;
const COMPARE_SECONDS = 5;
/** Three with fio, four with the engine. */
const MEASUREMENTS = 7;
const MAX_SPACE_SHARE = 0.4;
/** Share of the size for fio's file, and for the data of the random reads. */
const FILE_SHARE = 0.25;

export async function benchDisk(flags: BenchDiskFlags, output: Output): Promise<ExitCode> {
  const size = parseSize(flags.size);
  if (!size.ok) throw new CommandError(EXIT.usage, `--size: ${size.problem}`);
  const isDevice = checkTarget(flags);
  if (isDevice && !hasBytes(flags.dir, size.value)) {
    throw new CommandError(EXIT.usage, `${flags.dir} is smaller than --size ${formatSize(flags.size)}`);
  }
  const fio = fioVersion();
  if (fio === null) throw new CommandError(EXIT.failed, FIO_MISSING);
  const seconds = flags.seconds ?? COMPARE_SECONDS;
  void watchStopSignals(exitNow).wanted.then(exitNow);
  if (isDevice) {
    announce(flags.dir, size.value, { seconds, written: size.value * 2 }, output);
    const code = await compare(flags.dir, flags.dir, size.value, { seconds, fio }, output);
    // Without the wipe, the benchmark's store would stay on the device, and a node would refuse it as "foreign".
    await wipeDevice(flags.dir, size.value);
    return code;
  }
  const home = temporaryIn(flags.dir);
  const bytes = Math.min(size.value, usableBytesIn(home));
  const file = join(home, "fio.dat");
  announce(flags.dir, bytes, { seconds, written: bytes * FILE_SHARE * 2 }, output);
  await prepareFile(file, Math.floor(bytes * FILE_SHARE));
  return compare(file, join(home, "engine"), bytes, { seconds, fio }, output);
}

/** Creates a directory that is deleted at the end of the process, unless SIGKILL ends it. */
function temporaryIn(dir: string): string {
  const home = mkdtempSync(join(dir, "plogdb-bench-disk-"));
  process.once("exit", () => rmSync(home, { recursive: true, force: true }));
  return home;
}

function announce(
  dir: string,
  bytes: number,
  { seconds, written }: { readonly seconds: number; readonly written: number },
  output: Output,
): void {
  const time = `about ${MEASUREMENTS * seconds} s and the time to write ${formatSize(written)}`;
  output.line(`measuring ${formatSize(bytes)} at ${dir}, first with fio, then with the engine: ${time}`);
}

/** True for a block device, which needs --destroy because it is overwritten. A missing directory is created. */
function checkTarget({ dir, destroy, verify }: BenchDiskFlags): boolean {
  const facts = statSync(dir, { throwIfNoEntry: false });
  if (facts === undefined) makeDirectory(dir);
  if (facts === undefined || facts.isDirectory()) return false;
  if (!facts.isBlockDevice()) throw new CommandError(EXIT.usage, `--dir ${dir}: use a directory or a block device`);
  if (destroy !== true && verify !== "check") {
    throw new CommandError(EXIT.usage, `${dir} is a block device; everything on it would be lost: add --destroy`);
  }
  if (isInUse(dir)) {
    throw new CommandError(EXIT.data, `${dir} is in use (mounted, swap or RAID); nothing was written`);
  }
  return true;
}

function usableBytesIn(dir: string): number {
  const { bavail, bsize } = statfsSync(dir);
  return bavail * bsize * MAX_SPACE_SHARE;
}

async function compare(
  fioFile: string,
  path: string,
  bytes: number,
  { seconds, fio }: { readonly seconds: number; readonly fio: string },
  output: Output,
): Promise<ExitCode> {
  const job = (pattern: FioJob["pattern"], blockBytes: number, flush: FioJob["flush"]): Promise<FioResult> =>
    runFio({ file: fioFile, bytes: Math.floor(bytes * FILE_SHARE), pattern, blockBytes, seconds, flush });
  const small = await job("write", BLOCK_BYTES, "each");
  const large = await job("write", RUN_BYTES, "each");
  const random = await job("randread", BLOCK_BYTES, "none");
  // A store can only be created on an empty device.
  if (fioFile === path) await wipeDevice(path, bytes);
  // Without a cache, all reads come from the disk.
  const store = await openStore({ path, size: Math.floor(bytes), cache: 0, preallocate: true, name: "bench" });
  const rows: Row[] = [];
  const report = (row: Row): void => {
    rows.push(row);
    output.event("row", { ...row, ratio: ratioOf(row) });
    output.line(output.dim(`${row.work}: fio ${figureOf(row, row.fio)}, engine ${figureOf(row, row.engine)}`));
  };
  try {
    report({
      work: "4 KiB write + flush; durable put, 1 caller",
      unit: "per second",
      fio: small.perSec,
      engine: await putRate(store, 1, seconds),
    });
    report({
      work: `durable puts, ${CALLERS} callers`,
      unit: "per second",
      fio: null,
      engine: await putRate(store, CALLERS, seconds),
    });
    report({
      work: "sequential 1 MiB + flush; values of 1 MiB",
      unit: "bytes per second",
      fio: large.bytesPerSec,
      engine: await streamRate(store, bytes, seconds),
    });
    report({
      work: "random 4 KiB reads; reads of records from disk",
      unit: "per second",
      fio: random.perSec,
      engine: await readRate(store, Math.floor(bytes * FILE_SHARE), seconds),
    });
  } finally {
    await store.close();
  }
  const [volume] = store.facts.volumes;
  show(rows, output);
  output.line(`${fio}; ${formatSize(bytes)} at ${path}, I/O ${volume?.ioMode ?? "unknown"}, ${seconds} s per row`);
  output.event("summary", { fio, bytes, ioMode: volume?.ioMode, rows: rows.length });
  return EXIT.ok;
}

function ratioOf({ fio, engine }: Row): number | null {
  return fio === null ? null : Number((engine / fio).toFixed(3));
}

function figureOf({ unit }: Row, value: number | null): string {
  if (value === null) return "-";
  return unit === "per second" ? Math.round(value).toString() : `${formatSize(value)}/s`;
}

function show(rows: readonly Row[], output: Output): void {
  const lines = rows.map((row) => [
    row.work,
    figureOf(row, row.fio),
    figureOf(row, row.engine),
    ratioOf(row)?.toString() ?? "-",
  ]);
  for (const line of table([["work", "fio", "engine", "engine / fio"], ...lines])) output.line(line);
}

/**
 * Runs callers that each start the next operation when the previous one completes. They use few keys, so that
 * overwritten space becomes free again.
 */
async function closedLoop(callers: number, seconds: number, one: (turn: number) => Promise<void>): Promise<number> {
  const begun = performance.now();
  const end = begun + seconds * 1000;
  let count = 0;
  const caller = async (): Promise<void> => {
    while (performance.now() < end) await one(count++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return (count * 1000) / (performance.now() - begun);
}

function benchKey(kind: string, number: number): string {
  return `${kind}${String(number).padStart(14, "0")}`;
}

function putRate(store: KvStore, callers: number, seconds: number): Promise<number> {
  const value = new Uint8Array(SMALL_VALUE_BYTES).fill(7);
  return closedLoop(callers, seconds, (turn) => store.put(benchKey("p", turn % CALLERS), value));
}

async function streamRate(store: KvStore, bytes: number, seconds: number): Promise<number> {
  // A value has at most a quarter of an extent, and an extent 1/64 of the store.
  const valueBytes = Math.min(RUN_BYTES, Math.floor(bytes / 64 / 8));
  const value = new Uint8Array(valueBytes).fill(9);
  const before = store.stats().bytesWritten;
  const begun = performance.now();
  const several = Math.ceil(RUN_BYTES / valueBytes) * 2;
  await closedLoop(several, seconds, (turn) => store.put(benchKey("s", turn % SPREAD), value));
  return ((store.stats().bytesWritten - before) * 1000) / (performance.now() - begun);
}

async function readRate(store: KvStore, bytes: number, seconds: number): Promise<number> {
  const records = Math.max(1, Math.floor(bytes / (READ_VALUE_BYTES + BLOCK_BYTES / 8)));
  const value = new Uint8Array(READ_VALUE_BYTES).fill(3);
  for (let first = 0; first < records; first += CALLERS) {
    const count = Math.min(CALLERS, records - first);
    await Promise.all(Array.from({ length: count }, (_, i) => store.put(benchKey("r", first + i), value)));
  }
  const random = new Random(records);
  return closedLoop(1, seconds, async () => {
    const read = await store.get(benchKey("r", random.below(records)));
    if (read?.length !== READ_VALUE_BYTES) throw new CommandError(EXIT.data, "a read returned a wrong value");
  });
}
