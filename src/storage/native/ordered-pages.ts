/** Reads keys in byte order from the engine, one page per call (D28). native/binding/range_calls.cc writes the pages. */
import { rawKey } from "../../base/key.ts";
import type { StoreCalls } from "./addon.ts";
import { writeKey } from "./request-writer.ts";
import { ValueSlab } from "./value-slab.ts";

/** The keys from `low` up to `high`, without `high` itself. Both have one character per byte. Null: no upper bound. */
export interface KeySpan {
  readonly low: string;
  readonly high: string | null;
  readonly reverse: boolean;
}

export interface PageItem {
  readonly key: Buffer;
  /** Undefined: it was not asked for, is only on the disk, or is damaged. */
  value: Uint8Array | undefined;
}

export interface Page {
  readonly items: PageItem[];
  /** The page covers its span up to this key, which need not be among the items. Null: it covers the whole span. */
  readonly last: string | null;
}

/** Decides about a key whose newest header does not begin with 0. */
export type PageFilter = (key: Buffer, headerClass: number) => boolean;

const [HAS_HIGH, REVERSE, VALUES] = [1, 2, 4];
const [WITH_VALUE, GONE] = [0, 2];
const HEAD_BYTES = 8;

/** The part of a span that follows `key`, in the span's direction. */
export function spanAfter({ low, high, reverse }: KeySpan, key: string): KeySpan {
  return reverse ? { low, high: key, reverse } : { low: `${key}\0`, high, reverse };
}

/** The lowest key above all keys with this prefix. Null: there is none. */
export function endOfPrefix(prefix: string): string | null {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const byte = prefix.charCodeAt(at);
    if (byte < 0xff) return prefix.slice(0, at) + String.fromCharCode(byte + 1);
  }
  return null;
}

export class OrderedPages {
  readonly #handle: StoreCalls;
  readonly #slab = new ValueSlab(0);
  #view = new DataView(this.#slab.buffer);
  #bounds = new Uint8Array(1024);

  constructor(handle: StoreCalls) {
    this.#handle = handle;
  }

  read({ low, high, reverse }: KeySpan, limit: number, withValues: boolean, filter?: PageFilter): Page {
    const bytes = low.length + (high?.length ?? 0);
    if (bytes > this.#bounds.length) this.#bounds = new Uint8Array(bytes);
    writeKey(this.#bounds, 0, rawKey(low));
    if (high !== null) writeKey(this.#bounds, low.length, rawKey(high));
    const flags = (high === null ? 0 : HAS_HIGH) | (reverse ? REVERSE : 0) | (withValues ? VALUES : 0);
    const slab = this.#slab;
    slab.prepare();
    for (;;) {
      const end = this.#handle.range(this.#bounds.buffer, bytes, low.length, flags, limit, slab.buffer, slab.at);
      if (end >= 0) return this.#decode(end, filter);
      slab.renew(-end);
    }
  }

  #decode(end: number, filter?: PageFilter): Page {
    const { buffer, at: begin } = this.#slab;
    this.#slab.skip(end - begin);
    if (this.#view.buffer !== buffer) this.#view = new DataView(buffer);
    const view = this.#view;
    const items: PageItem[] = [];
    let key: Buffer | null = null;
    for (let at = begin + 1; at < end;) {
      const valueBytes = view.getUint32(at, true);
      const state = view.getUint8(at + 6);
      const headerClass = view.getUint8(at + 7);
      key = Buffer.from(buffer, at + HEAD_BYTES, view.getUint16(at + 4, true));
      at += HEAD_BYTES + key.length;
      if (state !== GONE && (headerClass === 0 || filter?.(key, headerClass) !== false)) {
        items.push({ key, value: state === WITH_VALUE ? new Uint8Array(buffer, at, valueBytes) : undefined });
      }
      at += valueBytes;
    }
    return { items, last: view.getUint8(begin) === 1 && key !== null ? key.toString("latin1") : null };
  }
}
