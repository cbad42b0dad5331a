/**
 * Follows the strings under a prefix, so that a copy of them stays right (L8). Reports of changes only say which keys to
 * read. After a gap in these reports, it lists the prefix, and compares the versions with those that its caller has.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { Loaded } from "../../executor/transactions/commits.ts";
import type { NameSpan } from "../../replica/group-names.ts";
import { entriesIn, type SortedKeys, sortedKeys } from "../../storage/sorted-keys.ts";
import { shownKind } from "../../values/content.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import { ExpiringKeys } from "../common/expiring-keys.ts";
import { MOST_NAMES } from "./questions.ts";
import { type KeyVersion, type PageQuery, problemAt, PROVEN_ABSENT, type RangePage, spanOfPrefix } from "./ranges.ts";

/** More reported keys than this, or more bytes of their names, do not wait for the caller. */
const [MAX_UNREAD_KEYS, MAX_UNREAD_BYTES] = [100_000, 16 << 20];
/** What a remembered version takes besides the name. */
const KNOWN_BYTES = 64;
/** The same for its expiry time. */
const EXPIRY_BYTES = 96;
/** Noted for a key of which the caller may have an older state. It equals no version. */
const UNSURE = -Infinity;
/** Noted for a key of which the caller has only the name. It may hold no string. */
const NAMED = Infinity;
const READ_KEYS = 512;
/** After a read whose keys mostly needed no tombstone. So the keys of a mass expiry take few round trips. */
const READ_DEAD_KEYS = 4096;
/** With fewer suspects, their tombstones cost less than the questions that would save them (L10). */
const MANY_SUSPECTS = 32;
/** Before a further attempt, and before a listing, because gaps come in groups. */
const PAUSE_MS = 100;
const PASSING: readonly string[] = ["NOQUORUM", "BUSY", "LOADING", "ELSEWHERE"];

const TOO_SLOW: ListProblem = {
  code: "BUSY",
  message: "the watch has ended, because keys changed faster than it was read",
};
const TOO_MANY: ListProblem = {
  code: "BUSY",
  message: "the watch may have missed changes, and its prefix has too many keys to find out which; begin a new watch",
};

/** No callback runs during the call that got it. */
export interface PrefixWatchHost {
  readonly clock: Clock;
  /** The time of the cluster. Default: that of the clock. */
  readonly wallMs?: () => number;
  /** For the versions that all watches remember. */
  readonly memory: { freeBytes: number };
  list(query: PageQuery, done: (page: RangePage | ListProblem) => void): void;
  /** Strong reads of the first keys, at least one. */
  read(keys: readonly Key[], done: (first: readonly Loaded[]) => void): void;
  /** The same for keys of which many may have expired. Default: `read`. */
  readExpiring?(keys: readonly Key[], done: (first: readonly Loaded[]) => void): void;
  /** True if the caller has listed keys without waiting for `onBegun`. */
  isOvertaken?(): boolean;
  /** Called at least once. From now on, what a listing finds is not taken for the state at the start. */
  onBegun(): void;
  /** Called at least once: all keys were listed, and the caller has taken those that it must get. */
  onReady(): void;
  /** The watch has closed itself. */
  onFailed(problem: ListProblem): void;
}

export class PrefixWatch {
  readonly #host: PrefixWatchHost;
  readonly #span: NameSpan;
  readonly #hasInitial: boolean;
  /** The version that the caller has got; negative for one from the start. Null: they were too many. */
  #known: SortedKeys<number> | null = sortedKeys();
  #knownBytes = 0;
  /** Those of them that have an expiry time. Null until there is one. */
  #expiring: ExpiringKeys | null = null;
  /** Keys that have changed, in the order of their first report. */
  readonly #reported = new Set<Key>();
  #reportedBytes = 0;
  /** Keys whose versions may differ from the known ones. */
  readonly #suspects = new Set<Key>();
  /** The keys of the read under way, and whether they were reported. */
  #reading: ReadonlyMap<Key, boolean> | null = null;
  #readKeys = READ_KEYS;
  #taker: ((states: readonly KeyVersion[]) => void) | null = null;
  /** What is still to be compared. */
  #unlisted: NameSpan[];
  #isListing = false;
  #hasGap = false;
  /** Until the first gap, every change was reported. */
  #hadGap = false;
  /** The first listing runs, and only notes versions. */
  #isNoting: boolean;
  #hasListedAll = false;
  readonly #timers = new Set<TimerHandle>();
  #isScheduled = false;
  #isClosed = false;

  /** With `initial`, the caller gets the present values too. */
  constructor(host: PrefixWatchHost, prefix: Key, { initial }: { readonly initial: boolean }) {
    this.#host = host;
    this.#span = spanOfPrefix(prefix);
    this.#unlisted = [this.#span];
    this.#hasInitial = initial;
    this.#isNoting = !initial;
    this.#schedule();
  }

  /** Calls `done` with at least one state, unless the watch closes. An absent key has the version 0. */
  take(done: (states: readonly KeyVersion[]) => void): void {
    this.#taker = done;
    this.#schedule();
  }

  /** `version` is 0 if it is unknown. */
  onChange(key: Key, version: number): void {
    if (this.#isClosed || !key.startsWith(this.#span.low) || (version > 0 && this.#known?.get(key) === version)) return;
    this.#report(key);
    if (this.#reported.size <= MAX_UNREAD_KEYS && this.#reportedBytes <= MAX_UNREAD_BYTES) this.#schedule();
    else if (!this.#hasInitial && (this.#known === null || !this.#hasListedAll)) this.#fail(TOO_SLOW);
    else {
      this.#reported.clear();
      this.#reportedBytes = 0;
      this.onGap();
    }
  }

  /**
   * Another call has told the caller that the key exists. Without a note, no listing could show that the key was deleted
   * in a gap. `version` is that of a string, Infinity if it is unknown, or 0 if the type is unknown too.
   */
  onShown(key: Key, version: number): void {
    if (this.#hasInitial || this.#known === null || !key.startsWith(this.#span.low)) return;
    if (this.#known.get(key) !== undefined) return;
    const willBeListed = this.#unlisted.some(({ low, high }) => low <= key && key < high);
    const isFromStart = willBeListed && this.#isNoting && this.#host.isOvertaken?.() !== true;
    if (version === 0) this.#remember(key, NAMED);
    else this.#remember(key, isFromStart ? -version : UNSURE);
    if (willBeListed) return;
    this.#suspects.add(key); // the answer may be older than the last listing
    this.#schedule();
  }

  onGap(): void {
    if (this.#isClosed) return;
    this.#hasGap = this.#hadGap = true;
    if (this.#host.isOvertaken?.() === true) this.#isNoting = false; // the caller may lack what it finds from now on
    // Such a read can bring a state from before the gap, and after the listing has passed its key.
    for (const key of this.#reading?.keys() ?? []) this.#suspects.add(key);
    if (!this.#isListing && this.#unlisted.length === 0) this.#pauseListing();
  }

  close(): void {
    this.#isClosed = true;
    this.#taker = null;
    for (const timer of this.#timers) timer.cancel();
    this.#forgetAll();
    this.#reported.clear();
    this.#suspects.clear();
    this.#host.onBegun();
  }

  #fail(problem: ListProblem): void {
    this.close();
    this.#host.onFailed(problem);
  }

  #report(key: Key): void {
    if (!this.#reported.has(key)) this.#reportedBytes += key.length;
    this.#reported.add(key);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#host.clock.defer(() => {
      this.#isScheduled = false;
      if (!this.#isNoting) this.#host.onBegun();
      if (!this.#isClosed && this.#taker !== null && this.#reading === null) this.#read();
      // The caller may be waiting for `onBegun`. Until then, only keys that were read or shown become suspects.
      const hasRoom = this.#isNoting || this.#suspects.size < MOST_NAMES;
      if (!this.#isClosed && !this.#isListing && hasRoom) this.#list();
    });
  }

  #afterPause(run: () => void): void {
    const timer = this.#host.clock.after(PAUSE_MS, () => {
      this.#timers.delete(timer);
      run();
      this.#schedule();
    });
    this.#timers.add(timer);
  }

  // ---- Listing

  #pauseListing(): void {
    this.#isListing = true;
    this.#afterPause(() => (this.#isListing = false));
  }

  #list(): void {
    if (this.#hasGap && this.#known === null) {
      this.#fail(TOO_MANY);
      return;
    }
    if (this.#hasGap) {
      // The listing continues, and wraps around. If it began again, frequent gaps would keep it from the last keys.
      const [all, { low }] = [this.#span, this.#unlisted[0] ?? this.#span];
      this.#unlisted =
        low === all.low
          ? [all]
          : [
              { ...all, low },
              { ...all, high: low },
            ];
      this.#hasGap = false;
    }
    const [span] = this.#unlisted;
    if (span === undefined) return;
    this.#isListing = true;
    this.#host.list({ span, limit: MOST_NAMES, wants: "versions" }, (page) => {
      if (this.#isClosed) return;
      this.#isListing = false;
      if ("code" in page) this.#onRefused(page);
      else this.#onPage(span, page);
      this.#schedule();
    });
  }

  #onRefused(problem: ListProblem): void {
    this.#isNoting = false; // what it finds later may have changed meanwhile
    if (PASSING.includes(problem.code) && (this.#hasListedAll || !this.#hasInitial)) this.#pauseListing();
    else this.#fail(problem);
  }

  #onPage(span: NameSpan, { entries, rest }: RangePage): void {
    const isOvertaken = this.#host.isOvertaken?.() === true;
    for (const { key, version } of entries) {
      const known = this.#known?.get(key);
      if (known === undefined && this.#isNoting) this.#remember(key, isOvertaken ? UNSURE : -version);
      else if (known === NAMED && this.#isNoting) this.#remember(key, UNSURE);
      else if (known === UNSURE && this.#isNoting && !this.#hadGap) continue;
      else if (known === undefined || Math.abs(known) !== version) this.#suspects.add(key);
    }
    for (const { key, content, expiryMs = NO_EXPIRY } of entries)
      if (this.#expiring?.has(key) !== true) this.#noteExpiry(key, content?.expiryMs ?? expiryMs);
    for (const key of this.missingIn({ ...span, high: rest?.low ?? span.high }, entries)) this.#suspects.add(key);
    this.#unlisted.splice(0, 1, ...(rest === null ? [] : [rest]));
    if (this.#known === null && this.#isNoting) [this.#unlisted, this.#hasGap] = [[], false];
    // Without versions, only the first listing of the present values has a use.
    const isUseless = this.#known === null && !this.#isNoting && (this.#hasListedAll || !this.#hasInitial);
    if (isUseless) this.#fail(TOO_MANY);
    else if (rest === null || this.#unlisted.length === 0) this.#onListed();
  }

  #onListed(): void {
    if (!this.#hasInitial) this.#host.onReady();
    [this.#hasListedAll, this.#isNoting] = [true, false];
  }

  /** The known keys of a span that its page lacks. */
  missingIn(span: NameSpan, entries: readonly KeyVersion[]): readonly Key[] {
    const listed = new Set(entries.map(({ key }) => key));
    const known = this.#known === null ? [] : Array.from(entriesIn(this.#known, span), ([key]) => key);
    return known.filter((key) => !listed.has(key));
  }

  #remember(key: Key, version: number): void {
    if (this.#known?.set(key, version) !== true) return;
    this.#count(key.length + KNOWN_BYTES);
    if (this.#host.memory.freeBytes < 0) this.#forgetAll();
  }

  /** Only for a key that is known. */
  #noteExpiry(key: Key, expiryMs: number): void {
    const { clock, wallMs = () => clock.wallMs() } = this.#host;
    const expires = expiryMs !== NO_EXPIRY && this.#known?.has(key) === true;
    if (expires) this.#expiring ??= new ExpiringKeys(clock, wallMs, (due) => this.#onExpiryDue(due));
    const sizeBefore = this.#expiring?.size ?? 0;
    this.#expiring?.set(key, expires ? expiryMs : NO_EXPIRY);
    this.#count(((this.#expiring?.size ?? 0) - sizeBefore) * (key.length + EXPIRY_BYTES));
    if (expires && this.#host.memory.freeBytes < 0) this.#forgetAll();
  }

  #onExpiryDue(key: Key): void {
    this.#count(-key.length - EXPIRY_BYTES);
    this.#suspects.add(key);
    this.#schedule();
  }

  #forgetAll(): void {
    this.#expiring?.clear();
    this.#known = null;
    this.#count(-this.#knownBytes);
  }

  #count(bytes: number): void {
    this.#knownBytes += bytes;
    this.#host.memory.freeBytes -= bytes;
  }

  // ---- Reading

  #read(): void {
    if (this.#hasListedAll && this.#suspects.size === 0) this.#host.onReady();
    const reading = new Map<Key, boolean>();
    const suspected = new Set<Key>();
    // In turn, because a read can end after its first keys.
    const sources = [this.#suspects.values(), this.#reported.values()];
    while (reading.size < this.#readKeys && this.#suspects.size + this.#reported.size > 0) {
      for (const source of sources) {
        const key = source.next().value;
        if (key === undefined) continue;
        if (this.#suspects.delete(key)) suspected.add(key);
        reading.set(key, this.#reported.has(key));
        if (this.#reported.delete(key)) this.#reportedBytes -= key.length;
      }
    }
    if (reading.size === 0) return;
    this.#reading = reading;
    const done = (first: readonly Loaded[]): void => {
      if (!this.#isClosed) this.#onRead(reading, suspected, first);
    };
    const keys = [...reading.keys()];
    const mayHaveExpired = [...suspected].filter((key) => this.#expiring !== null && this.#known?.has(key) === true);
    if (mayHaveExpired.length >= MANY_SUSPECTS && this.#host.readExpiring) this.#host.readExpiring(keys, done);
    else this.#host.read(keys, done);
  }

  #onRead(reading: ReadonlyMap<Key, boolean>, suspected: ReadonlySet<Key>, first: readonly Loaded[]): void {
    const states: KeyVersion[] = [];
    const refused: Key[] = [];
    const keys = [...reading.keys()];
    for (const [at, key] of keys.entries()) {
      const loaded = first[at];
      if (loaded === undefined) break;
      if (loaded.status === "ok") {
        states.push(...this.#newsOf(key, loaded, reading.get(key) === true));
        this.#noteExpiry(key, loaded.content?.expiryMs ?? NO_EXPIRY);
      } else if (PASSING.includes(loaded.code)) refused.push(key);
      else {
        this.#fail(problemAt(key, loaded));
        return;
      }
    }
    for (const key of [...keys.slice(first.length), ...refused]) {
      if (reading.get(key) === true) this.#report(key);
      if (suspected.has(key)) this.#suspects.add(key); // also if it was reported, because `onReady` waits for it
    }
    const unread = first.filter((one) => one === PROVEN_ABSENT);
    this.#readKeys = unread.length >= READ_KEYS / 2 ? READ_DEAD_KEYS : READ_KEYS;
    if (refused.length > 0) this.#afterPause(() => (this.#reading = null));
    else this.#reading = null;
    this.#schedule();
    if (states.length === 0) return;
    const taker = this.#taker;
    this.#taker = null;
    taker?.(states);
  }

  /** A string that a structure has replaced counts as deleted. */
  #newsOf(key: Key, { content, stamp }: Loaded & { status: "ok" }, isReported: boolean): [KeyVersion] | [] {
    const known = this.#known?.get(key);
    if (content !== null && shownKind(content.kind) === "string") {
      if (known === stamp || (known === -stamp && !isReported)) return [];
      this.#remember(key, stamp);
      return [{ key, version: stamp, content }];
    }
    if (known === NAMED && content !== null) return [];
    if (this.#known?.delete(key) === true) this.#count(-key.length - KNOWN_BYTES);
    const mayBeKnown = known !== undefined || (this.#known === null && (content === null || this.#hasInitial));
    return mayBeKnown || (isReported && content === null && !this.#hasInitial)
      ? [{ key, version: 0, content: null }]
      : [];
  }
}
