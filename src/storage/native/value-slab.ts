/**
 * Memory for the values of `newest` and `read`. C++ copies each value once, into the current slab, and the caller gets a
 * view of it. Those bytes are never overwritten. A full slab stays in memory as long as somebody keeps a view of it.
 */
import { LAYOUT } from "./layout.ts";

const SLAB_BYTES = 32 << 10;
/** With less free space than this, a new slab is cheaper than a native call that fails and is repeated. */
const MIN_FREE_BYTES = 512;

const EMPTY = new Uint8Array(0);

export class ValueSlab {
  buffer = new ArrayBuffer(SLAB_BYTES);
  u8 = new Uint8Array(this.buffer);
  at: number;
  /** Bytes at the start of every slab that never hold values. */
  readonly #first: number;

  constructor(first: number) {
    this.#first = first;
    this.at = first;
  }

  /** Ensures a minimum of free space. */
  prepare(): void {
    if (this.u8.length - this.at < MIN_FREE_BYTES) this.renew(0);
  }

  /** Starts a new slab with space for `bytes`. */
  renew(bytes: number): void {
    this.buffer = new ArrayBuffer(Math.max(SLAB_BYTES, alignUp(this.#first + bytes)));
    this.u8 = new Uint8Array(this.buffer);
    this.at = this.#first;
  }

  /** Returns a view of the value that C++ wrote at `at`, and moves `at` behind it. */
  take(bytes: number): Uint8Array {
    if (bytes === 0) return EMPTY;
    const { at } = this;
    this.skip(bytes);
    return new Uint8Array(this.buffer, at, bytes);
  }

  skip(bytes: number): void {
    this.at = alignUp(this.at + bytes); // never beyond the buffer, whose length is aligned too
  }
}

/** Lengths stay far below 2^31. */
export function alignUp(bytes: number): number {
  return (bytes + LAYOUT.slabAlign - 1) & -LAYOUT.slabAlign;
}
