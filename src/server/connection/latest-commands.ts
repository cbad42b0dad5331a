/**
 * The latest pending command of each key, within one connection. Most clients have one command pending at a time, so the
 * first key needs no map.
 */
import type { Key } from "../../base/key.js";
import { TransientMap } from "../../base/transient-map.js";
import type { Slot } from "./slot.js";

export class LatestCommands {
  #firstKey: Key | null = null;
  #first: Slot | undefined;
  /** All keys but `#firstKey`. */
  readonly #others = new TransientMap<Key, Slot>();

  get(key: Key): Slot | undefined {
    if (key === this.#firstKey) return this.#first;
    return this.#others.size === 0 ? undefined : this.#others.get(key);
  }

  has(key: Key): boolean {
    return this.get(key) !== undefined;
  }

  set(key: Key, slot: Slot): void {
    if (this.#firstKey === null && this.#others.size === 0) this.#firstKey = key;
    if (key === this.#firstKey) this.#first = slot;
    else this.#others.set(key, slot);
  }

  /** Later commands on the key need not wait for `slot` any more. Has no effect if another command has followed it. */
  forget(key: Key, slot: Slot): void {
    if (this.get(key) !== slot) return;
    if (key === this.#firstKey) this.#firstKey = null;
    else this.#others.delete(key);
  }
}
