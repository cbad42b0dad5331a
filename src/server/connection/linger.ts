/**
 * Keeps the callers of a shared connection in one round (C5). Those that get their replies usually send their next command at
 * once. Without a short wait, most would just miss the round of the quickest one, and wait for all of it.
 */
import type { RoundTuning } from "../state/round-tuning.ts";
import type { Sequence } from "./pending-reply.ts";

/** A connection counts as shared for so many rounds after one during which a command has arrived. */
const SHARED_ROUNDS = 32;

export class Linger {
  callers = 0;
  #sharedRounds = 0;
  #ticks = 0;
  #untilUs = 0;

  /** False for a client that awaits each of its commands or pipelines. */
  get isShared(): boolean {
    return this.#sharedRounds > 0;
  }

  /** The next round may have to wait. */
  get isDue(): boolean {
    return this.#ticks > 0;
  }

  onRoundBegun(): void {
    if (this.isShared) this.#sharedRounds--;
  }

  /** `callers`: the commands of the round, and those behind it. */
  onRoundEnded({ first, startedUs }: Sequence, callers: number, nowUs: number, tuning: RoundTuning): void {
    if (callers >= tuning.commands || (first === null ? !this.isShared : first.sinceUs <= startedUs)) return;
    const tookUs = nowUs - startedUs;
    if (first !== null) this.#sharedRounds = SHARED_ROUNDS;
    this.callers = callers;
    this.#ticks = Math.min(Math.floor((tookUs / 1000) * tuning.lingerShare), tuning.lingerTicks);
    this.#untilUs = nowUs + tookUs;
  }

  /** How long a round waits that could begin with so many commands. It waits only once. */
  take(commands: number, nowUs: number): number {
    const ticks = commands < this.callers && nowUs < this.#untilUs ? this.#ticks : 0;
    this.#ticks = 0;
    return ticks;
  }
}
