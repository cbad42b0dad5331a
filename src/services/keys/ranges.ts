/** Pages of keys in the order of names, with their versions or values (L7). No node keeps anything between two pages. */
import { clientBytes, databaseOf, type Key, rawKey } from "../../base/key.ts";
import { type Task, waitFor } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { Commits, Loaded } from "../../executor/transactions/commits.ts";
import { DOUBTFUL, type MemberRange, type NameSpan, restOf } from "../../replica/group-names.ts";
import { endOfPrefix } from "../../storage/native/ordered-pages.ts";
import type { Content } from "../../values/content.ts";
import { hasType } from "../../values/key-lists.ts";
import type { ClusterKeys } from "./cluster-keys.ts";

/** No further values are read for a page that has so many bytes. */
export const PAGE_BYTES = 4 << 20;

export interface RangeHost {
  readonly clusterKeys: ClusterKeys;
  readonly commits: Pick<Commits, "load">;
}

export interface PageQuery {
  readonly span: NameSpan;
  readonly limit: number;
  /** The caller wants only so many entries, and has raised the limit to get past dead keys. */
  readonly needed?: number;
  /** "names" lists keys of all types, and the others only strings. */
  readonly wants: "names" | "versions" | "values";
}

export interface KeyVersion {
  readonly key: Key;
  readonly version: number;
  readonly content: Content | null;
  /** Without a content: the key expires in the second that begins then. 0: never, or unknown. */
  readonly expiryMs?: number;
}

export interface RangePage {
  /** They can be fewer than the limit, or none, although there is a rest. Only what the query wants is certain. */
  readonly entries: readonly KeyVersion[];
  readonly rest: NameSpan | null;
}

export function spanOfPrefix(prefix: Key): NameSpan {
  return { low: prefix, high: endOfPrefix(prefix) ?? "", reverse: false }; // the byte of a database is not the highest
}

/** The span must not be empty. */
export function* readRange({ clusterKeys, commits }: RangeHost, query: PageQuery): Task<RangePage | ListProblem> {
  const { span, wants } = query;
  const filter = { database: databaseOf(rawKey(span.low)), type: wants === "names" ? undefined : "string" };
  const listed = yield* clusterKeys.namesIn(span, filter, query.limit);
  if ("code" in listed) return listed;
  const doubtful = listed.keys.filter((_, at) => listed.versions[at] === DOUBTFUL);
  const names =
    doubtful.length === 0 ? listed : without(listed, yield* clusterKeys.deadAmong(doubtful, filter, "skip"));
  const reach = reachOf(names, Math.min(query.limit, query.needed ?? Infinity));
  const leastKnown = { names: 0, versions: 1, values: Infinity }[wants];
  const versionAt = (at: number): number => names.versions[at] ?? DOUBTFUL;
  const unread = names.keys.filter((_, at) => at < reach && versionAt(at) < leastKnown);
  const [entries, loaded]: [KeyVersion[], Loaded[]] = [[], []];
  const endBefore = (key: Key): RangePage => ({ entries, rest: restOf(span, span.reverse ? `${key}\0` : key) });
  let [taken, bytes] = [0, 0];
  for (let at = 0; at < names.keys.length; at++) {
    const key = names.keys[at] as Key;
    const needsRead = key === unread[taken];
    if (at === reach || entries.length === query.limit) return endBefore(key);
    if (needsRead && taken === loaded.length && bytes >= PAGE_BYTES) return endBefore(key);
    if (needsRead && taken === loaded.length)
      loaded.push(...(yield* waitFor<readonly Loaded[]>((done) => commits.load(unread.slice(taken), "strong", done))));
    const state = needsRead ? loaded[taken++] : undefined;
    if (state?.status === "ok") {
      const { stamp, content } = state;
      bytes += content?.value.length ?? 0;
      if (hasType(filter, content?.kind ?? null)) entries.push({ key, version: stamp, content });
    } else if (state === undefined || (state.code === "CORRUPT" && wants !== "values"))
      entries.push({
        key,
        version: Math.max(0, versionAt(at)),
        content: null,
        expiryMs: (names.expiries?.[at] ?? 0) * 1000,
      });
    else if (state.code === "CORRUPT" && entries.length > 0) return endBefore(key);
    else return problemAt(key, state);
  }
  return { entries, rest: names.rest === null ? null : restOf(span, names.rest) };
}

/** The number of first keys that surely hold `needed` entries. Doubtful keys do not count, so expired ones are read together. */
function reachOf({ versions }: MemberRange, needed: number): number {
  let sure = 0;
  for (let at = 0; at < versions.length; at++) if (versions[at] !== DOUBTFUL && ++sure >= needed) return at + 1;
  return Infinity;
}

function without(range: MemberRange, dead: ReadonlySet<Key>): MemberRange {
  if (dead.size === 0) return range;
  const { keys, versions, expiries, rest } = range;
  const kept = keys.map((key) => !dead.has(key));
  const isKept = (_: unknown, at: number): boolean => kept[at] === true;
  return { keys: keys.filter(isKept), versions: versions.filter(isKept), expiries: expiries?.filter(isKept), rest };
}

/** The state of a key that was not read, because the records of the members prove its absence. */
export const PROVEN_ABSENT: Loaded = { status: "ok", isStrong: true, content: null, stamp: 0, position: 0 };

/** Strong reads of the first keys, at least one. Those that have expired together need no tombstones (L10). */
export function* readExpiring({ clusterKeys, commits }: RangeHost, keys: readonly Key[]): Task<readonly Loaded[]> {
  const dead = yield* clusterKeys.deadAmong(keys, { database: databaseOf(keys[0] ?? rawKey("")) }, "skip");
  const unread = keys.filter((key) => !dead.has(key));
  const loaded =
    unread.length === 0 ? [] : yield* waitFor<readonly Loaded[]>((done) => commits.load(unread, "strong", done));
  const states: Loaded[] = [];
  let taken = 0;
  for (const key of keys) {
    const state = dead.has(key) ? PROVEN_ABSENT : loaded[taken++];
    if (state === undefined) break;
    states.push(state);
  }
  return states;
}

export function problemAt(key: Key, { code, message }: ListProblem): ListProblem {
  return { code, message: `the key ${JSON.stringify(clientBytes(key).slice(0, 100))} cannot be read: ${message}` };
}
