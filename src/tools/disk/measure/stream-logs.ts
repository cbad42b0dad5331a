/**
 * fio's logs of bandwidth, IOPS and latency, with its file names and columns. Each of `numjobs` has its own. A line is:
 * milliseconds, value, direction, block size, the offset with `log_offset`, and a priority of 0.
 */
import { appendFileSync } from "node:fs";
import { resolve } from "node:path";
import { binOf, BINS } from "./latency-bins.ts";
import type { Transfer } from "./tally.ts";

export const KINDS = [
  ["bw", "write_bw_log"],
  ["iops", "write_iops_log"],
  ["slat", "write_lat_log"],
  ["clat", "write_lat_log"],
  ["lat", "write_lat_log"],
  ["clat_hist", "write_hist_log"],
] as const;
type Kind = (typeof KINDS)[number][0];
type LogOptions = Readonly<Partial<Record<string, string>>>;
const LATENCIES = ["slat", "clat", "lat"] as const;

/** A log reaches its file in parts of this length, so a long job needs no more memory than a short one. */
const PART_LENGTH = 64 << 10;
/** The rate of a shorter last window would be mostly noise. */
const LEAST_LAST_SHARE = 0.9;

export class LogFile {
  readonly path: string;
  /** After a failed write, the log ends and the job continues. */
  failure: string | null = null;
  #pending = "";

  constructor(path: string) {
    this.path = path;
  }

  add(line: string): void {
    this.#pending += line;
    if (this.#pending.length >= PART_LENGTH) this.save();
  }

  save(): void {
    try {
      if (this.failure === null) appendFileSync(this.path, this.#pending);
    } catch (error) {
      this.failure = `the log ${this.path} is incomplete: ${error instanceof Error && error.message}`;
    }
    this.#pending = "";
  }
}

/** The operations of one direction within `log_avg_msec`. */
class Window {
  bytes = 0;
  count = 0;
  readonly sums = { slat: 0, clat: 0, lat: 0 };
  readonly highest = { slat: 0, clat: 0, lat: 0 };
}

export class StreamLogs {
  readonly files: ReadonlyMap<Kind, LogFile>;
  readonly #options: LogOptions;
  readonly #windowMs: number;
  readonly #histogramMs: number;
  readonly #binsPerColumn: number;
  #epochMs = 0;
  #lastMs = 0;
  /** By the number of the direction. */
  #windows = [new Window(), new Window()];
  #windowEndMs: number;
  readonly #histograms: { counts: number[]; dueMs: number }[] = [];

  /** `number`: of the stream in the run, from 1. */
  constructor(options: LogOptions, number: number) {
    const files = new Map<Kind, LogFile>();
    const suffix = options.per_job_logs === "0" ? "" : `.${number}`;
    for (const [kind, option] of KINDS) {
      const prefix = options[option];
      if (prefix !== undefined) files.set(kind, new LogFile(resolve(`${prefix || options.name}_${kind}${suffix}.log`)));
    }
    this.files = files;
    this.#options = options;
    this.#windowMs = Number(options.log_avg_msec ?? 0);
    this.#windowEndMs = this.#windowMs;
    this.#histogramMs = files.has("clat_hist") ? Number(options.log_hist_msec ?? 0) : 0;
    this.#binsPerColumn = 2 ** Number(options.log_hist_coarseness ?? 0);
  }

  /** The times of the operations count from `unixMs`. */
  begin(unixMs: number): void {
    if (this.#options.log_unix_epoch === "1") this.#epochMs = Math.round(unixMs);
  }

  add(direction: "read" | "write", { at, bytes, offset, latencyNs, submitNs }: Transfer): void {
    const number = direction === "read" ? 0 : 1;
    const ms = at * 1000;
    const latencies = { slat: submitNs, clat: latencyNs - submitNs, lat: latencyNs };
    this.#lastMs = Math.max(this.#lastMs, ms);
    if (this.#histogramMs > 0) this.#addToHistogram(number, ms, bytes, latencies.clat);
    if (this.#windowMs === 0) {
      this.#write("bw", ms, ((bytes / 1024) * 1e9) / Math.max(1, latencies.clat), number, bytes, offset);
      this.#write("iops", ms, 1, number, bytes, offset);
      for (const kind of LATENCIES)
        if (latencies[kind] > 0) this.#write(kind, ms, latencies[kind], number, bytes, offset);
      return;
    }
    if (ms >= this.#windowEndMs) {
      this.#closeWindows(this.#windowEndMs);
      this.#windowEndMs = (Math.floor(ms / this.#windowMs) + 1) * this.#windowMs;
    }
    const window = this.#windows[number] ?? new Window();
    window.bytes += bytes;
    window.count++;
    for (const kind of LATENCIES) {
      window.sums[kind] += latencies[kind];
      window.highest[kind] = Math.max(window.highest[kind], latencies[kind]);
    }
  }

  end(): void {
    this.#closeWindows(this.#lastMs);
    for (const file of this.files.values()) file.save();
  }

  #write(kind: Kind, ms: number, value: number, direction: number, bytes = 0, offset = 0): void {
    const file = this.files.get(kind);
    if (file === undefined) return;
    const place = this.#options.log_offset === "1" ? `${bytes}, ${offset}` : bytes;
    file.add(`${this.#epochMs + Math.floor(ms)}, ${Math.round(value)}, ${direction}, ${place}, 0\n`);
  }

  /** As in fio, a window without operations has no line. */
  #closeWindows(ms: number): void {
    const lengthMs = ms - (this.#windowEndMs - this.#windowMs);
    for (const [direction, { bytes, count, sums, highest }] of this.#windows.entries()) {
      if (count === 0) continue;
      if (lengthMs >= LEAST_LAST_SHARE * this.#windowMs) {
        this.#write("bw", ms, ((bytes / 1024) * 1000) / lengthMs, direction);
        this.#write("iops", ms, (count * 1000) / lengthMs, direction);
      }
      for (const kind of LATENCIES) {
        const value = this.#options.log_max_value === "1" ? highest[kind] : sums[kind] / count;
        if (value > 0) this.#write(kind, ms, value, direction);
      }
    }
    this.#windows = [new Window(), new Window()];
  }

  /** A line is: milliseconds, direction, block size, and the counts since the line before. */
  #addToHistogram(direction: number, ms: number, bytes: number, latencyNs: number): void {
    const histogram = (this.#histograms[direction] ??= {
      counts: new Array<number>(BINS / this.#binsPerColumn).fill(0),
      dueMs: this.#histogramMs,
    });
    const column = Math.floor(binOf(latencyNs) / this.#binsPerColumn);
    histogram.counts[column] = (histogram.counts[column] ?? 0) + 1;
    if (ms < histogram.dueMs) return;
    const head = `${this.#epochMs + Math.floor(ms)}, ${direction}, ${bytes}`;
    this.files.get("clat_hist")?.add(`${head}, ${histogram.counts.join(", ")}\n`);
    histogram.counts.fill(0);
    histogram.dueMs = (Math.floor(ms / this.#histogramMs) + 1) * this.#histogramMs;
  }
}
