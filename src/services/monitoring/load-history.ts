/** The load of the last five minutes, so that the console's charts do not begin empty. */
import type { Durations, LoadSample } from "./cluster-report.js";
import type { Histogram } from "./histogram.js";

const SAMPLE_MS = 10_000;
const MAX_SAMPLES = 31;

export class LoadHistory {
  samples: readonly LoadSample[] = [];
  /** Processor time per second, between the last two updates. */
  processorLoad = 0;
  #atMs = 0;
  #processorMs = 0;

  /** Called about once per second. */
  update(uptimeMs: number, reads: Histogram, writes: Histogram): void {
    const { user, system } = process.cpuUsage();
    const [atMs, processorMs] = [performance.now(), (user + system) / 1000];
    this.processorLoad = (processorMs - this.#processorMs) / Math.max(1, atMs - this.#atMs);
    [this.#atMs, this.#processorMs] = [atMs, processorMs];
    const last = this.samples.at(-1);
    if (last !== undefined && Math.floor(uptimeMs / SAMPLE_MS) === Math.floor(last.uptimeMs / SAMPLE_MS)) return;
    const sample = { uptimeMs, reads: durationsOf(reads), writes: durationsOf(writes) };
    this.samples = [...this.samples, sample].slice(-MAX_SAMPLES);
  }
}

export function durationsOf(histogram: Histogram): Durations {
  const buckets: [number, number][] = [];
  histogram.cumulative((boundUs, count) => buckets.push([boundUs, count]));
  return { count: histogram.count, sumUs: histogram.sumUs, buckets };
}
