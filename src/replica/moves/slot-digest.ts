/**
 * The digest of all entries that a replica holds in some slots. Replicas with the same entries have the same digest.
 */
import { addEntry } from "../../base/entry-sums.ts";
import type { HeldKey } from "./exchange.ts";

export class SlotDigest {
  readonly #token: number;
  readonly #sums = new Uint32Array(4);
  readonly #one = new Uint32Array(4);
  #keys = 0;

  /**
   * `token`: number of the attempt to close the slots. It seeds the hashes, so nobody can choose keys in advance whose
   * sums collide.
   */
  constructor(token: number) {
    this.#token = token;
  }

  add({ key, position, hash }: HeldKey): void {
    this.#keys++;
    addEntry(this.#sums, this.#token, key, position, hash, false);
  }

  /** Removes an entry that was added before. */
  remove({ key, position, hash }: HeldKey): void {
    this.#keys--;
    this.#one.fill(0);
    addEntry(this.#one, this.#token, key, position, hash, false);
    for (const [i, sum] of this.#one.entries()) this.#sums[i] = (this.#sums[i] ?? 0) - sum;
  }

  get text(): string {
    return [this.#keys, ...this.#sums].map((number) => number.toString(16)).join("-");
  }
}
