/**
 * The clients that wait for an answer. The consensus core names each by a number, and this table maps the number to its
 * callback. Cells are reused, so an operation allocates nothing here.
 */
import { assert } from "../../base/assert.ts";
import type { ReplySink } from "../../values/keys.ts";

/** Upper bound for client operations in flight. Further ones are refused with BUSY. */
const MAX_CLIENT_OPERATIONS = 65_536;

export class ClientTable {
  readonly #sinks: (ReplySink | null)[] = [];
  readonly #tags: number[] = [];
  readonly #isWrite: boolean[] = [];
  readonly #isCounted: boolean[] = [];
  readonly #free: number[] = [];

  get waiting(): number {
    return this.#sinks.length - this.#free.length;
  }

  get isFull(): boolean {
    return this.waiting >= MAX_CLIENT_OPERATIONS;
  }

  add(sink: ReplySink, tag: number, isWrite: boolean, isCounted = isWrite): number {
    const client = this.#free.pop() ?? this.#sinks.length;
    this.#sinks[client] = sink;
    this.#tags[client] = tag;
    this.#isWrite[client] = isWrite;
    this.#isCounted[client] = isCounted;
    return client;
  }

  tagOf(client: number): number {
    return this.#tags[client] ?? 0;
  }

  /** False for reads, and for writes that the node makes by itself. */
  isCounted(client: number): boolean {
    return this.#isCounted[client] ?? false;
  }

  /** Returns the callback and frees the cell. */
  take(client: number): ReplySink {
    const sink = this.#sinks[client];
    assert(sink !== null && sink !== undefined, "an operation is answered once");
    this.#sinks[client] = null;
    this.#free.push(client);
    return sink;
  }

  /** Calls `visit` for each waiting client and frees all cells. */
  drain(visit: (sink: ReplySink, tag: number, isWrite: boolean) => void): void {
    for (let client = 0; client < this.#sinks.length; client++) {
      const sink = this.#sinks[client];
      if (sink === null || sink === undefined) continue;
      this.#sinks[client] = null;
      this.#free.push(client);
      visit(sink, this.tagOf(client), this.#isWrite[client] ?? false);
    }
  }
}
