/**
 * The keys that a record names besides those of clients: lists of further names (T20), and the witness (H5). They lie in the
 * slot of the primary key, among the pages. None of them ever has a value, so each is forgotten in the end.
 */
import { slotOfName } from "../../base/hash-slot.ts";
import { isPageKey, type Key, pageKey } from "../../base/key.ts";
import type { Content } from "../../values/content.ts";
import { type AnyOperation, NO_EXPIRY } from "../../values/operation.ts";
import { packKeys, type Transaction } from "../../values/transaction-fields.ts";
import { PURPOSE } from "../../values/purpose.ts";

/** They stand where the name of a page has 12 random bytes. */
const [LIST, WITNESS] = ["list of keys", "witness of: "];
const MARK_AT = 3;
/** Upper bound for the length in front of a packed name. */
export const LENGTH_BYTES = 3;

/** A value that has expired already leaves a tombstone with the next stamp. */
export const RAISE_STAMP: AnyOperation = {
  kind: "set",
  value: new Uint8Array(0),
  expiryMs: 1,
  condition: { kind: "none" },
  returnOld: false,
  purpose: PURPOSE.removes,
};

export interface KeyList {
  readonly key: Key;
  readonly next: Content;
}

export function witnessOf({ primary, id }: Transaction): Key {
  return pageKey(slotOfName(primary), WITNESS + id);
}

export function isWitness(key: Key): boolean {
  return isPageKey(key) && key.startsWith(WITNESS, MARK_AT);
}

export function isList(key: Key): boolean {
  return isPageKey(key) && key.startsWith(LIST, MARK_AT);
}

/**
 * What a record of `recordBytes` names in place of these keys, and the lists that lead to them. Lists name further lists if
 * there are too many.
 */
export function listsOf(
  { primary, id }: Transaction,
  keys: readonly Key[],
  recordBytes: number,
): { readonly named: readonly Key[]; readonly levels: readonly (readonly KeyList[])[] } {
  const levels: KeyList[][] = [];
  let named = keys;
  const isTooLong = (): boolean => named.reduce((sum, key) => sum + key.length + LENGTH_BYTES, 0) > recordBytes;
  while ((levels.length === 0 || named.length > 1) && isTooLong()) {
    const lists = portionsOf(named, recordBytes).map(
      (some, at): KeyList => ({
        key: pageKey(slotOfName(primary), `${LIST}${id} ${levels.length} ${at}`),
        next: { kind: "string", value: packKeys(some), expiryMs: NO_EXPIRY },
      }),
    );
    levels.push(lists);
    named = lists.map(({ key }) => key);
  }
  return { named, levels };
}

/** Each portion but the last has at least two keys. */
function portionsOf(keys: readonly Key[], maxBytes: number): Key[][] {
  const portions: Key[][] = [];
  let bytes = 0;
  for (const key of keys) {
    const last = portions.at(-1);
    bytes += key.length + LENGTH_BYTES;
    if (last !== undefined && (last.length < 2 || bytes <= maxBytes)) last.push(key);
    else {
      portions.push([key]);
      bytes = key.length + LENGTH_BYTES;
    }
  }
  return portions;
}
