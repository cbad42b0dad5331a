/**
 * Lets transactions take turns on contested keys. A transaction queues for all its keys at once, so no two wait for each other.
 * Safety does not depend on turns.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";

/** A turn ends after this time, because its transaction may itself wait for a call that is queued behind it. */
const TURN_MS = 1000;

/** A place in a queue. */
export interface Turn {
  /** Resolves when the turns before it have ended. */
  readonly ready: Promise<unknown>;
  /** Ends the turn, or gives its place up. It may be called again. */
  end(): void;
}

export class KeyTurns<Key> {
  /** When a transaction last succeeded in its turn. */
  succeededTick = 0;
  readonly #clock: Clock;
  /** For each reserved key: what happens when its last turn ends. */
  readonly #followers = new Map<Key, (() => void)[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isReserved(key: Key): boolean {
    return this.#followers.has(key);
  }

  /** See `Executor.awaitsTurn`. */
  readonly awaits = (key: Key, resume: () => void): boolean => this.#followers.get(key)?.push(resume) !== undefined;

  /** Calls `run` when the present turns on the key have ended. The calls keep their order. */
  after<T>(key: Key, run: () => Promise<T>): Promise<T> {
    const followers = this.#followers.get(key);
    return followers === undefined ? run() : new Promise((resolve) => followers.push(() => resolve(run())));
  }

  /** The turn lasts until `end`. Its owner calls `limit` when it begins to use it. */
  take(keys: readonly Key[], onEnded?: () => void): Turn & { limit(): void } {
    const followers: (() => void)[] = [];
    const earlier = new Set(keys.map((key) => this.#followers.get(key)).filter((list) => list !== undefined));
    for (const key of keys) this.#followers.set(key, followers);
    const ready = Promise.all(Array.from(earlier, (list) => new Promise<void>((resolve) => list.push(resolve))));
    let timer: TimerHandle | undefined;
    const pass = (): void => {
      timer?.cancel();
      onEnded?.();
      for (const key of keys) if (this.#followers.get(key) === followers) this.#followers.delete(key);
      for (const follow of followers.splice(0)) follow();
    };
    // The turns behind one that is given up must still wait for those before it.
    const end = (): void => void ready.then(pass);
    return { ready, end, limit: () => (timer ??= this.#clock.after(TURN_MS, pass)) };
  }
}
