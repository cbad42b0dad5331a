/**
 * The most commands that share a round at this node. A round has the time limit of one request and fails as a whole. A new or
 * starved process would miss that limit with a full round, although it could serve all commands in smaller ones. So the size
 * follows the duration of rounds.
 */

const LEAST = 8;
/** The size grows slowly, because the first rounds of a process are quick: its compiler begins to take the processor only then. */
const STEP = 16;
/** The part of a request's timeout that a round should take at most. Between distant sites, each takes almost a third. */
const TARGET_SHARE = 0.4;

export class RoundSize {
  commands: number;
  readonly #targetUs: number;

  constructor(first: number, requestMs: number) {
    this.commands = first;
    this.#targetUs = requestMs * 1000 * TARGET_SHARE;
  }

  onRound(commands: number, durationUs: number): void {
    const fitting = Math.min(commands + STEP, Math.ceil((commands * this.#targetUs) / durationUs));
    if (fitting >= commands) this.commands = Math.max(this.commands, fitting);
    else if (commands > LEAST) this.commands = Math.max(LEAST, Math.min(this.commands, fitting));
  }
}
