/**
 * Runs short scripts on the event loop, which costs less than the messages to their thread and back (C44). A run has no
 * effect, so one that exceeds its budget or meets a limit is dropped, and begins again in the thread.
 */
import type { Clock } from "../../base/clock.ts";
import { Generations } from "../../base/generations.ts";
import type { ReceiverCounts } from "../../base/receiver-counts.ts";
import { hasPages } from "../../executor/guesses.ts";
import type { RunResult } from "../../executor/run.ts";
import { Budget } from "./lua/budget.ts";
import type { WorkerSettings } from "./protocol.ts";
import { type ProgramRun, ScriptRuns } from "./script-runs.ts";

export interface ShortLimits {
  /** Instructions of one script. */
  readonly steps: number;
  /** The time of a whole run. */
  readonly ms: number;
}

export const SHORT_LIMITS: ShortLimits = { steps: 2000, ms: 3 };

/** Of a run: its commands and scripts, and the bytes of their arguments and values. */
const MAX_PARTS = 64;
const MAX_BYTES = 32 << 10;
/** Compiling cannot be interrupted. */
const MAX_TEXT_BYTES = 4096;
/** A round ends early at a quarter of this, so it is well above the bytes of its values. */
const MAX_REPLY_BYTES = 8 * MAX_BYTES;
/** After a dropped run, all scripts take the thread for this many times its unpaid time. So little of the loop is wasted. */
const REST_FACTOR = 20;
/**
 * Runs that succeed save about their own time, which pays for later drops, up to this. On a busy machine any run can lose the
 * processor, and a rest after each such run would keep most scripts in the thread.
 */
const MAX_SAVED_US = 50_000;
/** The scripts of a dropped run take the thread for some runs. That number doubles with each drop in a row. */
const MAX_SKIPPED = 1024;
const REMEMBERED_SCRIPTS = 1024;

export class ShortRuns {
  readonly #clock: Pick<Clock, "tick" | "microseconds">;
  readonly #limits: ShortLimits;
  readonly #budget: Budget;
  readonly #runs: ScriptRuns;
  readonly #skips = new Generations<string, { readonly count: number; left: number }>();
  #restUntilUs = 0;
  #savedUs = 0;

  constructor(settings: WorkerSettings, clock: Pick<Clock, "tick" | "microseconds">, limits: ShortLimits) {
    const maxOutputBytes = Math.min(settings.limits.maxOutputBytes, MAX_REPLY_BYTES);
    this.#clock = clock;
    this.#limits = limits;
    this.#budget = new Budget(() => clock.microseconds() / 1000);
    this.#runs = new ScriptRuns({ ...settings, limits: { ...settings.limits, maxOutputBytes } }, clock, this.#budget);
  }

  /** Null: the run needs the thread. */
  run(run: ProgramRun, bytes: number, receivers: ReceiverCounts | undefined): RunResult | null {
    const beganUs = this.#clock.microseconds();
    const shas = bytes > MAX_BYTES || beganUs < this.#restUntilUs ? null : scriptsIfSmall(run);
    if (shas === null || this.#skipsAny(shas)) return null;
    this.#budget.beginRun(this.#limits.ms, this.#limits.steps);
    const result = this.#runs.run(run, receivers);
    const tookUs = this.#clock.microseconds() - beganUs;
    if (this.counts(result)) {
      this.#savedUs = Math.min(this.#savedUs + tookUs, MAX_SAVED_US);
      if (!this.#skips.isEmpty) for (const sha of shas) this.#skips.delete(sha);
      return result;
    }
    const paidUs = Math.min(tookUs, this.#savedUs);
    this.#savedUs -= paidUs;
    this.#restUntilUs = beganUs + (tookUs - paidUs) * REST_FACTOR;
    if (this.#skips.youngSize >= REMEMBERED_SCRIPTS) this.#skips.age();
    for (const sha of shas) {
      const count = Math.min(2 * (this.#skips.get(sha)?.count ?? 1), MAX_SKIPPED);
      this.#skips.set(sha, { count, left: count });
    }
    return null;
  }

  /** A call throws at a limit, and the limits are lower here. */
  counts({ calls }: RunResult): boolean {
    return !this.#budget.isExceeded && !calls.some(({ isThrown }) => isThrown);
  }

  #skipsAny(shas: ReadonlySet<string>): boolean {
    let skips = false;
    for (const sha of shas) {
      const skip = this.#skips.get(sha);
      if (skip !== undefined && skip.left-- > 0) skips = true;
    }
    return skips;
  }
}

/** The scripts of a run. Null if it has many parts, a long script, a function, or a value in pages. */
function scriptsIfSmall({ programs: calls, input }: ProgramRun): ReadonlySet<string> | null {
  const shas = new Set<string>();
  let count = 0;
  for (const { programs } of calls) {
    for (const { parts } of programs) {
      if ((count += parts.length) > MAX_PARTS) return null;
      for (const part of parts) {
        if ("words" in part && part.words.length > MAX_PARTS) return null;
        if (!("script" in part)) continue;
        const { text, sha, function: name, isFunctionCommand, keys, args } = part.script;
        if (name !== undefined || isFunctionCommand === true) return null;
        if (text.length > MAX_TEXT_BYTES || keys.length + args.length > MAX_PARTS) return null;
        shas.add(sha);
      }
    }
  }
  for (const { content } of input.states.values())
    if (content !== null && (content.kind === "paged" || hasPages(content))) return null;
  return shas;
}
