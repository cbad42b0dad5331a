/**
 * Small byte arrays that share larger buffers, because the overhead of a small ArrayBuffer exceeds its contents. One
 * array keeps its whole buffer in memory, so use this only for arrays that are soon dropped.
 */
import { LEAST_POOLED_BYTES, pooledBytes } from "./byte-pool.ts";

const BUFFER_BYTES = 16 << 10;

let buffer = new ArrayBuffer(BUFFER_BYTES);
let used = 0;

/** Like `new Uint8Array(length)`: all zeros, and nothing else writes there. A larger array has a buffer of its own. */
export function newBytes(length: number): Uint8Array {
  if (length >= LEAST_POOLED_BYTES) return pooledBytes(length);
  if (used + length > BUFFER_BYTES) {
    buffer = new ArrayBuffer(BUFFER_BYTES);
    used = 0;
  }
  const bytes = new Uint8Array(buffer, used, length);
  used += length;
  return bytes;
}

export function copyOfBytes(bytes: Uint8Array): Uint8Array {
  const copy = newBytes(bytes.length);
  copy.set(bytes);
  return copy;
}
