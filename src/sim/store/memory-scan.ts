/**
 * Iteration and digests (D20) of a store in memory. The cursor covers the keys that existed when it was made. The order
 * of keys and the digests differ from those of the engine.
 */
import { SLOTS, slotOfName } from "../../base/hash-slot.ts";
import { hashBytes, hashKey } from "../../base/hash.ts";
import { isReplicated, type Key } from "../../base/key.ts";
import { heldState } from "../../codec/key-records.ts";
import { expiryTimeOf, PINNED_SECOND } from "../../codec/record.ts";
import type { MemoryDisk, MemoryRecord } from "./memory-disk.ts";
import { keyInNamespace, NAMESPACE_BITS, namespaceOf } from "../../storage/namespace.ts";
import { type Cursor, PLACE_UNIT } from "../../storage/store.ts";

/** The keys of a disk with their places. A comparison begins thousands of short iterations, so these are kept until a write. */
export class KeyPlaces {
  readonly #disk: MemoryDisk;
  #lsn = -1;
  #keys: readonly Key[] = [];
  #places = new Uint32Array(0);

  constructor(disk: MemoryDisk) {
    this.#disk = disk;
  }

  /** The keys from `from` to `until`, and perhaps their neighbours. */
  near(from: bigint, until: bigint): Key[] {
    const { keys, lastLsn } = this.#disk;
    if (lastLsn !== this.#lsn || keys.size !== this.#keys.length) {
      this.#lsn = lastLsn;
      this.#keys = [...keys.keys()];
      this.#places = new Uint32Array(this.#keys.map(placeOf));
    }
    const [low, high, places] = [Number(from >> 32n), Number(until >> 32n), this.#places];
    return this.#keys.filter((_, at) => (places[at] ?? 0) >= low && (places[at] ?? 0) <= high);
  }
}

export class MemoryCursor implements Cursor {
  readonly #keys: readonly (readonly [hash: bigint, key: Key])[];
  #next = 0;

  constructor(places: KeyPlaces, from: bigint, until: bigint) {
    this.#keys = places
      .near(from, until)
      .map((key) => [placeOfKey(key), key] as const)
      .filter(([hash]) => hash >= from && hash < until)
      .toSorted(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  }

  get done(): boolean {
    return this.#next >= this.#keys.length;
  }

  get position(): bigint {
    return this.#keys[this.#next]?.[0] ?? this.#past();
  }

  /** The position after the last key. */
  #past(): bigint {
    return (this.#keys.at(-1)?.[0] ?? 0n) + PLACE_UNIT;
  }

  /** Can return more than `limit` keys: those with equal hashes have the same position and stay together. */
  take(limit: number): readonly Key[] {
    const from = this.#next;
    let end = Math.min(this.#keys.length, from + limit);
    while (end > from && end < this.#keys.length && this.#keys[end]?.[0] === this.#keys[end - 1]?.[0]) end++;
    this.#next = end;
    return this.#keys.slice(from, end).map(([, key]) => key);
  }
}

/** The 32-bit hash that orders the key in an iteration. As in the engine, the namespace is in its top bits. */
function placeOf(key: Key): number {
  const namespace = namespaceOf(key);
  if (namespace < 0) return hashKey(key);
  return ((namespace << (32 - NAMESPACE_BITS)) | (hashKey(keyInNamespace(key)) >>> NAMESPACE_BITS)) >>> 0;
}

export function placeOfKey(key: Key): bigint {
  return BigInt(placeOf(key)) << 32n;
}

/** The digest bucket of a key. The keys of a bucket are adjacent. */
export function bucketOf(key: Key): number {
  return placeOf(key) >>> 16;
}

function hashOf(name: Key, { position, value }: MemoryRecord): bigint {
  return BigInt(hashBytes(Buffer.concat([Buffer.from(`${name}\0${position}\0`, "latin1"), value])));
}

export function memoryDigests(disk: MemoryDisk, first: number, count: number): BigUint64Array {
  const digests = new BigUint64Array(count);
  for (const key of disk.keys.keys()) {
    const at = bucketOf(key) - first;
    const newest = at >= 0 && at < count ? disk.keys.get(key)?.at(-1) : undefined;
    if (newest === undefined) continue;
    digests[at] = (digests[at] ?? 0n) + hashOf(namespaceOf(key) < 0 ? key : keyInNamespace(key), newest);
  }
  return digests;
}

/** See `BulkAccess.sumParts`. */
export function memorySums(
  disk: MemoryDisk,
  buckets: readonly number[],
  bits: number,
  lossAll: number,
  inNamespace: boolean,
): Uint8Array {
  const sums = new BigUint64Array(buckets.length << bits);
  const indexes = new Map(buckets.map((bucket, at) => [bucket, at]));
  // The largest group, so that every replica number in a header is valid.
  const context = { replicas: 256, loss: lossAll, lossAll, lossOpen: false };
  for (const [stored, records] of disk.keys) {
    const [index, top, key] = [indexes.get(bucketOf(stored)), records.at(-1), keyInNamespace(stored)];
    if (index === undefined || top === undefined || namespaceOf(stored) >= 0 !== inNamespace) continue;
    if (!isReplicated(key)) continue;
    const at = (index << bits) + ((placeOf(stored) & 0xffff) >>> (16 - bits));
    const hash = hashOf(key, records.findLast((record) => record.value.length > 0) ?? top);
    const hasVote = heldState(top.position, top.current, context)?.votes === true;
    sums[at] = ((sums[at] ?? 0n) + 2n * hash) | (hasVote && !records.some(({ corrupt }) => corrupt) ? 0n : 1n);
  }
  return new Uint8Array(sums.buffer);
}

/** First byte of the header of a live key and of a page, as in the engine. */
const LIVE_CLASSES = [1, 4];

export function countLive(disk: MemoryDisk, namespace: string, onlyExpiring: boolean): Uint32Array {
  const counts = new Uint32Array(SLOTS);
  for (const [stored, records] of disk.keys) {
    const key = namespaceOf(stored) < 0 ? stored : keyInNamespace(stored);
    const header = records.at(-1)?.current;
    if (header === undefined || !key.startsWith(namespace) || !LIVE_CLASSES.includes(header[0] ?? 0)) continue;
    if (onlyExpiring && (expiryTimeOf(header) ?? 0) <= PINNED_SECOND) continue;
    const slot = slotOfName(key);
    counts[slot] = (counts[slot] ?? 0) + 1;
  }
  return counts;
}
