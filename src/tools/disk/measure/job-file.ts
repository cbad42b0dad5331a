/** Reads the common options of fio, from a job file or a command line. Every other option, and every value that we cannot honour, is refused. */
import { constants } from "node:fs";
import { usage } from "../target.js";
import { MAX_CALLERS, parseZipf, type PlainJob } from "./jobs.js";
import type { Job } from "./results.js";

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
const MOST_SIZES = 1024;
const SECONDS: Readonly<Record<string, number>> = { ms: 0.001, msec: 0.001, m: 60, h: 3600, d: 86_400 };

const ALIASES = new Map(
  Object.entries({
    readwrite: "rw",
    blocksize: "bs",
    wait_for_previous: "stonewall",
    io_limit: "io_size",
    blocksize_range: "bsrange",
  }),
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
    bsrange: { test: (value: string) => sizesOfRange(value).length > 0 },
    bssplit: { test: (value: string) => sizesOfSplit(value).length > 0 },
    size: SIZE,
    filesize: SIZE,
    offset: { test: (value: string) => value === "0" || SIZE.test(value) },
    startdelay: TIME,
    exitall: FLAG,
    end_fsync: FLAG,
    readonly: FLAG,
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
    verify: /^0$/,
    new_group: FLAG,
    gtod_reduce: FLAG,
    refill_buffers: FLAG,
    unlink: FLAG,
    eta: TEXT,
    "eta-newline": TEXT,
    log_avg_msec: COUNT,
    ...Object.fromEntries(["bw", "iops", "lat", "hist"].map((log) => [`write_${log}_log`, /^/])),
  }),
);

/** As in fio, k and kB mean 1024 bytes, and KiB means 1000. */
function bytesOf(text: string): number {
  const [, digits = "", unit = " ", decimal = ""] = SIZE.exec(text) ?? [];
  return Number(digits) * (decimal === "" ? 1024 : 1000) ** " kmgt".indexOf(unit.toLowerCase());
}

/** Multiples of the smallest size, spread evenly. Empty: the text is no range. */
function sizesOfRange(text: string): number[] {
  const bounds = text.split(/[-:]/).map(bytesOf);
  const [least = 0, most = 0] = bounds.toSorted((a, b) => a - b);
  if (bounds.length !== 2 || least === 0) return [];
  const steps = Math.floor(most / least) - 1;
  const length = Math.min(steps + 1, MOST_SIZES);
  return Array.from({ length }, (_, i) => least * (1 + Math.round((i * steps) / Math.max(1, length - 1))));
}

/** Each size as often as its percentage says. Sizes without one share the rest. Empty: the text is no such list. */
function sizesOfSplit(text: string): number[] {
  const parts = text.split(":").map((part) => /^(\w+)(?:\/(\d{1,3})?)?$/.exec(part) ?? []);
  const open = parts.filter(([, , share]) => share === undefined).length;
  const rest = parts.reduce((left, [, , share = 0]) => left - Number(share), 100);
  if (rest < 0 || (rest > 0 && open === 0) || parts.some(([, size = ""]) => !SIZE.test(size))) return [];
  return parts.flatMap(([, size = "", share]) =>
    new Array<number>(Math.floor(Number(share ?? rest / open))).fill(bytesOf(size)),
  );
}

function secondsOf(text = "0"): number {
  const [, digits = "", unit = ""] = TIME.exec(text) ?? [];
  return Number(digits) * (SECONDS[unit.toLowerCase()] ?? 1);
}

/** An option, or the title of a section. */
type Line = { readonly where: string } & (
  | { readonly title: string }
  | { readonly written: string; readonly value: string }
);

/** An option of fio's command line, without its dashes. */
export type FioOption = readonly [name: string, value: string];

/** Null: the option is not supported. */
export function formOfFioOption(name: string): "flag" | "valued" | null {
  const form = name === "section" ? TEXT : VALUES.get(ALIASES.get(name) ?? name);
  return form === undefined ? null : form === FLAG ? "flag" : "valued";
}

function linesOfFile(text: string, file: string): Line[] {
  return text.split(/\r\n?|\n/).flatMap((raw, i): Line[] => {
    const line = raw
      .replace(/[;#].*/s, "")
      .replaceAll(/\$\{(\w+)\}/g, (_, name: string) => process.env[name] ?? "")
      .trim();
    const [where, title] = [`${file}:${i + 1}`, /^\[(.+)\]$/.exec(line)?.[1]];
    const [written = "", value = "1"] = line.split(/=(.*)/s).map((part) => part.trim());
    return line === "" ? [] : [title === undefined ? { where, written, value } : { where, title }];
  });
}

/** As in fio, each --name begins a job, and the options before the first one are global. */
function linesOfCommand(options: readonly FioOption[]): Line[] {
  const where = "the command line";
  const own = options.filter(([name]) => name !== "section");
  const lines = own.map(([written, value]) =>
    written === "name" ? { where, title: value } : { where, written, value },
  );
  return lines.length === 0 ? [] : [{ where, title: "global" }, ...lines];
}

/** Drops the sections that --section does not name. */
function chosen(lines: readonly Line[], names: readonly string[]): readonly Line[] {
  const missing = names.find((name) => !lines.some((line) => "title" in line && line.title === name));
  if (missing !== undefined) usage(`--section: there is no job ${missing}`);
  let isChosen = true;
  return lines.filter((line) => {
    if ("title" in line) isChosen = names.length === 0 || ["global", ...names].includes(line.title);
    return isChosen;
  });
}

function setOption(options: Options, name: string, value: string): void {
  if (name === "buffered") options.direct = String(1 - Number(value));
  else if (name === "rwmixwrite") options.rwmixread = String(100 - Number(value));
  else options[name] = value;
}

function sectionsOf(lines: readonly Line[]): Options[] {
  const global: Options = {};
  const sections: Options[] = [];
  const problems: string[] = [];
  let present: Options | undefined;
  for (const line of lines) {
    if ("title" in line) {
      present = line.title === "global" ? global : { ...global, name: line.title };
      if (present !== global) sections.push(present);
      continue;
    }
    const { where, written, value } = line;
    const name = ALIASES.get(written) ?? written;
    const isValid = VALUES.get(name)?.test(value);
    if (isValid === undefined) problems.push(`${where}: the option ${written} is not supported`);
    else if (!isValid) problems.push(`${where}: the value of ${written}=${value} is not supported`);
    else if (present === undefined) problems.push(`${where}: ${written} stands before the first [section]`);
    else setOption(present, name, value);
  }
  if (problems.length > 0)
    usage([...problems.slice(0, 50), `supported options: ${[...VALUES.keys()].join(", ")}`].join("\n"));
  return sections;
}

/** Describes a job that fio has run, as far as its options are known here. */
export function jobOfFio(given: Readonly<Options>, name: string): Job {
  const options: Options = {};
  for (const [written, value] of Object.entries(given)) {
    const option = ALIASES.get(written) ?? written;
    if (VALUES.get(option)?.test(value) === true) setOption(options, option, value);
  }
  return jobOf(options, name, 0, () => undefined);
}

function jobOf(options: Options, name: string, defaultBytes: number, refuse: (why: string) => void): PlainJob {
  const {
    rw = "read",
    bs = "4k",
    bssplit,
    bsrange,
    filesize,
    size = filesize,
    sync = "0",
    ioengine = "psync",
  } = options;
  const count = (option: string, otherwise = 0): number => Number(options[option] ?? otherwise);
  const sizes = bssplit !== undefined ? sizesOfSplit(bssplit) : sizesOfRange(bsrange ?? `${bs}-${bs}`);
  const bytes = Math.round(sizes.reduce((sum, one) => sum + one, 0) / sizes.length);
  const offsetBytes = bytesOf(options.offset ?? "");
  const sizeBytes = size === undefined ? defaultBytes : bytesOf(size);
  const regionBytes = filesize === undefined ? sizeBytes : bytesOf(filesize) - offsetBytes;
  const readShare = /rw|readwrite/.test(rw) ? count("rwmixread", 50) / 100 : Number(rw.endsWith("read"));
  const [streams, direct, seconds] = [count("numjobs", 1), count("direct") === 1, secondsOf(options.runtime)];
  // libaio overlaps only direct I/O.
  const callers =
    streams * (SYNCHRONOUS.test(ioengine) || (ioengine === "libaio" && !direct) ? 1 : count("iodepth", 1));
  const rate = options.rate === undefined ? count("rate_iops") : bytesOf(options.rate) / bytes;
  const totalBytes = options.io_size === undefined ? Math.min(sizeBytes, regionBytes) : bytesOf(options.io_size);
  const operations = Math.floor(totalBytes / bytes) * count("loops", 1);
  if (Math.max(...sizes) > Math.min(regionBytes, totalBytes)) refuse("bs is larger than size or io_size");
  if (!Number.isSafeInteger(operations + offsetBytes + regionBytes + Math.ceil(rate)))
    refuse("size, io_size, loops or rate is too large");
  const unaligned = [...sizes, offsetBytes].find((one) => one % 512 !== 0);
  if (direct && unaligned !== undefined)
    refuse(`direct=1 needs multiples of 512 bytes, but bs or offset has ${unaligned}`);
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
    ...(sizes.length > 1 ? { sizes } : {}),
    offsetBytes,
    delaySeconds: secondsOf(options.startdelay),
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
export function parseJobFile(
  text: string,
  file: string,
  defaultBytes: number,
  command: readonly FioOption[] = [],
): PlainJob[][] {
  const wanted = command.flatMap(([name, value]) => (name === "section" ? [value] : []));
  const sections = sectionsOf(chosen([...linesOfCommand(command), ...linesOfFile(text, file)], wanted));
  if (sections.length === 0) usage(`${file} has no job; one begins with [NAME] or --name=NAME`);
  const groups: PlainJob[][] = [];
  const names = new Set<string>();
  for (const options of sections) {
    const { name: given = "" } = options;
    const name = names.has(given) ? `${given} #${names.size + 1}` : given;
    names.add(name);
    if (groups.length === 0 || options.stonewall === "1") groups.push([]);
    groups.at(-1)?.push(jobOf(options, name, defaultBytes, (why) => usage(`job ${name}: ${why}`)));
  }
  if (sections.some(({ readonly }) => readonly === "1") && groups.flat().some(({ readShare }) => readShare < 1))
    usage("readonly: a job would write");
  return groups;
}
