/**
 * The hash ranges as this replica sees them. The turn loop asks here what the entry of an absent key is, and whether an
 * input may pass: a frozen replica promises, accepts, proposes, learns and answers nothing in the hash range (F4).
 * Requests of clients and messages wait until it takes part again, as if the network were slow.
 */
import { slotOfName } from "../../base/hash-slot.js";
import { isDataKey, type Key } from "../../base/key.js";
import { HASH_RANGES } from "../../codec/collection.js";
import { type Entry, GENESIS } from "../../paxos/entry.js";
import type { ReplicaId } from "../../paxos/ballot.js";
import type { Input } from "../../paxos/step.js";
import { emptyLoadedKey } from "../../storage/loaded-key.js";
import { HEADER_BYTES, type LoadedKey, type Store, type StoreStatus } from "../../storage/store.js";
import type { SlotNotes } from "./slot-notes.js";
import { rangeOfBucket } from "./survey.js";
import {
  ALL_RANGE_KEYS,
  ANY_RANGE_KEY,
  decodeRange,
  encodeRange,
  type HashRange,
  newHashRange,
  rangeKey,
  setHorizon,
  type WaitingInput,
} from "./hash-range.js";

const NO_BYTES = new Uint8Array(0);
/** Limit for the messages that wait for a frozen hash range. More are dropped, and their senders repeat them. */
const MAX_WAITING_MESSAGES = 1024;

interface Save {
  /** The batch with the record. */
  readonly token: number;
  readonly done: () => void;
}

export class HashRanges {
  readonly #store: Store;
  readonly #slots: SlotNotes;
  /** The hash ranges that were loaded or used since the start. All others are active and have horizon 0. */
  readonly #ranges = new Map<number, HashRange>();
  /** Hash ranges that hold back inputs now: new writes during a hold (F3), or all inputs while frozen (F4). */
  readonly #paused = new Set<HashRange>();
  #saves: Save[] = [];
  #hasFailed = false;
  /** The record with ANY_RANGE_KEY is durable. */
  #isMarked = false;

  constructor(store: Store, slots: SlotNotes) {
    this.#store = store;
    this.#slots = slots;
  }

  /**
   * Reads the records of all hash ranges. Returns false if one is unreadable, which counts as a loss of all state. The
   * exception is a replica that is alone in its group: it treats that hash range as frozen, and reads the register.
   * Records from before a loss of all state do not count.
   */
  load(lossAll: number, replicas: number): boolean {
    const results: LoadedKey[] = [emptyLoadedKey()];
    this.#store.load([ANY_RANGE_KEY], results);
    const [mark] = results;
    if (mark === undefined || (mark.slots === 0 && !mark.corrupt)) return true;
    this.#isMarked = !mark.corrupt;
    if (mark.corrupt) {
      this.#store.drop(ANY_RANGE_KEY);
      this.#putMark();
    }
    this.#store.load(ALL_RANGE_KEYS, results);
    let isReadable = true;
    for (let number = 0; number < HASH_RANGES; number++) {
      const found = results[number];
      if (found === undefined || (found.slots === 0 && !found.corrupt)) continue;
      const newest = found.slot[found.slots === 2 ? 1 : 0];
      const stored = found.corrupt ? null : decodeRange(newest.header);
      if (stored === null && replicas > 1) isReadable = false;
      const range = this.get(number);
      range.position = newest.position;
      range.isDamaged = found.corrupt;
      if (stored !== null && stored.lossAll < lossAll) continue;
      if (stored !== null) setHorizon(range, stored.horizon);
      if (stored?.attempt === 0) continue;
      range.attempt = stored?.attempt ?? 0;
      range.cutoff = stored?.cutoff ?? 0;
      range.phase = "frozen";
      this.#paused.add(range);
    }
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
      ({ horizon, phase, isDamaged }) => horizon > 0 || phase !== "active" || isDamaged,
    );
  }

  horizonOf(key: Key): number {
    if ((this.#ranges.size === 0 && !this.#slots.hasHorizons) || !isDataKey(key)) return 0;
    const results: LoadedKey[] = [emptyLoadedKey()];
    this.#store.load([key], results);
    return this.absentAs(key, rangeOfBucket(results[0]?.bucket ?? 0)).position;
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
    const absent = this.#ranges.get(number)?.absent ?? GENESIS;
    return this.#slots.hasHorizons ? this.#slots.absentIn(slotOfName(key), absent) : absent;
  }

  /** True if the input must not reach a key instance now. */
  stops(number: number, key: Key, input: Input): boolean {
    if (this.#paused.size === 0 || !isDataKey(key)) return false;
    const range = this.#ranges.get(number);
    if (range === undefined || !this.#paused.has(range)) return false;
    const isFrozen = range.phase !== "active";
    const isRequest = input.type === "write" || (isFrozen && input.type === "read");
    const isMessage = isFrozen && input.type === "message" && range.waiting.length < MAX_WAITING_MESSAGES;
    if (isRequest || isMessage) range.waiting.push({ key, input });
    return isRequest || isFrozen;
  }

  /** Drops messages that the peer sent before its loss (P31). */
  fencePeer(replica: ReplicaId): void {
    for (const range of this.#paused) {
      range.waiting = range.waiting.filter(({ input }) => input.type !== "message" || input.from !== replica);
    }
  }

  pause(range: HashRange, waiting: readonly WaitingInput[]): void {
    this.#paused.add(range);
    range.waiting.unshift(...waiting);
  }

  /** Lets all inputs of the hash range pass again. Returns the inputs that have waited. */
  resume(range: HashRange): WaitingInput[] {
    this.#paused.delete(range);
    range.heldUntilTick = 0;
    return range.waiting.splice(0);
  }

  /** Forgets everything, because this replica lost all state (F14). The records on its disk do not count any more. */
  reset(): void {
    for (const { number, position, isDamaged } of [...this.#ranges.values()]) {
      this.#ranges.set(number, { ...newHashRange(number), position, isDamaged });
    }
    this.#paused.clear();
    this.#saves = [];
  }

  /** Adds the record of the hash range to the batch `token`. `done` is called when it is durable, or never. */
  save(range: HashRange, lossAll: number, token: number, done: () => void): void {
    if (!this.#isMarked) {
      // Batches can complete out of order (D14). So each one writes ANY_RANGE_KEY, until one of them is durable.
      this.#putMark();
      this.whenDurable(token, () => {
        this.#isMarked = true;
      });
    }
    if (range.isDamaged) this.#store.drop(rangeKey(range.number));
    range.isDamaged = false;
    range.position++;
    const isFrozen = range.phase !== "active" && range.phase !== "resuming";
    const header = encodeRange(range, isFrozen, lossAll);
    this.#store.put(rangeKey(range.number), range.position, range.position, header, NO_BYTES);
    this.whenDurable(token, done);
  }

  #putMark(): void {
    this.#store.put(ANY_RANGE_KEY, 1, 1, new Uint8Array(HEADER_BYTES), NO_BYTES);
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
    } else range.isDamaged = true;
    this.save(range, lossAll, token, () => undefined);
    return true;
  }

  /** The save that has waited longest for its batch. Callers only compare its identity. Undefined if none waits. */
  get oldestSave(): object | undefined {
    return this.#saves[0];
  }

  /** Calls `done` when the batch `token` is durable, or never. */
  whenDurable(token: number, done: () => void): void {
    this.#saves.push({ token, done });
  }

  /**
   * The batch `token` has ended. An older batch can still wait for space on a full file system (D14). That does no
   * harm: the older batch contains no key of a frozen hash range, because a replica freezes only when all records of
   * the hash range are durable (F4).
   */
  onDurable(token: number, status: StoreStatus): void {
    this.#hasFailed ||= status !== "ok";
    if (!this.#saves.some((save) => save.token === token)) return;
    const ended = this.#saves.filter((save) => save.token === token);
    this.#saves = this.#saves.filter((save) => save.token !== token);
    if (this.#hasFailed) return;
    for (const { done } of ended) done();
  }
}
