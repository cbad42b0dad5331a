/** `node.range`: reads a span page by page, and knows where its caller is. */
import { type Key, userKey } from "../../base/key.js";
import { listingOf } from "../../kv/listing.js";
import { queryOf, RANGE_NAMES, type RangeOptions } from "../../kv/range.js";
import { type NameSpan, restOf } from "../../replica/group-names.js";
import { MOST_NAMES } from "../../services/keys/questions.js";
import { type KeyVersion, type PageQuery, type RangePage, spanOfPrefix } from "../../services/keys/ranges.js";
import { cursorOf, spanFrom } from "./cursor.js";
import { nameOf } from "./keys.js";
import type { Versioned } from "./versioned.js";

export interface NodeRangeOptions extends RangeOptions {
  /** Continues an earlier range with the same bounds and direction. Null is the same as none. */
  readonly cursor?: string | null | undefined;
}

/** What a range with these options yields. */
export type NodeEntry<Options = unknown, Name = Uint8Array, Value = Uint8Array> = Options extends {
  readonly values: false;
}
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
  /** Aborted when the node is closed. */
  readonly closed: AbortSignal;
  page(query: PageQuery): Promise<RangePage>;
  /** Null: the key holds no string. Only a long one needs a further read. */
  complete(found: KeyVersion): Promise<Versioned | null> | Versioned | null;
}

/** Without a limit, the first page is small, because many callers want only the first entries. */
const FIRST_PAGE_KEYS = 32;
const NAMES = { ...RANGE_NAMES, cursor: true } as const;

/** `show` makes an entry; it gets no value if none is wanted. All keys and bounds are those behind `start`. */
export function rangeOf<Entry>(
  source: RangeSource,
  options: NodeRangeOptions,
  show: (key: Uint8Array, found: Versioned | undefined) => Entry,
  start: Key = userKey(""),
): NodeRange<Entry> {
  const { span, limit, values } = queryOf("range", options, NAMES);
  const high = span.high === null ? spanOfPrefix(start).high : start + span.high;
  /** What the caller has not got yet. */
  let rest = unlessEmpty(spanFrom({ ...span, low: start + span.low, high }, options.cursor));
  async function* generate(): AsyncGenerator<Entry> {
    for (let [left, size] = [limit, limit <= MOST_NAMES ? limit : FIRST_PAGE_KEYS]; left > 0 && rest !== null; ) {
      const asked: NameSpan = rest;
      const page = await source.page({ span: asked, limit: size, needed: left, wants: values ? "values" : "names" });
      for (const entry of page.entries) {
        if (left === 0) return;
        source.closed.throwIfAborted();
        const completing = values ? source.complete(entry) : undefined;
        const found = completing instanceof Promise ? await completing : completing;
        const behind = asked.reverse ? entry.key : `${entry.key}\0`;
        rest = entry === page.entries.at(-1) && page.rest === null ? null : unlessEmpty(restOf(asked, behind));
        if (found === null) continue;
        left--;
        yield show(nameOf(entry.key), found);
      }
      if (left > 0) rest = page.rest;
      // Keys that yield nothing, such as structures, are passed in ever larger steps.
      size = Math.min(MOST_NAMES, 4 * size, page.entries.length === 0 ? Infinity : left);
    }
  }
  const entries = listingOf(generate());
  const range: NodeRange<Entry> = {
    [Symbol.asyncIterator]: () => range,
    next: () => entries.next(),
    return: () => entries.return(undefined),
    toArray: () => {
      const before = rest;
      return entries.toArray().catch((error: unknown) => {
        rest = before;
        throw error;
      });
    },
    get cursor() {
      return rest === null ? null : cursorOf(rest);
    },
  };
  return range;
}

function unlessEmpty(span: NameSpan): NameSpan | null {
  return span.low < span.high ? span : null;
}
