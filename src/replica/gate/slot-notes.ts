/**
 * What a replica stores about slots that move: those that it has frozen, and those that it has imported, with their
 * horizons. Notes from before a loss of all state do not count.
 */
import { SLOTS } from "../../base/hash-slot.ts";
import { type Key, nodeKey } from "../../base/key.ts";
import type { SlotHorizon, SlotInterval, ClusterMap } from "../../map/cluster-map.ts";
import { absentEntry, type Entry } from "../../paxos/entry.ts";
import type { Store } from "../../storage/store.ts";
import { LocalRecords } from "../common/local-records.ts";
import type { FrozenSlots, OwnSlots } from "./slot-states.ts";

const FROZEN_KEY = nodeKey("frozen-slots");
const IMPORTED_PREFIX = nodeKey("imported-slots-");
const NOT_IMPORTED = -1;

/** `number`: the token of a frozen interval, or the horizon of an imported one. */
const FIELDS = ["first", "last", "number", "lossAll", "version"] as const;
type Note = Readonly<Record<(typeof FIELDS)[number], number>>;

export class SlotNotes implements OwnSlots {
  readonly group: number;
  readonly #records: LocalRecords<keyof Note>;
  /** The newest version of the cluster map on which this replica has acted. It never acts on an older one (M1). */
  leastVersion = 0;
  frozen: FrozenSlots | null = null;
  highestHorizon = 0;
  /** The horizon of each imported slot. Null: none was imported. */
  #horizons: Float64Array | null = null;
  /** Notes on the disk by their keys. */
  readonly #notes = new Map<Key, Note>();
  readonly #absent = new Map<number, Entry>();

  constructor(store: Store, group: number) {
    this.#records = new LocalRecords(store, FIELDS);
    this.group = group;
  }

  /**
   * Loads the notes. Returns false if one is unreadable: then it is unknown which slots the replica has frozen or
   * imported (P29). Notes of imports are looked up only with `isAdded`, because only a group that was added while the
   * cluster ran imports slots.
   */
  load(lossAll: number, isAdded: boolean): boolean {
    const imported = Array.from({ length: isAdded ? SLOTS : 0 }, (_, slot) => importedKey(slot));
    let isReadable = true;
    this.#records.load([FROZEN_KEY, ...imported], (key, note) => {
      if (note === null || note.first > note.last || note.last >= SLOTS) {
        isReadable = false;
        this.#records.drop(key);
        return;
      }
      this.#notes.set(key, note);
      if (note.lossAll >= lossAll) this.#apply(key, note);
    });
    return isReadable;
  }

  #apply(key: Key, { first, last, number, version }: Note): void {
    this.leastVersion = Math.max(this.leastVersion, version);
    if (key === FROZEN_KEY) {
      this.frozen = { first, last, token: number };
      return;
    }
    this.#horizons ??= new Float64Array(SLOTS).fill(NOT_IMPORTED);
    this.highestHorizon = Math.max(this.highestHorizon, number);
    this.#horizons.fill(number, first, last + 1);
  }

  isOutdated({ version }: ClusterMap): boolean {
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
    for (let from = first; from <= last;) {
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
    this.#notes.set(key, note);
    this.#records.put(key, note);
  }

  /** Writes a damaged note again from memory. Returns false if the key is not that of such a note. */
  rewrite(key: Key): boolean {
    const known = this.#notes.get(key);
    if (known === undefined) return false;
    this.#records.damaged.add(key);
    this.#put(key, known);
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
