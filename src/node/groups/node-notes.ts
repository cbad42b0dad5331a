/**
 * Notes are records of the node itself, which do not depend on its groups. They have a namespace of their own. The
 * notes contain the placement of slots with which the store was created, the owning group of each namespace, and the
 * newest cluster map. The map is stored only if it names other nodes than the configuration.
 */
import { type Key, nodeKey } from "../../base/key.js";
import { emptyLoadedKey } from "../../storage/loaded-key.js";
import { NAMESPACES } from "../../storage/namespace.js";
import type { SharedStore } from "../../storage/shared-store.js";
import { HEADER_BYTES, type Store, type StoreSink, type StoreStatus } from "../../storage/store.js";

/** No group uses this namespace. */
export const NOTES_NAMESPACE = NAMESPACES - 1;
const HEADER = new Uint8Array(HEADER_BYTES);

export class NodeNotes implements StoreSink {
  readonly #store: Store;
  readonly #positions = new Map<Key, number>();
  readonly #saves = new Map<number, (status: StoreStatus) => void>();
  readonly #reads = new Map<number, (note: Uint8Array | null) => void>();
  #lastRead = 0;

  constructor(shared: SharedStore) {
    this.#store = shared.open(NOTES_NAMESPACE, this);
  }

  /** Null: there is no such note, or it is damaged. */
  read(name: string, done: (note: Uint8Array | null) => void): void {
    const key = nodeKey(name);
    const results = [emptyLoadedKey()];
    this.#store.load([key], results);
    const [found = emptyLoadedKey()] = results;
    if (found.corrupt) this.#store.drop(key);
    if (found.corrupt || found.slots === 0) {
      done(null);
      return;
    }
    const { position, value } = found.slot[found.slots === 2 ? 1 : 0];
    this.#positions.set(key, position);
    if (value !== null) {
      done(value);
      return;
    }
    this.#reads.set(++this.#lastRead, done);
    this.#store.read(this.#lastRead, key, position);
    this.#store.submit();
  }

  /** `done` is called when the note is durable, or was rejected. */
  save(name: string, note: Uint8Array, done: (status: StoreStatus) => void): void {
    const key = nodeKey(name);
    const position = (this.#positions.get(key) ?? 0) + 1;
    this.#positions.set(key, position);
    this.#store.put(key, position, position, HEADER, note);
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
  onFailed(): void {
    this.#reads.clear();
  }

  /** Deletes the damaged note. Its next save writes it again. */
  onDamaged(key: Key): void {
    this.#store.drop(key);
  }

  close(done: () => void): void {
    this.#store.close(done);
  }
}
