/**
 * Namespaces: several separate sets of keys in one store. A key of a namespace begins with a prefix byte and the number
 * of the namespace. The engine hashes such keys so that a namespace is contiguous in iterations and has its own digest
 * buckets (native/format/format.h).
 */
import { type Key, rawKey } from "../base/key.ts";
import { DIGEST_BUCKETS } from "./store.ts";

export const NAMESPACE_BITS = 4;
export const NAMESPACES = 1 << NAMESPACE_BITS;
/** Number of the store's digest buckets that belong to one namespace. */
export const NAMESPACE_BUCKETS = DIGEST_BUCKETS / NAMESPACES;

const PREFIX_BYTE = "\xff";
const PREFIX_LENGTH = 2;

export function namespacePrefix(namespace: number): string {
  return PREFIX_BYTE + String.fromCharCode(namespace);
}

/**
 * Stands for all keys without a namespace prefix. A cluster that began with one group stores that group's keys without
 * a prefix.
 */
export const NO_NAMESPACE = -1;

/** The namespace of a key of the store, or NO_NAMESPACE. */
export function namespaceOf(key: Key): number {
  const namespace = key.startsWith(PREFIX_BYTE) ? key.charCodeAt(1) : NAMESPACES; // NaN without a second byte
  return namespace < NAMESPACES ? namespace : NO_NAMESPACE;
}

/** The key without its prefix. */
export function keyInNamespace(key: Key): Key {
  return namespaceOf(key) === NO_NAMESPACE ? key : rawKey(key.slice(PREFIX_LENGTH));
}
