/**
 * The callers of one node or client that wait for one lock, in their order. Only the first one asks the cluster, and the line
 * has one place in the queue of the lock (K6).
 */
export interface Waiter {
  /** When it has begun to wait, in the time of the cluster. */
  readonly sinceMs: number;
  /** Resolves when it is the first. */
  readonly turn: Promise<void>;
}

export class Line {
  readonly name: string;
  /** False if the queue certainly has no place of this line. */
  mayHavePlace = false;
  /** Each with the function that begins its turn. */
  readonly #waiters = new Map<Waiter, () => void>();

  constructor(name: string) {
    this.name = name;
  }

  get isEmpty(): boolean {
    return this.#waiters.size === 0;
  }

  get second(): Waiter | undefined {
    const [, second] = this.#waiters.keys();
    return second;
  }

  join(sinceMs: number): Waiter {
    const { promise: turn, resolve: begin }: PromiseWithResolvers<void> = Promise.withResolvers();
    const waiter = { sinceMs, turn };
    if (this.isEmpty) begin();
    this.#waiters.set(waiter, begin);
    return waiter;
  }

  leave(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    const [beginFirst] = this.#waiters.values();
    beginFirst?.();
  }
}
