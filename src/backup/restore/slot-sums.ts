/**
 * Sums of the hashes of keys with their values and expiry times, one for each hash slot. Two sets of keys with equal
 * sums are equal, so only the keys of slots with different sums need to be compared one by one.
 */
import { hashBytes } from "../../base/hash.ts";
import { SLOTS, slotOfName } from "../../base/hash-slot.ts";
import { databaseKey } from "../../base/key.ts";
import { ByteWriter } from "../../base/cursor.ts";
import { type KeyValue } from "../../codec/key-value.ts";
import { unlessDamaged } from "../../values/structures/byte-string.ts";
import { garbageOf, Tree } from "../../values/structures/tree.ts";
import { type Parts, partsOf } from "../structure-parts.ts";
import { type Item, smallPartOf } from "./key-writer.ts";

/** Hashes and sums are below this number. */
const MODULUS = 2 ** 53;

/** A structure of up to this size usually has no pages, so a read of all keys brings it whole. */
const SUMMED_PART_BYTES = 2048;

/** What stands for a key in the sums; null if it is compared alone, as a log is because of its id. */
export function summedOf(item: Item): Uint8Array | null {
  return item.kind === "string" ? item.value : item.kind === "log" ? null : summedPartOf(item.parts());
}

/** The same for a key that was read from the cluster. */
export function summedOfRead({ kind, value }: KeyValue): Uint8Array | null {
  if (kind === "string") return value;
  if (kind === "absent" || kind === "log" || garbageOf(value).length > 0) return null;
  return unlessDamaged(() => summedPartOf(partsOf(Tree.open(value, new Map()))));
}

function summedPartOf(parts: Parts): Uint8Array | null {
  const part = smallPartOf(parts);
  return part !== null && part.length <= SUMMED_PART_BYTES ? part : null;
}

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
