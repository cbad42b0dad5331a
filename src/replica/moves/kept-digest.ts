/**
 * The digest of some slots for the next attempt to close them. It is computed in steps while the slots are copied, and
 * is updated with each change from then on. So clients do not wait for a sum over all keys.
 */
import { overlaps, type SlotInterval } from "../../map/cluster-map.ts";
import type { HeldKey } from "./exchange.ts";
import { UNUSABLE_HASH } from "./parts.ts";
import { SlotDigest } from "./slot-digest.ts";

export class KeptDigest {
  readonly #slots: SlotInterval;
  readonly #token: number;
  readonly #digest: SlotDigest;
  /** The next key to add: its slot, and its index in that slot's list. All earlier keys are in the digest. */
  #slot: number;
  #at = 0;
  /** Number of keys whose records are damaged, or for which this replica has no vote. */
  #unusable = 0;

  constructor({ first, last }: SlotInterval, token: number) {
    this.#slots = { first, last };
    this.#slot = first;
    this.#token = token;
    this.#digest = new SlotDigest(token);
  }

  isOf({ first, last }: SlotInterval, token: number): boolean {
    return first === this.#slots.first && last === this.#slots.last && token === this.#token;
  }

  overlaps(slots: SlotInterval): boolean {
    return overlaps(slots, this.#slots);
  }

  /** Updates the digest, because the key at this place holds another entry. */
  replace(slot: number, at: number, before: HeldKey | null, now: HeldKey | null): void {
    const isCounted = slot >= this.#slots.first && (slot < this.#slot || (slot === this.#slot && at < this.#at));
    if (!isCounted || slot > this.#slots.last) return;
    if (before !== null) this.#remove(before);
    if (now !== null) this.#add(now);
  }

  /** Adds about `limit` keys. `keysOf` returns the keys of a slot, in their order. */
  step(limit: number, keysOf: (slot: number) => readonly (HeldKey | null)[]): void {
    for (let left = limit; left > 0 && this.#slot <= this.#slots.last; this.#slot++, this.#at = 0) {
      const keys = keysOf(this.#slot);
      if (keys.length === 0) continue;
      const end = Math.min(keys.length, this.#at + left);
      left -= end - this.#at + 1;
      for (; this.#at < end; this.#at++) {
        const held = keys[this.#at] ?? null;
        if (held !== null) this.#add(held);
      }
      if (end < keys.length) return;
    }
  }

  #add(held: HeldKey): void {
    if (held.hash === UNUSABLE_HASH) this.#unusable++;
    else this.#digest.add(held);
  }

  #remove(held: HeldKey): void {
    if (held.hash === UNUSABLE_HASH) this.#unusable--;
    else this.#digest.remove(held);
  }

  get isComplete(): boolean {
    return this.#slot > this.#slots.last;
  }

  /** The digest. Null if some keys are not included yet, or cannot be compared. */
  get text(): string | null {
    return this.isComplete && this.#unusable === 0 ? this.#digest.text : null;
  }
}
