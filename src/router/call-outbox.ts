/** Collects the calls and outcomes of one turn, and sends those for the same node as one message. */
import { ByteWriter } from "../base/cursor.ts";
import { newBytes } from "../base/small-bytes.ts";
import { encodeKeyCall, type KeyCall } from "../codec/key-call.ts";

/** Bound for a message, so that a large value does not delay many small ones. A single larger item travels alone. */
const MESSAGE_BYTES = 64 << 10;

/** Encoded calls or outcomes that must travel in one message. */
export interface OutboxItem {
  readonly bytes: Uint8Array;
  /** Called once. If no peer has taken the item, it has certainly not left this node. */
  onSent(isTaken: boolean, tick: number): void;
}

export interface CallOutboxParts {
  readonly atTurnEnd: (run: () => void) => void;
  readonly tick: () => number;
  /** Returns false if no peer takes the message now. */
  readonly send: (node: string, bytes: Uint8Array) => boolean;
}

interface Message {
  readonly node: string;
  readonly items: OutboxItem[];
  length: number;
}

export class CallOutbox {
  readonly #parts: CallOutboxParts;
  readonly #writer = new ByteWriter();
  #messages: Message[] = [];
  /** The last one of `#messages` for each node. */
  #open = new Map<string, Message>();

  constructor(parts: CallOutboxParts) {
    this.#parts = parts;
  }

  encode(call: KeyCall): Uint8Array {
    this.#writer.reset();
    encodeKeyCall(this.#writer, call);
    const bytes = newBytes(this.#writer.length);
    bytes.set(this.#writer.view());
    return bytes;
  }

  add(node: string, item: OutboxItem): void {
    const { length } = item.bytes;
    const open = this.#open.get(node);
    if (open !== undefined && open.length + length <= MESSAGE_BYTES) {
      open.items.push(item);
      open.length += length;
      return;
    }
    const message = { node, items: [item], length };
    this.#open.set(node, message);
    if (this.#messages.push(message) === 1) this.#parts.atTurnEnd(this.#flush);
  }

  readonly #flush = (): void => {
    const messages = this.#messages;
    this.#messages = [];
    this.#open = new Map();
    const tick = this.#parts.tick();
    for (const message of messages) {
      const isTaken = this.#parts.send(message.node, bytesOf(message));
      for (const item of message.items) item.onSent(isTaken, tick);
    }
  };
}

function bytesOf({ items, length }: Message): Uint8Array {
  const first = items[0];
  if (first !== undefined && items.length === 1) return first.bytes;
  const joined = newBytes(length);
  let at = 0;
  for (const { bytes } of items) {
    joined.set(bytes, at);
    at += bytes.length;
  }
  return joined;
}
