/**
 * Decides when the large writes of this node go to one host although none of their keys is hot (H7). Such calls of different
 * nodes often have some key in common, and take turns. At one host they share a commit instead. Safety depends on none of this.
 */
import { GATHERING } from "../tuning.ts";

export class Gathering {
  /** The keys that may still travel before the host has to report a further meeting. */
  #keysLeft = 0;
  #untilTick = -Infinity;
  #pausedUntilTick = -Infinity;

  isOn(tick: number): boolean {
    return tick < this.#untilTick;
  }

  /** The shares of this node keep waiting. That is only a suspicion: a busy CPU can delay them too. */
  onTakingTurns(tick: number): void {
    if (this.isOn(tick) || tick < this.#pausedUntilTick) return;
    this.#keysLeft = GATHERING.keys;
    this.#untilTick = tick + GATHERING.lastingTicks;
  }

  /** A host has run such a call, and calls of other nodes have used `met` of its keys too. */
  onHosted(keys: number, met: number, tick: number): void {
    if (!this.isOn(tick)) return;
    this.#keysLeft = Math.min(GATHERING.keys, this.#keysLeft - keys + met * GATHERING.keysForMeeting);
    if (this.#keysLeft > 0) {
      this.#untilTick = tick + GATHERING.lastingTicks;
      return;
    }
    this.#untilTick = tick;
    this.#pausedUntilTick = tick + GATHERING.pauseTicks;
  }
}
