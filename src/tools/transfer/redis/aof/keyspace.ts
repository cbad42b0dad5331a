/**
 * The keys that the commands of an append-only file touch, while these commands are replayed. Nothing expires
 * meanwhile: where a key had expired, the server has logged a deletion.
 */
import { packedCopy } from "../../../../buffers/kept-buffers.ts";
import { TOO_LARGE } from "../import-target.ts";
import type { FileItem } from "../rdb-file.ts";
import { sourceKeyOf } from "../source-key.ts";
import { BadCommand } from "./command-reader.ts";
import { type SourceStructure, STRUCTURE_TOO_LARGE } from "../../../../redis/rdb/source-structure.ts";

export interface StringEntry {
  readonly kind: "string";
  /** The value, followed by zeros into which it can grow. */
  buffer: Buffer;
  length: number;
  /** 0 = none. */
  expiryMs: number;
}

/**
 * opaque: a key that exists, and is left out. collection: a value of a type that a cluster lacks. Its elements are not
 * tracked, so it may have disappeared with its last element. The log has only commands that succeeded, so a later command
 * shows whether it has. An odd key is opaque, and may be absent too.
 */
export type Entry =
  | StringEntry
  | { readonly kind: "structure"; readonly structure: SourceStructure; expiryMs: number }
  | { readonly kind: "opaque" | "collection"; readonly why: string; expiryMs: number; readonly isOdd?: boolean };

interface Database {
  /** The database of the snapshot whose untouched keys are here; null = none. */
  readonly origin: number | null;
  readonly keys: Map<string, Entry>;
}

export function valueOf({ buffer, length }: StringEntry): Buffer {
  return buffer.subarray(0, length);
}

export function mayBeAbsent(entry: Entry): boolean {
  return entry.kind === "collection" || (entry.kind === "opaque" && entry.isOdd === true);
}

export class ReplayedKeys {
  /** Relative times count from this one. */
  readonly nowMs: number;
  readonly #maxValueBytes: number;
  readonly #databases = new Map<number, Database>();
  #isSnapshotFlushed = false;
  /** The code of each library of functions, by its name. */
  readonly libraries = new Map<string, string>();
  selected = 0;

  constructor(maxValueBytes: number, nowMs: number) {
    this.nowMs = nowMs;
    this.#maxValueBytes = maxValueBytes;
  }

  #database(number: number): Database {
    let database = this.#databases.get(number);
    if (database === undefined) {
      database = { origin: this.#isSnapshotFlushed ? null : number, keys: new Map() };
      this.#databases.set(number, database);
    }
    return database;
  }

  keys(database = this.selected): Map<string, Entry> {
    return this.#database(database).keys;
  }

  /** Throws BadCommand for a structure. */
  string(key: string): Exclude<Entry, { kind: "structure" }> | undefined {
    const entry = this.keys().get(key);
    if (entry?.kind === "collection") return undefined;
    if (entry?.kind === "structure") throw new BadCommand(`is not possible on a ${entry.structure.kind}`);
    return entry;
  }

  /** Undefined: the key is absent, or may be. */
  existing(key: string, database = this.selected): Entry | undefined {
    const entry = this.keys(database).get(key);
    return entry === undefined || mayBeAbsent(entry) ? undefined : entry;
  }

  /** The content of the key is unknown until a command replaces or deletes it. The first reason stays. */
  setOdd(key: string, why: string, database = this.selected): void {
    const before = this.keys(database).get(key);
    if (before?.kind === "opaque" && before.isOdd === true) return;
    this.keys(database).set(key, { kind: "opaque", why, expiryMs: before?.expiryMs ?? 0, isOdd: true });
  }

  /** Stores a copy of the value. */
  set(key: string, value: Uint8Array, expiryMs: number, database = this.selected): void {
    const { length } = value;
    if (length > this.#maxValueBytes) this.keys(database).set(key, { kind: "opaque", why: TOO_LARGE, expiryMs });
    else this.keys(database).set(key, { kind: "string", buffer: packedCopy(value), length, expiryMs });
  }

  /** The value for changes in place, filled up with zeros to at least `length`. Null: the string is left out. */
  grown(key: string, length: number): Buffer | null {
    const entry = this.string(key) ?? { kind: "string", buffer: Buffer.alloc(0), length: 0, expiryMs: 0 };
    if (entry.kind !== "string") return null;
    if (length > this.#maxValueBytes) {
      this.keys().set(key, { kind: "opaque", why: TOO_LARGE, expiryMs: entry.expiryMs });
      return null;
    }
    // Doubling keeps the time of many APPENDs linear.
    if (length > entry.buffer.length) entry.buffer = Buffer.concat([entry.buffer], Math.max(length, 2 * entry.length));
    entry.length = Math.max(entry.length, length);
    this.keys().set(key, entry);
    return valueOf(entry);
  }

  flushAll(): void {
    this.#databases.clear();
    this.#isSnapshotFlushed = true;
  }

  flushSelected(): void {
    this.#databases.set(this.selected, { origin: null, keys: new Map() });
  }

  swap(one: number, other: number): void {
    const [first, second] = [this.#database(one), this.#database(other)];
    this.#databases.set(one, second).set(other, first);
  }

  /** Where the untouched keys of a database of the snapshot are now. Null: they were deleted. */
  placeOfSnapshot(database: number): number | null {
    if (this.#database(database).origin === database) return database;
    for (const [number, { origin }] of this.#databases) if (origin === database) return number;
    return null;
  }

  load(item: FileItem): void {
    const { database, key, expiryMs } = item;
    if ("why" in item) this.keys(database).set(key, { kind: "collection", why: item.why, expiryMs });
    else if (item.kind === "string") this.set(key, item.value, expiryMs, database);
    else {
      const structure = item.load();
      const tooLarge = { kind: "opaque", why: STRUCTURE_TOO_LARGE, expiryMs } as const;
      this.keys(database).set(key, structure.isTooLarge ? tooLarge : { kind: "structure", structure, expiryMs });
      if (structure.flaw !== null) this.setOdd(key, structure.flaw, database);
    }
  }

  *items(): Generator<FileItem> {
    for (const [database, { keys }] of this.#databases) {
      for (const [key, entry] of keys) {
        const place = { database, key, expiryMs: entry.expiryMs };
        if ("why" in entry) yield { ...place, why: entry.why, isOdd: entry.isOdd === true };
        else yield sourceKeyOf(place, entry.kind === "string" ? valueOf(entry) : entry.structure);
      }
    }
  }
}
