/** Lists the spans that a transaction has read once more, at members that note all further changes within them (L12). */
import { databaseOf, type Key, rawKey } from "../../base/key.ts";
import type { Clock } from "../../base/clock.ts";
import { runTask, type Task, waitForAll } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import { DOUBTFUL, type NameSpan, restOf } from "../../replica/group-names.ts";
import type { ClusterKeys } from "./cluster-keys.ts";
import { MOST_NAMES } from "./questions.ts";

const SPANS_AT_ONCE = 32;
/** For doubtful keys, and so that the answer reaches the end of an unchanged span. */
const SPARE_NAMES = 16;

/** A span, and the keys that a transaction has found there. */
export interface ReadSpan {
  readonly span: NameSpan;
  readonly onlyStrings: boolean;
  readonly found: ReadonlySet<Key>;
}

export interface SpanList {
  /** By their names, the keys that surely exist, with the earliest time at which each can expire. */
  readonly sure: Map<Key, number>;
  readonly doubtful: Key[];
}

export interface NotedLists {
  /** The caller ends the notes with `ClusterKeys.unwatch`. */
  readonly notedFor: string;
  /** One for each span. A list ends at the first page with a key that surely exists, and was not found before. */
  readonly lists: readonly SpanList[];
}

export function* listNoted(
  { clusterKeys, clock }: { readonly clusterKeys: ClusterKeys; readonly clock: Clock },
  reads: readonly ReadSpan[],
): Task<NotedLists | ListProblem> {
  const watch = clusterKeys.watch();
  const lists: SpanList[] = [];
  for (let from = 0; from < reads.length; from += SPANS_AT_ONCE) {
    const tasks = reads.slice(from, from + SPANS_AT_ONCE).map((read) => listSpan(clusterKeys, read, watch.name));
    const some = yield* waitForAll<SpanList | ListProblem>(tasks.map((task) => (done) => runTask(clock, task, done)));
    for (const list of some) {
      if ("code" in list) {
        clusterKeys.unwatch(watch);
        return list;
      }
      lists.push(list);
    }
  }
  return { notedFor: watch.name, lists };
}

function* listSpan(
  clusterKeys: ClusterKeys,
  { span, onlyStrings, found }: ReadSpan,
  notedFor: string,
): Task<SpanList | ListProblem> {
  const filter = { database: databaseOf(rawKey(span.low)), type: onlyStrings ? "string" : undefined, notedFor };
  const list: SpanList = { sure: new Map(), doubtful: [] };
  let hasPhantom = false;
  for (let rest = span, count = found.size + SPARE_NAMES; ; count = MOST_NAMES) {
    const page = yield* clusterKeys.namesIn(rest, filter, Math.min(count, MOST_NAMES));
    if ("code" in page) return page;
    for (const [at, key] of page.keys.entries()) {
      if (page.versions[at] === DOUBTFUL) list.doubtful.push(key);
      else {
        const second = page.expiries?.[at] ?? 0;
        list.sure.set(key, second === 0 ? Infinity : second * 1000);
        hasPhantom ||= !found.has(key);
      }
    }
    if (page.rest === null || hasPhantom) return list;
    rest = restOf(span, page.rest);
  }
}
