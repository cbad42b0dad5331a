/**
 * The records whose transactions have no intent left (T5). Each waits for the next change of its key, which drops it without
 * a write of its own. If a write fails, the sweep drops them.
 */
import { Generations } from "../../base/generations.ts";
import type { Key } from "../../base/key.ts";
import { RECORD_WAIT_TICKS } from "../tuning.ts";
import type { TransactionHost } from "./host.ts";

const NONE: readonly string[] = [];

export class FinishedRecords {
  readonly #host: TransactionHost;
  /** By the key that has the records. */
  readonly #ids = new Generations<Key, readonly string[]>();
  #isWaiting = false;
  #isHurried = false;

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  add(key: Key, id: string): void {
    this.#ids.set(key, [...(this.#ids.get(key) ?? NONE), id]);
    if (this.#isHurried) this.drop(key);
    else this.#wait();
  }

  /** While a flush waits for them, records are dropped at once. */
  hurry(isOn: boolean): void {
    this.#isHurried = isOn;
    while (isOn && !this.#ids.isEmpty) for (const [key, ids] of this.#ids.age()) this.drop(key, ids);
  }

  take(key: Key): readonly string[] {
    const ids = this.#ids.get(key);
    if (ids !== undefined) this.#ids.delete(key);
    return ids ?? NONE;
  }

  /** Drops those of one key now. */
  drop(key: Key, ids = this.take(key)): void {
    this.#host.write(key, { kind: "drop-records", ids }, () => undefined);
  }

  #wait(): void {
    const host = this.#host;
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    const { least, most } = RECORD_WAIT_TICKS;
    host.clock.after(Math.min(Math.max(least, 2 * host.retryTimeoutTicks()), most), () => {
      this.#isWaiting = false;
      for (const [key, ids] of this.#ids.age()) this.drop(key, ids);
      if (!this.#ids.isEmpty) this.#wait();
    });
  }
}
