/** The keys that a connection has changed, and that some replica may lack. WAIT asks the replicas about them. */
import type { Key } from "../../base/key.js";

/** Most connections never send WAIT, so they get little memory. */
const [FIRST_BYTES, LATER_BYTES] = [16 << 10, 1 << 20];
const KEY_BYTES = 32;

export class WrittenKeys {
  #keys: Key[] | null = [];
  #freeBytes = FIRST_BYTES;

  add(key: Key): void {
    if (this.#keys === null || this.#keys.at(-1) === key) return;
    this.#freeBytes -= key.length + KEY_BYTES;
    if (this.#freeBytes < 0) this.#keys = null;
    else this.#keys.push(key);
  }

  /** Null: they were too many. */
  take(): readonly Key[] | null {
    const keys = this.#keys;
    this.#keys = [];
    this.#freeBytes = LATER_BYTES;
    return keys;
  }
}
