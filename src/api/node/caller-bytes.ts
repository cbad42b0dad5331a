/**
 * Copies of values for callers. A buffer of its own would cost a small value more than its read, so those share buffers, as
 * the values of `openStore` and the Buffers of Node do. No part of the node keeps its own data there.
 */
import { markAsUntransferable } from "node:worker_threads";

/** A value that its caller keeps holds this much memory. */
const SHARED_BYTES = 8 << 10;
/** V8 keeps shorter arrays on its heap, which is cheap. */
const LEAST_BYTES = 65;
const MOST_BYTES = 512;
/** Any typed array can begin where a value does. */
const ALIGNMENT = 8;

let shared = new ArrayBuffer(0);
let used = SHARED_BYTES;

export function copyForCaller(value: Uint8Array): Uint8Array {
  const { length } = value;
  if (length < LEAST_BYTES || length > MOST_BYTES) return new Uint8Array(value);
  if (used + length > SHARED_BYTES) {
    shared = new ArrayBuffer(SHARED_BYTES);
    markAsUntransferable(shared);
    used = 0;
  }
  const copy = new Uint8Array(shared, used, length);
  copy.set(value);
  used += (length + ALIGNMENT - 1) & -ALIGNMENT;
  return copy;
}
