/**
 * What a replica stores about slots that move: those that it has frozen, and those that it has imported, with their
 * horizons. Each note is a record with a header and no value, so it is always in memory and fits on a full disk. Notes
 * from before a loss of all state do not count.
 */
import { SLOTS } from "../../base/hash-slot.js";
import { type Key, nodeKey } from "../../base/key.js";
import type { SlotHorizon, SlotInterval, SlotMap } from "../../map/slot-map.js";
import type { FrozenSlots, OwnSlots } from "./slot-states.js";
import { absentEntry, type Entry } from "../../paxos/entry.js";
import { HEADER_BYTES, type LoadedKey, type Store } from "../../storage/store.js";

const FROZEN_KEY = nodeKey("frozen-slots");
const IMPORTED_PREFIX = nodeKey("imported-slots-");
const NO_BYTES = new Uint8Array(0);
const NOT_IMPORTED = -1;
/** SLOTS must be a multiple of this. */
const KEYS_PER_LOAD = 256;

const FORMAT = 1;
const AT_FORMAT = 1;
/** Eight bytes each. `number`: the token of a frozen interval, or the horizon of an imported one. */
const AT_FIRST = 8;
const AT_LAST = 16;
const AT_NUMBER = 24;
const AT_LOSS = 32;
const AT_VERSION = 40;

interface Note extends SlotInterval {
  readonly number: number;
  readonly lossAll: number;
  readonly version: number;
}

function encode({ first, last, number, lossAll, version }: Note): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES);
  const view = new DataView(header.buffer);
  header[AT_FORMAT] = FORMAT;
  view.setFloat64(AT_FIRST, first, true);
  view.setFloat64(AT_LAST, last, true);
  view.setFloat64(AT_NUMBER, number, true);
  view.setFloat64(AT_LOSS, lossAll, true);
  view.setFloat64(AT_VERSION, version, true);
  return header;
}

/** Null for a note of another format. */
function decode(header: Uint8Array): Note | null {
  const view = new DataView(header.buffer, header.byteOffset, HEADER_BYTES);
  const numbers = [AT_FIRST, AT_LAST, AT_NUMBER, AT_LOSS, AT_VERSION].map((at) => view.getFloat64(at, true));
  const [first = 0, last = 0, number = 0, lossAll = 0, version = 0] = numbers;
  const isValid = numbers.every((value) => Number.isSafeInteger(value) && value >= 0) && first <= last && last < SLOTS;
  return header[AT_FORMAT] === FORMAT && isValid ? { first, last, number, lossAll, version } : null;
}

export class SlotNotes implements OwnSlots {
  readonly group: number;
  readonly #store: Store;
  /** The newest version of the cluster map on which this replica has acted. It never acts on an older one (M1). */
  leastVersion = 0;
  frozen: FrozenSlots | null = null;
  /** The horizon of each imported slot. Null: none was imported. */
  #horizons: Float64Array | null = null;
  /** Notes on the disk by their keys, with their positions. */
  readonly #notes = new Map<Key, { readonly note: Note; readonly position: number }>();
  readonly #absent = new Map<number, Entry>();

  constructor(store: Store, group: number) {
    this.#store = store;
    this.group = group;
  }

  /**
   * Loads the notes. Returns false if one is unreadable: then it is unknown which slots the replica has frozen or
   * imported (P29). Notes of imports are looked up only with `isAdded`, because only a group that was added while the
   * cluster ran imports slots.
   */
  load(lossAll: number, isAdded: boolean): boolean {
    const results: LoadedKey[] = [];
    let isReadable = this.#loadSome([FROZEN_KEY], results, lossAll);
    for (let from = 0; isAdded && from < SLOTS; from += KEYS_PER_LOAD) {
      const keys = Array.from({ length: KEYS_PER_LOAD }, (_, i) => importedKey(from + i));
      if (!this.#loadSome(keys, results, lossAll)) isReadable = false;
    }
    return isReadable;
  }

  #loadSome(keys: readonly Key[], results: LoadedKey[], lossAll: number): boolean {
    this.#store.load(keys, results);
    let isReadable = true;
    for (const [i, key] of keys.entries()) {
      const found = results[i];
      if (found === undefined || (found.slots === 0 && !found.corrupt)) continue;
      const newest = found.slot[found.slots === 2 ? 1 : 0];
      const note = found.corrupt ? null : decode(newest.header);
      if (note === null) {
        isReadable = false;
        this.#store.drop(key);
        continue;
      }
      this.#notes.set(key, { note, position: newest.position });
      if (note.lossAll >= lossAll) this.#apply(key, note);
    }
    return isReadable;
  }

  #apply(key: Key, { first, last, number, version }: Note): void {
    this.leastVersion = Math.max(this.leastVersion, version);
    if (key === FROZEN_KEY) {
      this.frozen = { first, last, token: number };
      return;
    }
    this.#horizons ??= new Float64Array(SLOTS).fill(NOT_IMPORTED);
    this.#horizons.fill(number, first, last + 1);
  }

  isOutdated({ version }: SlotMap): boolean {
    return version < this.leastVersion;
  }

  /** True if slots were imported. An absent key can then have a higher position than the horizon of its hash range. */
  get hasHorizons(): boolean {
    return this.#horizons !== null;
  }

  hasImported(slot: number): boolean {
    return (this.#horizons?.[slot] ?? NOT_IMPORTED) !== NOT_IMPORTED;
  }

  /**
   * An absent key of the slot counts as a tombstone at this position, or at the horizon of its hash range if that is
   * higher.
   */
  horizonOf(slot: number): number {
    return Math.max(0, this.#horizons?.[slot] ?? 0);
  }

  /** The horizons of the slots, as few intervals as possible; empty if one of them was not imported. */
  horizonsOf({ first, last }: SlotInterval): SlotHorizon[] {
    const found: SlotHorizon[] = [];
    for (let from = first; from <= last; ) {
      if (!this.hasImported(from)) return [];
      const horizon = this.horizonOf(from);
      let to = from;
      while (to < last && this.hasImported(to + 1) && this.horizonOf(to + 1) === horizon) to++;
      found.push({ first: from, last: to, horizon });
      from = to + 1;
    }
    return found;
  }

  /**
   * The entry of an absent key in this slot (F1). `entry` is the one that follows from the key's hash range. It applies
   * unless the slot has a higher horizon.
   */
  absentIn(slot: number, entry: Entry): Entry {
    const horizon = this.horizonOf(slot);
    if (horizon <= entry.position) return entry;
    let absent = this.#absent.get(horizon);
    if (absent === undefined) {
      absent = absentEntry(horizon);
      this.#absent.set(horizon, absent);
    }
    return absent;
  }

  /**
   * Adds the note to the current batch. Returns a function that applies it in memory. After a restart the note applies
   * in any case, because it does no harm to freeze too early.
   */
  freeze(frozen: FrozenSlots, version: number, lossAll: number): () => void {
    const { first, last, token: number } = frozen;
    const note = { first, last, number, lossAll, version };
    this.#put(FROZEN_KEY, note);
    return () => this.#apply(FROZEN_KEY, note);
  }

  /**
   * Adds the note to the current batch. Returns a function that applies it in memory. Call that when the batch is
   * durable.
   */
  import({ first, last, horizon }: SlotHorizon, version: number, lossAll: number): () => void {
    const note = { first, last, number: horizon, lossAll, version };
    const key = importedKey(first);
    this.#put(key, note);
    return () => this.#apply(key, note);
  }

  #put(key: Key, note: Note): void {
    const position = (this.#notes.get(key)?.position ?? 0) + 1;
    this.#notes.set(key, { note, position });
    this.#store.put(key, position, position, encode(note), NO_BYTES);
  }

  /** Writes a damaged note again from memory. Returns false if the key is not that of such a note. */
  rewrite(key: Key): boolean {
    const known = this.#notes.get(key);
    if (known === undefined) return false;
    this.#store.drop(key);
    this.#put(key, known.note);
    return true;
  }

  /** Forgets all notes, because this replica has lost all state. */
  reset(): void {
    this.leastVersion = 0;
    this.frozen = null;
    this.#horizons = null;
  }
}

function importedKey(first: number): Key {
  return (IMPORTED_PREFIX + String(first)) as Key; // the prefix has the namespace of a node's own records
}
