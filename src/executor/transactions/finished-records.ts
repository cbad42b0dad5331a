/**
 * The records whose transactions have no intent left (T5). Each waits for the next commit of its key, which drops it without
 * a write of its own. If a write fails, the sweep drops them.
 */
import type { Key } from "../../base/key.js";
import type { TransactionHost } from "./host.js";

/** A record waits for one or two such times. Slow disks and networks make it longer, or its write would delay that commit. */
const [LEAST_WAIT_TICKS, MOST_WAIT_TICKS] = [20, 400];

export class FinishedRecords {
  readonly #host: TransactionHost;
  /** By primary key. */
  #young = new Map<Key, readonly string[]>();
  #old = new Map<Key, readonly string[]>();
  #isWaiting = false;

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  add(primary: Key, id: string): void {
    this.#young.set(primary, [...(this.#young.get(primary) ?? []), id]);
    this.#wait();
  }

  take(primary: Key): readonly string[] {
    const ids = [...(this.#old.get(primary) ?? []), ...(this.#young.get(primary) ?? [])];
    this.#old.delete(primary);
    this.#young.delete(primary);
    return ids;
  }

  /** Drops those of one key now. */
  drop(primary: Key): void {
    this.#host.write(primary, { kind: "drop-records", ids: this.take(primary) }, () => undefined);
  }

  #wait(): void {
    const host = this.#host;
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    host.clock.after(Math.min(Math.max(LEAST_WAIT_TICKS, 2 * host.retryTimeoutTicks()), MOST_WAIT_TICKS), () => {
      this.#isWaiting = false;
      for (const primary of [...this.#old.keys()]) this.drop(primary);
      [this.#old, this.#young] = [this.#young, new Map<Key, readonly string[]>()];
      if (this.#old.size > 0) this.#wait();
    });
  }
}
