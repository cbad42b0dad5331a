/** The keys that a connection has changed, and that some replica may lack. WAIT asks the replicas about them. */
import type { Key } from "../../base/key.ts";

/** Most connections never send WAIT, so they get little memory. */
const [FIRST_BYTES, LATER_BYTES] = [16 << 10, 1 << 20];
const KEY_BYTES = 32;

export class WrittenKeys {
  /** There were further writes, whose keys are forgotten. */
  hasForgotten = false;
  /** All replicas have the writes before this tick. */
  sinceTick: number;
  #keys: Key[] = [];
  #bytes = 0;
  #maxBytes = FIRST_BYTES;

  constructor(tick: number) {
    this.sinceTick = tick;
  }

  add(key: Key): void {
    if (this.#keys.at(-1) === key) return;
    if (this.#bytes > this.#maxBytes) [this.#keys, this.#bytes, this.hasForgotten] = [[], 0, true];
    this.#bytes += key.length + KEY_BYTES;
    this.#keys.push(key);
  }

  take(): readonly Key[] {
    const keys = this.#keys;
    [this.#keys, this.#bytes, this.#maxBytes] = [[], 0, LATER_BYTES];
    return keys;
  }
}
