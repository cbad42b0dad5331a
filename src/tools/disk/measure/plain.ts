/** Runs a job with plain system calls, in threads of the addon. */
import { closeSync, openSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { loadAddon } from "../../../storage/native/addon.ts";
import { type PlainIo, type PlainStream, QUEUES } from "../../../storage/native/disk-tools.ts";
import { failureOf, textOfErrno } from "./failures.ts";
import { type Control, mainOperationOf, type PlainJob, queueOf, type Region, regionsOf } from "./jobs.ts";
import { openFlagsOf, opensAsItGoes, plainOptionsOf } from "./plain-options.ts";
import { SAMPLE, StreamTallies } from "./plain-samples.ts";
import { Recorder } from "./recorder.ts";
import { type Operation, OPERATIONS, type Timings } from "./results.ts";

const POLL_MS = 50;

/** What a job has done on one disk. */
export interface Outcome {
  readonly timings: Timings;
  /** The failure that has ended the job. */
  readonly error?: unknown;
}

interface DiskRecord {
  readonly recorder: Recorder;
  /** The last one. */
  failure?: { readonly operation: Operation; readonly path: string } & Readonly<
    Record<"offset" | "bytes" | "errno", number>
  >;
}

/** Numbers the disks of a job's files from 0. */
type DiskOf = (path: string) => number;

/** Returns an outcome for each disk. */
export async function runPlain(job: PlainJob, control: Control, diskOf: DiskOf = () => 0): Promise<Outcome[]> {
  const { operations, rampSeconds = 0, ...rest } = job;
  if (operations === undefined || rampSeconds === 0) return runOnce(job, control, diskOf);
  // The ramp does not count towards the amount.
  const shares = job.shares.map(({ regions }) => ({ regions, totalBytes: 0 }));
  const ramp = await runOnce(
    { ...rest, shares, seconds: rampSeconds },
    { ...control, onProgress: () => undefined },
    diskOf,
  );
  if (ramp.some(({ error }) => error !== undefined)) return ramp;
  return runOnce({ ...rest, operations }, control, diskOf);
}

/** Containers often forbid io_uring. Linux AIO can replace it only for direct I/O, because it overlaps no other. */
function start(job: PlainJob, streams: readonly PlainStream[], seed: number): { io: PlainIo; fallback?: string } {
  const [wanted, fullDepth] = [queueOf(job), job.callers / streams.length];
  const open = (queue: (typeof QUEUES)[number], depth: number): PlainIo =>
    new (loadAddon().PlainIo)({ ...plainOptionsOf(job, depth), streams, queue: QUEUES.indexOf(queue), seed });
  const first = open(wanted, fullDepth);
  if (first.refusal === 0) return { io: first };
  const why = `because the kernel has refused ${wanted} (${textOfErrno(first.refusal)})`;
  const second = wanted === "io_uring" && job.direct ? open("libaio", fullDepth) : first;
  if (second.refusal === 0) return { io: second, fallback: `libaio, ${why}` };
  const depth = wanted === "libaio" && !job.direct ? 1 : (job.threadDepth ?? fullDepth);
  return { io: open("threads", depth), fallback: `threads for a depth of ${depth}, ${why}` };
}

async function runOnce(job: PlainJob, control: Control, diskOf: DiskOf): Promise<Outcome[]> {
  const opensLater = opensAsItGoes(job);
  const fds: number[] = [];
  try {
    const streams = job.shares.map((share) => ({
      ...share,
      regions: share.regions.map(({ path, offset, bytes }) => {
        const fd = opensLater ? -1 : openSync(path, openFlagsOf(job), 0o600);
        if (!opensLater) fds.push(fd);
        return { fd, path, offset, bytes };
      }),
    }));
    const { io, ...how } = start(job, streams, control.seed);
    return (await collect(io, job, diskOf, control)).map((one) => ({ ...one, timings: { ...one.timings, ...how } }));
  } finally {
    for (const fd of fds) closeSync(fd);
  }
}

async function collect(io: PlainIo, job: PlainJob, diskOf: DiskOf, control: Control): Promise<Outcome[]> {
  const { rampSeconds = 0, operations = Infinity, seconds, shares } = job;
  const length = new Set(regionsOf(job).map(({ path }) => diskOf(path))).size;
  const disks = Array.from(
    { length },
    (): DiskRecord => ({ recorder: new Recorder(mainOperationOf(job), operations === Infinity ? seconds : 0) }),
  );
  const places = shares.map(({ regions }) => regions.map((region) => ({ region, disk: disks[diskOf(region.path)] })));
  const tallies = new StreamTallies(job);
  for (const begun = performance.now(); ;) {
    await setTimeout(POLL_MS);
    if (control.isStopped() || control.isEnded?.() === true) io.stop();
    const { running, hasFailed, samples, usages } = io.take();
    for (let i = 0; i < samples.length; i += SAMPLE.length) {
      const at = (samples[i + SAMPLE.endNs] ?? 0) / 1e9 - rampSeconds;
      const place = places[samples[i + SAMPLE.stream] ?? 0]?.[samples[i + SAMPLE.region] ?? 0];
      tallies.add(samples, i, at);
      if (place?.disk !== undefined) record(samples, i, at, place.region, place.disk);
    }
    const done = disks.reduce((sum, { recorder }) => sum + recorder.count, 0);
    control.onProgress(
      Math.max((performance.now() - begun) / 1000 / (seconds + rampSeconds), done / shares.length / operations),
    );
    if (running) continue;
    tallies.end(usages, hasFailed ? Math.max(...disks.map(({ failure }) => failure?.errno ?? 0)) : 0);
    return disks.map(({ recorder, failure }) => {
      const timings = recorder.finish((job.rate * recorder.count) / Math.max(1, done));
      if (!hasFailed || failure === undefined) return { timings };
      return { timings, error: failureOf(failure.operation, failure.path, failure, failure.errno) };
    });
  }
}

/** `row`: where the sample begins. `at`: its end, in seconds since the ramp. */
function record(samples: Float64Array, row: number, at: number, region: Region, disk: DiskRecord): void {
  const operation = OPERATIONS[samples[row + SAMPLE.kind] ?? 0] ?? "read";
  const offset = samples[row + SAMPLE.offset] ?? 0;
  const bytes = samples[row + SAMPLE.bytes] ?? 0;
  const errno = samples[row + SAMPLE.error] ?? 0;
  if (operation === "write") region.written?.add(offset, bytes);
  if (errno !== 0) {
    disk.failure = { operation, path: region.path, offset, bytes, errno };
    region.failures?.add(operation, region.path, disk.failure, errno);
  } else if (at >= 0) disk.recorder.record(operation, at, samples[row + SAMPLE.latencyNs] ?? 0, bytes);
}
