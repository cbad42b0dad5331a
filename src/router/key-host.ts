/**
 * Carries out operations on this node's keys for nodes that do not hold these keys (remote-keys.ts), and sends back the
 * outcomes.
 */
import { ByteWriter } from "../base/cursor.js";
import { encodeKeyCall, type KeyCall } from "../codec/key-call.js";
import type { Keys, ReplySink } from "../values/keys.js";
import type { AnyOperation, ReadOutcome, WriteOutcome } from "../values/operation.js";
import type { Clock } from "../base/clock.js";
import type { Key } from "../base/key.js";

export type KeyRequest = Extract<KeyCall, { readonly type: "read" | "read-entry" | "write" }>;

export interface KeyHostParts {
  readonly clock: Clock;
  /** The keys of this node's own groups. */
  readonly keys: Pick<Keys, "read"> & { write(key: Key, operation: AnyOperation, sink: ReplySink, tag: number): void };
  readonly requestTicks: number;
}

/** Returns false if no peer takes the message now. */
export type SendToNode = (node: string, bytes: Uint8Array) => boolean;

interface Caller {
  readonly node: string;
  readonly number: number;
  readonly type: KeyRequest["type"];
}

interface Unsent {
  readonly node: string;
  readonly bytes: Uint8Array;
  readonly untilTick: number;
}

/** Interval for trying again to send outcomes that no connection could take. */
const REPEAT_TICKS = 10;

const BELOW_LEVEL: ReadOutcome = {
  status: "refused",
  code: "LOADING",
  message: "this node has not learned yet that the cluster was upgraded; repeat the read",
};

export class KeyHost implements ReplySink {
  readonly #parts: KeyHostParts;
  readonly #sendTo: SendToNode;
  readonly #callers = new Map<number, Caller>();
  readonly #writer = new ByteWriter();
  #unsent: Unsent[] = [];
  #lastTag = 0;

  constructor(parts: KeyHostParts, sendTo: SendToNode) {
    this.#parts = parts;
    this.#sendTo = sendTo;
  }

  serve(node: string, request: KeyRequest): void {
    const tag = ++this.#lastTag;
    this.#callers.set(tag, { node, number: request.number, type: request.type });
    if (request.type !== "write") this.#parts.keys.read(request.key, this, tag);
    else this.#parts.keys.write(request.key, request.operation, this, tag);
  }

  onRead(tag: number, outcome: ReadOutcome): void {
    const type = this.#callers.get(tag)?.type === "read" ? "read-outcome" : "entry-outcome";
    const needsEntry =
      outcome.status === "ok" && (outcome.kind !== "string" || outcome.transactions.intents.length > 0);
    this.#answer(tag, (number) => ({
      type,
      number,
      outcome: needsEntry && type === "read-outcome" ? BELOW_LEVEL : outcome,
    }));
  }

  onWrite(tag: number, outcome: WriteOutcome): void {
    this.#answer(tag, (number) => ({ type: "write-outcome", number, outcome }));
  }

  #answer(tag: number, answerOf: (number: number) => KeyCall): void {
    const caller = this.#callers.get(tag);
    this.#callers.delete(tag);
    if (caller === undefined) return;
    this.#writer.reset();
    encodeKeyCall(this.#writer, answerOf(caller.number));
    const { clock, requestTicks } = this.#parts;
    this.#send({ node: caller.node, bytes: this.#writer.copy(), untilTick: clock.tick() + requestTicks });
  }

  #send(answer: Unsent): void {
    const { clock } = this.#parts;
    if (this.#sendTo(answer.node, answer.bytes) || clock.tick() > answer.untilTick) return;
    this.#unsent.push(answer);
    if (this.#unsent.length > 1) return;
    clock.after(REPEAT_TICKS, () => {
      for (const one of this.#unsent.splice(0)) this.#send(one);
    });
  }
}
