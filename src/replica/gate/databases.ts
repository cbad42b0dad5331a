/** What a replica stores of each database: the horizon of its last flush, and the attempt for which it is frozen (E1, E3). */
import { DATABASES, databaseOf, type Key, nodeKey } from "../../base/key.ts";
import { absentEntry, type Entry, GENESIS } from "../../paxos/entry.ts";
import type { Store } from "../../storage/store.ts";
import { LocalRecords } from "../common/local-records.ts";

/** The note was damaged, so the replica may have frozen for any attempt (E8). */
export const ANY_ATTEMPT = 2 ** 48;

const FIELDS = ["horizon", "attempt", "cleared"] as const;
const KEYS = Array.from({ length: DATABASES }, (_, number) => nodeKey(`database-${String(number)}`));

export interface Database {
  readonly number: number;
  /** The highest one that this replica has learned. */
  horizon: number;
  /** The entry at the horizon that is in force. Until that is the highest one, the database is frozen. */
  absent: Entry;
  /** The attempt for which the replica is frozen, 0 = none. */
  attempt: number;
  /** The present freeze was taken over from a peer (E8). */
  isAdopted: boolean;
  /** No record is left that a flush up to this horizon has outdated. */
  cleared: number;
  /** Plain writes wait (E2). */
  isHeld: boolean;
  /** Counts the beginnings and ends of holds, and the records that are written during one (E9). */
  changes: number;
}

export function isFrozen({ attempt, horizon, absent }: Database): boolean {
  return attempt > 0 || absent.position < horizon;
}

export class Databases {
  readonly all: readonly Database[] = KEYS.map((_, number) => ({
    ...{ number, horizon: 0, absent: GENESIS },
    ...{ attempt: 0, isAdopted: false, cleared: 0, isHeld: false, changes: 0 },
  }));
  /** Some database is held or frozen. */
  isPaused = false;
  hasHorizons = false;
  /** Set while a list notes changes (L11). */
  onNoted: ((key: Key) => void) | null = null;
  readonly #records: LocalRecords<(typeof FIELDS)[number]>;

  constructor(store: Store) {
    this.#records = new LocalRecords(store, FIELDS);
  }

  /** Notes from before a loss of state count too: a horizon stays true, and a needless freeze ends soon. */
  load(): void {
    this.#records.load(KEYS, (_key, note, number) => {
      const loaded = note === null ? { attempt: ANY_ATTEMPT } : { ...note, absent: absentEntry(note.horizon) };
      Object.assign(this.all[number] ?? {}, loaded);
    });
    this.onChange();
  }

  onChange(): void {
    this.isPaused = this.all.some((one) => one.isHeld || isFrozen(one));
    this.hasHorizons = this.all.some(({ horizon }) => horizon > 0);
  }

  /** No flush is near, and none has left records. */
  get isSettled(): boolean {
    return !this.isPaused && !this.isClearing;
  }

  /** A flush has left records. */
  get isClearing(): boolean {
    return this.all.some(({ horizon, cleared }) => cleared !== horizon);
  }

  get isAdopting(): boolean {
    return this.isPaused && this.all.some(({ horizon, absent }) => absent.position < horizon);
  }

  of(key: Key): Database | undefined {
    const number = databaseOf(key);
    return number < 0 ? undefined : this.all[number];
  }

  absentAs(key: Key): Entry {
    return this.hasHorizons ? (this.of(key)?.absent ?? GENESIS) : GENESIS;
  }

  /** True if a flush has ended this position of the key. */
  isFlushed(key: Key, position: number): boolean {
    return position > 0 && position <= this.absentAs(key).position;
  }

  pauseOf(key: Key): "held" | "frozen" | null {
    const database = this.isPaused ? this.of(key) : undefined;
    if (database === undefined) return null;
    return isFrozen(database) ? "frozen" : database.isHeld ? "held" : null;
  }

  onRecord(key: Key): void {
    this.onNoted?.(key);
    const database = this.isPaused ? this.of(key) : undefined;
    if (database !== undefined) database.changes++;
  }

  /** Adds the note to the current batch. */
  save(database: Database): void {
    this.#records.put(KEYS[database.number] as Key, database); // each database has a key
  }

  /** Writes a damaged note again from memory. Returns false if the key is not that of such a note. */
  rewrite(key: Key): boolean {
    const database = this.all[KEYS.indexOf(key)];
    if (database === undefined) return false;
    this.#records.damaged.add(key);
    this.save(database);
    return true;
  }
}
