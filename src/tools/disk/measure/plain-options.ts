/** Translates a job into the settings of the addon's plain I/O. What the job does not say has fio's default. */
import { constants } from "node:fs";
import type { PlainIoOptions, PlainPattern } from "../../../storage/native/disk-tools.ts";
import { parsePattern } from "../verify/pattern.ts";
import { bytesOf, type Direction, directionsOf, rateOf, secondsOf, sizesOf, valueFor } from "./fio-options.ts";
import { ignoredErrors } from "./ignored-errors.ts";
import { type Options, OVERTIME, type PlainJob, regionsOf } from "./jobs.ts";

/** Of posix_fadvise. */
const ADVICE: Readonly<Record<string, number>> = { 0: -1, random: 1, sequential: 2 };
/** With several sizes, a job needs a bit for each block to visit it only once. */
const MAX_MAPPED_BLOCKS = 2 ** 31;
/** In a larger region, under 0.2 % of the random operations of fio follow their neighbour. */
const SMALL_REGION_BLOCKS = 2 ** 16;
const MOST_OPENED_AHEAD = 64;
export const CHUNK_BYTES = 512;

function directionOf({ options, bytes, rate, readShare }: PlainJob, direction: Direction): PlainPattern["reads"] {
  if (options === undefined)
    return { sizes: [bytes], alignBytes: bytes, perSecond: rate * (direction === "read" ? readShare : 1 - readShare) };
  const sizes = sizesOf(options, direction);
  const least = Math.min(...sizes);
  return {
    sizes: sizes.map((size) => size - (size % least)),
    alignBytes: bytesOf(valueFor(direction, options.blockalign) ?? "") || least,
    perSecond: rateOf(options, direction),
  };
}

function bothDirectionsOf(job: PlainJob): Pick<PlainPattern, "reads" | "writes"> {
  const [first = "read", second = first] = directionsOf(job.readShare);
  return { reads: directionOf(job, first), writes: directionOf(job, second) };
}

/** Whether the random operations of a pass can overlap. "unlike fio": they can here, but fio would try to avoid it. */
export function overlapOf(job: PlainJob): "never" | "as in fio" | "unlike fio" {
  const [{ reads, writes }, { norandommap, random_generator: generator }] = [bothDirectionsOf(job), job.options ?? {}];
  if (job.order !== 0) return "as in fio";
  const isAligned = [reads, writes].every(({ sizes, alignBytes }) => alignBytes === Math.min(...sizes));
  const hasOneSize = new Set([...reads.sizes, ...writes.sizes]).size === 1;
  if (generator === "lfsr") return hasOneSize && isAligned ? "never" : "unlike fio";
  if (norandommap === "1" || !isAligned) return "as in fio";
  const blocks = regionsOf(job).reduce((sum, { bytes }) => sum + bytes / reads.alignBytes, 0);
  return hasOneSize || (reads.alignBytes === writes.alignBytes && blocks <= MAX_MAPPED_BLOCKS) ? "never" : "unlike fio";
}

/** If fio draws a block that it has visited, it takes the next free one. So in small regions it often takes neighbours. */
function takesNextBlock(job: PlainJob): boolean {
  if (job.options === undefined || job.options.random_generator === "lfsr") return false;
  const { alignBytes } = bothDirectionsOf(job).reads;
  return regionsOf(job).every(({ bytes }) => bytes / alignBytes <= SMALL_REGION_BLOCKS);
}

function plainPatternOf(job: PlainJob): PlainPattern {
  const { options = {}, order, readShare, rate, seconds, shares } = job;
  const count = (name: string, otherwise = 0): number => Number(options[name] ?? otherwise);
  const [service, turn = 1] = (options.file_service_type ?? "").split(":");
  const loops = job.operations === undefined ? 0 : count("loops", 1);
  const isPaced = job.options === undefined && rate > 0 && Number.isFinite(seconds);
  return {
    ...bothDirectionsOf(job),
    readShare,
    randomShare: order === "sequential" ? 0 : count("percentage_random", 100) / 100,
    skew: order === "sequential" ? 0 : order,
    visitsOnce: overlapOf(job) === "never",
    takesNext: takesNextBlock(job),
    poisson: options.rate_process === "poisson",
    passes: options.io_size === undefined && job.options !== undefined ? loops : 0,
    operations: Math.min(isPaced ? Math.ceil(rate * seconds) : count("number_ios") * loops, Number.MAX_SAFE_INTEGER),
    openRegions: service === "sequential" ? 1 : count("openfiles", shares[0]?.regions.length),
    turnOperations: Number(turn),
    randomTurns: service === "random",
    fsyncEvery: count("fsync"),
    fdatasyncEvery: job.options === undefined ? job.flushEvery : count("fdatasync"),
    flushesRegions: readShare < 1 && count("fsync_on_close") === 1,
    flushesPasses: readShare < 1 && count("end_fsync") + count("fsync_on_close") > 0,
    dropsCache: options.invalidate !== "0",
    thinkEvery: count("thinktime_blocks", 1),
    thinkNs: secondsOf(options.thinktime, "us") * 1e9,
  };
}

/** Each chunk of a block begins with `noiseBytes` random ones. */
export function contentOf(options: Options = {}): Pick<PlainIoOptions, "noiseBytes" | "filler" | "refills"> {
  const [pattern, percent] = [
    parsePattern(options.buffer_pattern ?? ""),
    Number(options.buffer_compress_percentage ?? 0),
  ];
  const isFixed = percent === 0 && (pattern !== null || options.zero_buffers === "1");
  return {
    noiseBytes: isFixed ? 0 : Math.floor((CHUNK_BYTES * (100 - percent)) / 100),
    filler: [...(pattern?.bytes ?? [0])],
    refills: options.refill_buffers === "1" || percent > 0,
  };
}

/** Such a job can have more files than a process may open. */
export function opensAsItGoes(job: PlainJob): boolean {
  const { openfiles, file_service_type: service = "" } = job.options ?? {};
  return (openfiles !== undefined || service.startsWith("sequential")) && regionsOf(job).length > MOST_OPENED_AHEAD;
}

export function openFlagsOf({ readShare, direct, openFlags = 0 }: PlainJob): number {
  const access = readShare === 1 ? constants.O_RDONLY : constants.O_RDWR | constants.O_CREAT;
  return access | (direct ? constants.O_DIRECT : 0) | openFlags;
}

export function plainOptionsOf(job: PlainJob, depth: number): Omit<PlainIoOptions, "streams" | "queue" | "seed"> {
  const { options = {}, seconds, rampSeconds = 0 } = job;
  const overtime = job.options === undefined && job.rate > 0 ? OVERTIME : 1;
  return {
    ...contentOf(options),
    pattern: plainPatternOf(job),
    depth,
    lowDepth: Number(options.iodepth_low) || depth,
    submitBatch: Number(options.iodepth_batch ?? 1) || depth,
    reapLeast: Number(options.iodepth_batch_complete_min) || 1,
    reapMost: Number(options.iodepth_batch_complete_max ?? 1),
    runNs: Number.isFinite(seconds) ? (seconds + rampSeconds) * overtime * 1e9 : 0,
    openFlags: openFlagsOf(job),
    advice: ADVICE[options.fadvise_hint ?? ""] ?? ADVICE[job.order === "sequential" ? job.order : "random"] ?? -1,
    ignoredReadErrors: ignoredErrors(options, "read"),
    ignoredWriteErrors: ignoredErrors(options, "write"),
  };
}
