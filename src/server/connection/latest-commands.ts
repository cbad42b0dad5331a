/**
 * The latest pending command of each key, within one connection. Most clients have one command pending at a time, so the
 * first key needs no map.
 */
import type { Key } from "../../base/key.js";
import { TransientMap } from "../../base/transient-map.js";
import type { PendingReply } from "./pending-reply.js";

export class LatestCommands {
  #firstKey: Key | null = null;
  #first: PendingReply | undefined;
  /** All keys but `#firstKey`. */
  readonly #others = new TransientMap<Key, PendingReply>();

  get(key: Key): PendingReply | undefined {
    if (key === this.#firstKey) return this.#first;
    return this.#others.size === 0 ? undefined : this.#others.get(key);
  }

  has(key: Key): boolean {
    return this.get(key) !== undefined;
  }

  set(key: Key, pending: PendingReply): void {
    if (this.#firstKey === null && this.#others.size === 0) this.#firstKey = key;
    if (key === this.#firstKey) this.#first = pending;
    else this.#others.set(key, pending);
  }

  /** Later commands on the key need not wait for `pending` any more. Has no effect if another command has followed it. */
  forget(key: Key, pending: PendingReply): void {
    if (this.get(key) !== pending) return;
    if (key === this.#firstKey) this.#firstKey = null;
    else this.#others.delete(key);
  }
}
