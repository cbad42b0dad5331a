/** Ranges of keys in byte order: their options, and an iterator that reads them from a view, page by page. */
import { rawKey } from "../base/key.ts";
import { type OptionNames, refuseUnknownOptions } from "../config/known-options.ts";
import { endOfPrefix, type KeySpan, type PageItem, spanAfter } from "../storage/native/ordered-pages.ts";
import { type Bytes, keyOf, MAX_KEY_BYTES } from "./values.ts";
import type { View } from "./views.ts";
import { nextTurn } from "../storage/real-timers.ts";

/** A range has the keys that meet all given conditions. Keys are compared byte by byte. */
export interface RangeOptions {
  readonly gt?: Bytes | undefined;
  readonly gte?: Bytes | undefined;
  readonly lt?: Bytes | undefined;
  readonly lte?: Bytes | undefined;
  readonly prefix?: Bytes | undefined;
  /** Begins with the highest key. Default: false. */
  readonly reverse?: boolean | undefined;
  /** Most entries. Default: all. */
  readonly limit?: number | undefined;
  /** With false, each `value` is undefined, and nothing is read from the disk. Default: true. */
  readonly values?: boolean | undefined;
}

export interface RangeEntry<Value = Uint8Array> {
  readonly key: Uint8Array;
  readonly value: Value;
}

/** The type of the values that these options give. */
export type ValueOf<Options> = Options extends { readonly values: false } ? undefined : Uint8Array;

/** The entries of a range. It holds nothing in the store, so it need not be finished or closed. */
export interface Range<Value = Uint8Array> extends AsyncIterableIterator<RangeEntry<Value>> {
  /**
   * All remaining entries.
   *
   * @example
   * ```js
   * const [newest] = await store.range({ prefix: "log:", reverse: true, limit: 1 }).toArray();
   * ```
   */
  toArray(): Promise<RangeEntry<Value>[]>;
}

export interface RangeQuery {
  readonly span: KeySpan;
  readonly limit: number;
  readonly values: boolean;
}

export const RANGE_NAMES: OptionNames<RangeOptions> = {
  gt: true,
  gte: true,
  lt: true,
  lte: true,
  prefix: true,
  reverse: true,
  limit: true,
  values: true,
};

/** Without a limit, the first page is small, because many callers want only the first entries. */
const FIRST_PAGE_KEYS = 8;
/** After so many keys, the iterator also lets other work run. */
const MOST_PAGE_KEYS = 1024;
const DONE: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined });

function boundOf(name: string, given: unknown): string {
  if (
    (typeof given !== "string" && !(given instanceof Uint8Array)) ||
    (typeof given === "string" && !given.isWellFormed())
  ) {
    throw new TypeError(
      `\`${name}\` is well-formed text or a Uint8Array, not ${given === null ? "null" : typeof given}`,
    );
  }
  if (given.length > MAX_KEY_BYTES) throw new RangeError(`\`${name}\` has at most ${MAX_KEY_BYTES} bytes`);
  return given.length === 0 ? "" : keyOf(given);
}

function flagOf(name: string, given: unknown): boolean {
  if (typeof given === "boolean") return given;
  throw new TypeError(`\`${name}\` is true or false, not ${typeof given}`);
}

function limitOf(limit: unknown): number {
  if (typeof limit !== "number") throw new TypeError(`\`limit\` is a number, not ${typeof limit}`);
  if (limit >= 0 && Math.floor(limit) === limit) return limit;
  throw new RangeError(`\`limit\` is a whole number from 0, not ${limit}`);
}

function spanOf({ gt, gte, lt, lte, prefix, reverse = false }: RangeOptions): KeySpan {
  let low = prefix === undefined ? "" : boundOf("prefix", prefix);
  let high = endOfPrefix(low);
  if (gte !== undefined) low = higher(low, boundOf("gte", gte));
  if (gt !== undefined) low = higher(low, `${boundOf("gt", gt)}\0`);
  if (lt !== undefined) high = lower(high, boundOf("lt", lt));
  if (lte !== undefined) high = lower(high, `${boundOf("lte", lte)}\0`);
  return { low, high, reverse: flagOf("reverse", reverse) };
}

const higher = (a: string, b: string): string => (a > b ? a : b);
const lower = (a: string | null, b: string): string => (a !== null && a < b ? a : b);

export function queryOf(call: string, options: RangeOptions = {}, names = RANGE_NAMES): RangeQuery {
  const given: unknown = options; // callers in JavaScript pass anything
  if (typeof given !== "object" || given === null || Array.isArray(given) || ArrayBuffer.isView(given)) {
    throw new TypeError(`the \`options\` of ${call} are an object, such as { prefix }`);
  }
  refuseUnknownOptions(call, options, names);
  const { limit = Number.POSITIVE_INFINITY, values = true } = options;
  return { span: spanOf(options), limit: limitOf(limit), values: flagOf("values", values) };
}

export class RangeIterator<Value extends Uint8Array | undefined> implements Range<Value> {
  readonly #view: View;
  readonly #withValues: boolean;
  /** What is still to be read. Null: nothing. */
  #span: KeySpan | null;
  #left: number;
  #pageKeys: number;
  #keysInTurn = 0;
  #items: readonly RangeEntry<Uint8Array | undefined>[] = [];
  #at = 0;
  #loading: Promise<void> | null = null;
  /** Thrown when the entries before it were delivered. */
  #failure: { readonly error: unknown } | null = null;

  constructor(view: View, { span, limit, values }: RangeQuery) {
    this.#view = view;
    this.#withValues = values;
    this.#span = span;
    this.#left = limit;
    this.#pageKeys = limit <= MOST_PAGE_KEYS ? limit : FIRST_PAGE_KEYS;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<RangeEntry<Value>>> {
    for (let waiting = this.#fill(); waiting !== null; waiting = this.#fill()) await waiting;
    const item = this.#left > 0 ? this.#items[this.#at++] : undefined;
    this.#left = item === undefined ? 0 : this.#left - 1;
    return item === undefined ? DONE : { done: false, value: item as RangeEntry<Value> }; // the options decide the type
  }

  return(): Promise<IteratorResult<RangeEntry<Value>>> {
    this.#left = 0;
    this.#items = [];
    return Promise.resolve(DONE);
  }

  /** The rest of the present page, or the next one. Empty at the end. */
  async nextPage(): Promise<RangeEntry<Value>[]> {
    for (let waiting = this.#fill(); waiting !== null; waiting = this.#fill()) await waiting;
    const items = this.#items.slice(this.#at, this.#at + this.#left);
    this.#at += items.length;
    this.#left -= items.length;
    return items as RangeEntry<Value>[]; // as in `next`
  }

  async toArray(): Promise<RangeEntry<Value>[]> {
    const all: RangeEntry<Value>[] = [];
    for (let page = await this.nextPage(); page.length > 0; page = await this.nextPage()) all.push(...page);
    return all;
  }

  /** Reads pages until there is an entry, or none is left. Returns a promise if it has to be called again after that. */
  #fill(): Promise<void> | null {
    while (this.#loading === null && this.#left > 0) {
      this.#view.check();
      if (this.#at < this.#items.length) break;
      if (this.#failure !== null) throw this.#failure.error;
      const span = this.#span;
      if (span === null) break;
      const waiting = this.#keysInTurn >= MOST_PAGE_KEYS ? this.#pause() : this.#view.prepare();
      const loading = waiting === null ? this.#read(span) : waiting.then(() => this.#read(span) ?? undefined);
      this.#loading = loading?.finally(() => (this.#loading = null)) ?? null;
    }
    return this.#loading;
  }

  async #pause(): Promise<void> {
    this.#keysInTurn = 0;
    await nextTurn();
    await this.#view.prepare();
  }

  #read(span: KeySpan): Promise<void> | null {
    this.#view.check();
    const { items, last } = this.#view.page(span, this.#pageKeys, this.#withValues);
    this.#keysInTurn += items.length === 0 ? this.#pageKeys : items.length;
    // A page can be empty because its keys are hidden. Otherwise there is no use in reading past the limit.
    const wanted = items.length === 0 ? MOST_PAGE_KEYS : Math.min(this.#left - items.length, 4 * items.length);
    this.#pageKeys = Math.max(1, Math.min(4 * this.#pageKeys, MOST_PAGE_KEYS, wanted));
    this.#span = last === null ? null : spanAfter(span, last);
    this.#items = items;
    this.#at = 0;
    return this.#withValues && items.some(({ value }) => value === undefined) ? this.#readValues(items) : null;
  }

  async #readValues(items: readonly PageItem[]): Promise<void> {
    const reads = items.map(async ({ key, value }) => ({
      key,
      value: value ?? (await this.#view.get(rawKey(key.toString("latin1")))),
    }));
    const found: PageItem[] = [];
    for (const read of await Promise.allSettled(reads)) {
      if (read.status === "rejected") {
        this.#failure = { error: read.reason };
        break;
      }
      const { key, value } = read.value;
      if (value !== null) found.push({ key, value });
    }
    this.#items = found;
  }
}

export async function* keysIn(view: View, query: RangeQuery): AsyncGenerator<Uint8Array> {
  for await (const { key } of new RangeIterator(view, { ...query, values: false })) yield key;
}
