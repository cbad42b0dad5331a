/**
 * The lists of keys in one run: what the attempt has loaded, corrected by the keys that the run knows. A key that corrects
 * a list counts as used, so the commit checks it. A list that was not loaded is empty, and the run is void (L6).
 */
import type { Key } from "../../base/key.ts";
import type { KeyState, Kind } from "../../values/content.ts";
import {
  hasType,
  type KeyFilter,
  type KeyLists,
  type KeyPage,
  NameFilter,
  partOfPage,
  RANKS,
} from "../../values/key-lists.ts";
import type { Draft } from "../draft.ts";
import type { LoadedLists, MissedList, Segment } from "./list-loads.ts";

/** Further lists that a run misses are left to the next run. */
const MAX_MISSED = 256;
/** A page of the lister has at least this many keys. */
const PAGE_KEYS = 1000;
/** A script that continues a SCAN gets this many times more keys with each run. */
const GROWTH = 4;

export interface ListedRun {
  readonly loaded: LoadedLists | undefined;
  readonly states: ReadonlyMap<Key, KeyState>;
  readonly drafts: ReadonlyMap<Key, Draft>;
  /** Makes the key a part of the call. */
  use(key: Key): Kind | null;
  onMiss(): void;
}

export class RunLists implements KeyLists {
  readonly missed = new Map<string, MissedList>();
  /** The databases that the run has listed in order to flush them. */
  readonly flushed = new Set<number>();
  readonly #run: ListedRun;
  readonly #used = new Set<Segment>();

  constructor(run: ListedRun) {
    this.#run = run;
  }

  page(filter: KeyFilter, from: number, count: number): KeyPage {
    const id = idOf(filter);
    const segments = this.#run.loaded?.segments.get(id) ?? [];
    const segment = segments.find((one) => one.from <= from && (count === Infinity ? RANKS : from + 1) <= one.next);
    if (segment === undefined) {
      const continued = segments.some(({ next }) => next === from) ? segments.length : 0;
      this.#miss({ id, filter, span: { from, pages: Math.ceil(count / PAGE_KEYS) * GROWTH ** continued } });
      return { keys: [], next: RANKS };
    }
    this.#used.add(segment);
    if (filter.isForFlush === true) this.flushed.add(filter.database);
    const { keys, next } = partOfPage(segment, indexOfRank(segment.ranks, from), count);
    const left = keys.filter((key) => this.#fits(key, filter) !== false || hasType(filter, this.#run.use(key)));
    return { keys: from === 0 ? left.concat(this.#unlisted(filter, segment)) : left, next };
  }

  /** The number was loaded after all states, so it counts each changed key as its base shows it. */
  count(filter: KeyFilter): number {
    const [id, names] = [idOf(filter), new NameFilter(filter)];
    let count = this.#run.loaded?.counts.get(id);
    if (count === undefined) {
      this.#miss({ id, filter, span: null });
      return 0;
    }
    for (const { key, base, revision } of this.#run.drafts.values()) {
      if (revision === 0 || !names.matches(key)) continue;
      count += Number(this.#run.use(key) !== null) - Number((base?.content ?? null) !== null);
    }
    return Math.max(0, count);
  }

  /**
   * The listed keys behind a missed one. A script that fails at each key that it takes for absent would otherwise run
   * once for each. They are at most as many as are loaded, so a script that needs few keys gets few.
   */
  readAhead(missedKeys: readonly Key[]): ReadonlySet<Key> {
    const { states, drafts } = this.#run;
    const [missed, ahead] = [new Set(missedKeys), new Set<Key>()];
    for (const { keys } of this.#used) {
      const first = keys.findIndex((key) => missed.has(key));
      for (const key of first < 0 ? [] : keys.slice(first).concat(keys.slice(0, first))) {
        if (ahead.size + missed.size > states.size) return ahead;
        if (!states.has(key) && !drafts.has(key)) ahead.add(key);
      }
    }
    return ahead;
  }

  /** Undefined: the run does not know the key. */
  #fits(key: Key, filter: KeyFilter): boolean | undefined {
    const known = this.#run.drafts.get(key) ?? this.#run.states.get(key)?.content;
    return known === undefined ? undefined : hasType(filter, known?.kind ?? null);
  }

  /** The run does not know the ranks of these keys, so they go on the first page. */
  #unlisted(filter: KeyFilter, segment: Segment): Key[] {
    const { states, drafts } = this.#run;
    const names = new NameFilter(filter);
    const known = new Set([...states.keys(), ...drafts.keys()].filter((key) => names.matches(key)));
    if (known.size > 0) for (const key of segment.keys) known.delete(key);
    const mayFollow = (key: Key): boolean =>
      segment.next < RANKS && hasType(filter, states.get(key)?.content?.kind ?? null);
    return [...known].filter(
      (key) => this.#fits(key, filter) === true && !mayFollow(key) && this.#run.use(key) !== null,
    );
  }

  #miss(list: MissedList): void {
    if (this.missed.size < MAX_MISSED) this.missed.set(`${list.span?.from ?? ""} ${list.id}`, list);
    this.#run.onMiss();
  }
}

function idOf({ database, pattern = "*", type, visible, isForFlush }: KeyFilter): string {
  return JSON.stringify([database, pattern, type, visible, isForFlush]);
}

/** Of the first key that has at least this rank. */
function indexOfRank(ranks: readonly number[], rank: number): number {
  let [low, high] = [0, ranks.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranks[middle] ?? RANKS) < rank) low = middle + 1;
    else high = middle;
  }
  return low;
}
