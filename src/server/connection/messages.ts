/**
 * The messages of one connection: those of Pub/Sub, invalidations and lines of MONITOR. They keep their order, and none is
 * dropped. As in Redis, they follow the reply of a command that can have caused them, but they do not wait long for it.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { Delivery } from "../../services/notifications/subscriptions.ts";

const MAX_WAIT_MS = 100;

export class MessageQueue {
  bytes = 0;
  readonly #clock: Clock;
  readonly #onOverdue: () => void;
  #waiting: Uint8Array[] = [];
  #timer: TimerHandle | null = null;
  #isOverdue = false;

  constructor(clock: Clock, onOverdue: () => void) {
    this.#clock = clock;
    this.#onOverdue = onOverdue;
  }

  add(message: Uint8Array): void {
    this.#waiting.push(message);
    this.bytes += message.length;
  }

  /** Lets the messages wait for a reply. False: they have waited for too long. */
  wait(): boolean {
    this.#timer ??= this.#clock.after(MAX_WAIT_MS, () => {
      this.#isOverdue = true;
      this.#onOverdue();
    });
    return !this.#isOverdue;
  }

  /** Null drops them. */
  writeTo(out: ReplyWriter | null): void {
    for (const message of this.#waiting) out?.raw(message);
    this.#timer?.cancel();
    [this.#waiting, this.bytes, this.#timer, this.#isOverdue] = [[], 0, null, false];
  }
}

/** Not the writer of replies, because a message can be published in the middle of a reply. */
const encoder = new ReplyWriter();

export function encodeMessage(delivery: Delivery, { resp3 }: { readonly resp3: boolean }): Uint8Array {
  const { kind, pattern, channel, message, encodings } = delivery;
  const known = encodings[Number(resp3)];
  if (known !== undefined) return known;
  const names =
    pattern === null ? [kind === "shard" ? "smessage" : "message", channel] : ["pmessage", pattern, channel];
  encoder.resp3 = resp3;
  encoder.push(names.length + 1);
  for (const name of names) encoder.latin1(name);
  encoder.bulk(message);
  return (encodings[Number(resp3)] = encoder.take());
}
