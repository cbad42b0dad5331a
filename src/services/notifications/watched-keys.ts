/**
 * The one table of single keys that calls of this node wait for: blocking commands (parking.ts) and waits for a version
 * (key-waits.ts). It notifies them when a key may have changed without a report of this node's replicas (C22).
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { KeyWaiter, KeyWatcher } from "../../executor/parking.ts";
import type { ChangeStreams, KeyReceiver } from "./change-streams.ts";

/** The streams outlive the last wait for this long, because consumers soon wait again. */
const LINGER_MS = 5000;
/** Gaps come in groups. So after all keys were read, further gaps wait, and longer if there are many keys. */
const GAP_PAUSE = { leastMs: 100, msPerKey: 0.1 } as const;

export class WatchedKeys implements KeyWatcher, KeyReceiver {
  readonly #streams: ChangeStreams;
  readonly #clock: Clock;
  readonly #waiters = new Map<Key, readonly KeyWaiter[]>();
  #linger: TimerHandle | null = null;
  #gaps: "none" | "paused" | "waiting" = "none";

  constructor(streams: ChangeStreams, clock: Clock) {
    this.#streams = streams;
    this.#clock = clock;
  }

  get keys(): Iterable<Key> {
    return this.#waiters.keys();
  }

  add(key: Key, waiter: KeyWaiter): void {
    const others = this.#waiters.get(key) ?? [];
    this.#waiters.set(key, [...others, waiter]);
    if (others.length === 0) this.#streams.addKey(key, this);
  }

  delete(key: Key, waiter: KeyWaiter): void {
    const others = this.#waiters.get(key)?.filter((one) => one !== waiter) ?? [];
    if (others.length > 0) this.#waiters.set(key, others);
    else if (this.#waiters.delete(key)) this.#streams.deleteKey(key);
    if (this.#waiters.size > 0) return;
    this.#linger ??= this.#clock.after(LINGER_MS, () => {
      this.#linger = null;
      if (this.#waiters.size === 0) this.#streams.stopKeys();
    });
  }

  onChange(key: Key, version: number): void {
    for (const waiter of this.#waiters.get(key) ?? []) waiter.check(key, version);
  }

  onGap(): void {
    if (this.#waiters.size === 0) return;
    if (this.#gaps !== "none") {
      this.#gaps = "waiting";
      return;
    }
    this.#gaps = "paused";
    this.#clock.defer(() => {
      for (const key of [...this.keys]) this.onChange(key, 0);
    });
    this.#clock.after(Math.ceil(Math.max(GAP_PAUSE.leastMs, this.#waiters.size * GAP_PAUSE.msPerKey)), () => {
      const isWaiting = this.#gaps === "waiting";
      this.#gaps = "none";
      if (isWaiting) this.onGap();
    });
  }
}
