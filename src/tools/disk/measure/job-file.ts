/** Reads the common options of an fio job file. Every other option, and every value that we cannot honour, is refused. */
import { constants } from "node:fs";
import { usage } from "../target.js";
import { MAX_CALLERS, parseZipf, type PlainJob } from "./jobs.js";

type Options = Record<string, string>;

const FLAG = /^[01]$/;
const COUNT = /^\d{1,9}$/;
const POSITIVE = /^[1-9]\d{0,8}$/;
const SHARE = /^(\d\d?|100)$/;
const SIZE = /^([1-9]\d{0,14})(?:([kmgt])(i?))?b?$/i;
const TIME = /^(\d{1,7})(ms|msec|s|sec|m|h|d)?$/i;
const TEXT = /./;
/** A colon would separate several names. */
const PATH = /^[^:$\\\0]+$/;
const SYNCHRONOUS = /^(sync|psync|vsync|pvsync2?)$/;
const SECONDS: Readonly<Record<string, number>> = { ms: 0.001, msec: 0.001, m: 60, h: 3600, d: 86_400 };

const ALIASES = new Map(
  Object.entries({ readwrite: "rw", blocksize: "bs", wait_for_previous: "stonewall", io_limit: "io_size" }),
);
const VALUES = new Map<string, { test(value: string): boolean }>(
  Object.entries({
    name: TEXT,
    description: TEXT,
    directory: PATH,
    filename: PATH,
    rw: /^(readwrite|(rand)?(read|write|rw))$/,
    rwmixread: SHARE,
    rwmixwrite: SHARE,
    bs: SIZE,
    size: SIZE,
    io_size: SIZE,
    loops: POSITIVE,
    runtime: TIME,
    ramp_time: TIME,
    time_based: FLAG,
    numjobs: POSITIVE,
    iodepth: POSITIVE,
    ioengine: { test: (value: string) => SYNCHRONOUS.test(value) || /^(libaio|io_uring|posixaio)$/.test(value) },
    direct: FLAG,
    buffered: FLAG,
    sync: /^(0|1|none|sync|dsync)$/,
    fsync: COUNT,
    fdatasync: COUNT,
    overwrite: FLAG,
    rate: SIZE,
    rate_iops: COUNT,
    random_distribution: { test: (value: string) => value === "random" || parseZipf(value) !== null },
    stonewall: FLAG,
    // These do not change what the disk has to do.
    group_reporting: FLAG,
    thread: FLAG,
    randrepeat: FLAG,
    norandommap: FLAG,
    invalidate: /^1$/,
  }),
);

/** As in fio, k and kB mean 1024 bytes, and KiB means 1000. */
function bytesOf(text: string): number {
  const [, digits = "", unit = " ", decimal = ""] = SIZE.exec(text) ?? [];
  return Number(digits) * (decimal === "" ? 1024 : 1000) ** " kmgt".indexOf(unit.toLowerCase());
}

function secondsOf(text = "0"): number {
  const [, digits = "", unit = ""] = TIME.exec(text) ?? [];
  return Number(digits) * (SECONDS[unit.toLowerCase()] ?? 1);
}

function sectionsOf(text: string, file: string): Options[] {
  const global: Options = {};
  const sections: Options[] = [];
  const problems: string[] = [];
  let present: Options | undefined;
  for (const [i, raw] of text.split("\n").entries()) {
    const line = raw
      .replace(/[;#].*/s, "")
      .replaceAll(/\$\{(\w+)\}/g, (_, name: string) => process.env[name] ?? "")
      .trim();
    const title = /^\[(.+)\]$/.exec(line)?.[1];
    if (title !== undefined) {
      present = title === "global" ? global : { ...global, name: title };
      if (present !== global) sections.push(present);
    } else if (line !== "") {
      const [written = "", value = "1"] = line.split(/=(.*)/s).map((part) => part.trim());
      const name = ALIASES.get(written) ?? written;
      const isValid = VALUES.get(name)?.test(value);
      if (isValid !== true)
        problems.push(
          `${file}:${i + 1}: ${isValid === undefined ? `the option ${written}` : `the value of ${written}=${value}`} is not supported`,
        );
      else if (present === undefined) problems.push(`${file}:${i + 1}: ${written} stands before the first [section]`);
      else if (name === "buffered") present.direct = String(1 - Number(value));
      else if (name === "rwmixwrite") present.rwmixread = String(100 - Number(value));
      else present[name] = value;
    }
  }
  if (problems.length > 0)
    usage([...problems.slice(0, 50), `supported options: ${[...VALUES.keys()].join(", ")}`].join("\n"));
  return sections.length > 0 ? sections : usage(`${file} has no job`);
}

function jobOf(options: Options, name: string, defaultBytes: number): PlainJob {
  const refuse = (why: string): never => usage(`job ${name}: ${why}`);
  const { rw = "read", bs = "4k", size, sync = "0", ioengine = "psync" } = options;
  const count = (option: string, otherwise = 0): number => Number(options[option] ?? otherwise);
  const [bytes, regionBytes] = [bytesOf(bs), size === undefined ? defaultBytes : bytesOf(size)];
  const readShare = /rw|readwrite/.test(rw) ? count("rwmixread", 50) / 100 : Number(rw.endsWith("read"));
  const [streams, direct, seconds] = [count("numjobs", 1), count("direct") === 1, secondsOf(options.runtime)];
  // libaio overlaps only direct I/O.
  const callers =
    streams * (SYNCHRONOUS.test(ioengine) || (ioengine === "libaio" && !direct) ? 1 : count("iodepth", 1));
  const rate = options.rate === undefined ? count("rate_iops") : bytesOf(options.rate) / bytes;
  const totalBytes = options.io_size === undefined ? regionBytes : bytesOf(options.io_size);
  const operations = Math.floor(totalBytes / bytes) * count("loops", 1);
  if (bytes > Math.min(regionBytes, totalBytes)) refuse("bs is larger than size or io_size");
  if (!Number.isSafeInteger(operations + regionBytes + Math.ceil(rate)))
    refuse("size, io_size, loops or rate is too large");
  if (direct && bytes % 512 !== 0) refuse(`direct=1 needs a multiple of 512 bytes, but bs=${bs} has ${bytes}`);
  if (callers > MAX_CALLERS) refuse(`numjobs times iodepth can be at most ${MAX_CALLERS}`);
  if (count("time_based") === 1 && seconds === 0) refuse("time_based needs a runtime");
  if (count("time_based") === 0 && secondsOf(options.ramp_time) > 0) refuse("ramp_time needs time_based");
  if (count("fsync") > 0 && count("fdatasync") > 0) refuse("use either fsync or fdatasync");
  if (options.rate !== undefined && count("rate_iops") > 0) refuse("use either rate or rate_iops");
  if (rate > 0 && readShare % 1 !== 0) refuse("rate and rate_iops are not supported for a mix of reads and writes");
  return {
    name,
    options,
    bytes,
    regionBytes,
    readShare,
    streams,
    callers,
    direct,
    order: rw.startsWith("rand") ? (parseZipf(options.random_distribution ?? "") ?? 0) : "sequential",
    rate: rate * streams,
    flushEvery: count("fsync") + count("fdatasync"),
    flushesMetadata: count("fsync") > 0,
    openFlags: sync === "dsync" ? constants.O_DSYNC : sync === "1" || sync === "sync" ? constants.O_SYNC : 0,
    fresh: readShare === 0 && count("overwrite") === 0,
    seconds: seconds === 0 ? Infinity : seconds,
    rampSeconds: secondsOf(options.ramp_time),
    ...(count("time_based") === 1 ? {} : { operations }),
  };
}

/** Returns groups of jobs. The jobs of a group run at the same time, and `stonewall` begins a new group. */
export function parseJobFile(text: string, file: string, defaultBytes: number): PlainJob[][] {
  const groups: PlainJob[][] = [];
  const names = new Set<string>();
  for (const options of sectionsOf(text, file)) {
    const { name: given = "" } = options;
    const name = names.has(given) ? `${given} #${names.size + 1}` : given;
    names.add(name);
    if (groups.length === 0 || options.stonewall === "1") groups.push([]);
    groups.at(-1)?.push(jobOf(options, name, defaultBytes));
  }
  return groups;
}
