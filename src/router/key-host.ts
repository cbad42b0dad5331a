/**
 * Carries out operations on this node's keys for nodes that do not hold these keys (remote-keys.ts), and sends back the
 * outcomes.
 */
import { assert } from "../base/assert.ts";
import type { KeyCall } from "../codec/key-call.ts";
import type { ReplySink } from "../values/keys.ts";
import type { AnyOperation, ReadOutcome, WriteOutcome } from "../values/operation.ts";
import type { Clock } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { CallOutbox } from "./call-outbox.ts";

export type KeyRequest = Extract<KeyCall, { readonly key: Key }>;

export interface KeyHostParts {
  readonly clock: Clock;
  /** The keys of this node's own groups. */
  readonly keys: {
    read(key: Key, sink: ReplySink, tag: number, how: "past" | "strong"): void;
    write(key: Key, operation: AnyOperation, sink: ReplySink, tag: number): void;
  };
  readonly requestTicks: number;
}

interface Caller {
  readonly node: string;
  readonly number: number;
}

/** Interval for trying again to send outcomes that no connection could take. */
const REPEAT_TICKS = 10;

export class KeyHost implements ReplySink {
  readonly isRemote = true;
  readonly #parts: KeyHostParts;
  readonly #outbox: CallOutbox;
  /** By tag. The replicas bound the number of requests without an outcome. */
  readonly #callers: (Caller | null)[] = [];
  readonly #freeTags: number[] = [];
  /** One for each outcome that no connection could take. */
  readonly #repeats: (() => void)[] = [];

  constructor(parts: KeyHostParts, outbox: CallOutbox) {
    this.#parts = parts;
    this.#outbox = outbox;
  }

  get isBusy(): boolean {
    return this.#callers.length > this.#freeTags.length;
  }

  serve(node: string, request: KeyRequest): void {
    const tag = this.#freeTags.pop() ?? this.#callers.length;
    this.#callers[tag] = { node, number: request.number };
    if (request.type !== "write")
      this.#parts.keys.read(request.key, this, tag, request.type === "read-past" ? "past" : "strong");
    else this.#parts.keys.write(request.key, request.operation, this, tag);
  }

  onRead(tag: number, outcome: ReadOutcome): void {
    const { node, number } = this.#take(tag);
    this.#answer(node, { type: "entry-outcome", number, outcome });
  }

  onWrite(tag: number, outcome: WriteOutcome): void {
    const { node, number } = this.#take(tag);
    this.#answer(node, { type: "write-outcome", number, outcome });
  }

  #take(tag: number): Caller {
    const caller = this.#callers[tag] ?? null;
    assert(caller !== null, "a request has one outcome");
    this.#callers[tag] = null;
    this.#freeTags.push(tag);
    return caller;
  }

  #answer(node: string, outcome: KeyCall): void {
    let untilTick = 0;
    const item = {
      bytes: this.#outbox.encode(outcome),
      onSent: (isTaken: boolean, tick: number): void => {
        untilTick ||= tick + this.#parts.requestTicks;
        if (!isTaken && tick <= untilTick) this.#repeat(() => this.#outbox.add(node, item));
      },
    };
    this.#outbox.add(node, item);
  }

  #repeat(send: () => void): void {
    if (this.#repeats.push(send) > 1) return;
    this.#parts.clock.after(REPEAT_TICKS, () => {
      for (const again of this.#repeats.splice(0)) again();
    });
  }
}
