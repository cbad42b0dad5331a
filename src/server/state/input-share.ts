/**
 * Limits the time that client input takes in each iteration of the event loop. Under overload, messages of peers and of
 * the disk would otherwise wait so long that the peers suspect this node. Connections beyond the limit wait for the
 * next iteration, first come, first served.
 */
import type { Clock } from "../../base/clock.ts";
import { LOOP_SHARE_US } from "../../services/common/flow.ts";

export interface HeldConnection {
  /** Processes the input that was held back. */
  release(): void;
}

export class InputShare {
  #sinceUs = 0;
  #held: HeldConnection[] = [];
  #scheduled = false;
  readonly #clock: Pick<Clock, "microseconds" | "defer">;

  constructor(clock: Pick<Clock, "microseconds" | "defer">) {
    this.#clock = clock;
  }

  /**
   * True: the connection may process its input now. False: it must hold the input back until its `release` is called.
   */
  take(connection: HeldConnection, nowUs: number): boolean {
    if (this.#held.length === 0) {
      if (this.#sinceUs === 0) this.#begin(nowUs);
      if (nowUs - this.#sinceUs <= LOOP_SHARE_US) return true;
    }
    this.#held.push(connection);
    this.#schedule();
    return false;
  }

  #begin(nowUs: number): void {
    this.#sinceUs = nowUs;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.defer(this.#round);
  }

  readonly #round = (): void => {
    this.#scheduled = false;
    this.#sinceUs = 0;
    const held = this.#held;
    if (held.length === 0) return;
    const startUs = this.#clock.microseconds();
    let next = 0;
    while (next < held.length && this.#clock.microseconds() - startUs <= LOOP_SHARE_US) held[next++]?.release();
    this.#held = held.slice(next);
    if (this.#held.length > 0) this.#schedule();
  };
}
