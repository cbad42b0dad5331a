/** Counts the operations of one result of fio's report as fio does: those of one stream, or with group_reporting of several. */
import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import { binOf, BINS, middleOf } from "./latency-bins.ts";
import { latencyOf } from "./recorder.ts";
import { BUCKETS, type Latency, type Operation, type Timings } from "./results.ts";

type Direction = Exclude<Operation, "flush">;

/** fio counts depths in ranges that begin at these numbers, and the operations of a call in ranges that end at those. */
export const DEPTHS = [1, 2, 4, 8, 16, 32, 64];
export const BATCHES = [0, 4, 8, 16, 32, 64, Infinity];
const SAMPLE_SECONDS = 0.5;

/** A read or write. Its latency omits the wait for its turn at a fixed rate. */
export interface Transfer {
  /** Its end, in seconds since the start. */
  readonly at: number;
  readonly offset: number;
  readonly bytes: number;
  readonly latencyNs: number;
  /** The part of it until a queue had taken the operation; 0 for a blocking call. */
  readonly submitNs: number;
  readonly depth: number;
  /** The numbers of operations in the calls that have submitted and returned it. */
  readonly submitted: number;
  readonly reaped: number;
}

/** `bins`: the counts of fio's histogram, by the latency in their middle. */
export type BinnedLatency = Latency & { readonly bins?: Readonly<Record<number, number>> };

export interface SideFigures {
  readonly bytes: number;
  readonly count: number;
  readonly seconds: number;
  readonly slat?: BinnedLatency | undefined;
  readonly clat?: BinnedLatency | undefined;
  readonly lat?: BinnedLatency | undefined;
  /** Per second. */
  readonly samples: readonly { readonly bytes: number; readonly count: number }[];
}

/** The lists have percentages, for BUCKETS, DEPTHS and BATCHES. They are empty where nothing was measured. */
export interface Figures extends Readonly<Record<"buckets" | "depths" | "submitted" | "reaped", readonly number[]>> {
  readonly read: SideFigures;
  readonly write: SideFigures;
  readonly flush: BinnedLatency | undefined;
  /** Of all streams together. */
  readonly seconds: number;
  /** The percentages are those of an average stream. */
  readonly usage: Timings["usage"];
}

/** A report can have a thousand results, so a histogram is as coarse as fio's, and is made for its first value. */
class Latencies {
  #histogram: RecordableHistogram | undefined;
  #bins: Float64Array | undefined;

  add(ns: number): void {
    (this.#histogram ??= createHistogram({ figures: 2 })).record(Math.max(1, Math.round(ns)));
    const bins = (this.#bins ??= new Float64Array(BINS));
    const bin = binOf(ns);
    bins[bin] = (bins[bin] ?? 0) + 1;
  }

  summary(percentiles: readonly number[]): BinnedLatency | undefined {
    const bins = [...(this.#bins ?? [])].flatMap((count, bin) => (count > 0 ? [[middleOf(bin), count] as const] : []));
    return this.#histogram && { ...latencyOf(this.#histogram, percentiles), bins: Object.fromEntries(bins) };
  }
}

class Side {
  /** Of the streams that have ended. */
  seconds = 0;
  lastAt = 0;
  readonly #latencies = [new Latencies(), new Latencies(), new Latencies()] as const;
  readonly #samples: { bytes: number; count: number }[] = [];

  add({ at, bytes, latencyNs, submitNs }: Transfer): void {
    this.lastAt = Math.max(this.lastAt, at);
    if (submitNs > 0) this.#latencies[0].add(submitNs);
    this.#latencies[1].add(latencyNs - submitNs);
    this.#latencies[2].add(latencyNs);
    const sample = (this.#samples[Math.floor(at / SAMPLE_SECONDS)] ??= { bytes: 0, count: 0 });
    sample.bytes += bytes;
    sample.count++;
  }

  figures(percentiles: readonly number[], isRunning: boolean): SideFigures {
    const [slat, clat, lat] = this.#latencies.map((one) => one.summary(percentiles));
    const all = Object.values(this.#samples); // as in fio, a time without operations gives no sample
    return {
      ...{ slat, clat, lat },
      bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
      count: lat?.count ?? 0,
      seconds: isRunning ? Math.max(this.seconds, this.lastAt) : this.seconds,
      samples: all
        .slice(0, -1)
        .map(({ bytes, count }) => ({ bytes: bytes / SAMPLE_SECONDS, count: count / SAMPLE_SECONDS })),
    };
  }
}

function rangeOfBatch(operations: number): number {
  return BATCHES.findIndex((most) => operations <= most);
}

function addTo(counts: number[], index: number, weight: number): void {
  counts[index] = (counts[index] ?? 0) + weight;
}

function percentagesOf(counts: readonly number[]): number[] {
  const total = counts.reduce((a, b) => a + b, 0);
  return Array.from(counts.keys(), (at) => (100 * (counts[at] ?? 0)) / total);
}

export class Tally {
  /** The errno that has ended one of its jobs. */
  error = 0;
  /** Of reads and writes. */
  failures = 0;
  firstFailure = 0;
  endedStreams = 0;
  readonly streams: number;
  readonly #sides = { read: new Side(), write: new Side() };
  readonly #flushes = new Latencies();
  readonly #counts: Record<"buckets" | "depths" | "submitted" | "reaped", number[]> = {
    buckets: [],
    depths: [],
    submitted: [],
    reaped: [],
  };
  /** The percentages are weighted by seconds. */
  readonly #usage = { user: 0, system: 0, switches: 0, major: 0, minor: 0 };
  #seconds = 0;

  constructor(streams: number) {
    this.streams = streams;
  }

  addTransfer(direction: Direction, transfer: Transfer): void {
    const { latencyNs, submitNs, depth, submitted, reaped } = transfer;
    const bucket = BUCKETS.findIndex(({ ns }) => latencyNs - submitNs < ns);
    const level = DEPTHS.findLastIndex((least) => least <= depth);
    this.#sides[direction].add(transfer);
    addTo(this.#counts.buckets, bucket, 1);
    addTo(this.#counts.depths, level, 1);
    addTo(this.#counts.submitted, rangeOfBatch(submitted), 1 / submitted);
    addTo(this.#counts.reaped, rangeOfBatch(reaped), 1 / reaped);
  }

  addFlush(latencyNs: number): void {
    this.#flushes.add(latencyNs);
  }

  addFailure(errno: number): void {
    this.failures++;
    this.firstFailure ||= errno;
  }

  /** `seconds`: of the whole stream, and of the phases in which it has read and written. */
  endStream(seconds: Readonly<Record<Direction | "all", number>>, usage: Timings["usage"]): void {
    this.endedStreams++;
    this.#seconds += seconds.all;
    for (const name of ["read", "write"] as const)
      this.#sides[name].seconds = Math.max(this.#sides[name].seconds, seconds[name]);
    for (const name of ["user", "system"] as const) this.#usage[name] += usage[name] * seconds.all;
    for (const name of ["switches", "major", "minor"] as const) this.#usage[name] += usage[name];
  }

  figures(percentiles: readonly number[]): Figures {
    const [{ buckets, depths, submitted, reaped }, usage, seconds] = [this.#counts, this.#usage, this.#seconds];
    const isRunning = this.endedStreams < this.streams;
    return {
      read: this.#sides.read.figures(percentiles, isRunning),
      write: this.#sides.write.figures(percentiles, isRunning),
      flush: this.#flushes.summary(percentiles),
      seconds,
      usage: { ...usage, user: usage.user / seconds || 0, system: usage.system / seconds || 0 },
      buckets: percentagesOf(buckets),
      depths: percentagesOf(depths),
      submitted: percentagesOf(submitted),
      reaped: percentagesOf(reaped),
    };
  }
}
