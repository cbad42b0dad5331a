/**
 * Notes are records of the node itself, which do not depend on its groups. They have a namespace of their own. The
 * notes contain the placement of slots with which the store was created, the owning group of each namespace, and the
 * newest cluster map. The map is stored only if it names other nodes than the configuration.
 *
 * Each note is stored twice, in separate runs, because a group loses its data with the note that names it as the owner.
 */
import { type Key, nodeKey } from "../base/key.ts";
import { loadKey, newestRecord } from "../storage/loaded-key.ts";
import { NAMESPACES } from "../storage/namespace.ts";
import type { SharedStore } from "../storage/shared-store.ts";
import { HEADER_BYTES, type Store, type StoreSink, type StoreStatus } from "../storage/store.ts";

/** No group uses this namespace. */
export const NOTES_NAMESPACE = NAMESPACES - 1;
const HEADER = new Uint8Array(HEADER_BYTES);

interface Stored {
  /** 0 = unknown, or there is no record. */
  readonly position: number;
  /** Null: the record is missing or damaged. */
  readonly value: Uint8Array | null;
}

const copyKey = (name: string): Key => nodeKey(`${name}-copy`);

export class NodeNotes implements StoreSink {
  readonly #store: Store;
  /** The newest state of each note that was read or saved. */
  readonly #notes = new Map<string, Stored>();
  readonly #saves = new Map<number, (status: StoreStatus) => void>();
  readonly #reads = new Map<number, (note: Uint8Array | null) => void>();
  #lastRead = 0;
  #isClosed = false;
  /** The notes are the one user of the store that every node has. */
  onStoreFailed: (message: string) => void = () => undefined;
  /** Why the store has failed, or null. */
  failure: string | null = null;
  /** A node that opens must come to its end. So until then, reads are answered also after a failure. */
  isOpening = true;

  constructor(shared: SharedStore) {
    this.#store = shared.open(NOTES_NAMESPACE, this);
  }

  /** Null: there is no such note, or both of its records are damaged. */
  read(name: string, done: (note: Uint8Array | null) => void): void {
    this.#load(nodeKey(name), (first) => {
      this.#load(copyKey(name), (copy) => {
        const value = first.value ?? copy.value;
        const isNew = !this.#notes.has(name);
        if (isNew) this.#notes.set(name, { position: Math.max(first.position, copy.position), value });
        // Nobody acts on a note before both records have it. So the copy can always take the place of the first one.
        const isWhole = first.value !== null && copy.value !== null && first.position === copy.position;
        if (value === null || isWhole || !isNew) done(value);
        else this.save(name, value, () => done(value));
      });
    });
  }

  #load(key: Key, done: (stored: Stored) => void): void {
    if (this.#isClosed) return;
    const found = loadKey(this.#store, key);
    const { position, value } = newestRecord(found);
    if (found.slots === 0 || found.corrupt) done({ position: 0, value: null });
    else if (value !== null) done({ position, value });
    else {
      this.#reads.set(++this.#lastRead, (read) => done({ position, value: read }));
      this.#store.read(this.#lastRead, key, position);
      this.#store.submit();
    }
  }

  /** `done` is called when the note is durable, or was rejected. */
  save(name: string, value: Uint8Array, done: (status: StoreStatus) => void): void {
    const position = (this.#notes.get(name)?.position ?? this.#storedPosition(name)) + 1;
    this.#notes.set(name, { position, value });
    this.#put(nodeKey(name), position, value, (status) => {
      if (status === "ok") this.#put(copyKey(name), position, value, done);
      else done(status);
    });
  }

  /** Of a note that was not read yet. The store would skip a record below it. */
  #storedPosition(name: string): number {
    const records = this.#isClosed ? [] : [nodeKey(name), copyKey(name)].map((key) => loadKey(this.#store, key));
    return Math.max(0, ...records.filter(({ slots }) => slots > 0).map((found) => newestRecord(found).position));
  }

  #put(key: Key, position: number, value: Uint8Array, done: (status: StoreStatus) => void): void {
    if (this.#isClosed) {
      done("closed");
      return;
    }
    if (this.#store.newest(key) === "corrupt") this.#store.drop(key); // its position is unknown
    this.#store.put(key, position, position, HEADER, value);
    this.#saves.set(this.#store.submit(), done);
  }

  onDurable(token: number, status: StoreStatus): void {
    const done = this.#saves.get(token);
    this.#saves.delete(token);
    done?.(status);
  }

  onRead(tag: number, status: StoreStatus, value: Uint8Array | null): void {
    const done = this.#reads.get(tag);
    this.#reads.delete(tag);
    done?.(status === "ok" ? value : null);
  }

  /** Saves need nothing here: `onDurable` reports the failure of their batches. */
  onFailed(message: string): void {
    this.failure = message;
    if (!this.isOpening) this.#reads.clear();
    this.onStoreFailed(message);
  }

  /** Writes the damaged note again from memory. A note that is not in memory is repaired when it is read. */
  onDamaged(key: Key): void {
    for (const [name, { value }] of this.#notes) {
      if (value !== null && [nodeKey(name), copyKey(name)].includes(key)) this.save(name, value, () => undefined);
    }
  }

  close(done: () => void): void {
    this.#isClosed = true;
    this.#store.close(done);
  }
}
