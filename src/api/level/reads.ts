/** The keys, iterators and snapshots of abstract-level, in terms of the storage API. */
import { AbstractIterator, AbstractSnapshot } from "abstract-level";
import type { Range, RangeOptions, Snapshot } from "../storage.ts";

/** Options as abstract-level passes them to an implementation. */
export interface LevelRange {
  readonly gt?: Buffer;
  readonly gte?: Buffer;
  readonly lt?: Buffer;
  readonly lte?: Buffer;
  readonly reverse: boolean;
  /** -1: none. */
  readonly limit: number;
  readonly values?: boolean;
  readonly snapshot?: LevelSnapshot;
}

const isZero = (byte: number): boolean => byte === 0;

/** Level allows the empty key, and the store does not. Keys of only zero bytes get one more, which keeps their order. */
export function storedKey(key: Buffer): Buffer {
  return key.every(isZero) ? Buffer.alloc(key.length + 1) : key;
}

export function asBuffer(bytes: Uint8Array | null | undefined): Buffer | undefined {
  return !bytes ? undefined : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** In Level, `gte` takes the place of `gt`, and `lte` that of `lt`. */
export function rangeOf({ gt, gte, lt, lte, reverse, limit, values = true }: LevelRange): RangeOptions {
  const lower = gte === undefined ? { gt: gt && storedKey(gt) } : { gte: storedKey(gte) };
  const upper = lte === undefined ? { lt: lt && storedKey(lt) } : { lte: storedKey(lte) };
  return { ...lower, ...upper, reverse, values, limit: limit < 0 ? undefined : limit };
}

function isWithin(key: Buffer, { gt, gte, lt, lte }: LevelRange): boolean {
  const isAbove = gte === undefined ? gt === undefined || key.compare(gt) > 0 : key.compare(gte) >= 0;
  return isAbove && (lte === undefined ? lt === undefined || key.compare(lt) < 0 : key.compare(lte) <= 0);
}

/** The types of abstract-level omit the options of this constructor. */
const SnapshotWithOptions: new (options: object) => AbstractSnapshot = AbstractSnapshot;

export class LevelSnapshot extends SnapshotWithOptions {
  readonly inner: Snapshot;

  constructor(options: object, inner: Snapshot) {
    super(options);
    this.inner = inner;
  }

  _close(): Promise<void> {
    this.inner.close();
    return Promise.resolve();
  }
}

export class LevelIterator extends AbstractIterator<unknown, Buffer, Buffer> {
  readonly #options: LevelRange;
  readonly #snapshot: Snapshot;
  /** Null after a seek to a key outside of the range. */
  #range: Range | null;

  constructor(db: unknown, options: LevelRange, snapshot: Snapshot) {
    super(db, options);
    this.#options = options;
    this.#snapshot = snapshot;
    this.#range = snapshot.range(rangeOf(options));
  }

  async _next(): Promise<(Buffer | undefined)[] | undefined> {
    const next = await this.#range?.next();
    if (next === undefined || next.done === true) return undefined;
    const { key, value } = next.value;
    return [asBuffer(key.every(isZero) ? key.subarray(1) : key), asBuffer(value)];
  }

  _seek(target: Buffer): void {
    const options = this.#options;
    const rest = { ...options, [options.reverse ? "lte" : "gte"]: target };
    this.#range = isWithin(target, options) ? this.#snapshot.range(rangeOf(rest)) : null;
  }

  _close(): Promise<void> {
    if (!this.#options.snapshot) this.#snapshot.close();
    return Promise.resolve();
  }
}
