/**
 * Owns the thread for scripts. The thread starts with `warmUp` or with the first script. It gets one message at a time, with the runs
 * (batches with a script) that have waited, and is ended when a run takes too long. Short runs stay on the event loop.
 */
import { randomBytes } from "node:crypto";
import { type ResourceLimits, Worker } from "node:worker_threads";
import type { RunThread, ThreadAnswer, ThreadRun } from "../../executor/call.ts";
import type { ServerConfig } from "../../config/index.ts";
import { type CallLimits, callLimitsOf } from "../../executor/limits.ts";
import type { RunResult } from "../../executor/run.ts";
import type { Now } from "../../replica/service.ts";
import { LimitError } from "../../values/errors.ts";
import { PAGE_SEED_BYTES } from "../../values/structures/page-names.ts";
import { CallStopped } from "../calls/program.ts";
import type { ScriptLine } from "../calls/script-call.ts";
import {
  HAS_MISSED,
  type Run,
  RUN_INDEX,
  USED_KEYS,
  type RunsMessage,
  type Thrown,
  type WorkerSettings,
} from "./protocol.ts";
import { ScriptCache } from "./script-cache.ts";
import type { ProgramRun } from "./script-runs.ts";
import { SHORT_LIMITS, ShortRuns } from "./short-runs.ts";
import type { ReceiverCounts } from "../../base/receiver-counts.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { type Packed, Packer, Unpacker } from "./packing.ts";
import { workerFile } from "./worker-file.ts";

/** The default limit of the processor time of a run. It gets that time again for each KEYS_PER_LIMIT keys that it uses. */
const SCRIPT_MS = 1000;
const KEYS_PER_LIMIT = 10_000;

/** Limits for a message with several runs. Those that the thread does not reach are sent again. */
const MESSAGE_RUNS = 32;
const MESSAGE_BYTES = 64 << 10;

/** Limit of the thread's memory outside of Lua: arguments, values and replies. */
function resourceLimitsOf({ keys, bytes }: CallLimits): ResourceLimits {
  return { maxYoungGenerationSizeMb: 96, maxOldGenerationSizeMb: Math.ceil(256 + (4 * bytes + 512 * keys) / 2 ** 20) };
}

const STOPPED_AFTER = "ERR the script was stopped after";

/** True for the error of a script that has reached its time limit. */
export function isOutOfTime(error: unknown): boolean {
  return error instanceof CallStopped && error.message.startsWith(STOPPED_AFTER);
}

function broken(why: string): string {
  return `ERR the script did not run, and nothing was changed: ${why}`;
}

export interface ScriptHost {
  /** Called at each start of the thread. */
  settings(): Omit<WorkerSettings, "pageSeed" | "progress">;
  readonly clock: Clock;
  readonly limits?: ServerConfig["limits"];
  now(): Now;
  receivers(): ReceiverCounts | undefined;
  /** A run does not begin if the thread has completed no other one while it has waited for so long. */
  readonly maxWaitMs: number;
}

interface Waiting {
  readonly batch: ThreadRun;
  readonly programs: readonly unknown[];
  readonly clockRefusal: string | null;
  readonly done: (answer: ThreadAnswer) => void;
  /** When it arrived; if the thread was not running then, when the thread became ready. */
  sinceMs: number;
}

export class ScriptThread implements RunThread {
  readonly cache = new ScriptCache();
  /** Called for each redis.log; the server sets it. */
  onLine: (line: ScriptLine) => void = () => undefined;
  /** A simulation replaces it, to run scripts on virtual time. */
  newWorker = (workerData: WorkerSettings): Worker =>
    new Worker(workerFile(), {
      workerData,
      resourceLimits: resourceLimitsOf(callLimitsOf(this.#host.limits)),
    });
  /** A simulation replaces it too, for its own seed and limits. */
  newShortRuns = (settings: WorkerSettings): ShortRuns => new ShortRuns(settings, this.#host.clock, SHORT_LIMITS);
  readonly forLongRuns: ScriptThread | undefined;
  readonly #host: ScriptHost;
  readonly #progress = new Int32Array(new SharedArrayBuffer(12));
  readonly #waiting: Waiting[] = [];
  #shortRuns: ShortRuns | null = null;
  #worker: Worker | null = null;
  #packer = new Packer();
  /** The thread that has a copy of the subscriptions. */
  #informed: Worker | null = null;
  #isReady = false;
  #sent: Waiting[] = [];
  #timer: TimerHandle | null = null;
  #isClosed = false;
  #sentMs = 0;
  #servedMs = 0;

  /** Runs of "commands" have no scripts. Their thread starts only when one of them computes for long (C43). */
  constructor(host: ScriptHost, runs: "scripts" | "commands" = "scripts") {
    this.#host = host;
    if (runs === "scripts")
      this.forLongRuns = new ScriptThread({ ...host, receivers: () => undefined, maxWaitMs: Infinity }, "commands");
  }

  run(batch: ThreadRun, programs: readonly unknown[], done: (answer: ThreadAnswer) => void): void {
    const sinceMs = this.#isReady ? this.#host.clock.tick() : Number.POSITIVE_INFINITY;
    const waiting = { batch, programs, clockRefusal: this.#host.now().refusal, done, sinceMs };
    // The executor passes on what `ProgramCall.portable` has returned.
    const result = this.#openShortRuns()?.run(portable(waiting) as ProgramRun, batch.bytes, this.#host.receivers());
    if (result) done({ status: "ran", result });
    else {
      this.#waiting.push(waiting);
      this.#next();
    }
  }

  #openShortRuns(): ShortRuns | null {
    if (this.#isClosed || this.forLongRuns === undefined) return null;
    return (this.#shortRuns ??= this.newShortRuns(this.#settings(new Int32Array(this.#progress.length))));
  }

  #settings(progress: Int32Array): WorkerSettings {
    return { ...this.#host.settings(), pageSeed: randomBytes(PAGE_SEED_BYTES), progress };
  }

  /** Starts the thread, which takes longer than most requests may. */
  warmUp(): void {
    if (!this.#isClosed) this.#worker ??= this.#start();
    this.#openShortRuns();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const worker = this.#worker;
    this.#fail(broken("the server is closing"));
    await Promise.all([worker?.terminate(), this.forLongRuns?.close()]);
  }

  #next(): void {
    if (this.#sent.length > 0) return;
    if (this.#isClosed) {
      for (const { done } of this.#waiting.splice(0)) done(stopped(broken("the server is closing")));
      return;
    }
    if (this.#waiting.length === 0) return;
    this.#worker ??= this.#start();
    if (!this.#isReady) return;
    const late = this.#takeLate();
    if (this.#waiting.length > 0) this.#send(this.#worker);
    for (const { done } of late) done({ status: "late" });
  }

  #send(worker: Worker): void {
    let bytes = 0;
    const fitting = this.#waiting.slice(0, MESSAGE_RUNS).filter(({ batch }) => (bytes += batch.bytes) <= MESSAGE_BYTES);
    this.#sent = this.#waiting.splice(0, Math.max(1, fitting.length));
    this.#sentMs = this.#host.clock.tick();
    this.#progress.fill(0);
    // The limits of commands and transactions bound a run without scripts.
    if (this.forLongRuns !== undefined) this.#watch(process.cpuUsage(), this.#limitMs());
    const receivers = this.#host.receivers()?.takeChanges(this.#informed === worker ? "known" : "new");
    this.#informed = worker;
    worker.postMessage(this.#packer.pack({ runs: this.#sent.map(portable), receivers } satisfies RunsMessage<unknown>));
  }

  /**
   * Ends the run at its limit of processor time. Only the time of the whole process is known, which is an upper
   * bound. Elapsed time would not do: on a busy machine, it would end runs that only waited for a processor.
   */
  #watch(since: NodeJS.CpuUsage, remainingMs: number): void {
    this.#timer = this.#host.clock.after(remainingMs, () => {
      const { user, system } = process.cpuUsage(since);
      const usedMs = (user + system) / 1000;
      const limitMs = this.#limitMs();
      if (usedMs < limitMs) this.#watch(since, Math.ceil(limitMs - usedMs));
      else this.#fail(`${STOPPED_AFTER} ${limitMs} ms, and nothing was changed`);
    });
  }

  #limitMs(): number {
    const keys = Math.max(Atomics.load(this.#progress, USED_KEYS), this.#sent[0]?.batch.input.states.size ?? 0);
    return (this.#host.limits?.scriptMs ?? SCRIPT_MS) * (1 + Math.round(keys / KEYS_PER_LIMIT));
  }

  #takeLate(): readonly Waiting[] {
    const count = this.#waiting.findIndex(
      ({ sinceMs }) => this.#host.clock.tick() - Math.max(sinceMs, this.#servedMs) <= this.#host.maxWaitMs,
    );
    return this.#waiting.splice(0, count < 0 ? this.#waiting.length : count);
  }

  #start(): Worker {
    const worker = this.newWorker(this.#settings(this.#progress));
    const unpacker = new Unpacker();
    this.#packer = new Packer();
    // An idle thread does not keep the process running.
    worker.unref();
    worker.on("message", (message: "ready" | Packed) => {
      if (worker !== this.#worker) return;
      if (message === "ready") {
        this.#isReady = true;
        for (const one of this.#waiting) one.sinceMs = Math.min(one.sinceMs, this.#host.clock.tick());
      } else this.#onResults(unpacker.unpack(message) as readonly RunResult[]);
      this.#next();
    });
    worker.on("exit", () => {
      if (worker === this.#worker) this.#fail(broken("the thread for scripts has ended"));
    });
    worker.on("error", (error: Error) => {
      if (worker === this.#worker) this.#fail(broken(error.message));
    });
    return worker;
  }

  #onResults(results: readonly RunResult[]): void {
    this.#servedMs = this.#host.clock.tick();
    const waitOf = (at: number): number => this.#sentMs - (this.#sent[at]?.sinceMs ?? this.#sentMs);
    this.#finish(
      0,
      results.map((result, at) => ({ status: "ran", result: withErrors(result), waitedMs: waitOf(at) })),
    );
  }

  /** Ends the thread and its current run. If the thread had not started, the waiting runs fail too. */
  #fail(reply: string): void {
    const worker = this.#worker;
    this.#worker = null;
    const hasStarted = this.#isReady;
    this.#isReady = false;
    void worker?.terminate();
    const unstarted = hasStarted ? [] : this.#waiting.splice(0);
    const hasMissed = Atomics.load(this.#progress, HAS_MISSED) === 1;
    this.#finish(Atomics.load(this.#progress, RUN_INDEX), [{ ...stopped(reply), hasMissed }]);
    for (const { done } of unstarted) done(stopped(reply));
    this.#next();
  }

  /** Answers the sent runs from `first` on. The others wait again, which is safe because a run has no effect (C6). */
  #finish(first: number, answers: readonly ThreadAnswer[]): void {
    this.#timer?.cancel();
    this.#timer = null;
    const ended = this.#sent.splice(first, answers.length);
    this.#waiting.unshift(...this.#sent.splice(0));
    for (const [at, answer] of answers.entries()) ended[at]?.done(answer);
  }
}

function stopped(reply: string): Extract<ThreadAnswer, { status: "stopped" }> {
  return { status: "stopped", error: new CallStopped(reply), hasMissed: false };
}

function portable({ batch, programs, clockRefusal }: Waiting): Run<unknown> {
  return { input: batch.input, limits: batch.limits, pages: batch.pages, programs, clockRefusal };
}

function withErrors(result: RunResult): RunResult {
  if (!result.calls.some(({ isThrown }) => isThrown)) return result;
  const errorOf = (thrown: Thrown): Error =>
    "limit" in thrown ? new LimitError(thrown.limit) : new CallStopped(thrown.reply);
  return {
    ...result,
    calls: result.calls.map((call) => (call.isThrown ? { ...call, value: errorOf(call.value as Thrown) } : call)),
  };
}
