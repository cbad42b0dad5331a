/**
 * The ranges of one run of a transaction. It lays the run's own writes over the pages of the cluster, and remembers which keys
 * each range has found in the part that it has read. range-check.ts confirms that before the commit (L12).
 */
import { type Key, rawKey } from "../../../base/key.ts";
import { type NameSpan, restOf } from "../../../replica/group-names.ts";
import type { ReadSpan } from "../../../services/keys/noted-spans.ts";
import {
  type KeyVersion,
  PAGE_BYTES,
  type PageQuery,
  type RangePage,
  readRange,
} from "../../../services/keys/ranges.ts";
import { entriesIn, sortedKeys } from "../../../storage/sorted-keys.ts";
import { type Content, type KeyState, shownKind } from "../../../values/content.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import type { Patience } from "../../calls/patience.ts";
import { countLoaded, failRun, type KeyDraft, type RunState } from "../transactions/key-draft.ts";
import type { RangeLists } from "./range-lists.ts";

/** What a run holds for a found key, besides its name. */
const KEY_BYTES = 32;

export interface RangedRun extends RunState {
  readonly listings: RangeLists;
  readonly patience: Patience;
  readonly drafts: ReadonlyMap<Key, KeyDraft>;
  /** Makes the key one of the run. A new draft begins with `base`, if that is given. */
  draftOf(key: Key, base?: KeyState): KeyDraft;
  /** Throws a PlogError if the function has ended. */
  checkOpen(): void;
}

/** Null: the key is absent. Without a content, it holds no string, or no range wants its value. */
type Shown = { readonly content: Content | null } | null;

/** A key as the ranges up to the one of this rank see it. */
interface Earlier {
  readonly rank: number;
  readonly shown: Promise<Shown>;
}

interface Range {
  /** Counts the ranges of the run, from 1. */
  readonly rank: number;
  /** The number of the last write that it sees. */
  readonly writes: number;
  readonly bounds: NameSpan;
  /** It has yielded nothing so far. */
  isEmpty: boolean;
  readonly onlyStrings: boolean;
  readonly found: Set<Key>;
  /** Null before its first page. */
  read: NameSpan | null;
}

export function isIn({ low, high }: NameSpan, key: Key): boolean {
  return low <= key && key < high;
}

/** Whether a range would find a key in this state. */
export function isFound({ content }: KeyState, onlyStrings: boolean): boolean {
  return content !== null && (!onlyStrings || shownKind(content.kind) === "string");
}

export class RunRanges {
  readonly #run: RangedRun;
  /** By the numbers that the caller has given them. */
  readonly #ranges = new Map<number, Range>();
  /** Those that may ask for further pages. */
  readonly #open = new Set<Range>();
  /** The keys for which the run has called a write. */
  readonly #written = sortedKeys<Earlier[]>();
  /** Those of them that no range has found absent since their last write, each with the number of that write. */
  readonly #maybePresent = sortedKeys<number>();
  #writes = 0;
  /** By `startOf`: a span in which a range has found nothing but deletions of the run. Later ranges from there skip it. */
  readonly #emptied = new Map<string, NameSpan>();
  /** Around the bounds of all ranges. */
  #hull: NameSpan | null = null;
  #wantsValues = false;

  constructor(run: RangedRun) {
    this.#run = run;
    for (const { key, mayChange } of run.drafts.values()) {
      if (!mayChange) continue;
      this.#written.set(key, []);
      this.#maybePresent.set(key, 0);
    }
  }

  /** True if the range of this number has begun. */
  has(number: number): boolean {
    return this.#ranges.has(number);
  }

  reads(): ReadSpan[] {
    return [...this.#ranges.values()].flatMap(({ read, onlyStrings, found }) =>
      read !== null && read.low < read.high ? { span: read, onlyStrings, found } : [],
    );
  }

  /** The names for the turns of the ranges into which the run writes. Such transactions conflict with each other. */
  turns(): Key[] {
    const writesInto = ({ bounds }: Range): boolean => entriesIn(this.#written, bounds).next().done !== true;
    const nameOf = ({ bounds: { low, high } }: Range): Key => rawKey(`\xff${JSON.stringify([low, high])}`);
    return [...new Set(this.#ranges.values().filter(writesInto).map(nameOf))];
  }

  /** A range sees only the writes before its call. Otherwise a loop that writes into its own range might never end. */
  beforeWrite(draft: KeyDraft): void {
    const { key } = draft;
    const history = this.#written.get(key) ?? [];
    this.#written.set(key, history);
    this.#maybePresent.set(key, ++this.#writes);
    const rank = this.#ranges.size;
    if (this.#open.size === 0 || this.#hull === null || !isIn(this.#hull, key) || history.at(-1)?.rank === rank) return;
    const shown = show(draft, this.#wantsValues);
    shown.catch(() => undefined); // the page that needs it reports the error
    history.push({ rank, shown });
  }

  async page(query: PageQuery, number: number): Promise<RangePage> {
    const { limit, needed = Infinity } = query;
    const known = this.#ranges.get(number);
    const range = known ?? this.#begin(query, number);
    const span = known === undefined ? this.#withoutEmptied(range) : query.span;
    if (span.low >= span.high) {
      this.#open.delete(range);
      return { entries: [], rest: null };
    }
    const own = Array.from(Iterator.from(entriesIn(this.#written, span)).take(limit), ([key]) => key);
    const listed = await this.#list({ ...query, span }, range, own.length);
    const lastOwn = own.length === limit ? own.at(-1) : undefined;
    let rest = longerOf(listed.rest, lastOwn === undefined ? null : behind(span, lastOwn));
    const stored = new Map(listed.entries.map((entry) => [entry.key, entry]));
    const keys = [...new Set([...stored.keys(), ...own])].filter((key) => rest === null || !isIn(rest, key)).sort();
    if (span.reverse) keys.reverse();
    const entries: KeyVersion[] = [];
    let bytes = 0;
    for (const key of keys) {
      const begun = this.#entryOf(key, stored.get(key), range);
      const entry = begun instanceof Promise ? await begun : begun;
      if (entry === null) continue;
      entries.push(entry);
      bytes += entry.content?.value.length ?? 0;
      const isFull = (entries.length >= limit || bytes >= PAGE_BYTES) && key !== keys.at(-1);
      if (isFull || entries.length >= needed) {
        rest = behind(span, key);
        break;
      }
    }
    this.#run.checkOpen();
    range.read = hullOf(range.read, before(span, rest));
    if (range.isEmpty) this.#noteEmptied(range, entries[0] === undefined ? rest : from(span, entries[0].key));
    range.isEmpty &&= entries.length === 0;
    if (rest === null || entries.length >= needed) this.#open.delete(range);
    return { entries, rest };
  }

  /** The range that has found that part empty is confirmed too, so this one need not read it. */
  #withoutEmptied(range: Range): NameSpan {
    const { bounds } = range;
    const emptied = this.#emptied.get(startOf(range));
    if (emptied === undefined) return bounds;
    const [rewritten] = entriesIn(this.#maybePresent, emptied);
    if (rewritten !== undefined) return from(bounds, rewritten[0]);
    return restOf(bounds, bounds.reverse ? emptied.low : emptied.high);
  }

  #noteEmptied(range: Range, rest: NameSpan | null): void {
    this.#emptied.set(startOf(range), before(range.bounds, rest));
  }

  #begin({ span, wants }: PageQuery, number: number): Range {
    const onlyStrings = wants !== "names";
    const rank = this.#ranges.size + 1;
    const range = {
      rank,
      writes: this.#writes,
      bounds: span,
      isEmpty: true,
      onlyStrings,
      found: new Set<Key>(),
      read: null,
    };
    this.#ranges.set(number, range);
    this.#open.add(range);
    this.#hull = hullOf(this.#hull, span);
    this.#wantsValues ||= onlyStrings;
    return range;
  }

  /** `own`: the run may have deleted so many of the keys, so the page can need more than it returns. */
  #list({ span, limit, needed = limit }: PageQuery, { onlyStrings }: Range, own: number): Promise<RangePage> {
    const { listings, calls } = this.#run;
    const query = {
      span,
      limit,
      needed: own === 0 ? needed : Math.min(limit, needed + own),
      wants: onlyStrings ? "values" : "names",
    } as const;
    return listings
      .within(calls, [span], (services) => readRange(services, query))
      .catch((error: unknown) => failRun(this.#run, error));
  }

  /** A key whose value the range returns becomes a key of the run. Null: it yields nothing. */
  #entryOf(key: Key, stored: KeyVersion | undefined, range: Range): Promise<KeyVersion | null> | KeyVersion | null {
    const run = this.#run;
    run.checkOpen();
    const { version = 0, content = null } = stored ?? {};
    if (run.drafts.has(key)) return this.#entryOfDraft(run.draftOf(key), range);
    const draft = range.onlyStrings ? run.draftOf(key, { content, stamp: version, position: 0 }) : null;
    if (draft !== null && content?.kind !== "string") return this.#entryOfDraft(draft, range);
    this.#onFound(key, range);
    return { key, version, content: draft === null ? null : content };
  }

  async #entryOfDraft(draft: KeyDraft, range: Range): Promise<KeyVersion | null> {
    const { key } = draft;
    const earlier = this.#written.get(key)?.find(({ rank }) => rank >= range.rank);
    const shown = await (earlier?.shown ?? show(draft, range.onlyStrings));
    if (draft.base !== null && isFound(draft.base, range.onlyStrings)) this.#onFound(key, range);
    if (shown === null && (this.#maybePresent.get(key) ?? Infinity) <= range.writes) this.#maybePresent.delete(key);
    if (shown === null || (range.onlyStrings && shown.content === null)) return null;
    return { key, version: draft.version, content: range.onlyStrings ? shown.content : null };
  }

  #onFound(key: Key, { found }: Range): void {
    countLoaded(this.#run, key.length + KEY_BYTES);
    found.add(key);
  }
}

function show(draft: KeyDraft, withValue: boolean): Promise<Shown> {
  const { key } = draft;
  return draft.step((keyspace: Keyspace): Shown => {
    const kind = keyspace.kindOf(key);
    if (kind !== "string" || !withValue) return kind && { content: null };
    return { content: { kind, value: keyspace.parts(key).read(0, Infinity), expiryMs: keyspace.expiryOf(key) } };
  });
}

/** The same for all ranges that begin at one place, and list the same kind of keys. */
function startOf({ bounds: { low, high, reverse }, onlyStrings }: Range): string {
  return `${reverse} ${onlyStrings} ${reverse ? high : low}`;
}

/** The part of a span from a key on. */
function from(span: NameSpan, key: Key): NameSpan {
  return restOf(span, span.reverse ? `${key}\0` : key);
}

/** The part of a span that follows a key. Null: it is empty. */
function behind(span: NameSpan, key: Key): NameSpan | null {
  const rest = restOf(span, span.reverse ? key : `${key}\0`);
  return rest.low < rest.high ? rest : null;
}

/** The part of a span that comes before its rest. */
function before(span: NameSpan, rest: NameSpan | null): NameSpan {
  if (rest === null) return span;
  return span.reverse ? { ...span, low: rest.high } : { ...span, high: rest.low };
}

/** Of two rests of one span. */
function longerOf(one: NameSpan | null, other: NameSpan | null): NameSpan | null {
  return other === null ? one : hullOf(one, other);
}

function hullOf(one: NameSpan | null, other: NameSpan): NameSpan {
  if (one === null) return other;
  const low = one.low < other.low ? one.low : other.low;
  const high = one.high > other.high ? one.high : other.high;
  return { low, high, reverse: other.reverse };
}
