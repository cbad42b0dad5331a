/**
 * Lists the clients' keys that this replica holds with their values, in bounded pages and by digest bucket. A backup
 * compares the digests of a majority to find out which buckets this replica holds completely.
 */
import { isUserKey, type Key } from "../base/key.ts";
import { heldState, loadPLog } from "../codec/key-records.ts";
import { CLASS_PAGE, isChosenTombstone, mayBeLive } from "../codec/record.ts";
import type { Context } from "../paxos/context.ts";
import { decodeExpected, type Entry } from "../paxos/entry.ts";
import { needsSeeks } from "../storage/bulk.ts";
import { DiskOrder } from "../storage/disk-order.ts";
import { newestRecord, resultAt } from "../storage/loaded-key.ts";
import type { LoadedKey, Store } from "../storage/store.ts";
import type { ChangingKeys } from "./loop/changing-keys.ts";
import type { OpenSlots } from "./gate/open-slots.ts";
import type { HashRanges } from "./gate/ranges.ts";
import { rangeOfBucket } from "./gate/survey.ts";
import { digestBytes } from "./repair/answers.ts";
import type { NodeStats } from "./stats/statistics.ts";

/** Limits of a page, so that clients wait only a millisecond or two. A single larger value is a page of its own. */
const PAGE_BYTES = 256 << 10;
const PAGE_KEYS = 250;
const KEYS_PER_STEP = 32;
/** Few workers read in the order of the disk, so their pages are larger. */
const DISK_PAGE_KEYS = 512;
const DISK_PAGE_BYTES = 1 << 20;
/** Limit for the index entries that are examined for a page, because deleted keys take time too. */
const MOST_EXAMINED = 10_000;
const ALMOST_DONE = 0.999;
const UNKNOWN = { entry: null, onDisk: null };

export interface ListedKey {
  readonly key: Key;
  readonly bucket: number;
  /** The newest chosen entry. Null if only a strong read can find it. */
  entry: Entry | null;
  /** Names the newest chosen entry, if that is only on the disk. `readEntries` gets it. */
  readonly onDisk: Pick<Entry, "position" | "hash"> | null;
}

export interface KeyPage {
  readonly keys: readonly ListedKey[];
  /** Keys that are left out, because their record at this replica is damaged. */
  readonly damaged: number;
  /** Where the next page begins, 0n = this was the last one. Valid while the store is open. */
  readonly next: bigint;
}

export interface DiskPage extends Omit<KeyPage, "next"> {
  /** From 0 to 1. It is 1 for the last page. */
  readonly progress: number;
}

/** Each call begins to read the next page. */
export type DiskPager = (done: (page: DiskPage) => void) => void;

/** Limit for the stored names in a page of `measure`, so that no call takes long and no message is large. */
const NAME_BYTES = 256 << 10;

export interface NamePage {
  /** Number of examined keys. */
  readonly examined: number;
  /** Where the next page begins, at this or any other replica of the group; null = this was the last one. */
  readonly next: bigint | null;
}

/** What the keys of a replica are read from. */
interface Parts {
  readonly store: Store;
  readonly context: Context;
  readonly ranges: HashRanges;
  readonly slots: OpenSlots;
  readonly changing: ChangingKeys;
}

export class GroupKeys {
  readonly #parts: Parts;
  readonly #store: Store;
  readonly #stats: () => NodeStats;
  readonly #results: LoadedKey[] = [];

  constructor(parts: Parts, stats: () => NodeStats) {
    this.#parts = parts;
    this.#store = parts.store;
    this.#stats = stats;
  }

  /** The same object as long as the replica runs. */
  get changing(): Pick<ChangingKeys, "prepare" | "list" | "watch"> {
    return this.#parts.changing;
  }

  /** True if the replica has lost no vote, so that every write that it acknowledged is in its index (P31). */
  get isComplete(): boolean {
    const { mayVote, lossOpen } = this.#parts.context;
    return mayVote && !lossOpen && !this.#stats().restoring;
  }

  #listStored(place: bigint, limit: number, visit: (key: Key) => void): NamePage {
    const store = this.#store;
    const { slots, context } = this.#parts;
    const { wallMs } = context;
    const begin = store.placeOfBucket(0);
    const cursor = store.beginIteration(begin + place);
    let [examined, bytes] = [0, 0];
    while (!cursor.done && examined < limit && bytes < NAME_BYTES) {
      const before = examined;
      store.iterate(cursor, Math.min(KEYS_PER_STEP, limit - examined), (key, _position, header) => {
        examined++;
        const isListed = isUserKey(key) ? mayBeLive(header, wallMs) : header[0] === CLASS_PAGE;
        if (!isListed || slots.isElsewhere(key)) return;
        bytes += key.length;
        visit(key);
      });
      if (examined === before) examined++; // a step without keys counts too
    }
    return { examined, next: cursor.done ? null : cursor.position - begin };
  }

  /** Visits the live keys and pages among about `limit` keys, with the sizes of their entries. The first place is 0n. */
  measure(place: bigint, limit: number, visit: (key: Key, entryBytes: number) => void): NamePage {
    const found: Key[] = [];
    const page = this.#listStored(place, limit, (key) => found.push(key));
    if (found.length > 0) this.#store.load(found, this.#results);
    for (const [at, key] of found.entries()) {
      const { slots, slot } = resultAt(this.#results, at);
      visit(key, slot[slots === 2 ? 1 : 0].valueBytes ?? 0);
    }
    return page;
  }

  /** Eight bytes for each of `count` buckets. */
  digests(first: number, count: number): Uint8Array {
    return digestBytes(this.#store, first, count);
  }

  /**
   * Keys of the buckets `first` to `end` - 1 that may have a value. `after`: 0n, or `next` of the page before.
   *
   * `isCurrent`: a majority, this replica included, has reported the same digests for all these buckets. Then this
   * replica has accepted every write that was acknowledged before. So its chosen entry of a key includes all those
   * writes, if it has accepted nothing above that entry. If `isCurrent` is false, the page lists keys without entries.
   * A large page is limited by its bytes, and not by its keys.
   */
  page(first: number, end: number, after: bigint, isCurrent: boolean, isLarge = false): KeyPage {
    const store = this.#store;
    const until = store.placeOfBucket(end);
    const page = { keys: [] as ListedKey[], damaged: 0 };
    let place = after === 0n ? store.placeOfBucket(first) : after;
    let cursor = store.beginIteration(place, until);
    let bytes = 0;
    let limit = KEYS_PER_STEP;
    const mostKeys = isLarge ? MOST_EXAMINED : PAGE_KEYS;
    for (let examined = 0; page.keys.length < mostKeys && bytes < PAGE_BYTES && examined < MOST_EXAMINED;) {
      const found: Key[] = [];
      store.iterate(cursor, limit, (key, _position, header) => {
        if (this.#mayHaveValue(key, header)) found.push(key);
      });
      const sizes = this.#load(found);
      if (limit > 1 && bytes + sizes > 2 * PAGE_BYTES) {
        limit = 1; // these values are large: take them one by one
        cursor = store.beginIteration(place, until);
        continue;
      }
      bytes += found.reduce((sum, key) => sum + key.length, sizes);
      examined += limit;
      for (const [at, key] of found.entries()) this.#add(key, resultAt(this.#results, at), page, isCurrent);
      if (cursor.done) return { ...page, next: 0n };
      place = cursor.position;
    }
    return { ...page, next: place };
  }

  get needsSeeks(): boolean {
    return needsSeeks(this.#store.stats());
  }

  /** Like all pages of `page` with `isCurrent`, for the wanted buckets, and with the entries that are on the disk. */
  inDiskOrder(first: number, end: number, isWanted: (bucket: number) => boolean): DiskPager {
    const store = this.#store;
    const order = new DiskOrder(store, store.beginIteration(store.placeOfBucket(first), store.placeOfBucket(end)));
    const found: Key[] = [];
    return (done) => {
      if (found.length === 0) {
        order.step(DISK_PAGE_KEYS, (key, _position, header) => {
          if (this.#mayHaveValue(key, header)) found.push(key);
        });
      }
      const page = { keys: [] as ListedKey[], damaged: 0 };
      for (let bytes = 0; found.length > 0 && bytes < DISK_PAGE_BYTES;) {
        const keys = found.splice(0, KEYS_PER_STEP);
        this.#load(keys);
        let taken = 0;
        for (const key of keys) {
          const records = resultAt(this.#results, taken++);
          if (!isWanted(records.bucket) || (records.slots === 0 && !records.corrupt)) continue;
          this.#add(key, records, page, true);
          bytes += key.length + newestRecord(records).valueBytes;
          if (bytes >= DISK_PAGE_BYTES) break;
        }
        found.unshift(...keys.slice(taken));
      }
      const progress = order.done && found.length === 0 ? 1 : Math.min(order.progress, ALMOST_DONE);
      this.readEntries(page.keys, () => done({ ...page, progress }));
    };
  }

  /** Adds the entries that are on the disk, with one bulk read. One that is damaged or replaced needs a strong read. */
  readEntries(keys: readonly ListedKey[], done: () => void): void {
    const names = keys.flatMap((listed) =>
      listed.onDisk === null ? [] : { listed, key: listed.key, ...listed.onDisk },
    );
    if (names.length === 0) {
      done();
      return;
    }
    this.#store.bulk.read(names, (values) => {
      for (const [at, name] of names.entries())
        name.listed.entry = withoutIntents(decodeExpected(values[at] ?? null, name));
      done();
    });
  }

  #mayHaveValue(key: Key, header: Uint8Array): boolean {
    return isUserKey(key) && !this.#parts.slots.isElsewhere(key) && !isChosenTombstone(header);
  }

  /** Loads the keys, and returns the size of their values. */
  #load(keys: readonly Key[]): number {
    if (keys.length === 0) return 0;
    this.#store.load(keys, this.#results);
    let bytes = 0;
    for (let at = 0; at < keys.length; at++) {
      const { slots, slot } = resultAt(this.#results, at);
      if (slots > 0) bytes += slot[slots - 1]?.valueBytes ?? 0;
    }
    return bytes;
  }

  #add(key: Key, records: LoadedKey, page: { keys: ListedKey[]; damaged: number }, isCurrent: boolean): void {
    if (records.corrupt) page.damaged++;
    else {
      const { entry, onDisk } = isCurrent ? this.#chosen(key, records) : UNKNOWN;
      page.keys.push({ key, bucket: records.bucket, entry, onDisk });
    }
  }

  /**
   * The newest chosen entry. It is unknown if a newer one may have been chosen, if this replica has lost votes for the
   * key, or if it has an intent.
   */
  #chosen(key: Key, records: LoadedKey): Pick<ListedKey, "entry" | "onDisk"> {
    const { context, ranges, slots } = this.#parts;
    const { bucket } = records;
    if (ranges.databases.pauseOf(key) === "frozen") return UNKNOWN;
    if (ranges.isFrozenAmong(bucket, bucket + 1) || !slots.isOpen(key)) return UNKNOWN;
    const absent = ranges.absentAs(key, rangeOfBucket(bucket));
    const { position, header, value } = newestRecord(records);
    if (records.slots > 0 && value === null) {
      const held = heldState(position, header, context, () => absent.position);
      if (held === null || held.learner || held.chosenPosition !== position) return UNKNOWN;
      return { entry: null, onDisk: { position, hash: held.chosenHash } };
    }
    const loaded = loadPLog(records, context, absent);
    if (loaded.kind !== "ready" || loaded.plog.learner || loaded.plog.acceptedEntry !== null) return UNKNOWN;
    return { entry: withoutIntents(loaded.plog.chosen), onDisk: null };
  }
}

function withoutIntents(entry: Entry | null): Entry | null {
  return entry?.transactions.intents.length === 0 ? entry : null;
}
