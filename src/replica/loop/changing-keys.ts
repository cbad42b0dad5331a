/**
 * Tells backups which keys may change (C28). A change needs the votes of a majority, and can take effect long after a vote.
 * So a replica reports a key when it votes, and lists the key until it knows the outcome.
 */
import { isUserKey, type Key } from "../../base/key.ts";
import { isUndecided } from "../../codec/record.ts";
import type { Context } from "../../paxos/context.ts";
import { type Entry, isExpired } from "../../paxos/entry.ts";
import type { PLog } from "../../paxos/plog.ts";
import { newestRecord, visitLoaded } from "../../storage/loaded-key.ts";
import type { Cursor, Store } from "../../storage/store.ts";
import { isPinning } from "../../values/transaction-fields.ts";
import type { InstanceTable } from "./instance-table.ts";
import type { PinnedKeys } from "./pinned-keys.ts";

/** A look visits all its headers if one is undecided, and a busy node always has such records. So looks are short. */
const HEADERS_PER_LOOK = 128;
const LOOKS_PER_STEP = 64;
/** The search pauses at this many, until the settler has decided some. */
const MOST_INHERITED = 100_000;

type Entries = Pick<PLog, "chosen" | "acceptedEntry">;

export class ChangingKeys {
  readonly #instances: InstanceTable;
  readonly #store: Store;
  readonly #context: Context;
  readonly #pinned: PinnedKeys;
  readonly #listeners = new Set<(key: Key) => void>();
  /** Undecided keys from before the start. All others keep their instances (P27). */
  readonly #inherited = new Set<Key>();
  #search: Cursor | null = null;

  constructor(
    instances: InstanceTable,
    host: { readonly store: Store; readonly context: Context },
    pinned: PinnedKeys,
  ) {
    this.#instances = instances;
    this.#store = host.store;
    this.#context = host.context;
    this.#pinned = pinned;
  }

  /** Takes a step of the one search that `list` needs after a start. True: it has ended. */
  prepare(): boolean {
    const search = (this.#search ??= this.#store.beginIteration());
    if (this.#inherited.size >= MOST_INHERITED) this.#dropDecided();
    if (this.#inherited.size >= MOST_INHERITED) return search.done;
    for (let looks = 0; looks < LOOKS_PER_STEP && !search.done; looks++) this.#look(search);
    return search.done;
  }

  #look(search: Cursor): void {
    const [store, from] = [this.#store, search.position];
    if ([...store.bulk.listUndecided(search, HEADERS_PER_LOOK)].length === 0) return;
    for (const cursor = store.beginIteration(from, search.done ? undefined : search.position); !cursor.done;) {
      store.iterate(cursor, HEADERS_PER_LOOK, (key, _position, header) => {
        if (isUserKey(key) && isUndecided(header)) this.#inherited.add(key);
      });
    }
  }

  /** The keys that can change without a further vote of this replica. */
  list(): Set<Key> {
    const keys = this.#pinned.list();
    for (const { instance } of this.#instances.values())
      if (this.#isChange(instance.plog.chosen, instance.plog)) keys.add(instance.key);
    this.#dropDecided();
    for (const key of this.#inherited) keys.add(key);
    return keys;
  }

  /** Calls the listener with each key that gets a new entry, before any vote leaves. Returns what ends that. */
  watch(listener: (key: Key) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A joint commit that changes the key is held. The key has no step for that. */
  reportHeld(key: Key): void {
    for (const listener of this.#listeners) listener(key);
  }

  /** Call it after each step. `before`: the chosen entry before that step. */
  report(key: Key, before: Entry, after: Entries): void {
    if (this.#listeners.size === 0 || !this.#isChange(before, after)) return;
    for (const listener of this.#listeners) listener(key);
  }

  /** A backup has expiry times, so the mere end of a value is no change. No hold could stop it (P25). */
  #isChange(before: Entry, { chosen, acceptedEntry }: Entries): boolean {
    const newest = acceptedEntry ?? chosen;
    if (newest.position === before.position) return false;
    const isOneRemoval = newest.tombstone && newest.version === before.version + 1 && !isPinning(newest.transactions);
    return !(isOneRemoval && isExpired(before, this.#context.wallMs));
  }

  #dropDecided(): void {
    visitLoaded(this.#store, [...this.#inherited], (key, records) => {
      if (records.corrupt) return;
      if (records.slots === 0 || !isUndecided(newestRecord(records).header)) this.#inherited.delete(key);
    });
  }
}
