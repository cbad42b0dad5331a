/**
 * Delays a batch for which no message waits. Such a batch has mostly commit notices, and entries that are chosen already
 * (P13). A disk flushes one batch at a time, so the batch would make the next vote wait. With the delay, both usually
 * share one flush.
 */
import type { Context } from "../../paxos/context.ts";
import type { HeldMessages } from "./held-messages.ts";

/** The delay is LEAST_TICKS plus the time of FLUSHES flushes, and at most MOST_TICKS. */
const LEAST_TICKS = 2;
const FLUSHES = 2;
const MOST_TICKS = 20;
/** An open batch has reserved no space, and the groups of a node share the margin of one store (D12). */
const MOST_BYTES = 32 << 10;

export interface BatchDelayHost {
  readonly context: Pick<Context, "tick" | "space" | "aside" | "self">;
  /** Recent time of a write with its flush, in microseconds; 0 = unknown. */
  flushUs(): number;
}

export class BatchDelay {
  readonly #host: BatchDelayHost;
  readonly #held: HeldMessages;
  /** The batch that is delayed, and until when. */
  #token = 0;
  #untilTick = 0;
  #isCancelled = false;

  constructor(host: BatchDelayHost, held: HeldMessages) {
    this.#host = host;
    this.#held = held;
  }

  /** The next end of a turn submits the batch, whatever the batch contains. */
  cancel(): void {
    this.#isCancelled = true;
  }

  /** Called at the end of each turn. Returns the tick at which the batch is submitted, or 0 for now. */
  submitTick(batchBytes: number): number {
    const { tick, space, aside, self } = this.#host.context;
    const isCancelled = this.#isCancelled;
    this.#isCancelled = false;
    if (isCancelled || !space.hasEnough || batchBytes > MOST_BYTES) return 0;
    // Nobody waits for a sick node. With a batch for each turn, a stall would soon end its learning of changes (S3).
    if (aside[self] === true && this.#held.pending > 0) return tick + MOST_TICKS;
    if (!this.#held.isUnawaited) return 0;
    if (this.#token !== this.#held.nextToken) {
      this.#token = this.#held.nextToken;
      this.#untilTick = tick + Math.min(MOST_TICKS, LEAST_TICKS + Math.floor((FLUSHES * this.#host.flushUs()) / 1000));
    }
    return tick < this.#untilTick ? this.#untilTick : 0;
  }
}
