/**
 * Lets the transactions of one node take turns on contested keys. A claim (C4) keeps only other nodes away. A transaction
 * queues for all its keys at once, so no two wait for each other. Safety does not depend on turns.
 */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";

/** A turn ends after this time, because its transaction may itself wait for a call that is queued behind it. */
const TURN_MS = 1000;

export class KeyTurns {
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

  async during<T>(keys: readonly Key[], run: () => Promise<T>): Promise<T> {
    const followers: (() => void)[] = [];
    const earlier = keys.map((key) => this.after(key, () => Promise.resolve()));
    for (const key of keys) this.#followers.set(key, followers);
    await Promise.all(earlier);
    const end = (): void => {
      for (const key of keys) if (this.#followers.get(key) === followers) this.#followers.delete(key);
      for (const follow of followers.splice(0)) follow();
    };
    const timer = this.#clock.after(TURN_MS, end);
    try {
      return await run();
    } finally {
      timer.cancel();
      end();
    }
  }
}
