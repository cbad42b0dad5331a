/** Decides how long a command repeats requests that a group of nodes does not serve. */
import { elapsedMs } from "../../storage/real-timers.ts";

/** Before the first success, no work is lost by giving up. */
const AT_START_MS = 4000;
/** Long enough for the restart of a node. */
const UNDER_WAY_MS = 15_000;
/** A busy node works, and serves again when its other clients leave it time. */
const WHILE_BUSY_MS = 120_000;

/** The failures have lasted too long. */
export class NotServed extends Error {
  override readonly name = "NotServed";
  readonly code = "FAILED";
  readonly problem: string;

  constructor(problem: string) {
    super(`${problem}. plogdb cluster status shows what the nodes need; then run this command again`);
    this.problem = problem;
  }
}

/** The cluster works, but its clients write too much. */
export class Outpaced extends Error {
  override readonly name = "Outpaced";
  readonly code = "FAILED";

  constructor(what: string) {
    super(`${what} faster than the changes can be read: try again while less is written`);
  }
}

export class RetryLimit {
  #limitMs = AT_START_MS;
  /** Time of the first failure since the last success. */
  #failedMs: number | null = null;

  onSuccess(): void {
    this.#limitMs = UNDER_WAY_MS;
    this.#failedMs = null;
  }

  /** Throws NotServed if the failures have lasted too long. */
  onFailure(problem: string, nowMs = elapsedMs()): void {
    this.#failedMs ??= nowMs;
    if (/\bBUSY\b/.test(problem)) this.#limitMs = WHILE_BUSY_MS;
    if (nowMs - this.#failedMs < this.#limitMs) return;
    throw new NotServed(problem);
  }
}
