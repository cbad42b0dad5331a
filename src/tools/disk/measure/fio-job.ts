/** Turns the options of one section into a job, and refuses those that do not go together. */
import { constants } from "node:fs";
import { parsePattern } from "../verify/pattern.ts";
import { bytesOf, directionsOf, isTimeBased, rateOf, secondsOf, sizesOf, SYNCHRONOUS } from "./fio-options.ts";
import { type Section, sharesOf, type Surroundings } from "./fio-regions.ts";
import { endOf, type Options, parseZipf, type PlainJob, regionsOf, type Verifying } from "./jobs.ts";

function owedOf(options: Options): Verifying["owed"] {
  if (options.verify_policy !== undefined) return options.verify_policy === "fsynced" ? "flushed" : "completed";
  const flushes = ["fsync", "fdatasync", "end_fsync", "fsync_on_close"].some((name) => Number(options[name]) > 0);
  return flushes ? "flushed" : "by restart";
}

function verifyingOf(options: Options, readShare: number, fitsSectors: boolean): Verifying | undefined {
  const pattern = parsePattern(options.verify_pattern ?? "");
  const { verify = pattern === null ? "0" : "pattern_hdr" } = options;
  if (/^(0|none|null)$/.test(verify)) return undefined;
  const [loadsState, backlog] = [options.verify_state_load === "1", bytesOf(options.verify_backlog ?? "") || Infinity];
  return {
    ...{ pattern, loadsState, backlog },
    hasHeaders: verify !== "pattern" && (fitsSectors || options.verify !== undefined),
    owed: owedOf(options),
    onlyChecks: readShare === 1 || loadsState || options.verify_only === "1",
    isScan: readShare === 1 && !loadsState && options.verify_only !== "1",
    readsBack: options.do_verify !== "0" || backlog < Infinity,
    isFatal: options.verify_fatal === "1",
    savesState: options.verify_state_save !== "0",
  };
}

function checkJob(job: PlainJob, options: Options, refuse: Surroundings["refuse"]): void {
  const { shares, rate, verifying } = job;
  const has = (option: string): boolean => /[1-9]/.test(options[option] ?? "");
  const [regions, sizes] = [regionsOf(job), directionsOf(job.readShare).flatMap((one) => sizesOf(options, one))];
  const largest = Math.max(...sizes);
  if (
    regions.some(({ bytes }) => bytes < largest) ||
    largest > (bytesOf(options.io_size ?? "") || Infinity) ||
    job.operations === 0
  )
    refuse("bs is larger than size or io_size");
  if (![endOf(regions), Math.ceil(rate), ...shares.map((one) => one.totalBytes)].every(Number.isSafeInteger))
    refuse("size, io_size, loops or rate is too large");
  const steps = [
    ...sizes,
    ...regions.map(({ offset }) => offset),
    ...(options.blockalign ?? "").split(",").map(bytesOf),
  ];
  const unaligned = steps.find((one) => one % 512 !== 0);
  if ((job.direct || verifying?.hasHeaders === true) && unaligned !== undefined)
    refuse(`${job.direct ? "direct=1" : "verify"} needs multiples of 512 bytes, but bs or offset has ${unaligned}`);
  if (has("rate") && has("rate_iops")) refuse("use either rate or rate_iops");
  if (verifying === undefined) {
    if (has("verify_only") || has("verify_state_load"))
      refuse("verify_only and verify_state_load need verify, such as verify=crc32c");
    return;
  }
  if (has("fsync") && has("fdatasync")) refuse("with verify, use either fsync or fdatasync");
  if ((has("rate") || has("rate_iops")) && job.readShare % 1 !== 0)
    refuse("with verify, rate and rate_iops are not supported for a mix of reads and writes");
  if (regions.length > shares.length)
    refuse("with verify, nrfiles and a list in filename are not supported; use numjobs, or a section for each file");
  if (/[-:]/.test(options.filesize ?? "")) refuse("with verify, a range in filesize is not supported");
  if (options.verify?.startsWith("pattern") === true && verifying.pattern === null)
    refuse(`verify=${options.verify} needs a verify_pattern`);
}

/** For posixaio, glibc makes one call at a time on each file. Threads must not overlap what libaio would not. */
function depthOf({ ioengine = "psync", iodepth = "1", direct }: Options, files: number, verifying?: Verifying): number {
  if (verifying !== undefined && ioengine === "libaio" && direct !== "1") return 1;
  return SYNCHRONOUS.test(ioengine) ? 1 : Math.min(Number(iodepth), ioengine === "posixaio" ? files : Infinity);
}

export function jobOf(section: Section, name: string, surroundings: Surroundings): PlainJob {
  const { options, notes } = section;
  const { rw = "read", sync = "0", offset = "", offset_increment: increment = "" } = options;
  const count = (option: string, otherwise = 0): number => Number(options[option] ?? otherwise);
  const isMix = /rw|readwrite/.test(rw);
  const readShare = isMix ? count("rwmixread", 50) / 100 : Number(rw.endsWith("read"));
  const sizes = sizesOf(options, readShare === 1 ? "read" : "write");
  const bytes = Math.round(sizes.reduce((sum, one) => sum + one, 0) / sizes.length);
  const fitsSectors = [...sizes, bytesOf(offset), bytesOf(increment)].every((one) => one % 512 === 0);
  const verifying = verifyingOf(options, readShare, fitsSectors);
  const purpose = verifying !== undefined ? "verifies" : readShare === 1 ? "reads" : "writes";
  const shares = sharesOf(section, purpose, surroundings);
  const { regions = [], totalBytes = 0 } = shares[0] ?? {};
  const [rates, loops] = [directionsOf(readShare).map((one) => rateOf(options, one)), count("loops", 1)];
  const operations = Math.min(Math.floor(totalBytes / loops / bytes), count("number_ios") || Infinity) * loops;
  const job: PlainJob = {
    ...{ name, options, notes, bytes, shares, readShare },
    ...(sizes.length > 1 ? { sizes } : {}),
    ...(verifying === undefined ? {} : { verifying }),
    ...(isTimeBased(options) ? {} : { operations }),
    regionBytes: regions.reduce((sum, region) => sum + region.bytes, 0),
    delaySeconds: secondsOf(options.startdelay),
    callers: shares.length * depthOf(options, regions.length, verifying),
    direct: count("direct") === 1,
    order: rw.startsWith("rand") ? (parseZipf(options.random_distribution ?? "") ?? 0) : "sequential",
    rate: rates.includes(0) ? 0 : rates.reduce((a, b) => a + b) * shares.length,
    flushEvery: Math.min(count("fsync"), count("fdatasync")) || count("fsync") + count("fdatasync"),
    flushesMetadata: count("fsync") > 0,
    openFlags: sync === "dsync" ? constants.O_DSYNC : sync === "1" || sync === "sync" ? constants.O_SYNC : 0,
    fresh: !isMix && readShare === 0 && count("overwrite") === 0,
    seconds: secondsOf(options.runtime) || Infinity,
    rampSeconds: secondsOf(options.ramp_time),
  };
  checkJob(job, options, surroundings.refuse);
  return job;
}
