/**
 * The keys that the clients of this server have written last. Lists and counts of keys come from the index of one replica,
 * which can lag. So that replica first catches up on the keys of the client that asks (C5).
 */
import type { Key } from "../../base/key.js";

/** After so many later writes, each replica that keeps up has stored an earlier one. A power of two. */
const KEPT = 4096;

export class RecentWrites {
  readonly #keys = new Array<Key | undefined>(KEPT).fill(undefined);
  readonly #clients = new Float64Array(KEPT);
  #next = 0;

  add(client: number, key: Key): void {
    this.#keys[this.#next] = key;
    this.#clients[this.#next] = client;
    this.#next = (this.#next + 1) & (KEPT - 1);
  }

  take(client: number): ReadonlySet<Key> {
    const taken = new Set<Key>();
    for (let at = this.#clients.indexOf(client); at >= 0; at = this.#clients.indexOf(client, at + 1)) {
      const key = this.#keys[at];
      if (key !== undefined) taken.add(key);
      this.#keys[at] = undefined;
    }
    return taken;
  }
}
