/**
 * The hash ranges as this replica sees them: their horizons, which give the entry of an absent key, and their freezes. A
 * frozen replica promises, accepts, proposes, learns and answers nothing in the hash range (F4).
 */
import { slotOfName } from "../../base/hash-slot.ts";
import { isDataKey, type Key } from "../../base/key.ts";
import { type Entry, GENESIS } from "../../paxos/entry.ts";
import { loadKey } from "../../storage/loaded-key.ts";
import type { Store, StoreStatus } from "../../storage/store.ts";
import { LocalRecords, putMark, Saves } from "../common/local-records.ts";
import {
  ALL_RANGE_KEYS,
  ANY_RANGE_KEY,
  type HashRange,
  newHashRange,
  RANGE_FIELDS,
  rangeKey,
  setHorizon,
} from "./hash-range.ts";
import { Databases } from "./databases.ts";
import type { SlotNotes } from "./slot-notes.ts";
import { rangeOfBucket } from "./survey.ts";

export class HashRanges {
  readonly #store: Store;
  readonly #slots: SlotNotes;
  /** The hash ranges that were loaded or used since the start. All others are active and have horizon 0. */
  readonly #ranges = new Map<number, HashRange>();
  /** Hash ranges that hold back inputs now: new writes during a hold (F3), or all inputs while frozen (F4). */
  readonly #paused = new Set<HashRange>();
  readonly #records: LocalRecords<(typeof RANGE_FIELDS)[number]>;
  readonly databases: Databases;
  readonly saves = new Saves();
  /** The record with ANY_RANGE_KEY is durable. */
  #isMarked = false;
  /** The last batch that has got it. Thousands of copies in one batch would not fit into a run (D6). */
  #markToken = -1;

  constructor(store: Store, slots: SlotNotes) {
    this.#store = store;
    this.#slots = slots;
    this.databases = new Databases(store);
    this.#records = new LocalRecords(store, RANGE_FIELDS);
  }

  /**
   * Reads the records of all hash ranges. Returns false if one is unreadable, which counts as a loss of all state. The
   * exception is a replica that is alone in its group: it treats that hash range as frozen, and reads the register.
   * Records from before a loss of all state do not count.
   */
  load(lossAll: number, replicas: number): boolean {
    this.databases.load();
    const mark = loadKey(this.#store, ANY_RANGE_KEY);
    if (mark.slots === 0 && !mark.corrupt) return true;
    this.#isMarked = !mark.corrupt;
    if (mark.corrupt) {
      this.#store.drop(ANY_RANGE_KEY);
      putMark(this.#store, ANY_RANGE_KEY);
    }
    let isReadable = true;
    this.#records.load(ALL_RANGE_KEYS, (_key, stored, number) => {
      if (stored === null && replicas > 1) isReadable = false;
      const range = this.get(number);
      if (stored !== null && stored.lossAll < lossAll) return;
      if (stored !== null) setHorizon(range, stored.horizon);
      if (stored?.attempt === 0) return;
      range.attempt = stored?.attempt ?? 0;
      range.cutoff = stored?.cutoff ?? 0;
      range.phase = "frozen";
      this.#paused.add(range);
    });
    return isReadable;
  }

  get(number: number): HashRange {
    let range = this.#ranges.get(number);
    if (range === undefined) {
      range = newHashRange(number);
      this.#ranges.set(number, range);
    }
    return range;
  }

  /** The hash ranges that stop some inputs. */
  get paused(): ReadonlySet<HashRange> {
    return this.#paused;
  }

  /** Hash ranges with a horizon above 0. */
  collected(): HashRange[] {
    return [...this.#ranges.values()].filter(({ horizon }) => horizon > 0).sort((a, b) => a.number - b.number);
  }

  /** Hash ranges in which this replica takes no part now. */
  frozen(): HashRange[] {
    return [...this.#paused].filter(({ phase }) => phase !== "active").sort((a, b) => a.number - b.number);
  }

  /** Hash ranges that need a record: they have a horizon, are frozen, or have a damaged record to replace. */
  known(): HashRange[] {
    return [...this.#ranges.values()].filter(
      (range) => range.horizon > 0 || range.phase !== "active" || this.isDamaged(range),
    );
  }

  isDamaged({ number }: HashRange): boolean {
    return this.#records.damaged.has(rangeKey(number));
  }

  horizonOf(key: Key): number {
    if ((this.#ranges.size === 0 && !this.#slots.hasHorizons) || !isDataKey(key))
      return this.databases.absentAs(key).position;
    return this.absentAs(key, rangeOfBucket(loadKey(this.#store, key).bucket)).position;
  }

  /** True if this replica takes no part in one of the hash ranges of these digest buckets. */
  isFrozenAmong(firstBucket: number, endBucket: number): boolean {
    if (this.#paused.size === 0) return false;
    const [first, last] = [rangeOfBucket(firstBucket), rangeOfBucket(endBucket - 1)];
    return [...this.#paused].some(({ number, phase }) => phase !== "active" && number >= first && number <= last);
  }

  /**
   * The entry that stands for `key` of hash range `number` if this replica does not hold the key (F1). Keys of the
   * cluster are in no survey, so they are never collected.
   */
  absentAs(key: Key, number: number): Entry {
    if (!isDataKey(key)) return GENESIS;
    const collected = this.#ranges.get(number)?.absent ?? GENESIS;
    const flushed = this.databases.absentAs(key);
    const absent = flushed.position > collected.position ? flushed : collected;
    return this.#slots.hasHorizons ? this.#slots.absentIn(slotOfName(key), absent) : absent;
  }

  /** No absent key has a higher position. */
  highestHorizon(): number {
    let highest = Math.max(this.#slots.highestHorizon, ...this.databases.all.map(({ horizon }) => horizon));
    for (const { horizon } of this.#ranges.values()) highest = Math.max(highest, horizon);
    return highest;
  }

  /** True if a collection or a flush stops some inputs. */
  get isPaused(): boolean {
    return this.#paused.size > 0 || this.databases.isPaused;
  }

  /** "held": new writes of the key wait (F3). "frozen": all its inputs wait (F4). */
  pauseOf(number: number, key: Key): "held" | "frozen" | null {
    if (this.#paused.size === 0 || !isDataKey(key)) return null;
    const range = this.#ranges.get(number);
    if (range === undefined || !this.#paused.has(range)) return null;
    return range.phase === "active" ? "held" : "frozen";
  }

  /** True if this replica is frozen for a collection or a flush that concerns the key of hash range `number` (F4, E3). */
  isFrozenAt(key: Key, number: number): boolean {
    if (!this.isPaused) return false;
    return this.pauseOf(number, key) === "frozen" || (this.databases.of(key)?.attempt ?? 0) > 0;
  }

  /** True if such a freeze was taken over from a peer, which can happen amid work on the key (F14, E8). */
  isAdoptedAt(key: Key, number: number): boolean {
    return this.#ranges.get(number)?.isAdopted === true || this.databases.of(key)?.isAdopted === true;
  }

  pause(range: HashRange): void {
    this.#paused.add(range);
  }

  /** Lets all inputs of the hash range pass again. */
  resume(range: HashRange): void {
    this.#paused.delete(range);
    range.heldUntilTick = 0;
    range.isAdopted = false;
  }

  /** Forgets everything, because this replica lost all state (F14). The records on its disk do not count any more. */
  reset(): void {
    for (const number of this.#ranges.keys()) this.#ranges.set(number, newHashRange(number));
    this.#paused.clear();
    this.saves.clear();
  }

  /** Adds the record of the hash range to the batch `token`. `done` is called when it is durable, or never. */
  save(range: HashRange, lossAll: number, token: number, done: () => void): void {
    if (!this.#isMarked && token !== this.#markToken) {
      this.#markToken = token;
      // Batches can complete out of order (D14). So each one writes ANY_RANGE_KEY, until one of them is durable.
      putMark(this.#store, ANY_RANGE_KEY);
      this.saves.add(token, () => {
        this.#isMarked = true;
      });
    }
    const isFrozen = range.phase !== "active" && range.phase !== "resuming";
    const { attempt, cutoff } = isFrozen ? range : { attempt: 0, cutoff: 0 };
    this.#records.put(rangeKey(range.number), { horizon: range.horizon, attempt, lossAll, cutoff });
    this.saves.add(token, done);
  }

  /**
   * Writes a damaged record again from memory. Returns false if the key is neither that of a hash range nor
   * ANY_RANGE_KEY. Such a record is deleted, because its only purpose is to save the next start some work.
   */
  rewrite(key: Key, lossAll: number, token: number): boolean {
    const number = ALL_RANGE_KEYS.indexOf(key);
    if (number < 0 && key !== ANY_RANGE_KEY) {
      this.#store.drop(key);
      return false;
    }
    const range = this.get(Math.max(0, number));
    if (number < 0) {
      this.#store.drop(key);
      this.#isMarked = false;
      this.#markToken = -1;
    } else this.#records.damaged.add(key);
    this.save(range, lossAll, token, () => undefined);
    return true;
  }

  /**
   * The batch `token` has ended. An older batch can still wait for space on a full file system (D14). That does no
   * harm: the older batch contains no key of a frozen hash range, because a replica freezes only when all records of
   * the hash range are durable (F4).
   */
  onDurable(token: number, status: StoreStatus): void {
    this.saves.end(token, token, status);
  }
}
