/**
 * Sums of the hashes of keys with their values and expiry times, one for each hash slot. Two sets of keys with equal
 * sums are equal, so only the keys of slots with different sums need to be compared one by one.
 */
import { hashBytes } from "../../../base/hash.js";
import { SLOTS, slotOfName } from "../../../base/hash-slot.js";
import { databaseKey } from "../../../base/key.js";
import { ByteWriter } from "../../../base/cursor.js";
import { type KeyValue } from "../../../codec/key-value.js";

/** Hashes and sums are below this number. */
const MODULUS = 2 ** 53;

export class SlotSums {
  readonly #sums = new Float64Array(SLOTS);
  readonly #out = new ByteWriter();

  /** `value`: a string, or the only part of a structure. */
  add(
    { database, key, kind, expiryMs }: Pick<KeyValue, "database" | "key" | "kind" | "expiryMs">,
    value: Uint8Array,
  ): void {
    const name = databaseKey(database, key);
    const out = this.#out;
    out.reset();
    out.latin1(name);
    out.latin1(kind);
    out.varint(expiryMs);
    out.bytes(value);
    const slot = slotOfName(name);
    const sum = (this.#sums[slot] ?? 0) - MODULUS + hashBytes(out.view());
    this.#sums[slot] = sum < 0 ? sum + MODULUS : sum;
  }

  equals(other: SlotSums): boolean {
    return this.#sums.every((sum, slot) => sum === other.#sums[slot]);
  }

  isEqual(other: SlotSums, { database, key }: Pick<KeyValue, "database" | "key">): boolean {
    const slot = slotOfName(databaseKey(database, key));
    return this.#sums[slot] === other.#sums[slot];
  }
}
