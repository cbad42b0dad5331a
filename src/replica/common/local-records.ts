/**
 * Records that a replica keeps for itself. Each change writes the record again, one position higher, and counts when its
 * batch is durable. The owner of a record decides what its damage means.
 */
import type { Key } from "../../base/key.ts";
import { newestRecord, resultAt } from "../../storage/loaded-key.ts";
import { HEADER_BYTES, type LoadedKey, type Store, type StoreStatus } from "../../storage/store.ts";

const KEYS_PER_LOAD = 256;
const NO_BYTES = new Uint8Array(0);
/** Byte 0 of a header is the record's class, and byte 1 its format. From byte 8 on, each number takes eight bytes. */
const FORMAT = 1;
const offsetOf = (at: number): number => 8 + 8 * at;

/** Records of a few whole numbers. These lie in the header: always in memory, and without a value writable on a full disk. */
export class LocalRecords<Field extends string> {
  readonly #store: Store;
  readonly #fields: readonly Field[];
  readonly #positions = new Map<Key, number>();
  /** The store copies a header at once. */
  readonly #header = new Uint8Array(HEADER_BYTES);
  readonly #view = new DataView(this.#header.buffer);
  /** The next `put` of these keys deletes their records first. */
  readonly damaged = new Set<Key>();

  /** The order of `fields` is part of the stored format. */
  constructor(store: Store, fields: readonly Field[]) {
    this.#store = store;
    this.#fields = fields;
  }

  /** Visits the keys that have a record. The record is null if it is damaged, or of another format. */
  load(keys: readonly Key[], visit: (key: Key, record: Record<Field, number> | null, at: number) => void): void {
    const results: LoadedKey[] = [];
    for (const [at, key] of keys.entries()) {
      if (at % KEYS_PER_LOAD === 0) this.#store.load(keys.slice(at, at + KEYS_PER_LOAD), results);
      const found = resultAt(results, at % KEYS_PER_LOAD);
      if (found.slots === 0 && !found.corrupt) continue;
      const { position, header } = newestRecord(found);
      if (found.slots > 0) this.#positions.set(key, position);
      if (found.corrupt) this.damaged.add(key);
      visit(key, found.corrupt ? null : this.#decode(header), at);
    }
  }

  #decode(header: Uint8Array): Record<Field, number> | null {
    const view = new DataView(header.buffer, header.byteOffset, HEADER_BYTES);
    const pairs = this.#fields.map((field, at) => [field, view.getFloat64(offsetOf(at), true)] as const);
    if (header[1] !== FORMAT || !pairs.every(([, value]) => Number.isSafeInteger(value) && value >= 0)) return null;
    return Object.fromEntries(pairs) as Record<Field, number>; // one pair for each field
  }

  /** Adds the record to the current batch. */
  put(key: Key, record: Readonly<Record<Field, number>>, value: Uint8Array = NO_BYTES): void {
    const header = this.#header;
    header[1] = FORMAT;
    for (const [at, field] of this.#fields.entries()) this.#view.setFloat64(offsetOf(at), record[field], true);
    // The store would skip a record below one that it has.
    if (!this.#positions.has(key)) this.load([key], () => undefined);
    if (this.damaged.delete(key)) this.#store.drop(key);
    const position = (this.#positions.get(key) ?? 0) + 1;
    this.#positions.set(key, position);
    this.#store.put(key, position, position, header, value);
  }

  /** Of a record that was loaded or put. */
  positionOf(key: Key): number {
    return this.#positions.get(key) ?? 0;
  }

  drop(key: Key): void {
    this.#store.drop(key);
    this.#positions.delete(key);
    this.damaged.delete(key);
  }
}

/** Adds a record without content to the current batch. Only its existence counts. */
export function putMark(store: Store, key: Key): void {
  store.put(key, 1, 1, new Uint8Array(HEADER_BYTES), NO_BYTES);
}

/** Callbacks that wait for their batches. After a batch has failed, none is called any more. */
export class Saves {
  #waiting: { readonly token: number; readonly done: () => void }[] = [];
  #hasFailed = false;

  /** The save that has waited longest. Callers only compare its identity. Undefined if none waits. */
  get oldest(): object | undefined {
    return this.#waiting[0];
  }

  /** Calls `done` when the batch `token` is durable, or never. */
  add(token: number, done: () => void): void {
    this.#waiting.push({ token, done });
  }

  /** A batch has ended with `status`, and the batches from `first` to `last` are complete. */
  end(first: number, last: number, status: StoreStatus): void {
    this.#hasFailed ||= status !== "ok";
    if (this.#waiting.length === 0) return;
    const ended = this.#waiting.filter(({ token }) => token >= first && token <= last);
    this.#waiting = this.#waiting.filter(({ token }) => token < first || token > last);
    if (!this.#hasFailed) for (const { done } of ended) done();
  }

  clear(): void {
    this.#waiting = [];
  }
}
