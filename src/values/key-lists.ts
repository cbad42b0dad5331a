/** What a list of keys asks for and returns, alike for a client, a transaction and a script. */
import { globMatches, type GlobWork } from "../base/glob.ts";
import { clientBytes, databaseKey, type Key } from "../base/key.ts";
import { LimitError } from "./errors.ts";
import { type Kind, shownKind } from "./content.ts";

/** Keys are listed by their ranks, which are hashes below this number. A key has the same rank at every node (L1). */
export const RANKS = 2 ** 28;
/** Enough for the longest key, with each byte escaped. */
export const MAX_PATTERN_BYTES = 64 << 10;
/** Characters of a pattern that are compared for one name. */
export const MAX_MATCH_STEPS = 1 << 22;

export interface KeyFilter {
  readonly database: number;
  /** Default: all names. */
  readonly pattern?: string | undefined;
  /** As TYPE names it. Default: any. */
  readonly type?: string | undefined;
  /** A name must also match one of these patterns. Default: it need not. */
  readonly visible?: readonly string[] | undefined;
  /** The call commits only if the database has no further key (E9). */
  readonly isForFlush?: boolean;
  /** The members that answer note changes of matching keys under this name (L11). */
  readonly notedFor?: string | undefined;
}

export interface KeyPage {
  readonly keys: readonly Key[];
  /** The rank at which the next page begins; RANKS after the last page. */
  readonly next: number;
}

export interface RankedPage extends KeyPage {
  /** One for each key, rising. */
  readonly ranks: readonly number[];
}

/** The keys of the cluster as a call sees them, with its own changes (L6). */
export interface KeyLists {
  /** About `count` keys from a rank on. With Infinity, all of them. */
  page(filter: KeyFilter, from: number, count: number): KeyPage;
  count(filter: KeyFilter): number;
}

/** Throws a LimitError when `work` is used up. */
export function matchesWithin(pattern: string, name: string, work: GlobWork): boolean {
  const isMatch = globMatches(pattern, name, work);
  if (work.steps >= 0) return isMatch;
  throw new LimitError(`the pattern needs too many comparisons (the limit is ${MAX_MATCH_STEPS}); use a shorter one`);
}

/** `kind` is null for an absent key. */
export function hasType({ type }: KeyFilter, kind: Kind | null): boolean {
  return kind !== null && (type === undefined || type === shownKind(kind));
}

/** Applies a filter, except for its type. */
export class NameFilter {
  /** Each matching key begins with exactly one of these. */
  readonly prefixes: readonly string[];
  /** The work for all names so far. */
  steps = 0;
  readonly #filter: KeyFilter;

  constructor(filter: KeyFilter) {
    const { database, pattern = "", visible = ["*"] } = filter;
    const own = fixedStart(pattern);
    const starts = visible
      .map(fixedStart)
      .flatMap((one) => (one.startsWith(own) ? one : own.startsWith(one) ? own : []));
    const shortest: string[] = [];
    for (const start of starts.sort())
      if (shortest.length === 0 || !start.startsWith(shortest.at(-1) ?? "")) shortest.push(start);
    this.prefixes = shortest.map((start) => databaseKey(database, start));
    this.#filter = filter;
  }

  mayMatch(key: Key): boolean {
    for (const prefix of this.prefixes) if (key.startsWith(prefix)) return true;
    return false;
  }

  /** Throws a LimitError if that takes too long. */
  matches(key: Key): boolean {
    if (!this.mayMatch(key)) return false;
    const { pattern = "*", visible } = this.#filter;
    const [name, work] = [clientBytes(key), { steps: MAX_MATCH_STEPS }];
    const isVisible = visible?.some((one) => matchesWithin(one, name, work)) ?? true;
    const isMatch = isVisible && matchesWithin(pattern, name, work);
    this.steps += MAX_MATCH_STEPS - work.steps;
    return isMatch;
  }
}

function fixedStart(pattern: string): string {
  let fixed = "";
  for (let at = 0; at < pattern.length && !"*?[".includes(pattern.charAt(at)); at++) {
    if (pattern[at] === "\\" && at + 1 < pattern.length) at++;
    fixed += pattern.charAt(at);
  }
  return fixed;
}

/** The pattern for exactly the names that begin with `prefix`. */
export function patternOfPrefix(prefix: string): string {
  return `${prefix.replace(/[*?[\\]/g, "\\$&")}*`;
}

/** `count` keys from the index `begin` on, and the others of the last one's rank: no cursor could separate them. */
export function partOfPage({ keys, ranks, next }: RankedPage, begin: number, count: number): RankedPage {
  let end = Math.min(keys.length, begin + count);
  while (end < keys.length && ranks[end] === ranks[end - 1]) end++;
  return { keys: keys.slice(begin, end), ranks: ranks.slice(begin, end), next: ranks[end] ?? next };
}

/** The low bits tell a cursor of plogdb from other numbers. */
const [CURSOR_UNIT, CURSOR_MARK] = [2 ** 20, 0x7ff];

/** Below 2^48, so that a client may keep it in a double. */
export function cursorOfRank(rank: number): string {
  return String(rank === RANKS ? 0 : rank * CURSOR_UNIT + CURSOR_MARK);
}

/** Any other number begins the list again, which repeats keys but misses none. */
export function rankOfCursor(cursor: bigint): number {
  const rank = (Number(cursor) - CURSOR_MARK) / CURSOR_UNIT;
  return Number.isInteger(rank) && rank < RANKS ? rank : 0;
}
