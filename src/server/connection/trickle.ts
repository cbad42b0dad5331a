/**
 * Keeps a connection audible during the EXEC of a large transaction. Many clients repeat a request after some seconds of silence.
 * So the last +QUEUED replies are held back, and leave byte by byte until the reply of EXEC follows. The bytes stay the same.
 */
import { Buffer } from "node:buffer";
import { packedConcat } from "../../buffers/kept-buffers.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";

/** A smaller transaction is quick, or has too few bytes to hold. */
export const TRICKLE_COMMANDS = 100;
const LINE = Buffer.from("+QUEUED\r\n");
/** A client that gets fewer replies at once probably waits for each. The most last for five minutes. */
const [LEAST_LINES, MOST_LINES] = [8, 128];
const BYTE_MS = 250;
/** A client that sends no EXEC within this time may be waiting for the replies. */
const EXEC_MS = 20;

export interface TrickleOwner {
  /** Further replies will follow without further input. */
  isWorking(): boolean;
  write(bytes: Buffer): void;
}

export class Trickle {
  readonly #clock: Clock;
  readonly #owner: TrickleOwner;
  #held: Buffer = Buffer.alloc(0);
  #timer: TimerHandle | null = null;

  constructor(clock: Clock, owner: TrickleOwner) {
    this.#clock = clock;
    this.#owner = owner;
  }

  write(replies: Buffer): void {
    const all = (this.#held = packedConcat([this.#held, replies]));
    let [end, lines] = [all.length, 0];
    for (; lines < MOST_LINES && end >= LINE.length && LINE.equals(all.subarray(end - LINE.length, end)); lines++)
      end -= LINE.length;
    this.#send(lines < LEAST_LINES ? all.length : end, EXEC_MS);
  }

  /** Sends all that is held. */
  end(): void {
    this.#send(this.#held.length, 0);
  }

  /** The next step follows the input of its turn, which may have the EXEC. */
  #send(count: number, nextMs: number): void {
    const bytes = this.#held.subarray(0, count);
    this.#held = this.#held.subarray(count);
    this.#timer?.cancel();
    const step = (): void => {
      if (this.#timer === timer) this.#send(this.#owner.isWorking() ? 1 : this.#held.length, BYTE_MS);
    };
    const timer = this.#held.length === 0 ? null : this.#clock.after(nextMs, () => this.#clock.defer(step));
    this.#timer = timer;
    if (count > 0) this.#owner.write(bytes);
  }
}
