/** `node.range`: reads a span page by page, and knows where its caller is. */
import { type Key, userKey } from "../../base/key.ts";
import { queryOf, RANGE_NAMES, type RangeOptions } from "../../kv/range.ts";
import { type NameSpan, restOf } from "../../replica/group-names.ts";
import { MOST_NAMES } from "../../services/keys/questions.ts";
import { type KeyVersion, type PageQuery, type RangePage, spanOfPrefix } from "../../services/keys/ranges.ts";
import { type ReadOptions, throwIfAborted, unlessAborted } from "./signals.ts";
import { signalOf } from "./arguments.ts";
import { cursorOf, spanFrom } from "./cursor.ts";
import { nameOf } from "./keys.ts";
import type { Versioned } from "./versioned.ts";

export interface NodeRangeOptions extends RangeOptions, ReadOptions {
  /** Continues an earlier range with the same bounds and direction. Null is the same as none. */
  readonly cursor?: string | null | undefined;
}

/** What a range with these options yields. */
export type NodeEntry<Options = unknown, Name = Buffer, Value = Buffer> = EntryWith<
  "values" extends keyof Options ? Options["values"] : true,
  Name,
  Value
>;

/** @inline */
type EntryWith<Values, Name, Value> = Values extends false
  ? { readonly key: Name; readonly value: undefined }
  : { readonly key: Name } & Versioned<Value>;

/** The entries of a range. It holds nothing in any node, so it need not be finished or closed. */
export interface NodeRange<Entry = NodeEntry> extends AsyncIterableIterator<Entry> {
  /** Lets any node continue behind the last entry that was yielded. It fits into a URL. Null: no key is left. */
  readonly cursor: string | null;
  /**
   * All remaining entries. If it rejects, the cursor is the same as before, and this range keeps rejecting.
   *
   * @example
   * ```js
   * const [newest] = await node.range({ prefix: "log:", reverse: true, limit: 1 }).toArray();
   * ```
   */
  toArray(): Promise<Entry[]>;
}

export interface RangeSource {
  /** Aborted when the node is closed, or the transaction has ended. */
  readonly closed: Pick<AbortSignal, "throwIfAborted">;
  /** The first page is asked for before the caller wants an entry. */
  readonly beginsAtOnce?: boolean;
  page(query: PageQuery): Promise<RangePage>;
  /** Null: the key holds no string. Only a long one needs a further read. */
  complete(found: KeyVersion): Promise<Versioned | null> | Versioned | null;
}

/** Without a limit, the first page is small, because many callers want only the first entries. */
const FIRST_PAGE_KEYS = 32;
const NAMES = { ...RANGE_NAMES, cursor: true, signal: true } as const;

/** Makes an entry. It gets no value if none is wanted. */
type Show<Entry> = (key: Buffer, found: Versioned | undefined) => Entry;
type Step<Entry> = IteratorResult<Entry, undefined>;

/** All keys and bounds are those behind `start`. */
export function rangeOf<Entry>(
  source: RangeSource,
  options: NodeRangeOptions,
  show: Show<Entry>,
  start: Key = userKey(""),
): NodeRange<Entry> {
  const { span, limit, values } = queryOf("range", options, NAMES);
  const high = span.high === null ? spanOfPrefix(start).high : start + span.high;
  const rest = spanFrom({ low: start + span.low, high, reverse: span.reverse }, options.cursor);
  const signal = signalOf(options.signal);
  return new PagedRange(
    signal === undefined ? source : withSignal(source, signal),
    show,
    unlessEmpty(rest),
    limit,
    values,
  );
}

function withSignal(source: RangeSource, signal: AbortSignal): RangeSource {
  const checkOpen = (): void => {
    source.closed.throwIfAborted();
    throwIfAborted(signal);
  };
  return {
    ...source,
    closed: { throwIfAborted: checkOpen },
    page: (query) => unlessAborted(signal, () => source.page(query)),
    complete: (found) => {
      const value = source.complete(found);
      return value instanceof Promise ? unlessAborted(signal, () => value) : value;
    },
  };
}

/** It behaves like an async generator, but an entry of a page that has arrived costs only one promise. */
class PagedRange<Entry> implements NodeRange<Entry> {
  readonly #source: RangeSource;
  readonly #show: Show<Entry>;
  readonly #withValues: boolean;
  /** It begins with `#page`, or else with the next page. */
  #span: NameSpan | null;
  #page: RangePage | null = null;
  #firstPage: Promise<RangePage> | null = null;
  /** The number of entries of `#page` that the caller has passed. */
  #passed = 0;
  #left: number;
  #pageKeys: number;
  /** The end of the last call that waits. Later ones wait for it. */
  #lastCall: Promise<void> | null = null;
  #failure: { readonly error: unknown } | null = null;

  constructor(source: RangeSource, show: Show<Entry>, span: NameSpan | null, limit: number, withValues: boolean) {
    this.#source = source;
    this.#show = show;
    this.#withValues = withValues;
    this.#span = span;
    this.#left = limit;
    this.#pageKeys = limit <= MOST_NAMES ? limit : FIRST_PAGE_KEYS;
    if (source.beginsAtOnce === true && span !== null && limit > 0) this.#firstPage = this.#askForPage(span);
    this.#firstPage?.catch(() => undefined); // the first step reports it
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  get cursor(): string | null {
    const rest = this.#rest();
    return rest === null ? null : cursorOf(rest);
  }

  next(): Promise<Step<Entry>> {
    if (this.#lastCall !== null) return this.#inTurn(() => this.#step());
    try {
      const step = this.#step();
      return step instanceof Promise ? this.#track(step) : Promise.resolve(step);
    } catch (error) {
      return this.#inTurn(() => {
        throw error;
      });
    }
  }

  return(): Promise<Step<Entry>> {
    return this.#inTurn(() => {
      this.#left = 0;
      return { done: true, value: undefined };
    });
  }

  toArray(): Promise<Entry[]> {
    return this.#inTurn(async () => {
      const [before, all]: [NameSpan | null, Entry[]] = [this.#rest(), []];
      try {
        for (;;) {
          const begun = this.#step();
          const step = begun instanceof Promise ? await begun : begun;
          if (step.done === true) return all;
          all.push(step.value);
        }
      } catch (error) {
        this.#continueAt(before);
        throw error;
      }
    });
  }

  #inTurn<Result>(call: () => Result | Promise<Result>): Promise<Result> {
    return this.#track(this.#lastCall?.then(call) ?? new Promise<Result>((resolve) => resolve(call())));
  }

  /** Later calls wait for this one, and share its failure. */
  #track<Result>(call: Promise<Result>): Promise<Result> {
    const end = (): void => {
      if (this.#lastCall === ended) this.#lastCall = null;
    };
    const ended = call.then(end, (error: unknown) => {
      this.#failure ??= { error };
      end();
    });
    this.#lastCall = ended;
    return call.then(); // a rejection that the caller ignores must still count as unhandled
  }

  #step(): Step<Entry> | Promise<Step<Entry>> {
    if (this.#failure !== null) throw this.#failure.error;
    while (this.#left > 0 && this.#span !== null) {
      if (this.#page === null) return this.#stepOnNextPage(this.#span);
      const entry = this.#page.entries[this.#passed];
      if (entry === undefined) {
        // Keys that yield nothing, such as structures, are passed in ever larger steps.
        this.#pageKeys = Math.min(MOST_NAMES, 4 * this.#pageKeys, this.#passed === 0 ? Infinity : this.#left);
        this.#continueAt(this.#page.rest);
        continue;
      }
      this.#source.closed.throwIfAborted();
      const found = this.#withValues ? this.#source.complete(entry) : undefined;
      if (found instanceof Promise) return this.#stepOnLongValue(entry, found);
      const step = this.#pass(entry, found);
      if (step !== null) return step;
    }
    return { done: true, value: undefined };
  }

  #askForPage(span: NameSpan): Promise<RangePage> {
    const wants = this.#withValues ? "values" : "names";
    return this.#source.page({ span, limit: this.#pageKeys, needed: this.#left, wants });
  }

  async #stepOnNextPage(span: NameSpan): Promise<Step<Entry>> {
    this.#page = await (this.#firstPage ?? this.#askForPage(span));
    this.#firstPage = null;
    return this.#step();
  }

  async #stepOnLongValue(entry: KeyVersion, found: Promise<Versioned | null>): Promise<Step<Entry>> {
    return this.#pass(entry, await found) ?? this.#step();
  }

  /** Null: the key yields nothing. */
  #pass({ key }: KeyVersion, found: Versioned | null | undefined): Step<Entry> | null {
    this.#passed++;
    if (found === null) return null;
    this.#left--;
    return { done: false, value: this.#show(nameOf(key), found) };
  }

  #continueAt(span: NameSpan | null): void {
    this.#span = span;
    this.#page = null;
    this.#passed = 0;
  }

  /** What the caller has not got yet. */
  #rest(): NameSpan | null {
    const [span, page] = [this.#span, this.#page];
    const last = page?.entries[this.#passed - 1];
    if (span === null || page === null || last === undefined) return span;
    if (this.#passed === page.entries.length && page.rest === null) return null;
    return unlessEmpty(restOf(span, span.reverse ? last.key : `${last.key}\0`));
  }
}

/** An entry of a node or a client. */
export function entryOf(key: Buffer, found: Versioned | undefined): NodeEntry | NodeEntry<{ values: false }> {
  if (found === undefined) return { key, value: undefined };
  return { key, value: found.value, version: found.version, expiresAtMs: found.expiresAtMs };
}

function unlessEmpty(span: NameSpan): NameSpan | null {
  return span.low < span.high ? span : null;
}
