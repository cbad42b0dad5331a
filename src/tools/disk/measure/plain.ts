/** Runs a job with plain system calls, in threads of the addon. */
import { closeSync, openSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { getSystemErrorMap } from "node:util";
import { loadAddon } from "../../../storage/native/addon.js";
import { type PlainIo, type PlainStream, QUEUES } from "../../../storage/native/disk-tools.js";
import { CommandError, EXIT } from "../../common/exit.js";
import { type Control, mainOperationOf, type PlainJob, queueOf, regionsOf } from "./jobs.js";
import { openFlagsOf, opensAsItGoes, plainOptionsOf } from "./plain-options.js";
import { SAMPLE, StreamTallies } from "./plain-samples.js";
import { Recorder } from "./recorder.js";
import { OPERATIONS, type Timings } from "./results.js";

const POLL_MS = 50;

/** What a job has done on one disk. */
export interface Outcome {
  readonly timings: Timings;
  /** The failure that has ended the job. */
  readonly error?: CommandError;
  /** Reads and writes that have failed, if the job has continued. */
  readonly failures?: number;
}

/** Numbers the disks of a job's files from 0. */
type DiskOf = (path: string) => number;

function textOf(errno: number): string {
  return getSystemErrorMap().get(-errno)?.join(": ") ?? `error ${errno}`;
}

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
  const outcomes = await runOnce({ ...rest, operations }, control, diskOf);
  return outcomes.map((one, disk) => ({ ...one, failures: (one.failures ?? 0) + (ramp[disk]?.failures ?? 0) }));
}

/** Containers often forbid io_uring. Linux AIO can replace it only for direct I/O, because it overlaps no other. */
function start(job: PlainJob, streams: readonly PlainStream[], seed: number): { io: PlainIo; fallback?: string } {
  const [wanted, fullDepth] = [queueOf(job), job.callers / streams.length];
  const open = (queue: (typeof QUEUES)[number], depth: number): PlainIo =>
    new (loadAddon().PlainIo)({ ...plainOptionsOf(job, depth), streams, queue: QUEUES.indexOf(queue), seed });
  const first = open(wanted, fullDepth);
  if (first.refusal === 0) return { io: first };
  const why = `because the kernel has refused ${wanted} (${textOf(first.refusal)})`;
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
        return { fd, path, offset, bytes, disk: diskOf(path) };
      }),
    }));
    const disks = new Set(regionsOf(job).map(({ path }) => diskOf(path))).size;
    const { io, ...how } = start(job, streams, control.seed);
    return (await collect(io, job, disks, control)).map((one) => ({ ...one, timings: { ...one.timings, ...how } }));
  } finally {
    for (const fd of fds) closeSync(fd);
  }
}

async function collect(io: PlainIo, job: PlainJob, length: number, control: Control): Promise<Outcome[]> {
  const { rampSeconds = 0, operations = Infinity, seconds, shares } = job;
  const disks = Array.from({ length }, () => ({
    recorder: new Recorder(mainOperationOf(job), operations === Infinity ? seconds : 0),
    failures: 0,
    errno: 0,
  }));
  const tallies = new StreamTallies(job);
  for (const begun = performance.now(); ; ) {
    await setTimeout(POLL_MS);
    if (control.isStopped()) io.stop();
    const { running, hasFailed, samples, usages } = io.take();
    for (let i = 0; i < samples.length; i += SAMPLE.length) {
      const at = (samples[i + SAMPLE.endNs] ?? 0) / 1e9 - rampSeconds;
      const bytes = samples[i + SAMPLE.bytes] ?? 0;
      const disk = disks[samples[i + SAMPLE.disk] ?? 0];
      tallies.add(samples, i, at);
      if (disk !== undefined && bytes < 0) [disk.errno, disk.failures] = [-bytes, disk.failures + 1];
      else if (at >= 0)
        disk?.recorder.record(OPERATIONS[samples[i] ?? 0] ?? "read", at, samples[i + SAMPLE.latencyNs] ?? 0, bytes);
    }
    const done = disks.reduce((sum, { recorder }) => sum + recorder.count, 0);
    control.onProgress(
      Math.max((performance.now() - begun) / 1000 / (seconds + rampSeconds), done / shares.length / operations),
    );
    if (running) continue;
    tallies.end(usages, hasFailed ? Math.max(...disks.map(({ errno }) => errno)) : 0);
    return disks.map(({ recorder, failures, errno }) => {
      const timings = recorder.finish((job.rate * recorder.count) / Math.max(1, done));
      if (!hasFailed || errno === 0) return { timings, failures };
      return {
        timings,
        error: new CommandError(EXIT.io, `I/O with blocks of ${job.bytes} bytes failed: ${textOf(errno)}`),
      };
    });
  }
}
