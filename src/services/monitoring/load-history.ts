/** The load of the last five minutes, so that the console's charts do not begin empty. */
import type { Platform } from "../common/platform.ts";
import type { Durations, Failures, LoadSample } from "./cluster-report.ts";
import type { Histogram } from "./histogram.ts";

const SAMPLE_MS = 10_000;
const MAX_SAMPLES = 31;

export class LoadHistory {
  samples: readonly LoadSample[] = [];
  /** Processor time per second, between the last two updates. */
  processorLoad = 0;
  #atMs = 0;
  #processorMs = 0;

  /** Called about once per second. */
  update(platform: Platform, uptimeMs: number, reads: Histogram, writes: Histogram, failures: Failures): void {
    const [atMs, processorMs] = [platform.clock.tick(), platform.processorMs()];
    if (this.#atMs > 0) this.processorLoad = (processorMs - this.#processorMs) / Math.max(1, atMs - this.#atMs);
    [this.#atMs, this.#processorMs] = [atMs, processorMs];
    const last = this.samples.at(-1);
    if (last !== undefined && Math.floor(uptimeMs / SAMPLE_MS) === Math.floor(last.uptimeMs / SAMPLE_MS)) return;
    const sample = { uptimeMs, reads: durationsOf(reads), writes: durationsOf(writes), failures };
    this.samples = [...this.samples, sample].slice(-MAX_SAMPLES);
  }
}

export function durationsOf(histogram: Histogram): Durations {
  const buckets: [number, number][] = [];
  histogram.cumulative((boundUs, count) => buckets.push([boundUs, count]));
  return { count: histogram.count, sumUs: histogram.sumUs, buckets };
}
