/**
 * Owns the thread for scripts. The thread starts with the first script. It gets one run (a batch of scripts on one key)
 * at a time, and is ended when a run takes too long.
 */
import { Worker } from "node:worker_threads";
import type { Run, RunResult, WorkerSettings } from "./protocol.js";

/** Limit of the processor time of a run. */
export const MAX_RUN_MS = 1000;

/** Limit of the thread's memory outside of Lua: arguments, values and replies. */
const RESOURCE_LIMITS = { maxOldGenerationSizeMb: 512 };

/**
 * Why a run has no result. In all cases, the run has changed nothing.
 * - slow: it was ended after MAX_RUN_MS.
 * - late: it waited too long for other runs and did not begin.
 * - broken: the thread does not work.
 */
export type RunFailure = { readonly kind: "slow" | "late" } | { readonly kind: "broken"; readonly message: string };
export type RunAnswer = RunResult | RunFailure;

interface Waiting {
  readonly run: Run;
  readonly done: (answer: RunAnswer) => void;
  readonly sinceMs: number;
}

export class ScriptThread {
  readonly #settings: () => WorkerSettings;
  readonly #waiting: Waiting[] = [];
  #worker: Worker | null = null;
  #isReady = false;
  #current: Waiting | null = null;
  #timer: NodeJS.Timeout | null = null;
  #isClosed = false;
  readonly #maxWaitMs: number;
  #readyMs = 0;

  /** A run that waits for more than `maxWaitMs` does not begin. Each start of the thread calls `settings`. */
  constructor(settings: () => WorkerSettings, maxWaitMs: number) {
    this.#maxWaitMs = maxWaitMs;
    this.#settings = settings;
  }

  run(run: Run, done: (answer: RunAnswer) => void): void {
    this.#waiting.push({ run, done, sinceMs: performance.now() });
    this.#next();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const worker = this.#worker;
    this.#fail({ kind: "broken", message: "the server is closing" });
    await worker?.terminate();
  }

  #next(): void {
    if (this.#current !== null) return;
    if (this.#isClosed) {
      for (const { done } of this.#waiting.splice(0)) done({ kind: "broken", message: "the server is closing" });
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
    const { live } = next.run;
    // The value can be a part of a larger buffer, and postMessage would send the whole buffer. So it is copied first.
    this.#worker.postMessage({ ...next.run, live: { ...live, value: new Uint8Array(live.value) } });
  }

  /**
   * Ends the run after MAX_RUN_MS of processor time. Only the time of the whole process is known, which is an upper
   * bound. Elapsed time would not do: on a busy machine, it would end runs that only waited for a processor.
   */
  #watch(since: NodeJS.CpuUsage, remainingMs: number): void {
    this.#timer = setTimeout(() => {
      const { user, system } = process.cpuUsage(since);
      const usedMs = (user + system) / 1000;
      if (usedMs >= MAX_RUN_MS) this.#fail({ kind: "slow" });
      else this.#watch(since, Math.ceil(MAX_RUN_MS - usedMs));
    }, remainingMs);
  }

  /**
   * True: a run that arrived at `sinceMs` has waited too long. The first start of the thread does not count as waiting.
   * Later starts do, because slow scripts cause them.
   */
  isLate(sinceMs: number): boolean {
    return this.#readyMs > 0 && performance.now() - Math.max(sinceMs, this.#readyMs) > this.#maxWaitMs;
  }

  #dropLate(): void {
    const count = this.#waiting.findIndex(({ sinceMs }) => !this.isLate(sinceMs));
    const late = this.#waiting.splice(0, count < 0 ? this.#waiting.length : count);
    for (const { done } of late) done({ kind: "late" });
  }

  #start(): Worker {
    const worker = new Worker(new URL("./worker.js", import.meta.url), {
      workerData: this.#settings(),
      resourceLimits: RESOURCE_LIMITS,
    });
    // An idle thread does not keep the process running.
    worker.unref();
    worker.on("message", (message: "ready" | RunResult) => {
      if (worker !== this.#worker) return;
      if (message === "ready") {
        this.#isReady = true;
        if (this.#readyMs === 0) this.#readyMs = performance.now();
      } else this.#finish(message);
      this.#next();
    });
    worker.on("exit", () => {
      if (worker === this.#worker) this.#fail({ kind: "broken", message: "the thread for scripts has ended" });
    });
    worker.on("error", (error) => {
      if (worker === this.#worker) this.#fail({ kind: "broken", message: error.message });
    });
    return worker;
  }

  /** Ends the thread and its current run. If the thread had not started, the waiting runs fail too. */
  #fail(failure: RunFailure): void {
    const worker = this.#worker;
    this.#worker = null;
    const hasStarted = this.#isReady;
    this.#isReady = false;
    void worker?.terminate();
    const unstarted = hasStarted ? [] : this.#waiting.splice(0);
    this.#finish(failure);
    for (const { done } of unstarted) done(failure);
    this.#next();
  }

  #finish(answer: RunAnswer): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const current = this.#current;
    this.#current = null;
    current?.done(answer);
  }
}
