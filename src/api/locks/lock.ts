/**
 * A lock while it is held. Its key has a time to live, which the holder extends on condition that the key still has its
 * value. Time decides only who may take the lock next: safety comes from the token (K1 to K3).
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { refuseSurplusArguments } from "../../callers/no-options.ts";
import type { Ask } from "../calls/backend.ts";
import { tracedCall } from "../calls/caller.ts";
import { shownName } from "../errors.ts";
import type { Fence } from "../calls/batch.ts";
import { nameOf } from "../calls/keys.ts";

/** Parts of the time to live: a renewal begins after the first, and the holder relies on the lock until the second. */
const RENEW_SHARE = 1 / 4;
const TRUST_SHARE = 4 / 5;
/** The timers of a node pause while its event loop is blocked. So the lock compares the real time this often. */
const CHECK_SHARE = 1 / 10;
const MOST_CHECK_MS = 250;

export interface LockHost {
  readonly clock: Clock;
  readonly ask: Ask;
  /** While its node or client closes: resolves when the earlier calls have ended. */
  earlierWork(): Promise<void> | null;
  onEnded(lock: NodeLock): void;
}

export interface Taken {
  readonly key: Key;
  readonly token: number;
  /** The value of the key. */
  readonly bytes: Uint8Array;
  readonly ttlMs: number;
  /** On the host's clock, before the write that took the lock. */
  readonly sinceUs: number;
}

/** True while the holder may rely on a write that began at `sinceUs`. */
function isFresh(clock: Clock, { sinceUs, ttlMs }: Pick<Taken, "sinceUs" | "ttlMs">): boolean {
  return clock.microseconds() - sinceUs < ttlMs * 1000 * TRUST_SHARE;
}

/** A lock that {@link PlogDatabase.lock} has taken. It renews itself until it is released or lost. */
export class NodeLock {
  /** The fencing token. It never changes, and each later holder of this lock has a higher one. */
  readonly token: number;
  /** An operation for {@link PlogDatabase.batch}, which then writes only while this lock is held. */
  readonly fence: Fence;
  readonly #host: LockHost;
  readonly #taken: Taken;
  readonly #lost = new AbortController();
  /** When the last successful renewal began. */
  #sinceUs: number;
  #isRenewing = false;
  #hasEnded = false;
  #timer: TimerHandle | null = null;

  /** @internal */
  constructor(host: LockHost, taken: Taken) {
    this.token = taken.token;
    this.fence = Object.freeze({ type: "fence", key: nameOf(taken.key), token: taken.token });
    this.#host = host;
    this.#taken = taken;
    this.#sinceUs = taken.sinceUs;
    this.#step();
  }

  /**
   * Aborted when the lock may be lost, and when it is released. With right clocks, that happens before another caller can
   * take the lock. But this process can pause at any moment, so only the token makes a write safe.
   *
   * @example
   * ```js
   * const lock = await node.lock("lock/report");
   * lock.signal.aborted; // => false
   * ```
   */
  get signal(): AbortSignal {
    this.#checkTime();
    return this.#lost.signal;
  }

  /**
   * Aborts `signal`, and frees the lock. False: it was not held any more. After an error, the lock expires by itself.
   *
   * @example
   * ```js
   * const lock = await node.lock("lock/report");
   * await lock.release(); // => true
   * ```
   */
  async release(): Promise<boolean> {
    const { key, bytes } = this.#taken;
    const earlierWork = this.#host.earlierWork();
    if (earlierWork !== null) await earlierWork;
    this.end("was released");
    return tracedCall("release", shownName(key), () => this.#host.ask("lock.release", key, bytes));
  }

  /**
   * `await using` releases at the end of the block. It drops an error, because the lock then expires.
   *
   * @example
   * ```js
   * const lock = await node.lock("lock/report");
   * await lock[Symbol.asyncDispose](); // what `await using` calls
   * ```
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release().catch(() => false);
  }

  /** Tells the holder to stop. The lock is still renewed. @internal */
  warn(): void {
    this.#lost.abort(new DOMException("the lock is being released", "AbortError"));
  }

  /** Ends the renewals. @internal */
  end(why: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#timer?.cancel();
    this.#host.onEnded(this);
    this.#lost.abort(new DOMException(`the lock ${why}`, "AbortError"));
  }

  #checkTime(): void {
    const { ttlMs } = this.#taken;
    if (!isFresh(this.#host.clock, { sinceUs: this.#sinceUs, ttlMs }))
      this.end("was not renewed in time, and may be lost");
  }

  readonly #step = (): void => {
    const { clock } = this.#host;
    const { ttlMs } = this.#taken;
    this.#checkTime();
    if (this.#hasEnded) return;
    this.#timer = clock.after(Math.ceil(Math.min(MOST_CHECK_MS, ttlMs * CHECK_SHARE)), this.#step);
    if (!this.#isRenewing && clock.microseconds() - this.#sinceUs >= ttlMs * 1000 * RENEW_SHARE) void this.#renew();
  };

  /** After an error, the next step tries again. */
  async #renew(): Promise<void> {
    const { key, bytes, ttlMs } = this.#taken;
    const sinceUs = this.#host.clock.microseconds();
    this.#isRenewing = true;
    const isHeld = await this.#host.ask("lock.renew", key, bytes, ttlMs).catch(() => null);
    this.#isRenewing = false;
    if (isHeld === true) this.#sinceUs = sinceUs;
    else if (isHeld === false) this.end("is lost: its key has expired, or was changed");
  }
}

refuseSurplusArguments(NodeLock.prototype, { release: 0, warn: 0, end: 1 });
