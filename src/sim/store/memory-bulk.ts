/** Implements `BulkAccess` for a store in memory. */
import { assert } from "../../base/assert.ts";
import { slotOfName } from "../../base/hash-slot.ts";
import { databaseOf, type Key } from "../../base/key.ts";
import { CLASS_LIVE } from "../../codec/record.ts";
import type { BulkAccess, BulkValues, RecordName, Selection } from "../../storage/bulk.ts";
import { keyInNamespace } from "../../storage/namespace.ts";
import type { Cursor, KeyVisitor } from "../../storage/store.ts";
import type { MemoryDisk, MemoryRecord } from "./memory-disk.ts";
import { MemoryCursor, memorySums } from "./memory-scan.ts";
import { MemoryNames } from "./memory-names.ts";

// Byte 1 of a header, as the engine reads it.
const [FLAG_CHOSEN, FLAG_ENTRY] = [1, 4];

export interface BulkHost {
  readonly disk: MemoryDisk;
  readonly read: (record: RecordName, done: (value: Uint8Array | null) => void) => void;
  readonly loadCache: () => void;
}

export class MemoryBulk extends MemoryNames implements BulkAccess {
  readonly #host: BulkHost;
  readonly #handles = new Map<Key, number>();
  readonly #keys: Key[] = [];

  constructor(host: BulkHost) {
    super(() => host.disk.keys);
    this.#host = host;
  }

  loadCache(): void {
    this.#host.loadCache();
  }

  read(records: readonly RecordName[], done: (values: BulkValues) => void): void {
    const values: (Uint8Array | null)[] = records.map(() => null);
    let left = records.length;
    for (const [at, record] of records.entries()) {
      this.#host.read(record, (value) => {
        values[at] = value;
        if (--left === 0) done(values);
      });
    }
  }

  listPlaces(
    cursor: Cursor,
    limit: number,
    { headerClass = 0, leastLsn = 0, slots, inNamespace, valuelessIn = 0 }: Selection,
  ): number[] {
    const wanted = slots && new Uint8Array(slots);
    return this.#take(cursor, limit).flatMap(({ key, newest }) => {
      if (newest.lsn < leastLsn || (headerClass !== 0 && newest.current[0] !== headerClass)) return [];
      const name = keyInNamespace(key);
      if (inNamespace !== undefined && inNamespace !== (name !== key)) return [];
      const database = newest.current[0] === CLASS_LIVE ? -1 : databaseOf(name);
      if (valuelessIn !== 0 && (database < 0 || (valuelessIn & (1 << database)) === 0)) return [];
      const slot = slotOfName(name);
      return wanted?.[slot] === 0 ? [] : [this.handleOf(key), newest.lsn, slot];
    });
  }

  handleOf(key: Key): number {
    const handle = this.#handles.get(key) ?? this.#keys.push(key) - 1;
    this.#handles.set(key, handle);
    return handle;
  }

  visitHandles(handles: readonly number[], visit: KeyVisitor): void {
    for (const key of handles.flatMap((handle) => this.#keys[handle] ?? [])) {
      const newest = this.#host.disk.keys.get(key)?.at(-1);
      if (newest !== undefined) visit(key, newest.position, newest.current.slice());
    }
  }

  sumParts(buckets: readonly number[], bits: number, leastLoss: number, inNamespace = false): Uint8Array {
    return memorySums(this.#host.disk, buckets, bits, leastLoss, inNamespace);
  }

  listUndecided(cursor: Cursor, limit: number): number[] {
    return this.#take(cursor, limit).flatMap(({ records, newest }) => {
      if (records.some(({ corrupt }) => corrupt)) return records.map(({ lsn }) => lsn);
      return isUndecided(newest) ? [newest.lsn] : [];
    });
  }

  markChosen(cursor: Cursor, limit: number, bounds: readonly number[]): void {
    for (const { records, newest } of this.#take(cursor, limit)) {
      const isWithin = bounds.filter((bound) => bound <= newest.lsn).length % 2 === 1;
      if (!isWithin || !isUndecided(newest) || records.some(({ corrupt }) => corrupt)) continue;
      newest.current = newest.current.with(1, (newest.current[1] ?? 0) | FLAG_CHOSEN);
      newest.updatedFloor = newest.position;
    }
  }

  #take(cursor: Cursor, limit: number): { key: Key; records: MemoryRecord[]; newest: MemoryRecord }[] {
    assert(cursor instanceof MemoryCursor, "a cursor of another store");
    return cursor.take(limit).flatMap((key) => {
      const records = this.#host.disk.keys.get(key) ?? [];
      return records.slice(-1).map((newest) => ({ key, records, newest }));
    });
  }
}

function isUndecided({ current }: MemoryRecord): boolean {
  return ((current[1] ?? 0) & (FLAG_CHOSEN | FLAG_ENTRY)) === FLAG_ENTRY;
}
