/** Implements `BulkAccess` with the native engine. Bulk reads have tags of their own, and do not pass the store's sink. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { type BulkAccess, type BulkValues, HANDLES, type RecordName, type Selection } from "../bulk.ts";
import type { Cursor, KeyVisitor } from "../store.ts";
import type { OpenHandle } from "./addon.ts";
import { NativeCursor, visitScanned } from "./native-cursor.ts";
import { RequestWriter, writeKey } from "./request-writer.ts";
import type { StoredNames, StoredRange, StoredTally } from "../names.ts";

const PLACES_PER_HANDLE = 2n ** 64n / BigInt(HANDLES);

/** A call of `read`, whose records have consecutive tags. */
interface Reading {
  readonly firstTag: number;
  readonly values: (Uint8Array | null)[];
  readonly done: (values: BulkValues) => void;
  left: number;
}

export class NativeBulk implements BulkAccess {
  readonly #handle: OpenHandle;
  readonly #addOutstanding: (answers: number) => void;
  readonly #request = new RequestWriter();
  readonly #readings: Reading[] = [];
  #key = new Uint8Array(256);
  #nextTag = 0;

  constructor(handle: OpenHandle, addOutstanding: (answers: number) => void) {
    this.#handle = handle;
    this.#addOutstanding = addOutstanding;
  }

  loadCache(): void {
    this.#handle.loadCache();
  }

  read(records: readonly RecordName[], done: (values: BulkValues) => void): void {
    assert(records.length > 0, "a bulk read has records");
    const firstTag = this.#nextTag;
    this.#request.reset();
    for (const { key, position } of records) this.#request.read(this.#nextTag++, key, position);
    this.#handle.readBulk(this.#request.buffer, this.#request.length);
    this.#readings.push({ firstTag, values: records.map(() => null), done, left: records.length });
    this.#addOutstanding(1);
  }

  onRead(tag: number, value: Uint8Array | null): void {
    const at = this.#readings.findLastIndex(({ firstTag }) => firstTag <= tag);
    const reading = this.#readings[at];
    assert(reading !== undefined, "every answer has a request (D21)");
    reading.values[tag - reading.firstTag] = value;
    if (--reading.left > 0) return;
    this.#readings.splice(at, 1);
    this.#addOutstanding(-1);
    reading.done(reading.values);
  }

  listPlaces(cursor: Cursor, limit: number, selection: Selection): Float64Array {
    const { headerClass = 0, leastLsn = 0, slots, inNamespace, valuelessIn } = selection;
    return new Float64Array(
      this.#handle.listPlaces(stateOf(cursor), limit, headerClass, leastLsn, slots, inNamespace, valuelessIn),
    );
  }

  handleOf(key: Key): number {
    if (this.#key.length < key.length) this.#key = new Uint8Array(2 * key.length);
    writeKey(this.#key, 0, key);
    return Number(this.#handle.keyHash(this.#key.buffer, key.length) / PLACES_PER_HANDLE);
  }

  visitHandles(handles: readonly number[], visit: KeyVisitor): void {
    visitScanned(this.#handle.visitHandles(new Float64Array(handles).buffer), visit);
  }

  sumParts(buckets: readonly number[], bits: number, leastLoss: number, inNamespace = false): Uint8Array {
    return new Uint8Array(
      this.#handle.sumParts(new Float64Array(buckets).buffer, bits, leastLoss, Number(inNamespace)),
    );
  }

  listNames(prefix: string, from: number, limit: number, slots?: ArrayBuffer): StoredNames {
    return this.#handle.listNames(prefix, from, limit, slots);
  }

  rangeNames(low: string, high: string, reverse: boolean, limit: number, slots?: ArrayBuffer): StoredRange | null {
    return this.#handle.rangeNames(low, high, reverse, limit, slots);
  }

  tallyNames(database: string): StoredTally | null {
    return this.#handle.tallyNames(database);
  }

  listUndecided(cursor: Cursor, limit: number): Float64Array {
    return new Float64Array(this.#handle.listUndecided(stateOf(cursor), limit));
  }

  markChosen(cursor: Cursor, limit: number, bounds: readonly number[]): void {
    this.#handle.markChosen(stateOf(cursor), limit, new Float64Array(bounds).buffer);
  }
}

function stateOf(cursor: Cursor): ArrayBuffer {
  assert(cursor instanceof NativeCursor, "the cursor belongs to another kind of store");
  return cursor.state;
}
