/**
 * Reuses the buffers of values of kilobytes. V8 counts such buffers against its old generation, so a few megabytes of
 * new ones start a full collection. docs/internals/buffers.md says who owns which buffer.
 *
 * A buffer returns only if its owner calls `recycle`; any other is left to the garbage collector. It is filled with
 * zeros when it returns, so its next user sees nothing of the last one. All functions ignore bytes from elsewhere.
 */
import { assert } from "./assert.ts";

/** The lengths that the pool serves. */
export const LEAST_POOLED_BYTES = (1 << 10) + 1;
export const MOST_POOLED_BYTES = 2 << 20;
/** At this bound all free buffers are dropped, and with them the sizes that nobody asks for any more. */
export const MOST_FREE_BYTES = 16 << 20;

/** What holds a view of a buffer beside its owner, such as the outcome of a read. */
export interface Borrower {
  readonly value: Uint8Array;
}

class PooledBuffer extends ArrayBuffer {
  hasOwner = true;
  isKept = false;
  borrower: Borrower | null = null;
}

class FreeBuffers {
  readonly bySize = new Map<number, PooledBuffer[]>();
  bytes = 0;
}

/** Weak, so a full collection takes the free buffers of a process that has no use for them. */
let pool = new WeakRef(new FreeBuffers());

/** Like `new Uint8Array(length)`. The buffer is up to an eighth longer, so that similar lengths can use it. */
export function pooledBytes(length: number): Uint8Array {
  if (length < LEAST_POOLED_BYTES || length > MOST_POOLED_BYTES) return new Uint8Array(length);
  const step = 1 << (28 - Math.clz32(length));
  const size = (length + step - 1) & -step;
  const free = pool.deref();
  const buffer = free?.bySize.get(size)?.pop();
  if (free === undefined || buffer === undefined) return new Uint8Array(new PooledBuffer(size), 0, length);
  free.bytes -= size;
  buffer.hasOwner = true;
  return new Uint8Array(buffer, 0, length);
}

/** The owner has ended its use of the buffer. Every other view must have been named to `keep` or `lend`. */
export function recycle(bytes: Uint8Array): void {
  const buffer = bufferOf(bytes);
  if (buffer === null) return;
  assert(buffer.hasOwner, "a buffer is recycled once");
  buffer.hasOwner = false;
  freeIfUnused(buffer);
}

/** The buffer is never reused, because a view of it goes to code that does not report its end. `bytes`: the owner's. */
export function keep(bytes: Uint8Array): void {
  const buffer = bufferOf(bytes);
  if (buffer !== null) buffer.isKept = true;
}

/** The buffer is not reused before `endLoan`. With two borrowers at once, it is kept. `bytes`: the owner's. */
export function lend(bytes: Uint8Array, borrower: Borrower): void {
  const buffer = bufferOf(bytes);
  if (buffer === null) return;
  buffer.isKept ||= buffer.borrower !== null;
  buffer.borrower = borrower;
}

/** Has an effect only once, and only for the very object that `lend` got. */
export function endLoan(borrower: Borrower): void {
  const buffer = bufferOf(borrower.value);
  if (buffer?.borrower !== borrower) return;
  buffer.borrower = null;
  freeIfUnused(buffer);
}

function bufferOf(bytes: Uint8Array): PooledBuffer | null {
  if (bytes.length < LEAST_POOLED_BYTES) return null; // `buffer` is a slow getter
  const { buffer } = bytes;
  return buffer instanceof PooledBuffer ? buffer : null;
}

function freeIfUnused(buffer: PooledBuffer): void {
  if (buffer.hasOwner || buffer.isKept || buffer.borrower !== null) return;
  const size = new Uint8Array(buffer).fill(0).length;
  let free = pool.deref();
  if (free === undefined) pool = new WeakRef((free = new FreeBuffers()));
  if (free.bytes + size > MOST_FREE_BYTES) {
    free.bySize.clear();
    free.bytes = 0;
  }
  free.bytes += size;
  const same = free.bySize.get(size);
  if (same === undefined) free.bySize.set(size, [buffer]);
  else same.push(buffer);
}
