/** Carries the messages between executors. Each arrives at most once, and can overtake earlier ones. */
import type { Clock } from "../base/clock.ts";
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { newBytes } from "../base/small-bytes.ts";
import { CALL_MESSAGE, type CallMessage } from "../codec/call-message.ts";
import type { Relay } from "../mesh/relay.ts";
import { CallOutbox } from "./call-outbox.ts";

/** A message that no peer takes is tried again after this time, and so often. */
const REPEAT_TICKS = 10;
const REPEATS = 50;

export interface CallChannelParts {
  readonly clock: Clock;
  readonly relay: Relay;
  /** See NodeTurns. */
  readonly atTurnEnd: (run: () => void) => void;
}

export class CallChannel {
  readonly #clock: Clock;
  readonly #relay: Relay;
  readonly #outbox: CallOutbox;
  readonly #writer = new ByteWriter();
  #isClosed = false;

  constructor({ clock, relay, atTurnEnd }: CallChannelParts, receive: (from: string, message: CallMessage) => void) {
    const send = (node: string, bytes: Uint8Array): boolean => relay.sendUnordered("calls", node, bytes);
    this.#clock = clock;
    this.#relay = relay;
    this.#outbox = new CallOutbox({ atTurnEnd, tick: () => clock.tick(), send });
    relay.listen("calls", (from, bytes) => {
      for (const reader = new ByteReader(bytes); reader.remaining > 0;) {
        const message = CALL_MESSAGE.read(reader);
        if (reader.failed) return;
        receive(from, message);
      }
    });
  }

  /** With `onUnsent`, there is only one try. It is called if the message has certainly not left this node. */
  send(node: string, message: CallMessage, onUnsent?: () => void): void {
    const bytes = this.#encode(message);
    let repeats = 0;
    const onSent = (isTaken: boolean): void => {
      if (isTaken) return;
      if (onUnsent !== undefined) onUnsent();
      else if (++repeats <= REPEATS && !this.#isClosed)
        this.#clock.after(REPEAT_TICKS, () => this.#outbox.add(node, { bytes, onSent }));
    };
    this.#outbox.add(node, { bytes, onSent });
  }

  /** Sends a message at once, without waiting for others. There is only one try. */
  sendAlone(nodes: readonly string[], message: CallMessage): void {
    const bytes = this.#encode(message);
    for (const node of nodes) this.#relay.sendUnordered("calls", node, bytes);
  }

  #encode(message: CallMessage): Uint8Array {
    this.#writer.reset();
    CALL_MESSAGE.write(this.#writer, message);
    const bytes = newBytes(this.#writer.length);
    bytes.set(this.#writer.view());
    return bytes;
  }

  close(): void {
    this.#isClosed = true;
  }
}
