/**
 * The most commands that share a round at this node. A round has the time limit of one request and fails as a whole. A new or
 * starved process would miss that limit with a full round, although it could serve all commands in smaller ones. So the size
 * follows the duration of rounds. It also follows their conflicts, and the number of connections that want them (C52).
 */

const LEAST = 8;
/** The size grows slowly, because the first rounds of a process are quick: its compiler begins to take the processor only then. */
const STEP = 16;
/** The part of a request's timeout that a round should take at most. Between distant sites, each takes almost a third. */
const TARGET_SHARE = 0.4;
/**
 * The *window* is the number of commands in the rounds of all connections. It halves after a conflict, and grows by a part of
 * each command that is served. Popular keys conflict in rounds of any size, so it has a least size.
 */
const WINDOW = { least: 64, first: 256, growth: 1 / 32 } as const;
/** A round that takes this part of a request's timeout, and this many times a single write, has waited for other rounds. */
const HINDERED = { share: 1 / 15, writes: 10 } as const;
/** In a crowd, rounds only read, or keep to one key. Those are cheap. */
const CROWDED_ROUND = 32;
/** A write in a round of several keys costs each node about this much, which is several times the cost of a single one. */
const ROUND_WRITE_US = 125;
const LEAST_CROWD = 8;
/** Many connections get rounds only if each can have this size. */
const WORTH_A_ROUND = 16;
/** A single command that leaves the processor time counts as so many for the growth of the window. */
const SINGLE_WEIGHT = 4;

export interface NodeLoad {
  /** See KeyService. */
  leastWriteUs(): number;
  /** See LoadSignal. */
  hasPressure(): boolean;
}

const NO_LOAD: NodeLoad = { leastWriteUs: () => 0, hasPressure: () => false };

export class RoundSize {
  commands: number;
  /** Connections that have commands behind their present round. */
  backlogs = 0;
  /** Seeds of the simulator lower it, so that a few connections are a crowd. */
  leastCrowd: number = LEAST_CROWD;
  #window: number = WINDOW.first;
  #wasCrowded = false;
  readonly #hinderedUs: number;
  readonly #node: NodeLoad;
  readonly #targetUs: number;

  constructor(first: number, requestMs: number, node = NO_LOAD) {
    this.#hinderedUs = requestMs * 1000 * HINDERED.share;
    this.#node = node;
    this.commands = first;
    this.#targetUs = requestMs * 1000 * TARGET_SHARE;
  }

  /** Called when a connection with a backlog begins a round. Returns its size. */
  begin(): number {
    this.#wasCrowded = this.isCrowded();
    if (!this.#wasCrowded) return Math.min(this.commands, Math.ceil(this.#window / Math.max(1, this.backlogs)));
    if (!this.#node.hasPressure()) this.#grow(SINGLE_WEIGHT, WORTH_A_ROUND);
    return Math.min(this.commands, CROWDED_ROUND);
  }

  /** True if single commands, one of each busy connection at a time, serve more than transactions of many would. */
  isCrowded(): boolean {
    if (this.backlogs < this.leastCrowd) return false;
    // The rest of a backlog would become transactions, whose cost and conflicts bring the crowd back.
    if (this.#wasCrowded && this.#node.hasPressure()) return true;
    return this.#window < this.backlogs * WORTH_A_ROUND || this.backlogs * ROUND_WRITE_US >= this.#node.leastWriteUs();
  }

  /** A window that is not used is not known to be harmless. */
  #grow(served: number, size: number): void {
    if (this.#window < Math.max(WINDOW.first, 2 * size * this.backlogs)) this.#window += served * WINDOW.growth;
  }

  onRound(commands: number, durationUs: number, losses = 0): void {
    const isHindered = this.backlogs > 1 && durationUs > this.#hinderedUs + HINDERED.writes * this.#node.leastWriteUs();
    if (losses > 0 || isHindered) this.#window = Math.max(WINDOW.least, this.#window / 2);
    else this.#grow(commands, commands);
    const fitting = Math.min(commands + STEP, Math.ceil((commands * this.#targetUs) / durationUs));
    if (fitting >= commands) this.commands = Math.max(this.commands, fitting);
    else if (commands > LEAST) this.commands = Math.max(LEAST, Math.min(this.commands, fitting));
  }
}
