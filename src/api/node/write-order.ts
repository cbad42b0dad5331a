/**
 * Keeps the order of one caller's writes on one key. Each route keeps the order of its own writes, but the routes have different
 * lengths. So a write waits only if earlier ones on its key are under way on another route.
 */
import type { Key } from "../../base/key.ts";

/** "part": an operation that goes on as a call if its string lies in pages. "turn": a call that waits for transactions first. */
export type Route = "operation" | "part" | "call" | "turn";

/** Writes that follow each other on one route. */
interface Stretch {
  readonly route: Route;
  unfinished: number;
  /** Null: the stretch before has ended. */
  waiting: (() => void)[] | null;
  next: Stretch | null;
}

export class WriteOrder {
  /** The last stretch of each key with unfinished writes. */
  readonly #last = new Map<Key, Stretch>();

  run<T>(key: Key, route: Route, write: () => Promise<T>): Promise<T> {
    const last = this.#last.get(key);
    let stretch = last;
    if (stretch?.route !== route) {
      stretch = { route, unfinished: 0, waiting: last === undefined ? null : [], next: null };
      if (last !== undefined) last.next = stretch;
      this.#last.set(key, stretch);
    }
    stretch.unfinished++;
    const { waiting } = stretch;
    const result =
      waiting === null
        ? Promise.try(write)
        : new Promise<T>((resolve) => waiting.push(() => resolve(Promise.try(write))));
    const onEnded = (): void => this.#onEnded(key, stretch);
    result.then(onEnded, onEnded);
    return result;
  }

  /** Begins a read when the earlier writes of its key have begun. */
  behind<T>(key: Key, read: () => Promise<T>): Promise<T> {
    const waiting = this.#last.size === 0 ? null : (this.#last.get(key)?.waiting ?? null);
    return waiting === null ? read() : new Promise((resolve) => waiting.push(() => resolve(Promise.try(read))));
  }

  #onEnded(key: Key, stretch: Stretch): void {
    if (--stretch.unfinished > 0) return;
    const { next } = stretch;
    if (next === null) {
      this.#last.delete(key);
      return;
    }
    const waiting = next.waiting ?? [];
    next.waiting = null;
    for (const begin of waiting) begin();
  }
}
