/**
 * Hashes of bytes and keys, not for cryptography. Replicas compare these hashes and disks store them, so the functions
 * never change.
 */

/** From this length on, reading whole words saves more than a DataView costs. */
const VIEW_BYTES = 512;

/** From this length on, JavaScript reads a name far more slowly than V8 copies it, or finds it in a map. */
export const LONG_NAME = 256;
/** V8 hashes longer strings by their length alone, so a map would compare each with all others. */
const LONGEST_HASHED = 16_383;
/** The names whose hashes are remembered have at most this size together. Then all are forgotten. */
const REMEMBERED_BYTES = 8 << 20;

/**
 * `compute` with a memory of its recent results. A key is hashed again for each of its messages. For many long names that
 * would take longer than a retry timeout, so each repeated message would cause further ones.
 */
export function remembering<Name extends string>(compute: (name: Name) => number): (name: Name) => number {
  const results = new Map<Name, number>();
  let bytes = 0;
  const add = (name: Name): number => {
    bytes += name.length;
    return compute(name);
  };
  return (name) => {
    if (name.length > LONGEST_HASHED) return compute(name);
    if (bytes > REMEMBERED_BYTES) {
      results.clear();
      bytes = 0;
    }
    return results.getOrInsertComputed(name, add);
  };
}

function scramble(h: number): number {
  h = Math.imul(h ^ (h >>> 16), 0x7feb352d);
  h = Math.imul(h ^ (h >>> 15), 0x846ca68b);
  return (h ^ (h >>> 16)) >>> 0;
}

/** A 53-bit hash, never 0. Two 32-bit states are mixed, and the second one gives the upper 21 bits. */
export function hashBytes(bytes: Uint8Array): number {
  let a = 0x243f6a88 ^ bytes.length;
  let b = 0x85a308d3 | 0; // V8 would compute with floating-point numbers otherwise
  const whole = bytes.length & ~3;
  const words = whole < VIEW_BYTES ? null : new DataView(bytes.buffer, bytes.byteOffset, whole);
  for (let i = 0; i < whole; i += 4) {
    const word =
      words === null
        ? (bytes[i] ?? 0) | ((bytes[i + 1] ?? 0) << 8) | ((bytes[i + 2] ?? 0) << 16) | ((bytes[i + 3] ?? 0) << 24)
        : words.getInt32(i, true);
    a = Math.imul(a ^ word, 0x9e3779b1);
    a ^= a >>> 15;
    b = Math.imul(b + word, 0x85ebca77) ^ a;
    b = (b << 13) | (b >>> 19);
  }
  for (let i = whole; i < bytes.length; i++) {
    a = Math.imul(a ^ (bytes[i] ?? 0), 0x9e3779b1);
    a ^= a >>> 15;
    b = Math.imul(b + (bytes[i] ?? 0), 0x85ebca77) ^ a;
  }
  const low = scramble(a ^ b);
  const high = scramble(b + Math.imul(a, 0xc2b2ae3d)) & 0x1fffff;
  const value = high * 0x1_0000_0000 + low;
  return value === 0 ? 1 : value;
}

/** 32-bit hash of a key (one character per byte). */
export function hashKey(key: string): number {
  return key.length < LONG_NAME ? computeHash(key) : hashOfLongKey(key);
}

const hashOfLongKey = remembering(computeHash);

function computeHash(key: string): number {
  let h = 0x811c9dc5 ^ key.length;
  for (let i = 0; i < key.length; i++) {
    h = Math.imul(h ^ key.charCodeAt(i), 0x01000193);
  }
  return scramble(h);
}
