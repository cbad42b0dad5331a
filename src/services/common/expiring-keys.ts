/** Says when keys should be read because their values expire. Nothing else reports that in time, but the read does it (P25). */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { type Key, rawKey } from "../../base/key.ts";
import { sortedKeys } from "../../storage/sorted-keys.ts";
import { NO_EXPIRY } from "../../values/operation.ts";

/** Clocks differ, so a key is read this long after its expiry time. */
const SLACK_MS = 20;
/** The time of the cluster can jump, and timers pause while the event loop is blocked. */
const LONGEST_TIMER_MS = 5000;
const TIME_DIGITS = 11;
const RADIX = 36;

export class ExpiringKeys {
  readonly #clock: Clock;
  readonly #wallMs: () => number;
  readonly #onDue: (key: Key) => void;
  /** By the time of the read, followed by the key. */
  readonly #queue = sortedKeys<null>();
  readonly #dueMs = new Map<Key, number>();
  #timer: { readonly handle: TimerHandle; readonly dueMs: number } | null = null;

  constructor(clock: Clock, wallMs: () => number, onDue: (key: Key) => void) {
    this.#clock = clock;
    this.#wallMs = wallMs;
    this.#onDue = onDue;
  }

  get size(): number {
    return this.#dueMs.size;
  }

  has(key: Key): boolean {
    return this.#dueMs.has(key);
  }

  /** NO_EXPIRY forgets the key. A value can outlive its time for long, and its reads then become rarer. */
  set(key: Key, expiryMs: number): void {
    const before = this.#dueMs.get(key);
    if (before !== undefined) this.#remove(key, before);
    if (expiryMs !== NO_EXPIRY) {
      const dueMs = Math.min(
        Number.MAX_SAFE_INTEGER,
        Math.ceil(Math.max(expiryMs, 2 * this.#wallMs() - expiryMs)) + SLACK_MS,
      );
      this.#dueMs.set(key, dueMs);
      this.#queue.set(placeOf(key, dueMs), null);
      if (dueMs < (this.#timer?.dueMs ?? Infinity)) this.#wakeAt(dueMs);
    } else if (before !== undefined && this.size === 0) this.clear();
  }

  clear(): void {
    this.#queue.clear();
    this.#dueMs.clear();
    this.#timer?.handle.cancel();
    this.#timer = null;
  }

  #remove(key: Key, dueMs: number): void {
    this.#dueMs.delete(key);
    this.#queue.delete(placeOf(key, dueMs));
  }

  #wakeAt(dueMs: number): void {
    const delayMs = Math.min(LONGEST_TIMER_MS, Math.max(1, Math.ceil(dueMs - this.#wallMs())));
    this.#timer?.handle.cancel();
    this.#timer = { handle: this.#clock.after(delayMs, this.#onTimer), dueMs };
  }

  readonly #onTimer = (): void => {
    const nowMs = this.#wallMs();
    this.#timer = null;
    for (let place = this.#queue.minKey(); place !== undefined; place = this.#queue.minKey()) {
      const key = rawKey(place.slice(TIME_DIGITS));
      const dueMs = this.#dueMs.get(key) ?? 0;
      if (dueMs > nowMs) {
        this.#wakeAt(dueMs);
        return;
      }
      this.#remove(key, dueMs);
      this.#onDue(key);
    }
  };
}

function placeOf(key: Key, dueMs: number): Key {
  return rawKey(dueMs.toString(RADIX).padStart(TIME_DIGITS, "0") + key);
}
