/**
 * Keys as the modules below `server` use them: byte strings, held as latin1 strings with one character per byte. Such a
 * string hashes fast, is immutable and fits a Map. The first byte is the namespace, so that clients' keys never collide
 * with a node's own records.
 */
import { assert } from "./assert.ts";

declare const keyBrand: unique symbol;

/** One character per byte, each below 256. The first one is the namespace. */
export type Key = string & { readonly [keyBrand]: "Key" };

/** Number of databases that a client can select. The first one is 0. */
export const DATABASES = 16;
/** Namespace of clients' keys in database 0. The namespace of any other database N is the character with code N. */
export const USER_NAMESPACE = "u";
const USER_CODE = USER_NAMESPACE.charCodeAt(0);
/** Namespace of the cluster's own keys. They are replicated like clients' keys, but hidden from clients. */
const CLUSTER_NAMESPACE = "c";
/** Namespace of what a node stores about itself and its peers. These keys never leave the node. */
export const NODE_NAMESPACE = "n";
/** Namespace of the pages of large structures. Two bytes with the slot of the page's owner follow it (C15). */
export const PAGE_NAMESPACE = "p";
/** Namespace of settings that clients change for the whole cluster. These keys have a slot, but no client can name them. */
const SETTING_NAMESPACE = "s";
/** No client can select this database. Its keys lie among the settings. */
export const HIDDEN_DATABASE = SETTING_NAMESPACE.charCodeAt(0);
/** The names of the keys on which a server warms up begin with this (S6). */
export const WARM_UP_PREFIX = "warm-up ";

/** What the keys of a database begin with. */
export function databaseNamespace(database: number): string {
  assert(
    (database >= 0 && database < DATABASES) || database === HIDDEN_DATABASE,
    "a client selects an existing database",
  );
  return database === 0 ? USER_NAMESPACE : String.fromCharCode(database);
}

/**
 * The stored key for a client's byte string in one of its databases. The stored key has the same length and hash slot
 * in every database.
 */
export function databaseKey(database: number, latin1: string): Key {
  return (databaseNamespace(database) + latin1) as Key;
}

/** The stored key for a client's byte string in database 0. */
export function userKey(latin1: string): Key {
  return (USER_NAMESPACE + latin1) as Key;
}

const MAP_PREFIX = `${CLUSTER_NAMESPACE}map-`;

export function clusterKey(name: string): Key {
  return (CLUSTER_NAMESPACE + name) as Key;
}

/**
 * The key under which the group with this number keeps the cluster map. Each group has a key of its own, because each
 * group counts the key's versions separately. With a common key, a late conditional write for one group could match the
 * same version number in another group (M13).
 */
export function clusterMapKey(group: number): Key {
  return clusterKey(group === 0 ? "map" : `map-${group}`);
}

/** The number of the group that keeps the cluster map under this key. */
export function groupOfMapKey(key: Key): number {
  return Number(key.slice(MAP_PREFIX.length)) || 0;
}

export function settingKey(name: string): Key {
  return (SETTING_NAMESPACE + name) as Key;
}

/** Requests on such a key count in no statistic of requests. */
export function isWarmUpKey(key: Key): boolean {
  return key.charCodeAt(0) === HIDDEN_DATABASE && key.startsWith(WARM_UP_PREFIX, 1);
}

/** True for the keys that take the paths of clients. */
export function isServedKey(key: Key): boolean {
  return isUserKey(key) || isWarmUpKey(key);
}

export function nodeKey(name: string): Key {
  return (NODE_NAMESPACE + name) as Key;
}

/** True if all replicas of the group hold the key, so that anti-entropy compares it. */
export function isReplicated(key: Key): boolean {
  return !key.startsWith(NODE_NAMESPACE);
}

/** True for a client's key, in any database. */
export function isUserKey(key: Key): boolean {
  return databaseOf(key) >= 0;
}

export function pageKey(slot: number, id: string): Key {
  return (PAGE_NAMESPACE + String.fromCharCode(slot >>> 8, slot & 0xff) + id) as Key;
}

export function isPageKey(key: Key): boolean {
  return key.startsWith(PAGE_NAMESPACE);
}

/** True for a client's key, a page or a setting. These keys have a slot, move with it, and are forgotten when they are dead. */
export function isDataKey(key: Key): boolean {
  return isUserKey(key) || isPageKey(key) || key.startsWith(SETTING_NAMESPACE);
}

/** The database of a client's key; -1 for any other key. */
export function databaseOf(key: Key): number {
  const code = key.charCodeAt(0);
  if (code === USER_CODE) return 0;
  return code > 0 && code < DATABASES ? code : -1;
}

/**
 * A key with its namespace, as read from a disk or a peer.
 *
 * @example
 * ```js
 * engine.newest(rawKey(Buffer.from("café").toString("latin1"))); // => null
 * ```
 */
export function rawKey(latin1: string): Key {
  return latin1 as Key;
}

/** The client's byte string, without the namespace. */
export function clientBytes(key: Key): string {
  return key.slice(1);
}
