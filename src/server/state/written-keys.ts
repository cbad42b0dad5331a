/** The keys that a connection has changed, and that some replica may lack. WAIT asks the replicas about them. */
import type { Key } from "../../base/key.js";

/** Most connections never send WAIT, so they get little memory. */
const [FIRST_BYTES, LATER_BYTES] = [16 << 10, 1 << 20];
const KEY_BYTES = 32;

export class WrittenKeys {
  #keys: Key[] | null = [];
  #freeBytes = FIRST_BYTES;

  /** WAIT has reported that the keys are unknown. They stay so until the next write, because programs repeat WAIT. */
  #isReported = false;

  add(key: Key): void {
    if (this.#isReported) [this.#keys, this.#isReported] = [[], false];
    if (this.#keys === null || this.#keys.at(-1) === key) return;
    this.#freeBytes -= key.length + KEY_BYTES;
    if (this.#freeBytes < 0) this.addUnknown();
    else this.#keys.push(key);
  }

  addUnknown(): void {
    [this.#keys, this.#isReported] = [null, false];
  }

  /** Null: they were too many. */
  take(): readonly Key[] | null {
    const keys = this.#keys;
    if (keys === null) this.#isReported = true;
    else this.#keys = [];
    this.#freeBytes = LATER_BYTES;
    return keys;
  }
}
