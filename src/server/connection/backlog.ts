/**
 * Distinguishes a client that floods an overloaded node from one that is merely slowed down. Both have waiting
 * commands. A flooding client keeps sending, so its commands get older until every reply is too late. A client that is
 * slowed down waits for its replies before it sends more.
 */
import { LATE_SHARE } from "../../services/common/flow.ts";

export class Backlog {
  /** When one chunk of the waiting input arrived; 0 = none waits. The input before it is at least as old. */
  #markUs = 0;
  #bytesBehindMark = 0;
  readonly #staleUs: number;

  constructor(requestMs: number) {
    this.#staleUs = requestMs * 1000 * LATE_SHARE;
  }

  /** Input has arrived that has to wait. */
  onInput(nowUs: number, bytes: number): void {
    this.#bytesBehindMark = this.#markUs === 0 ? 0 : this.#bytesBehindMark + bytes;
    this.#markUs ||= nowUs;
  }

  /** Commands were begun, and this much input still waits. */
  onBegun(waitingBytes: number): void {
    if (waitingBytes <= this.#bytesBehindMark) this.#markUs = 0;
  }

  /**
   * True if commands are old, and their client has sent more meanwhile. Input that arrives shortly after them belongs to the
   * same burst. `plannedUs`: when the oldest unanswered command was taken from the input.
   */
  isStale(nowUs: number, plannedUs: number, lastInputUs: number): boolean {
    const sinceUs = Math.min(plannedUs, this.#markUs || nowUs);
    return nowUs - sinceUs > this.#staleUs && lastInputUs - sinceUs > this.#staleUs / 2;
  }
}
