/**
 * Messages of peers about slots in which this replica takes no part yet. The replicas of a new group import a range at
 * slightly different times, and the first ones serve clients at once. If the last one dropped their messages, these
 * clients would wait for a repetition (P12). A message that waits here is like one that the network has delayed.
 */
import type { Key } from "../../base/key.js";
import type { ReplicaId } from "../../paxos/ballot.js";
import type { Message } from "../../paxos/message.js";
import { valueBytes } from "../../values/operation.js";
import type { Input } from "../../paxos/step.js";

/** Further messages are dropped, and so are older ones. Their senders repeat them. */
export const MAX_EARLY_MESSAGES = 1024;
export const MAX_EARLY_TICKS = 500;
/** Messages with more bytes of values are dropped too, so that the waiting ones take little memory. */
export const MAX_EARLY_BYTES = 16 << 10;

export interface EarlyMessage {
  readonly key: Key;
  readonly input: Extract<Input, { readonly type: "message" }>;
  readonly tick: number;
}

export class EarlyMessages {
  /** Oldest first. */
  #messages: EarlyMessage[] = [];

  add(message: EarlyMessage): void {
    if (this.#messages.length >= MAX_EARLY_MESSAGES || bytesOf(message.input.message) > MAX_EARLY_BYTES) return;
    this.#messages.push(message);
  }

  /** Removes and returns the messages about keys that are open now, in the order of their arrival. */
  take(isOpen: (key: Key) => boolean): EarlyMessage[] {
    const open = this.#messages.filter(({ key }) => isOpen(key));
    if (open.length > 0) this.#messages = this.#messages.filter(({ key }) => !isOpen(key));
    return open;
  }

  dropOld(tick: number): void {
    if (this.#messages.length === 0) return;
    this.#messages = this.#messages.filter((message) => tick - message.tick <= MAX_EARLY_TICKS);
  }

  /** Drops messages that the peer sent before its loss (P31). */
  fencePeer(replica: ReplicaId): void {
    this.#messages = this.#messages.filter(({ input }) => input.from !== replica);
  }

  clear(): void {
    this.#messages = [];
  }
}

function bytesOf(message: Message): number {
  if (message.type === "forward") return valueBytes(message.operation);
  const entry = "entry" in message ? message.entry : null;
  const base = "base" in message ? message.base : null;
  return (entry?.bytes.length ?? 0) + (base?.bytes.length ?? 0);
}
