/**
 * Keeps the order of one caller's writes on one key. Each route keeps the order of its own writes, but the routes have different
 * lengths. So a write waits only if earlier ones on its key are under way on another route.
 */
import type { Key } from "../../base/key.ts";
import type { EnteringCall } from "../../services/monitoring/entrance.ts";
import { type Backlog, isTrouble, type Resume } from "./backlog.ts";

/**
 * "part": an operation that continues as a call if its string lies in pages. "append": the same, also if the string gets too long.
 * "turn": a call that waits for transactions first.
 */
export type Route = "operation" | "part" | "append" | "call" | "turn";

/** Writes that follow each other on one route. */
interface Stretch {
  readonly route: Route;
  unfinished: number;
  /** When a write of the key last succeeded while others waited for it. */
  servedTick: number;
  /** Null: the stretch before has ended. */
  waiting: Resume[] | null;
  next: Stretch | null;
}

export class WriteOrder {
  /** The last stretch of each key with unfinished writes. */
  readonly #last = new Map<Key, Stretch>();
  readonly #backlog: Backlog;

  /** The calls that wait here count as a part of `backlog`. */
  constructor(backlog: Backlog) {
    this.#backlog = backlog;
  }

  run<T>(key: Key, call: EnteringCall, route: Route, write: () => Promise<T>): Promise<T> {
    const last = this.#last.get(key);
    const stretch: Stretch =
      last?.route === route
        ? last
        : { route, unfinished: 0, servedTick: 0, waiting: last === undefined ? null : [], next: null };
    const { waiting } = stretch;
    if (waiting !== null && !this.#backlog.hasRoomFor(call)) return this.#backlog.refuse(call);
    if (stretch !== last) {
      if (last !== undefined) last.next = stretch;
      this.#last.set(key, stretch);
    }
    stretch.unfinished++;
    const result = waiting === null ? Promise.try(write) : this.#backlog.waitIn(waiting, call, write);
    result.then(
      () => this.#onEnded(key, stretch, null),
      (error: unknown) => this.#onEnded(key, stretch, error),
    );
    return result;
  }

  /** That of the last unfinished write of the key. */
  lastRoute(key: Key): Route | undefined {
    return this.#last.get(key)?.route;
  }

  /** Begins a read when the earlier writes of its key have begun. */
  behind<T>(key: Key, call: EnteringCall, read: () => Promise<T>): Promise<T> {
    const waiting = this.#last.size === 0 ? null : (this.#last.get(key)?.waiting ?? null);
    if (waiting === null) return read();
    return this.#backlog.hasRoomFor(call) ? this.#backlog.waitIn(waiting, call, read) : this.#backlog.refuse(call);
  }

  #onEnded(key: Key, stretch: Stretch, error: unknown): void {
    const { next } = stretch;
    const cause = isTrouble(error) ? error : null;
    if (next !== null && cause === null) stretch.servedTick = this.#backlog.tick();
    if (--stretch.unfinished > 0) return;
    if (next === null) {
      this.#last.delete(key);
      return;
    }
    const [{ servedTick }, waiting] = [stretch, next.waiting ?? []];
    next.servedTick = servedTick;
    next.waiting = null;
    for (const resume of waiting) resume(cause && { cause, servedTick });
  }
}
