/**
 * Holds the replies of a connection back after a failure, until its client has stopped sending (C29). Without that, the
 * node could not tell the rest of a pipeline from the commands that a client sends after it has seen the error.
 */
import type { Clock } from "../../base/clock.ts";

const CHECK_MS = 10;
/** Callers that share a connection never fall silent together. After this time, a trickle of input counts as silence. */
const TRICKLE_AFTER_MS = 100;
const TRICKLE_BYTES = 16 << 10;
/** After this time, the rest of an unfinished command is no longer awaited. */
const IMPATIENT_MS = 1000;
/** A client that sends for this long without any reply has no end of its pipeline in sight. */
const MAX_MS = 3000;

export interface PauseOwner {
  /** "working": a command that has arrived is not answered yet. "partial": one has only begun to arrive. */
  progress(): "working" | "partial" | "answered" | "closed";
  /** "recover": later commands run again. "wait": the failure still holds. "quit": the connection takes no more. */
  endPause(replies: readonly Uint8Array[], then: "recover" | "wait" | "quit"): void;
}

export class FailurePause {
  readonly #clock: Clock;
  readonly #owner: PauseOwner;
  readonly #maxBytes: number;
  readonly #sinceTick: number;
  readonly #replies: Uint8Array[] = [];
  #heldBytes = 0;
  /** Since the last check. */
  #inputBytes = 0;

  constructor(clock: Clock, owner: PauseOwner, maxBytes: number) {
    this.#clock = clock;
    this.#owner = owner;
    this.#maxBytes = maxBytes;
    this.#sinceTick = clock.tick();
    this.#schedule();
  }

  onInput(bytes: number): void {
    this.#inputBytes += bytes;
  }

  hold(replies: Uint8Array): void {
    this.#replies.push(replies);
    this.#heldBytes += replies.length;
  }

  /** The check follows the input of its turn, so a stall of this process does not look like silence. */
  #schedule(): void {
    this.#inputBytes = 0;
    this.#clock.after(CHECK_MS, () => this.#clock.defer(() => this.#check()));
  }

  #check(): void {
    const owner = this.#owner;
    const progress = owner.progress();
    if (progress === "closed") return;
    const passedMs = this.#clock.tick() - this.#sinceTick;
    const isSilent = this.#inputBytes <= (passedMs < TRICKLE_AFTER_MS ? 0 : TRICKLE_BYTES);
    if (isSilent && progress === "answered") owner.endPause(this.#replies, "recover");
    else if (this.#inputBytes === 0 && passedMs >= IMPATIENT_MS) owner.endPause(this.#replies, "wait");
    else if (this.#heldBytes > this.#maxBytes || (!isSilent && passedMs >= MAX_MS))
      owner.endPause(this.#replies, "quit");
    else this.#schedule();
  }
}
