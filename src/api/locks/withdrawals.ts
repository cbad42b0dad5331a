/** Removes what calls have left behind that do not want their lock any more: the lock itself, and a place in its queue (K7). */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Backend } from "../calls/backend.ts";
import type { Withdrawal } from "../calls/lock-steps.ts";

export interface Leftover extends Withdrawal {
  /** An attempt of the owner can still begin until this time of the cluster. */
  readonly doubtUntilMs: number | null;
  /** What is left expires by itself in this time. */
  readonly ttlMs: number;
}

const RETRY_MS = 100;
/** For the error of the caller's time of the cluster. */
const MARGIN_MS = 250;

export function isPassing(error: unknown): boolean {
  return error instanceof PlogError && (error.retryable || error.code === "UNKNOWN");
}

/** Resolves after `ms`, or when the signal is aborted. */
export function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = clock.after(Math.ceil(ms), end);
    signal.addEventListener("abort", end);
  });
}

export class Withdrawals {
  readonly #backend: Backend;
  readonly #running = new Set<Promise<unknown>>();

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** It tries until it succeeds, and once more if its backend closes. `onRemoved`: only a late attempt can be left. */
  add(key: Key, leftover: Promise<Leftover>, onRemoved = (): void => undefined): void {
    this.#track(this.#run(key, leftover, onRemoved));
  }

  /** For a lock that has ended in the usual way, so that only a late attempt can be left. */
  addLate(key: Key, leftover: Leftover): void {
    if (!this.#backend.closed.aborted) this.#track(this.#removeLate(key, leftover, this.#lastTickOf(leftover)));
  }

  #track(work: Promise<void>): void {
    const running: Promise<unknown> = work.finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
  }

  async #run(key: Key, leftover: Promise<Leftover>, onRemoved: () => void): Promise<void> {
    const left = await leftover;
    const lastTick = this.#lastTickOf(left);
    if (left.owner !== null || left.line !== null) await this.#remove(key, left);
    onRemoved();
    await this.#removeLate(key, left, lastTick);
  }

  /** When no attempt can begin any more. Null: that is so already. */
  #lastTickOf({ doubtUntilMs }: Leftover): number | null {
    const waitMs = (doubtUntilMs ?? -Infinity) + MARGIN_MS - this.#backend.wallMs();
    return waitMs > 0 ? this.#backend.clock.tick() + waitMs : null;
  }

  async #removeLate(key: Key, left: Leftover, lastTick: number | null): Promise<void> {
    const { clock, closed } = this.#backend;
    if (lastTick === null) return;
    await pause(clock, Math.max(0, lastTick - clock.tick()), closed);
    if (!closed.aborted) await this.#remove(key, left);
  }

  async #remove(key: Key, { owner, line, ttlMs }: Leftover): Promise<void> {
    const { clock, closed, ask } = this.#backend;
    for (const endTick = clock.tick() + ttlMs; ;) {
      const isLast = closed.aborted || clock.tick() > endTick;
      const isOver = await ask("lock.withdraw", key, { owner, line }).then(
        () => true,
        (error: unknown) => !isPassing(error),
      );
      if (isOver || isLast || closed.aborted) return;
      await pause(clock, RETRY_MS, closed);
    }
  }
}
