/** The lists of keys that one attempt has loaded. A run misses a list as it misses a page (L6). */
import type { Key } from "../../base/key.ts";
import type { Task } from "../../base/task.ts";
import { LimitError } from "../../values/errors.ts";
import type { KeyFilter, RankedPage } from "../../values/key-lists.ts";
import type { RefuseCode } from "../../values/operation.ts";

/** Of all names that an attempt lists. */
const MAX_LIST_BYTES = 64 << 20;
/** Memory of a listed key besides its name. */
const KEY_BYTES = 32;

/** ERR: the request is past a limit. */
export interface ListProblem {
  readonly code: RefuseCode | "ERR";
  readonly message: string;
}

/** The keys of the whole cluster. */
export interface Lister {
  /** Visits the pages from a rank on, until `visit` returns false. */
  walk(filter: KeyFilter, from: number, visit: (page: RankedPage) => boolean): Task<ListProblem | null>;
  count(filter: KeyFilter): Task<number | ListProblem>;
  /** True if the databases have a key besides the known ones. */
  hasOthers(databases: readonly number[], known: ReadonlySet<Key>): Task<boolean | ListProblem>;
  /** Lets the writes of other clients wait. */
  hold(databases: readonly number[]): Task<WriteHold>;
  /** The same for a short time. The result ends it. Null: there was no turn for it. */
  pause(databases: readonly number[]): Task<(() => void) | null>;
  /** Null during an upgrade. */
  watch(): ListsWatch | null;
  unwatch(watch: ListsWatch): void;
  /** The keys that the members have noted under this name since the last call. Null: that is not known. */
  takeNotes(notedFor: string): Task<readonly Key[] | null>;
}

/** Covers the lists whose filters have its name as `notedFor` (L11). */
export interface ListsWatch {
  readonly name: string;
  /** True if the lists were right when this call began, except perhaps for these keys. */
  isUnchanged(except: ReadonlySet<Key>): Task<boolean | ListProblem>;
}

export interface WriteHold {
  /** The result of `look`, or null if an entry of the databases may have been chosen meanwhile. */
  whileUnchanged<T>(look: Task<T>): Task<T | null>;
  release(): void;
}

export interface MissedList {
  /** The same for equal filters. */
  readonly id: string;
  readonly filter: KeyFilter;
  /** Null: the run needs only the number of keys. */
  readonly span: { readonly from: number; readonly pages: number } | null;
}

/** All matching keys from one rank up to another. */
export interface Segment extends RankedPage {
  readonly from: number;
}

/** Plain data, by the ids of the filters. */
export interface LoadedLists {
  /** The newest is the first. */
  readonly segments: ReadonlyMap<string, readonly Segment[]>;
  readonly counts: ReadonlyMap<string, number>;
}

export class ListLoads implements LoadedLists {
  readonly segments = new Map<string, readonly Segment[]>();
  readonly counts = new Map<string, number>();
  #bytes = 0;

  *load(lister: Lister | null, missed: readonly MissedList[], notedFor?: string): Task<ListFailure | null> {
    if (lister === null) return { status: "not-applied", code: "LOADING", message: "this node lists no keys yet" };
    for (const one of missed) {
      const problem = yield* this.#loadOne(
        lister,
        one.filter.isForFlush === true ? one : { ...one, filter: { ...one.filter, notedFor } },
      );
      if (problem === null) continue;
      const { code, message } = problem;
      return code === "ERR"
        ? { status: "thrown", error: new LimitError(message) }
        : { status: "not-applied", code, message };
    }
    return null;
  }

  *#loadOne(lister: Lister, { id, filter, span }: MissedList): Task<ListProblem | null> {
    if (span === null) {
      const count = yield* lister.count(filter);
      if (typeof count !== "number") return count;
      this.counts.set(id, count);
      return null;
    }
    const segment = { from: span.from, keys: [] as Key[], ranks: [] as number[], next: span.from };
    let pages = 0;
    const problem = yield* lister.walk(filter, span.from, ({ keys, ranks, next }) => {
      segment.keys.push(...keys);
      segment.ranks.push(...ranks);
      segment.next = next;
      this.#bytes += keys.reduce((bytes, key) => bytes + key.length + KEY_BYTES, id.length);
      return ++pages < span.pages && this.#bytes <= MAX_LIST_BYTES;
    });
    this.segments.set(id, [segment, ...(this.segments.get(id) ?? [])]);
    const message = `a transaction or script may list at most ${MAX_LIST_BYTES >> 20} MiB of keys; use SCAN outside of it`;
    return this.#bytes > MAX_LIST_BYTES ? { code: "ERR", message } : problem;
  }
}

type ListFailure =
  | { readonly status: "thrown"; readonly error: LimitError }
  | { readonly status: "not-applied"; readonly code: RefuseCode; readonly message: string };
