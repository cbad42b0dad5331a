/** The verdict on a run, in plain words. Each rule looks at the figures of one disk, or compares the disks. */
import { describeBad } from "../bad-blocks.ts";
import { type DiskResult, meanBytesOf, type Measurement, percentileOf, type Run, titleOf } from "../measure/results.ts";
import { TRACKS } from "../measure/tracks.ts";
import { ETCD } from "../measure/workloads.ts";
import { byteSize, duration, figure, percent } from "../units.ts";
import { CLIFF, cliffOf, type Difference, differenceOf, valueOf } from "./statistics.ts";
import { caveatsOf } from "./caveats.ts";
import { type Entry, equalsOf } from "./equals.ts";
import { loadOf } from "./load.ts";

const LEVELS = ["problem", "warning", "good", "note"] as const;

export interface Finding {
  readonly level: (typeof LEVELS)[number];
  /** For programs. */
  readonly code: string;
  readonly text: string;
  readonly disk?: string;
}

/** The fastest platters turn 250 times per second (15,000 rpm). */
const MOST_TURNS_PER_SECOND = 250;
/** etcd's limit for the p99 of fdatasync. */
const GOOD_FLUSH_NS = 10e6;
const LATE_FLUSH_NS = 100e6;
/** Fewer flushes have no 99th percentile. */
const LEAST_FLUSHES = 100;
const STALL = { ns: 500e6, medians: 20 };
/** The inner tracks of a platter are slower than this share of the outer ones. */
const MOST_INNER_SHARE = 0.85;
const KEPT_RATE = 0.95;
/** An odd disk is worse than the middle one of the others by this factor. */
const ODD = { rate: 1.5, p99: 3 };

function finding(level: Finding["level"], code: string, text: string): Finding[] {
  return [{ level, code, text }];
}

/** Small durable writes, one after the other. */
function singleWriter({ measurements }: DiskResult): Measurement | undefined {
  const all = measurements.filter(
    ({ job }) =>
      job.callers === 1 && job.flushEvery === 1 && job.readShare === 0 && job.rate === 0 && job.bytes <= 16_384,
  );
  return all.find(({ tool }) => tool === "plain") ?? all[0];
}

function judgeFacts({
  facts: { kind, details },
  error,
  failures,
  badBlocks = [],
  measurements,
}: DiskResult): Finding[] {
  const skipsFlushes = /\b(nobarrier|barrier=0|volatile)\b/.exec(details["mount options"] ?? "")?.[1];
  return [
    error === undefined ? [] : finding("problem", "failed", `The measurement failed at ${error}`),
    failures === undefined
      ? []
      : finding("problem", "failed", `Failed reads and writes: ${figure(failures)}. The results leave them out.`),
    badBlocks.flatMap((one) => finding("problem", "bad-block", `${one.file}: ${describeBad(one)}`)),
    error === undefined && measurements.length === 0 ? finding("warning", "empty", "Nothing was measured.") : [],
    kind === "memory" ? finding("problem", "memory", "This is memory, not a disk: a restart loses everything.") : [],
    skipsFlushes === undefined
      ? []
      : finding(
          "problem",
          "no-barriers",
          `The file system is mounted with ${skipsFlushes}, so flushes do not reach the disk.`,
        ),
    details.zones === undefined
      ? []
      : finding(
          "warning",
          "zoned",
          `This disk is shingled or zoned (${details.zones}): overwriting can stall for seconds, which only --steady shows.`,
        ),
    details["direct I/O"] === "no"
      ? finding("warning", "buffered", "The file system refuses direct I/O, so reads can come from memory.")
      : [],
  ].flat();
}

function judgePlatter(disk: DiskResult): Finding[] {
  const { kind, details } = disk.facts;
  const rate = singleWriter(disk)?.perSecond ?? 0;
  if (rate <= 1.2 * MOST_TURNS_PER_SECOND) return [];
  const figures = `${figure(rate)} per second, and no disk turns more than ${MOST_TURNS_PER_SECOND} times.`;
  if (kind === "rotating") {
    const risk =
      "A cache answers them. Unless it is protected, a power cut loses acknowledged writes. Or this is flash behind a controller that claims to rotate.";
    return finding(
      "problem",
      "faster-than-platter",
      `Flushes are faster than this platter can turn: ${figures} ${risk}`,
    );
  }
  if (details["claims to rotate"] !== "yes") return [];
  return finding(
    "note",
    "virtual",
    `This virtual disk claims to rotate, but its flushes are faster than a platter can turn: ${figures} Its host has flash memory, or a cache answers.`,
  );
}

function judgeTracks({ measurements }: DiskResult): Finding[] {
  const [outer, middle, inner] = TRACKS.map(({ name }) => measurements.find(({ job }) => job.name === name));
  if (outer === undefined || middle === undefined || inner === undefined) return [];
  const speedOf = ({ perSecond, job }: Measurement): string => `${byteSize(perSecond * job.bytes)}/s`;
  const text = `Sequential reads reach ${speedOf(outer)} on the outer tracks, ${speedOf(middle)} in the middle, and ${speedOf(inner)} on the inner tracks.`;
  if (inner.perSecond < MOST_INNER_SHARE * outer.perSecond)
    return finding("note", "tracks", `${text} Plan with the last one for a store that fills the disk.`);
  return finding(
    "warning",
    "tracks",
    `${text} A platter is clearly slower inside, so something else answers or limits these reads: a shingled disk that was never written there, a controller, or a slow link.`,
  );
}

function judgeFlushes(disk: DiskResult): Finding[] {
  const single = singleWriter(disk);
  if (single === undefined || disk.facts.kind === "memory") return [];
  const { latency, main, job } = single;
  // Without a write cache, the write takes the time and the flush none.
  const writeNs = main === "flush" && job.name !== ETCD ? (latency.write?.percentiles[99] ?? 0) : 0;
  const [p99, rate] = [Math.max(percentileOf(single, 99), writeNs), figure(single.perSecond)];
  if (p99 < GOOD_FLUSH_NS) {
    const count = latency[main]?.count ?? 0;
    if (
      [...judgeFacts(disk), ...judgePlatter(disk)].some(
        ({ code }) => code === "no-barriers" || code === "faster-than-platter",
      )
    )
      return [];
    if (count < LEAST_FLUSHES) return finding("note", "flushes", `${count} flushes are too few to judge their tail.`);
  }
  if (single.job.name === ETCD) {
    const text = `for etcd: the p99 of fdatasync is ${duration(p99)}, and should be below ${duration(GOOD_FLUSH_NS)}.`;
    return p99 < GOOD_FLUSH_NS
      ? finding("good", "etcd", `Fast enough ${text}`)
      : finding("problem", "etcd", `Too slow ${text}`);
  }
  const text = `One caller gets ${rate} durable writes per second, and 99 % of the writes and of the flushes end within ${duration(p99)}.`;
  if (p99 > LATE_FLUSH_NS)
    return finding(
      "problem",
      "flushes",
      `${text} That is too slow for a node: look for other load, or use another disk.`,
    );
  if (p99 > GOOD_FLUSH_NS)
    return finding("note", "flushes", `${text} Such a tail is usual for a mechanical or a busy disk.`);
  return finding("good", "flushes", `${text} That is fast enough for a replicated log.`);
}

function longestOf({ latency }: Measurement): number {
  return Math.max(0, ...Object.values(latency).map(({ max }) => max));
}

function judgeCourse(measurement: Measurement): Finding[] {
  const { job, perSecond } = measurement;
  const title = titleOf(measurement);
  const chance = job.options?.rate_process === "poisson" ? 3 / Math.sqrt(job.rate * measurement.seconds) : 0;
  // fio rounds the rate of each of its threads.
  if (measurement.tool !== "fio" && perSecond < (KEPT_RATE - chance) * job.rate) {
    return finding(
      "warning",
      "rate",
      `"${title}" reached ${figure(perSecond)} of the ${figure(job.rate)} operations per second. Its latencies grow with the backlog.`,
    );
  }
  const cliff = job.readShare < 1 && job.rate === 0 ? cliffOf(measurement) : null;
  if (cliff !== null) {
    const bytes = (count: number): string => byteSize(count * meanBytesOf(measurement));
    return finding(
      "warning",
      "cliff",
      `"${title}" fell from ${bytes(cliff.before)}/s to ${bytes(cliff.after)}/s after ${figure(cliff.at)} s and ${bytes(cliff.before * cliff.at)}, and did not recover. ` +
        "That is typical of an exhausted write cache, a shingled disk, or a used-up burst quota. Unless other load began then, plan with the lower figure.",
    );
  }
  const longest = longestOf(measurement);
  const usual = percentileOf(measurement, 50);
  if (measurement.tool === "engine" && usual > STALL.ns) {
    return finding(
      "warning",
      "slow",
      `"${title}" is too much for this disk: the median operation took ${duration(usual)}, and the longest ${duration(longest)}. Clients would wait that long.`,
    );
  }
  if (longest < Math.max(STALL.ns, STALL.medians * usual)) return [];
  return finding(
    "warning",
    "stall",
    `"${title}" stalled: one operation took ${duration(longest)}, and the median is ${duration(usual)}. The cause is the disk, other load, or a pause of this machine.`,
  );
}

/** The measurements that compare merge's limits, from the lowest limit to the highest. */
export function mergeSeries({
  measurements,
}: DiskResult): (Measurement & { merge: NonNullable<Measurement["merge"]> })[] {
  const series = measurements.flatMap(({ merge, ...rest }) =>
    merge !== undefined && rest.job.rate > 0 ? [{ ...rest, merge }] : [],
  );
  return series.sort((a, b) => a.merge.limit - b.merge.limit);
}

function judgeMerge(disk: DiskResult): Finding[] {
  const series = mergeSeries(disk);
  const loosest = series.at(-1);
  const [best] = series.slice(0, -1).sort((a, b) => valueOf(a, "p99") - valueOf(b, "p99"));
  if (loosest === undefined || best === undefined) return [];
  const figures = [best, loosest]
    .map((one) => `${duration(valueOf(one, "p99"))} with ${byteSize(one.merge.limit)}/s`)
    .join(" and ");
  const gain =
    differenceOf(loosest, best, "p99").result === "better"
      ? "Limiting merge shortens the tail"
      : "Limiting merge gains nothing beyond the noise";
  const isTooLow = series.some(({ merge }) => merge.limit < loosest.merge.read);
  return [
    ...finding(
      "note",
      "merge",
      `${gain}: at ${figure(best.job.rate)} operations per second in a store that is ${percent(best.merge.full)} full, p99 is ${figures}.`,
    ),
    ...(!isTooLow
      ? []
      : finding(
          "note",
          "merge-need",
          `To keep up with this load, merge read ${byteSize(loosest.merge.read)}/s. A lower limit only postpones that work: when space runs short, merge exceeds it.`,
        )),
  ];
}

/** The engines of all disks share one thread, so they count only if nothing else was measured. */
function judgeOddness(disk: DiskResult, equals: readonly (readonly Entry[])[]): Finding[] {
  const raw = disk.measurements.filter(({ tool }) => tool !== "engine");
  for (const metric of ["rate", "p99"] as const) {
    for (const own of raw.length > 0 ? raw : disk.measurements) {
      const sign = metric === "rate" ? 1 : -1;
      const peers = (equals.find((all) => all.some(({ one }) => one === own)) ?? []).flatMap(({ one }) =>
        one === own ? [] : one,
      );
      const middle = peers.sort((a, b) => sign * (valueOf(a, metric) - valueOf(b, metric)))[(peers.length - 1) >> 1];
      const best = peers.at(-1);
      if (middle === undefined || best === undefined) continue;
      const [down, up] = [differenceOf(middle, own, metric), differenceOf(best, own, metric)];
      // If the noise is unknown, only a large difference of the rates counts.
      const exceeds = ({ noise }: Difference, factor: number): boolean =>
        noise === null ? metric === "rate" && factor > 2 * ODD.rate : factor > Math.max(ODD[metric], 1 + noise);
      const isSlow = exceeds(down, down.ratio ** -sign);
      // A disk that beats all of its kind may be skipping flushes.
      const isFast = metric === "rate" && peers.length > 1 && exceeds(up, up.ratio);
      if (!isSlow && !isFast) continue;
      const show = (one: Measurement): string =>
        metric === "rate"
          ? `${figure(one.perSecond)} operations per second`
          : `a p99 of ${duration(valueOf(one, metric))}`;
      return finding(
        "warning",
        "odd",
        `This is the odd disk: "${titleOf(own)}" has ${show(own)} here, and ${show(middle)} elsewhere.`,
      );
    }
  }
  return [];
}

function judgeData({ verifications = [] }: DiskResult): Finding[] {
  const levels = { passed: "good", failed: "problem", "no verdict": "warning" } as const;
  return verifications.flatMap(({ result, lines, file, badBlocks = [] }) =>
    [lines.at(-1) ?? "", ...badBlocks.map((one) => `${file}: ${describeBad(one)}`)].flatMap((text) =>
      finding(levels[result], "verify", text),
    ),
  );
}

function judgeSharing({ facts, measurements }: DiskResult, others: readonly DiskResult[]): Finding[] {
  const { device } = facts.details;
  const groups = new Set(measurements.map(({ job }) => job.group));
  const twin = others.find(
    (other) =>
      device !== undefined &&
      other.facts.details.device === device &&
      other.measurements.some(({ job }) => groups.has(job.group)),
  );
  return twin === undefined
    ? []
    : finding("warning", "same-disk", `${twin.path} is on the same disk, so each got only a part of its speed.`);
}

/** The worst finding comes first. */
export function findingsOf({ disks, interrupted, remarks = [] }: Run): Finding[] {
  const equals = equalsOf(disks);
  const compared = new Set(equals.flatMap((own) => (own.length > 1 ? own.map(({ disk }) => disk) : []))).size;
  const all: Finding[] = disks.flatMap((disk) => {
    const others = disks.filter((other) => other !== disk);
    const own = [
      judgeData(disk),
      loadOf(disk).flatMap((text) => finding("note", "load", text)),
      judgeFacts(disk),
      judgeSharing(disk, others),
      ...disk.measurements.map((one) => caveatsOf(one, disk.facts.kind)),
      judgeOddness(disk, equals),
      judgePlatter(disk),
      judgeTracks(disk),
      judgeFlushes(disk),
      // A verifying job changes between writes and reads, which would look like a cliff.
      ...disk.measurements.map((one) => judgeCourse(disk.verifications === undefined ? one : { ...one, timeline: [] })),
      judgeMerge(disk),
    ];
    return own
      .flat()
      .map((one) => (others.length === 0 ? one : { ...one, disk: disk.path, text: `${disk.path}: ${one.text}` }));
  });
  all.push(...remarks.map((remark) => ({ ...remark, code: "job" })));
  const has = (...codes: string[]): boolean => all.some(({ code }) => codes.includes(code));
  if (interrupted)
    all.push(...finding("warning", "interrupted", "The run was stopped, so the figures are incomplete."));
  else if (!disks.some(({ measurements }) => measurements.some(({ seconds }) => seconds >= CLIFF.leastSeconds))) {
    all.push(
      ...finding(
        "note",
        "short",
        `Measurements of less than ${CLIFF.leastSeconds} s cannot show whether the speed lasts.`,
      ),
    );
  } else if (!has("failed", "verify", "unwritten")) {
    const longest = Math.max(...disks.flatMap(({ measurements }) => measurements.map(longestOf)));
    if (!has("rate", "cliff", "stall", "slow"))
      all.push(
        ...finding(
          "good",
          "even",
          `The speed had no lasting drop during this run, and the longest operation took ${duration(longest)}.`,
        ),
      );
    if (compared === disks.length && !has("odd", "same-disk"))
      all.push(...finding("good", "alike", `None of the ${disks.length} disks stands out beyond the noise.`));
  }
  if (disks.some(({ facts }) => facts.kind !== "simulated" && facts.kind !== "memory")) {
    all.push(
      ...finding(
        "note",
        "durability",
        "Speed does not show whether flushed data survive a power cut. Test that with --verify.",
      ),
    );
  }
  return all.sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
}

export function headlineOf([worst]: readonly Finding[]): string {
  if (worst?.level === "problem") return "There is a problem";
  return worst?.level === "warning" ? "Read the warnings before you rely on these figures" : "No problem found";
}
