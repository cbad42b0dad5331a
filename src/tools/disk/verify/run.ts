/** Runs a job of fio that verifies. Each stream writes and reads back, or only checks what an earlier run has written. */
import { constants } from "node:os";
import { setTimeout } from "node:timers/promises";
import { Random } from "../../../base/random.ts";
import { placeOf } from "../crash/circumstances.ts";
import { isOnTestedDisk } from "../crash/progress-log.ts";
import {
  type Control,
  mainOperationOf,
  type PlainJob,
  type Share,
  type Stream,
  type Verifying,
} from "../measure/jobs.ts";
import { Recorder } from "../measure/recorder.ts";
import type { Outcome } from "../measure/plain.ts";
import type { Verification } from "../measure/results.ts";
import { Check, type Knowledge, unchecked } from "./check.ts";
import { JobIo, type OnCall, type Visit } from "./job-io.ts";
import { type Block, Sequence } from "./sequence.ts";
import { loadState, saveState, type State } from "./state.ts";
import { geometryOf } from "./streams.ts";
import { hasCode } from "../target.ts";

const SAVE_EVERY_MS = 100;
/** The CPU time of a stream is not measured. */
const NO_USAGE = { user: 0, system: 0, switches: 0, major: 0, minor: 0 };

/** What the streams of a job share. */
interface Parts {
  readonly job: PlainJob;
  readonly verifying: Verifying;
  readonly control: Control;
  readonly onCall: OnCall;
  /** Seconds since the end of the ramp. */
  readonly elapsed: () => number;
  readonly run: number;
}

/** `run` is the same for all jobs of a group, and higher for each later one. */
export async function runVerifying(
  job: PlainJob,
  verifying: Verifying,
  run: number,
  control: Control,
  report: (verification: Verification) => void,
): Promise<Outcome> {
  const recorder = new Recorder(mainOperationOf(job), 0);
  const begun = performance.now() / 1000 + (job.rampSeconds ?? 0);
  const elapsed = (): number => performance.now() / 1000 - begun;
  const runs: (StreamRun | undefined)[] = [];
  let slowest = 0;
  const shareOf = (number: number): number => runs[number]?.share ?? 1;
  const onCallOf =
    ({ tally, logs, regions: [region] }: Share, number: number): OnCall =>
    (operation, place, { error, latencyNs, atMs, depth }) => {
      const at = atMs / 1000 - begun;
      if (shareOf(number) < shareOf(slowest)) slowest = number;
      control.onProgress(shareOf(slowest));
      if (error !== 0) {
        tally?.addFailure(error);
        region?.failures?.add(operation, region.path, place, error);
      }
      if (error !== 0 || at < 0) return;
      const { offset, bytes } = place;
      recorder.record(operation, at, latencyNs, bytes);
      if (operation === "flush") {
        tally?.addFlush(latencyNs);
        return;
      }
      const transfer = { at, offset, bytes, latencyNs, submitNs: 0, depth, submitted: 1, reaped: 1 };
      tally?.addTransfer(operation, transfer);
      logs?.add(operation, transfer);
    };
  const streams = job.shares.map(async (share, number) => {
    const { tally, logs } = share;
    const stream = job.kept?.[number];
    const judge = (verification: Verification): void => {
      if (tally !== undefined && verification.result !== "passed")
        tally.error ||= tally.firstFailure || constants.errno.EILSEQ;
      report(verification);
    };
    if (stream === undefined) return;
    if (stream.lacksState) {
      const why = `the last run has not saved ${stream.stateFile}, and may have ended before job ${job.name}`;
      judge(unchecked(job.name, stream.path, why));
      return;
    }
    const own = new StreamRun(stream, { job, verifying, control, onCall: onCallOf(share, number), elapsed, run });
    runs[number] = own;
    logs?.begin(Date.now() - elapsed() * 1000);
    try {
      await own.run(judge);
    } catch (error) {
      if (tally !== undefined) tally.error ||= tally.firstFailure || constants.errno.EIO;
      throw error;
    } finally {
      tally?.endStream(own.seconds, NO_USAGE);
      logs?.end();
    }
  });
  const failed = (await Promise.allSettled(streams)).find((one) => one.status === "rejected");
  return { timings: recorder.finish(0), error: failed?.reason };
}

function knowledgeOf(stream: Stream, { job, verifying, run }: Parts): Knowledge {
  const { path, stateFile, isShared, isOverwritten } = stream;
  if (verifying.loadsState) return { of: "saved state", state: loadState(stateFile) };
  if (verifying.onlyChecks && Number.isFinite(job.seconds))
    return { of: job.readShare === 1 || isOverwritten ? "some timed job" : "timed job" };
  if (verifying.onlyChecks) return { of: job.readShare === 1 || isOverwritten ? "nothing" : "whole job" };
  const progress = { completed: 0, flushed: 0, isFinal: false, isBeside: false };
  return {
    of: "own writes",
    state: {
      run,
      geometry: geometryOf(job, stream),
      ...progress,
      hasHeaders: verifying.hasHeaders,
      isShared,
      place: placeOf(path),
    },
  };
}

class StreamRun {
  readonly #stream: Stream;
  readonly #parts: Parts;
  readonly #knowledge: Knowledge;
  readonly #sequence: Sequence;
  readonly #io: JobIo;
  readonly #check: Check;
  readonly #random: Random;
  /** The number of writes of the whole job. Infinite: it ends by its time. */
  readonly #writes: number;
  /** Serials of writes that have ended before an earlier one. */
  readonly #early = new Set<number>();
  #readBackSeconds = 0;
  #paced = 0;
  #isComplete = false;
  #cannotSave = false;

  constructor(stream: Stream, parts: Parts) {
    const { job, verifying, control, onCall } = (this.#parts = parts);
    this.#stream = stream;
    this.#knowledge = knowledgeOf(stream, parts);
    this.#sequence = new Sequence(this.#knowledge.state?.geometry ?? geometryOf(job, stream));
    this.#io = new JobIo(stream.path, job, verifying, this.#sequence, onCall);
    this.#check = new Check(stream, verifying, this.#knowledge);
    this.#random = new Random(control.seed);
    this.#writes = Math.round(
      ((job.operations ?? Infinity) / Math.floor(job.regionBytes / job.bytes)) * this.#sequence.blocks,
    );
  }

  /** Of its work, from 0 to 1. */
  get share(): number {
    const { job, verifying, elapsed } = this.#parts;
    const { blocks } = this.#check;
    const ofTime = Math.min(1, elapsed() / job.seconds);
    if (verifying.isScan) return Math.max(ofTime, blocks / this.#writes);
    if (verifying.onlyChecks) return blocks / Math.min(this.#checkedEnd(), this.#sequence.blocks);
    const written = this.#knowledge.state?.completed ?? 0;
    const readBack = verifying.readsBack && written > 0 ? Math.min(1, blocks / written) : 1;
    return (Math.max(ofTime, written / this.#writes) * (1 + readBack)) / 2;
  }

  /** As in fio, reading a whole pass back is a phase of its own. */
  get seconds(): Record<"all" | "read" | "write", number> {
    const { job, verifying, elapsed } = this.#parts;
    const all = Math.max(0, elapsed());
    if (verifying.onlyChecks) return { all, read: all, write: 0 };
    if (verifying.backlog < Infinity) return { all, read: all, write: all };
    return { all, read: job.readShare > 0 ? all : this.#readBackSeconds, write: all - this.#readBackSeconds };
  }

  async run(report: (verification: Verification) => void): Promise<void> {
    const { job, verifying } = this.#parts;
    try {
      await (this.#knowledge.of === "own writes" ? this.#writeAndSave(this.#knowledge.state) : this.#checkOnly());
    } finally {
      await this.#io.close();
      if (this.#io.usesCache) this.#check.notes.add("Direct I/O was refused, so the blocks may have come from memory.");
      // A writer that was stopped leaves the verdict to a later check.
      if (verifying.onlyChecks || this.#check.hasFailed || (verifying.readsBack && this.#isComplete))
        report(this.#check.finish(job.name, this.#isComplete));
    }
  }

  readonly #isStopped = (): boolean =>
    this.#cannotSave || this.#parts.control.isStopped() || (this.#parts.verifying.isFatal && this.#check.hasFailed);

  readonly #isOver = (): boolean =>
    this.#isStopped() || this.#parts.elapsed() >= this.#parts.job.seconds || this.#parts.control.isEnded?.() === true;

  readonly #read = (block: Block): void =>
    this.#io.read(block, (reading) => {
      if (!(this.#parts.verifying.isFatal && this.#check.hasFailed)) this.#check.add(block, reading);
    });

  readonly #dueInMs = (): number => {
    const { rate, shares, rampSeconds = 0 } = this.#parts.job;
    const early = rate > 0 ? (this.#paced * shares.length) / rate - rampSeconds - this.#parts.elapsed() : 0;
    if (early > 0) return early * 1000;
    this.#paced++;
    return 0;
  };

  /** The serial after the last write that a check knows of. */
  #checkedEnd(): number {
    const { of, state } = this.#knowledge;
    if (state !== undefined) return state.completed;
    return of === "whole job" && Number.isFinite(this.#writes)
      ? this.#writes
      : Math.min(this.#writes, this.#sequence.blocks);
  }

  /** Reads the last write to each block. A job of reads then repeats that for its loops or time. */
  async #checkOnly(): Promise<void> {
    const { job, verifying } = this.#parts;
    const end = this.#checkedEnd();
    const from = Math.max(0, end - this.#sequence.blocks);
    const reads = { begin: this.#read, dueInMs: this.#dueInMs };
    const reached = await this.#io.each(from, end, {
      ...reads,
      isOver: verifying.isScan ? this.#isOver : this.#isStopped,
    });
    this.#isComplete = reached === end || !this.#isStopped();
    this.#check.unreadBlocks = end - reached;
    if (this.#knowledge.state === undefined && job.readShare === 1)
      await this.#io.each(end, this.#writes, {
        ...reads,
        isOver: () => this.#isOver() || this.#check.faults.total > 0,
      });
  }

  async #writeAndSave(state: State): Promise<void> {
    const { path, stateFile } = this.#stream;
    await this.#io.create();
    if (!this.#parts.verifying.savesState) return this.#writePasses(state);
    state.isBeside = isOnTestedDisk(stateFile, path);
    try {
      await saveState(stateFile, state);
    } catch (error) {
      const isWanted = this.#parts.job.options?.verify_state_save === "1" || !this.#parts.verifying.readsBack;
      if (isWanted || !hasCode(error, "EACCES", "EROFS")) throw error;
      this.#check.notes.add(`${stateFile} cannot be written, so no state was saved.`);
      return this.#writePasses(state);
    }
    const writing = this.#writePasses(state);
    let wake = (): void => undefined;
    const ended = Promise.allSettled([writing]).then(() => {
      state.isFinal = true;
      wake();
    });
    try {
      for (let isSaved = false; !isSaved;) {
        if (!state.isFinal) await new Promise<void>((resolve) => void setTimeout(SAVE_EVERY_MS).then((wake = resolve)));
        isSaved = state.isFinal;
        await saveState(stateFile, state);
      }
    } catch (error) {
      this.#cannotSave = true;
      throw error;
    } finally {
      await ended;
    }
    return writing;
  }

  /** A pass begins when the one before has ended, so no block has two writes at a time. None begins after a fault. */
  async #writePasses(state: State): Promise<void> {
    const [{ job, verifying }, { blocks }] = [this.#parts, this.#sequence];
    const flushesAtEnd = job.options?.end_fsync === "1" || job.options?.fsync_on_close === "1";
    const writes: Visit = {
      begin: (block) => this.#write(block, state),
      isOver: this.#isOver,
      dueInMs: this.#dueInMs,
      followsUp: job.flushEvery > 0 || job.readShare > 0,
    };
    for (let from = 0; from < this.#writes && !this.#isOver(); from = state.completed) {
      if (from % blocks === 0 && this.#check.hasFailed) break;
      const to = Math.min(this.#writes, from + verifying.backlog, from - (from % blocks) + blocks);
      await this.#io.each(from, to, writes);
      const endsPass = state.completed % blocks === 0 || state.completed === this.#writes;
      if (flushesAtEnd && endsPass && !this.#isStopped()) await this.#flush(state);
      if (!verifying.readsBack) continue;
      const since = Math.max(0, this.#parts.elapsed());
      await this.#io.each(from, state.completed, { begin: this.#read, isOver: this.#isStopped });
      this.#readBackSeconds += Math.max(0, this.#parts.elapsed() - since);
      // fio closes the file again after it has read a pass back.
      if (job.options?.fsync_on_close === "1" && endsPass && !this.#isStopped()) await this.#flush(state);
    }
    this.#isComplete = !this.#isStopped();
    if (flushesAtEnd && this.#isComplete && state.flushed < state.completed) await this.#flush(state);
  }

  #write(block: Block, state: State): void {
    const { job, run } = this.#parts;
    this.#io.write(block, { run, pass: state.isShared ? 0 : block.pass }, () => {
      this.#early.add(block.serial);
      while (this.#early.delete(state.completed)) state.completed++;
      if ((job.openFlags ?? 0) !== 0) state.flushed = state.completed;
      if (job.flushEvery > 0 && (state.completed + this.#early.size) % job.flushEvery === 0)
        this.#beginFlush(state, job.flushesMetadata === true ? "all" : "data");
      // The reads of a mix go to blocks that this pass has written.
      const first = block.pass * this.#sequence.blocks;
      while (state.completed > first && this.#random.next32() < job.readShare * 2 ** 32)
        this.#read(this.#sequence.at(first + this.#random.below(state.completed - first)));
    });
  }

  #beginFlush(state: State, what: "all" | "data"): void {
    const { completed } = state;
    this.#io.flush(what, () => {
      state.flushed = Math.max(state.flushed, completed);
    });
  }

  #flush(state: State): Promise<void> {
    this.#beginFlush(state, "all");
    return this.#io.settle();
  }
}
