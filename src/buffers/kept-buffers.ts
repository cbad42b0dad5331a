/**
 * Buffers that outlive a turn. A small result of `Buffer.from`, `concat` or `allocUnsafe` lies in Node's pool, and keeps
 * all its 64 KiB in memory, which no limit counts. docs/internals/buffers.md says which function is for what.
 */
import { Buffer } from "node:buffer";
import { markAsUntransferable } from "node:worker_threads";

/** The most memory that a packed buffer keeps, unless it is larger itself. */
export const SLAB_BYTES = 8 << 10;
/** Up to this length, a loop copies text faster than a call into Node does. */
const LOOP_BYTES = 48;

let slab = newSlab();
let used = 0;

/** Like Node's pool, it cannot be detached through one of its parts. */
function newSlab(): Buffer {
  const bytes = Buffer.allocUnsafeSlow(SLAB_BYTES);
  markAsUntransferable(bytes.buffer);
  return bytes;
}

/** For what is kept for as long as a user likes. */
export function ownCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Like `ownCopy`, for text with one character per byte. */
export function ownBytesOf(text: string): Buffer {
  const bytes = Buffer.allocUnsafeSlow(text.length);
  if (text.length > LOOP_BYTES) bytes.write(text, "latin1");
  else for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** Like `Buffer.allocUnsafe`, and about as fast. For what ends with its request, or waits in a queue with a limit. */
export function packedBuffer(length: number): Buffer {
  if (length >= SLAB_BYTES / 2) return Buffer.allocUnsafeSlow(length);
  if (used + length > SLAB_BYTES) {
    slab = newSlab();
    used = 0;
  }
  const from = used;
  used = (from + length + 7) & ~7;
  return slab.subarray(from, from + length);
}

export function packedCopy(bytes: Uint8Array): Buffer {
  const copy = packedBuffer(bytes.length);
  copy.set(bytes);
  return copy;
}

export function packedBytesOf(text: string, encoding: "utf8" | "latin1"): Buffer {
  const bytes = packedBuffer(Buffer.byteLength(text, encoding));
  bytes.write(text, encoding);
  return bytes;
}

export function packedConcat(parts: readonly Uint8Array[]): Buffer {
  const all = packedBuffer(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}
