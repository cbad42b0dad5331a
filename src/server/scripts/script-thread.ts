/**
 * Owns the thread for scripts. The thread starts with the first script. It gets one run (a batch with a script)
 * at a time, and is ended when a run takes too long.
 */
import { randomBytes } from "node:crypto";
import { Worker } from "node:worker_threads";
import type { RunThread, ThreadAnswer, ThreadRun } from "../../executor/call.js";
import type { RunResult } from "../../executor/run.js";
import type { Now } from "../../replica/service.js";
import { LimitError } from "../../values/errors.js";
import { PAGE_SEED_BYTES } from "../../values/structures/page-names.js";
import { CallStopped } from "../calls/program.js";
import { ownBytes, type Run, type ScriptLine, type Thrown, type WorkerSettings } from "./protocol.js";
import { ScriptCache } from "./script-cache.js";

/** Limit of the processor time of a run. */
export const MAX_RUN_MS = 1000;

/** Limit of the thread's memory outside of Lua: arguments, values and replies. */
const RESOURCE_LIMITS = { maxOldGenerationSizeMb: 512 };

const SLOW = `ERR the script was stopped after ${MAX_RUN_MS} ms, and nothing was changed`;

function broken(why: string): string {
  return `ERR the script did not run, and nothing was changed: ${why}`;
}

export interface ScriptHost {
  /** Called at each start of the thread. */
  settings(): Omit<WorkerSettings, "pageSeed" | "hasMissed">;
  now(): Now;
  /** A run that waits for longer does not begin. */
  readonly maxWaitMs: number;
}

interface Waiting {
  readonly run: Run<unknown>;
  readonly done: (answer: ThreadAnswer) => void;
  /** When it arrived; if the thread was not running then, when the thread became ready. */
  sinceMs: number;
}

export class ScriptThread implements RunThread {
  readonly cache = new ScriptCache();
  /** Called for each redis.log; the server sets it. */
  onLine: (line: ScriptLine) => void = () => undefined;
  readonly #host: ScriptHost;
  readonly #hasMissed = new Int32Array(new SharedArrayBuffer(4));
  readonly #waiting: Waiting[] = [];
  #worker: Worker | null = null;
  #isReady = false;
  #current: Waiting | null = null;
  #timer: NodeJS.Timeout | null = null;
  #isClosed = false;
  #readyMs = 0;

  constructor(host: ScriptHost) {
    this.#host = host;
  }

  get readyForMs(): number {
    if (this.#readyMs > 0) return performance.now() - this.#readyMs;
    return this.#worker === null ? Number.POSITIVE_INFINITY : 0;
  }

  run(batch: ThreadRun, programs: readonly unknown[], done: (answer: ThreadAnswer) => void): void {
    const run = { ...batch, programs, clockRefusal: this.#host.now().refusal };
    this.#waiting.push({ run, done, sinceMs: this.#isReady ? performance.now() : Number.POSITIVE_INFINITY });
    this.#next();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const worker = this.#worker;
    this.#fail(broken("the server is closing"));
    await worker?.terminate();
  }

  #next(): void {
    if (this.#current !== null) return;
    if (this.#isClosed) {
      for (const { done } of this.#waiting.splice(0)) done(stopped(broken("the server is closing")));
      return;
    }
    if (this.#waiting.length === 0) return;
    this.#worker ??= this.#start();
    if (!this.#isReady) return;
    this.#dropLate();
    const next = this.#waiting.shift();
    if (next === undefined) return;
    this.#current = next;
    this.#watch(process.cpuUsage(), MAX_RUN_MS);
    Atomics.store(this.#hasMissed, 0, 0);
    this.#worker.postMessage(portable(next.run));
  }

  /**
   * Ends the run after MAX_RUN_MS of processor time. Only the time of the whole process is known, which is an upper
   * bound. Elapsed time would not do: on a busy machine, it would end runs that only waited for a processor.
   */
  #watch(since: NodeJS.CpuUsage, remainingMs: number): void {
    this.#timer = setTimeout(() => {
      const { user, system } = process.cpuUsage(since);
      const usedMs = (user + system) / 1000;
      if (usedMs >= MAX_RUN_MS) this.#fail(SLOW);
      else this.#watch(since, Math.ceil(MAX_RUN_MS - usedMs));
    }, remainingMs);
  }

  #dropLate(): void {
    const count = this.#waiting.findIndex(({ sinceMs }) => performance.now() - sinceMs <= this.#host.maxWaitMs);
    const late = this.#waiting.splice(0, count < 0 ? this.#waiting.length : count);
    for (const { done } of late) done({ status: "late" });
  }

  #start(): Worker {
    const worker = new Worker(new URL("./worker.js", import.meta.url), {
      workerData: { ...this.#host.settings(), pageSeed: randomBytes(PAGE_SEED_BYTES), hasMissed: this.#hasMissed },
      resourceLimits: RESOURCE_LIMITS,
    });
    // An idle thread does not keep the process running.
    worker.unref();
    worker.on("message", (message: "ready" | RunResult) => {
      if (worker !== this.#worker) return;
      if (message === "ready") {
        this.#isReady = true;
        for (const one of this.#waiting) one.sinceMs = Math.min(one.sinceMs, performance.now());
        if (this.#readyMs === 0) this.#readyMs = performance.now();
      } else this.#finish({ status: "ran", result: withErrors(message) });
      this.#next();
    });
    worker.on("exit", () => {
      if (worker === this.#worker) this.#fail(broken("the thread for scripts has ended"));
    });
    worker.on("error", (error) => {
      if (worker === this.#worker) this.#fail(broken(error.message));
    });
    return worker;
  }

  /** Ends the thread and its current run. If the thread had not started, the waiting runs fail too. */
  #fail(reply: string): void {
    const worker = this.#worker;
    this.#worker = null;
    const hasStarted = this.#isReady;
    this.#isReady = false;
    void worker?.terminate();
    const unstarted = hasStarted ? [] : this.#waiting.splice(0);
    this.#finish({ ...stopped(reply), hasMissed: Atomics.load(this.#hasMissed, 0) === 1 });
    for (const { done } of unstarted) done(stopped(reply));
    this.#next();
  }

  #finish(answer: ThreadAnswer): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const current = this.#current;
    this.#current = null;
    current?.done(answer);
  }
}

function stopped(reply: string): Extract<ThreadAnswer, { status: "stopped" }> {
  return { status: "stopped", error: new CallStopped(reply), hasMissed: false };
}

function portable(run: Run<unknown>): Run<unknown> {
  const states = new Map(run.input.states);
  for (const [key, { content, stamp, position }] of states) {
    states.set(key, { content: content && { ...content, value: ownBytes(content.value) }, stamp, position });
  }
  const pages = new Map([...run.pages].map(([name, bytes]) => [name, ownBytes(bytes)]));
  return { ...run, input: { ...run.input, states }, pages };
}

function withErrors(result: RunResult): RunResult {
  const errorOf = (thrown: Thrown): Error =>
    "limit" in thrown ? new LimitError(thrown.limit) : new CallStopped(thrown.reply);
  return {
    ...result,
    calls: result.calls.map((call) => (call.isThrown ? { ...call, value: errorOf(call.value as Thrown) } : call)),
  };
}
