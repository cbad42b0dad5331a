/** The rows of numbers that the addon's plain I/O returns, and how they reach the tallies and logs of a job's streams. */
import type { PlainJob } from "./jobs.ts";
import { OPERATIONS } from "./results.ts";

/** The columns of Sample and Usage in native/device/plain_io.h. */
export const SAMPLE = {
  kind: 0,
  endNs: 1,
  latencyNs: 2,
  bytes: 3,
  offset: 4,
  error: 5,
  region: 6,
  stream: 7,
  lateNs: 8,
  submitNs: 9,
  depth: 10,
  submitted: 11,
  reaped: 12,
  length: 13,
} as const;
const USAGE = { stream: 0, userNs: 1, systemNs: 2, switches: 3, major: 4, minor: 5, length: 6 } as const;

export class StreamTallies {
  readonly #job: PlainJob;
  readonly #streams;

  constructor(job: PlainJob) {
    this.#job = job;
    this.#streams = job.shares.map(({ tally, logs }) => ({
      tally,
      logs,
      seconds: 0,
      read: 0,
      write: 0,
      threads: [] as Float64Array[],
    }));
    for (const { logs } of job.shares) logs?.begin(Date.now() + (job.rampSeconds ?? 0) * 1000);
  }

  /** `row`: where the sample begins. `at`: its end, in seconds since the ramp. */
  add(samples: Float64Array, row: number, at: number): void {
    const stream = this.#streams[samples[row + SAMPLE.stream] ?? 0];
    if (stream?.tally === undefined) return;
    const operation = OPERATIONS[samples[row + SAMPLE.kind] ?? 0] ?? "read";
    const bytes = samples[row + SAMPLE.bytes] ?? 0;
    const latencyNs = (samples[row + SAMPLE.latencyNs] ?? 0) - (samples[row + SAMPLE.lateNs] ?? 0);
    stream.seconds = Math.max(stream.seconds, at);
    const error = samples[row + SAMPLE.error] ?? 0;
    if (error !== 0) stream.tally.addFailure(error);
    if (error !== 0 || at < 0) return;
    if (operation === "flush") {
      stream.tally.addFlush(latencyNs);
      return;
    }
    stream[operation]++;
    const transfer = {
      at,
      offset: samples[row + SAMPLE.offset] ?? 0,
      bytes,
      latencyNs,
      submitNs: samples[row + SAMPLE.submitNs] ?? 0,
      depth: samples[row + SAMPLE.depth] ?? 1,
      submitted: samples[row + SAMPLE.submitted] ?? 1,
      reaped: samples[row + SAMPLE.reaped] ?? 1,
    };
    stream.tally.addTransfer(operation, transfer);
    stream.logs?.add(operation, transfer);
  }

  /** `errno`: of the failure that has stopped all streams, or 0. */
  end(usages: Float64Array, errno: number): void {
    for (let row = 0; row < usages.length; row += USAGE.length)
      this.#streams[usages[row + USAGE.stream] ?? 0]?.threads.push(usages.subarray(row));
    for (const { tally, logs, seconds, read, write, threads } of this.#streams) {
      logs?.end();
      if (tally === undefined) continue;
      const used = (column: number): number => threads.reduce((sum, row) => sum + (row[column] ?? 0), 0);
      const percent = (column: number): number =>
        seconds === 0 ? 0 : used(column) / 1e7 / (seconds + (this.#job.rampSeconds ?? 0));
      tally.error ||= errno;
      tally.endStream(
        { all: seconds, read: read > 0 ? seconds : 0, write: write > 0 ? seconds : 0 },
        {
          user: percent(USAGE.userNs),
          system: percent(USAGE.systemNs),
          switches: used(USAGE.switches),
          major: used(USAGE.major),
          minor: used(USAGE.minor),
        },
      );
    }
  }
}
