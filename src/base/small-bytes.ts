/**
 * Small byte arrays that share larger buffers, because the overhead of a small ArrayBuffer exceeds its contents. One
 * array keeps its whole buffer in memory, so use this only for arrays that are soon dropped.
 */

const BUFFER_BYTES = 16 << 10;
/** Larger arrays get a buffer of their own. */
const MOST_BYTES = 1 << 10;

let buffer = new ArrayBuffer(BUFFER_BYTES);
let used = 0;

/** Like `new Uint8Array(length)`: all zeros, and nothing else writes there. */
export function newBytes(length: number): Uint8Array {
  if (length > MOST_BYTES) return new Uint8Array(length);
  if (used + length > BUFFER_BYTES) {
    buffer = new ArrayBuffer(BUFFER_BYTES);
    used = 0;
  }
  const bytes = new Uint8Array(buffer, used, length);
  used += length;
  return bytes;
}
