/** Collects the latencies of one measurement in Node's HDR histograms, as a whole and for each interval. */
import { createHistogram, type Histogram } from "node:perf_hooks";
import { BUCKETS, type Latency, type Operation, OPERATIONS, PERCENTILES, type Point, type Timings } from "./results.ts";

const LEAST_INTERVAL_SECONDS = 0.1;
/** Intervals in the expected time. If a measurement takes longer, they grow. */
const INTERVALS = 100;

export function latencyOf(histogram: Histogram, percentiles: readonly number[] = PERCENTILES): Latency {
  const { count, min, max, mean, stddev } = histogram;
  return {
    count,
    min,
    max,
    mean,
    stddev,
    percentiles: Object.fromEntries(percentiles.map((one) => [one, histogram.percentile(one)])),
  };
}

/**
 * The p99 of an interval. The histogram rounds the rank, so it would leave out the slowest of 70 operations. Then all
 * intervals could look faster than the whole.
 */
function tailOf(histogram: Histogram): number {
  return histogram.percentile((100 * Math.ceil(0.99 * histogram.count)) / histogram.count);
}

export function intervalFor(seconds: number): number {
  return Math.max(LEAST_INTERVAL_SECONDS, Number.isFinite(seconds) ? seconds / INTERVALS : 0);
}

export class Recorder {
  /** Reads and writes so far. */
  count = 0;
  readonly #whole = { read: createHistogram(), write: createHistogram(), flush: createHistogram() };
  readonly #bytes = { read: 0, write: 0 };
  readonly #recent = createHistogram();
  readonly #timeline: Point[] = [];
  readonly #buckets = BUCKETS.map(({ ns }) => ({ ns, count: 0 }));
  readonly #usedBefore = process.resourceUsage();
  readonly #begun = performance.now();
  readonly #main: Operation;
  #interval: number;
  #closedAt = 0;
  #closedCount = 0;
  #lastAt = 0;

  constructor(main: Operation, expectedSeconds: number) {
    this.#main = main;
    this.#interval = intervalFor(expectedSeconds);
  }

  /** `at`: the end of the operation, in seconds since the start. */
  record(operation: Operation, at: number, latencyNs: number, bytes = 0): void {
    while (at > this.#closedAt + this.#interval) this.#closeInterval(this.#closedAt + this.#interval);
    const ns = Math.max(1, Math.round(latencyNs));
    this.#whole[operation].record(ns);
    if (operation === this.#main) this.#recent.record(ns);
    this.#lastAt = Math.max(this.#lastAt, at);
    if (operation === "flush") return;
    this.count++;
    this.#bytes[operation] += bytes;
    const bucket = this.#buckets.find((one) => ns < one.ns);
    if (bucket !== undefined) bucket.count++;
  }

  /** `rate`: the fixed one, or 0. The time of n operations at a fixed rate includes the pause after the last one. */
  finish(rate: number): Timings {
    const seconds = Math.max(this.#lastAt, rate > 0 ? this.count / rate : 0);
    // The rate of a short rest would be mostly noise. But the end of a stall must not be dropped.
    const isWorthIt = Math.max(seconds - this.#closedAt, this.#recent.max / 1e9) > this.#interval / 2;
    if (seconds > this.#closedAt && (isWorthIt || this.#timeline.length === 0)) this.#closeInterval(seconds);
    else this.#addRestToLastInterval();
    const seen = OPERATIONS.filter((operation) => this.#whole[operation].count > 0);
    return {
      seconds,
      perSecond: seconds > 0 ? this.count / seconds : 0,
      latency: Object.fromEntries(seen.map((operation) => [operation, latencyOf(this.#whole[operation])])),
      main: seen.includes(this.#main) ? this.#main : (seen[0] ?? this.#main),
      ...(this.#bytes.read + this.#bytes.write > 0 ? { transferred: this.#bytes } : {}),
      timeline: this.#timeline,
      buckets: this.#buckets.map(({ count }) => (100 * count) / Math.max(1, this.count)),
      usage: this.#usage(),
    };
  }

  #usage(): Timings["usage"] {
    const [after, ms] = [process.resourceUsage(), performance.now() - this.#begun];
    const used = (name: keyof typeof after): number => after[name] - this.#usedBefore[name];
    return {
      user: used("userCPUTime") / ms / 10,
      system: used("systemCPUTime") / ms / 10,
      switches: used("voluntaryContextSwitches") + used("involuntaryContextSwitches"),
      major: used("majorPageFault"),
      minor: used("minorPageFault"),
    };
  }

  #addRestToLastInterval(): void {
    const last = this.#timeline.at(-1);
    if (last === undefined || this.#recent.count === 0) return;
    last.p50 ??= this.#recent.percentile(50);
    last.p99 = Math.max(last.p99 ?? 0, tailOf(this.#recent));
    last.max = Math.max(last.max ?? 0, this.#recent.max);
  }

  #closeInterval(at: number): void {
    const recent = this.#recent;
    this.#timeline.push({
      at: Number(at.toFixed(6)),
      perSecond: Number(((this.count - this.#closedCount) / (at - this.#closedAt)).toFixed(2)),
      ...(recent.count === 0 ? {} : { p50: recent.percentile(50), p99: tailOf(recent), max: recent.max }),
    });
    recent.reset();
    this.#closedAt = at;
    this.#closedCount = this.count;
    this.#interval = Math.max(this.#interval, intervalFor(at));
  }
}
