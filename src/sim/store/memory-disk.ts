/**
 * The disk below a MemoryStore: durable records, identity and lock. To simulate a crash, drop the store and open
 * another one on the same MemoryDisk. This file decides which records of a key are live (D5).
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { LostPlace } from "../../storage/store.ts";
import type { SimulatedDisk } from "../medium.ts";

export interface MemoryRecord {
  readonly position: number;
  /** The floor (the key's lowest retained position) and the header, as they are on the disk. */
  floor: number;
  header: Uint8Array;
  readonly lsn: number;
  readonly value: Uint8Array;
  /** The header in memory: `header`, or that of the latest header update. */
  current: Uint8Array;
  /** The value is in the cache of the open store. */
  cached: boolean;
  corrupt: boolean;
  /** The floor in memory: `floor`, or that of the latest header update. */
  updatedFloor: number;
}

/** Size of a record without its key and value. */
const RECORD_OVERHEAD_BYTES = 128;

export function recordBytes(key: Key, valueBytes: number): number {
  return RECORD_OVERHEAD_BYTES + key.length + valueBytes;
}

export class MemoryDisk implements SimulatedDisk {
  readonly powerIsOff = false;
  readonly storageId: string;
  readonly capacityBytes: number;
  readonly keys = new Map<Key, MemoryRecord[]>();
  /** The node that formatted the disk; empty until the first open. */
  nodeId = "";
  locked = false;
  usedBytes = 0;
  lastLsn = 0;
  /** Places where records of unknown keys were lost (P30); set by tests. */
  lostPlaces: readonly LostPlace[] = [];
  /** Tests raise it for a copy of the files. A copy of the whole device leaves it as it is (D47). */
  timesCopied = 0;

  constructor(storageId: string, capacityBytes = 1 << 30) {
    assert(/^[0-9a-f]{32}$/.test(storageId), "a storage id is 32 hex digits");
    this.storageId = storageId;
    this.capacityBytes = capacityBytes;
  }

  get fresh(): boolean {
    return this.nodeId === "";
  }

  /**
   * Makes a record durable and adds the records that it replaces to `dead` (D5). Returns null if the record is
   * obsolete, because it is below the key's floor (its lowest retained position).
   */
  write(
    key: Key,
    position: number,
    floor: number,
    header: Uint8Array,
    value: Uint8Array,
    dead: MemoryRecord[],
  ): MemoryRecord | null {
    const before = this.keys.get(key) ?? [];
    if (position < floorOf(before)) return null;
    this.lastLsn++;
    const record: MemoryRecord = {
      position,
      floor,
      lsn: this.lastLsn,
      header,
      value,
      current: header,
      cached: false,
      corrupt: false,
      updatedFloor: floor,
    };
    const live: MemoryRecord[] = [];
    for (const other of before) {
      if (other.position >= floor && other.position !== position) live.push(other);
      else this.#kill(key, other, dead);
    }
    live.push(record);
    live.sort((a, b) => a.position - b.position);
    assert(live.length <= 2, "a key has at most two live records (D5)");
    this.usedBytes += recordBytes(key, value.length);
    this.keys.set(key, live);
    return record;
  }

  /** The record with the highest position. */
  topOf(key: Key): MemoryRecord | undefined {
    return this.keys.get(key)?.at(-1);
  }

  /** Deletes all records of the key. */
  drop(key: Key, dead: MemoryRecord[]): void {
    for (const record of this.keys.get(key) ?? []) this.#kill(key, record, dead);
    this.keys.delete(key);
    this.lastLsn++;
  }

  /**
   * Merges a key, as the engine may do at any time: if a header update raised the floor of the newest record, the
   * update becomes durable, and older records are dead (D5).
   */
  merge(key: Key, dead: MemoryRecord[]): void {
    const records = this.keys.get(key) ?? [];
    const newest = records[records.length - 1];
    if (newest === undefined || newest.corrupt || newest.updatedFloor === newest.floor) return;
    for (const below of records.slice(0, -1)) this.#kill(key, below, dead);
    this.keys.set(key, [newest]);
    newest.header = newest.current;
    newest.floor = newest.updatedFloor;
  }

  #kill(key: Key, record: MemoryRecord, dead: MemoryRecord[]): void {
    dead.push(record);
    this.usedBytes -= recordBytes(key, record.value.length);
  }

  /** Damages the record at `position`. False: there is none. */
  corrupt(key: Key, position: number): boolean {
    const record = this.find(key, position);
    if (record === null) return false;
    record.corrupt = true;
    return true;
  }

  find(key: Key, position: number): MemoryRecord | null {
    const records = this.keys.get(key);
    if (records === undefined) return null;
    for (const record of records) if (record.position === position) return record;
    return null;
  }

  /** A restart loses header updates and the cache. */
  forgetMemory(): void {
    for (const records of this.keys.values()) {
      for (const record of records) {
        record.current = record.header;
        record.updatedFloor = record.floor;
        record.cached = false;
      }
    }
  }

  copy(): MemoryDisk {
    const copy = new MemoryDisk(this.storageId, this.capacityBytes);
    copy.nodeId = this.nodeId;
    copy.usedBytes = this.usedBytes;
    copy.lastLsn = this.lastLsn;
    copy.timesCopied = this.timesCopied;
    for (const [key, records] of this.keys) {
      copy.keys.set(
        key,
        records.map((record) => ({ ...record })),
      );
    }
    return copy;
  }

  discard(): void {
    this.keys.clear();
  }

  fingerprint(): string {
    let hash = 0x811c9dc5;
    const add = (byte: number): void => {
      hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
    };
    for (const key of [...this.keys.keys()].sort()) {
      for (let i = 0; i < key.length; i++) add(key.charCodeAt(i));
      for (const record of this.keys.get(key) ?? []) {
        add(record.position);
        add(record.floor);
        for (const byte of record.header) add(byte);
        for (const byte of record.value) add(byte);
      }
    }
    return hash.toString(16).padStart(8, "0");
  }
}

/** The floor of the newest record. */
function floorOf(records: readonly MemoryRecord[]): number {
  let newest: MemoryRecord | null = null;
  for (const record of records) {
    if (newest === null || record.lsn > newest.lsn) newest = record;
  }
  return newest === null ? 0 : newest.floor;
}
