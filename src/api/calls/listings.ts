/** The caller's side of listings, ranges and watches: it asks for their pages, and tells its watches what they have shown. */
import type { RefuseCode } from "../../values/operation.ts";
import { isDeepStrictEqual } from "node:util";
import { getHeapStatistics } from "node:v8";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { type Key, rawKey, userKey } from "../../base/key.ts";
import { PlogError, PROBLEM_CODES } from "../../base/plog-error.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { Loaded } from "../../executor/transactions/commits.ts";
import type { NameSpan } from "../../replica/group-names.ts";
import type { PrefixWatchHost } from "../../services/keys/prefix-watch.ts";
import { type KeyVersion, type PageQuery, type RangePage, spanOfPrefix } from "../../services/keys/ranges.ts";
import { shownName } from "../errors.ts";
import type { Pages } from "./keys.ts";
import { PrefixWatches } from "./prefix-watches.ts";
import type { RangeSource } from "./range.ts";
import { type Versioned, versionedOf } from "./versioned.ts";
import type { WatchHost } from "./watch.ts";
import type { Backend } from "./backend.ts";
import { tracedCall } from "./caller.ts";
import { SharedWaits } from "./shared-waits.ts";

/** For how long a new watch can hold listings back. */
const WATCH_WAIT_MS = 1000;
/** After a gap, all watches list their keys. Further ones wait. */
const MOST_WATCH_LISTINGS = 256;
/** For all watches of the thread. */
const WATCH_MEMORY = { freeBytes: getHeapStatistics().heap_size_limit / 4 };

interface SharedRead {
  readonly keys: readonly Key[];
  /** `PrefixWatches.news` at its start. */
  readonly news: number;
  readonly answer: Promise<readonly Loaded[]>;
}

export class Listings implements RangeSource, WatchHost {
  readonly closed: AbortSignal;
  readonly clock: Clock;
  readonly prefixWatches: PrefixWatches;
  readonly waits = new SharedWaits((key, version, signal) => this.waitForChange(key, version, signal));
  readonly #backend: Backend;
  /** The spans of the watches that have not begun, and how to wait for each. */
  readonly #starting = new Map<NameSpan, () => Promise<void>>();
  readonly #waitingListings: (() => void)[] = [];
  #listings = 0;
  /** The latest read of a watch, while others may join it. */
  #lastRead: SharedRead | null = null;

  constructor(backend: Backend) {
    this.#backend = backend;
    this.closed = backend.closed;
    this.clock = backend.clock;
    this.prefixWatches = new PrefixWatches(backend);
  }

  /** Begins a listing without an order. */
  pages(prefix: string): Pages {
    const start = userKey(prefix);
    return async (cursor) => {
      const page = await this.#behindWatches("keys", spanOfPrefix(start), () =>
        this.#backend.ask("keys", start, cursor),
      );
      for (const key of page.keys) this.prefixWatches.note(key, 0);
      return page;
    };
  }

  async page(query: PageQuery): Promise<RangePage> {
    const page = await this.#behindWatches("range", query.span, () => this.#backend.ask("range", query));
    for (const { key, version } of page.entries) this.prefixWatches.note(key, query.wants === "names" ? 0 : version);
    return page;
  }

  complete({ key, version, content }: KeyVersion): Promise<Versioned | null> | Versioned | null {
    if (content?.kind !== "paged") return content && versionedOf(content, version);
    return this.#backend.ask("get", key).catch((error: unknown) => {
      if (error instanceof PlogError && error.code === "WRONG_TYPE") return null;
      throw error;
    });
  }

  async read(key: Key): Promise<Versioned | null> {
    return this.#noted(key, await this.#backend.ask("get", key));
  }

  async waitForChange(key: Key, version: number, signal: AbortSignal | undefined): Promise<Versioned | null> {
    return this.#noted(key, await this.#backend.ask("waitForChange", key, version, signal));
  }

  #noted(key: Key, found: Versioned | null): Versioned | null {
    if (found !== null) this.prefixWatches.note(key, found.version);
    return found;
  }

  /** Later listings of these keys wait a while for `onBegun`, so that the watch reports each change of what they return. */
  partsOf(prefix: Key): Omit<PrefixWatchHost, "onReady" | "onFailed"> {
    const [{ clock }, span] = [this.#backend, spanOfPrefix(prefix)];
    const { promise: begun, resolve: begin }: PromiseWithResolvers<void> = Promise.withResolvers();
    let timer: TimerHandle | undefined;
    let isOvertaken = false;
    const onBegun = (): void => {
      if (this.#starting.delete(span)) timer?.cancel();
      begin();
    };
    const overtake = (): void => {
      isOvertaken = true;
      this.#starting.delete(span);
      begin();
    };
    this.#starting.set(span, () => {
      if (this.#starting.has(span)) timer ??= clock.after(WATCH_WAIT_MS, overtake);
      return begun;
    });
    return {
      clock,
      wallMs: () => this.#backend.wallMs(),
      memory: WATCH_MEMORY,
      list: (query, done) => void this.#listForWatch(query).then(done),
      read: (keys, done) => void this.#sharedRead(keys).then(done),
      readExpiring: (keys, done) => void this.#readForWatch(keys, true).then(done),
      isOvertaken: () => isOvertaken,
      onBegun,
    };
  }

  async #listForWatch(query: PageQuery): Promise<RangePage | ListProblem> {
    if (++this.#listings > MOST_WATCH_LISTINGS) await new Promise<void>((resume) => this.#waitingListings.push(resume));
    const page = await this.#backend.ask("watch.list", query).catch(problemOf);
    this.#lastRead = null; // the page may be newer than that read
    this.#listings--;
    this.#waitingListings.shift()?.();
    return page;
  }

  /**
   * Watches that have got the same reports share one read. A watch joins it only if nothing has happened since it began that could
   * be the reason for this read, and if the watch cannot have a later state.
   */
  #sharedRead(keys: readonly Key[]): Promise<readonly Loaded[]> {
    const { news } = this.prefixWatches;
    const last = this.#lastRead;
    if (last?.news === news && isDeepStrictEqual(last.keys, keys)) return last.answer;
    const read = { keys, news, answer: this.#readForWatch(keys, false) };
    this.#lastRead = read;
    void read.answer.then(() => {
      if (this.#lastRead === read) this.#lastRead = null;
    });
    return read.answer;
  }

  #readForWatch(keys: readonly Key[], mayHaveExpired: boolean): Promise<readonly Loaded[]> {
    this.#lastRead = null;
    return this.#backend
      .ask("watch.read", keys, mayHaveExpired)
      .catch((error: unknown) => [{ status: "refused", ...problemOf(error) }]);
  }

  #behindWatches<Page>(operation: string, { low, high }: NameSpan, ask: () => Promise<Page>): Promise<Page> {
    return tracedCall(operation, shownName(rawKey(low)), () => {
      const watches = [...this.#starting].filter(([span]) => span.low < high && low < span.high);
      if (watches.length === 0) return ask();
      return this.#backend
        .started()
        .then(() => Promise.all(watches.map(([, wait]) => wait())))
        .then(ask);
    });
  }
}

/** FAILED ends a watch. It stands for any error that is no refusal of the cluster. */
function problemOf(error: unknown): ListProblem & { readonly code: RefuseCode; readonly cause: Error } {
  if (!(error instanceof Error)) throw error;
  const code = PROBLEM_CODES.find((one) => error instanceof PlogError && one === error.code) ?? "FAILED";
  return { code, message: error.message, cause: error };
}
