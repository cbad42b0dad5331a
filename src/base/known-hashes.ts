/**
 * Confirms the hash of long bytes that this thread has hashed before, by a checksum that is much faster. Every byte is
 * still read, so damage in memory is found too. The table only saves time: what it does not confirm is hashed.
 */
import { hashBytes } from "./hash.ts";

/** Shorter bytes are hashed as fast as the table is read. */
export const LEAST_KNOWN_BYTES = 1 << 10;
/** The lowest bits of a hash choose its place. A newer hash replaces the one that is there. */
const PLACES = 1 << 18;

export class KnownHashes {
  /** The checksum of the bytes, mixed with the other bits of their hash. */
  readonly #tags = new Int32Array(PLACES);
  /** A CRC of 32 bits. Until the engine has given its own, all bytes are hashed. */
  checksumOf: ((bytes: Uint8Array) => number) | undefined;

  /** The same as `hashBytes(bytes)`. `expected`: the hash that was stored with them, 0 = none. */
  hashOf(bytes: Uint8Array, expected = 0): number {
    if (bytes.length < LEAST_KNOWN_BYTES || this.checksumOf === undefined) return hashBytes(bytes);
    const checksum = this.checksumOf(bytes);
    if (expected !== 0 && this.#tags[placeOf(expected)] === tagOf(expected, checksum)) return expected;
    const hash = hashBytes(bytes);
    this.#tags[placeOf(hash)] = tagOf(hash, checksum);
    return hash;
  }
}

const placeOf = (hash: number): number => hash & (PLACES - 1);
const tagOf = (hash: number, checksum: number): number => (hash / PLACES) ^ (hash / PLACES / 2 ** 32) ^ checksum;

export const knownHashes = new KnownHashes();
