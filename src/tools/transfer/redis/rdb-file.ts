/**
 * Reads the keys of an RDB file, with their databases and expiry times. Types that a cluster lacks are skipped and
 * counted. Unknown types end the reading, because nothing says how long they are.
 */
import { expiryTimeOf } from "./import-target.ts";
import { type ByteSource, DamagedRdb, RdbBytes, sourceOfBytes } from "../../../redis/rdb/bytes.ts";
import {
  type Dialect,
  dialectOf,
  readStructure,
  skipModule,
  skipModuleParts,
  type StructureType,
  TYPES,
} from "../../../redis/rdb/types.ts";
import { type SourceKey, sourceKeyOf } from "./source-key.ts";
import { type KeyPlace, Tally } from "./tally.ts";
import { SourceStructure } from "../../../redis/rdb/source-structure.ts";
import { LIBRARY_OPCODE } from "../../../redis/rdb/libraries.ts";

/** A key that is left out. `why` is usually the name of its type. */
export interface LeftKey extends KeyPlace {
  readonly why: string;
  readonly expiryMs: number;
  /** A cluster has its type, but its content cannot be determined. It makes the import fail. */
  readonly isOdd?: boolean;
}

export type FileItem = SourceKey | LeftKey;

const MAGIC_BYTES = 9;
const STRING = 0;

/** Only in files of Redis. */
const KEY_METADATA = 243;
const SLOT_INFO = 244;
const MODULE_AUX = 247;
const IDLE = 248;
const FREQUENCY = 249;
const AUX = 250;
const RESIZE = 251;
export const EXPIRY_MS = 252;
const EXPIRY_SECONDS = 253;
export const SELECT = 254;
export const END = 255;

export function beginsWithSnapshot(source: ByteSource): boolean {
  const magic = Buffer.alloc(MAGIC_BYTES);
  source.read(magic, 0);
  return /^(REDIS\d{4}|VALKEY\d{3})$/.test(magic.toString("latin1"));
}

/**
 * Yields all keys, and leaves `bytes` at the end of the snapshot. `skipped` counts contents that are neither keys
 * nor `libraries`. Throws a DamagedRdb if the snapshot is damaged or of an unknown form.
 */
export function* itemsOfRdb(bytes: RdbBytes, skipped = new Tally(), libraries: string[] = []): Generator<FileItem> {
  const version = Number(bytes.take(MAGIC_BYTES).toString("latin1").replace(/^\D+/, ""));
  const dialect = dialectOf(version);
  let [database, expiryMs] = [0, 0];
  for (let type = bytes.u8(); type !== END; type = bytes.u8()) {
    if (type === SELECT) database = bytes.length();
    else if (type === EXPIRY_MS) expiryMs = expiryTimeOf(bytes.timeMs());
    else if (type === EXPIRY_SECONDS) expiryMs = expiryTimeOf(bytes.take(4).readInt32LE() * 1000);
    else if (type === LIBRARY_OPCODE) libraries.push(bytes.text());
    else if (!skipNote(bytes, type, dialect, skipped)) {
      const other = TYPES[dialect][type];
      if (type !== STRING && other === undefined) {
        throw bytes.damaged(`type ${type} is unknown (import from the running server instead)`);
      }
      const place = { database, key: bytes.text(), expiryMs };
      if (other === undefined) yield sourceKeyOf(place, bytes.string());
      else if ("kind" in other) yield sourceKeyOf(place, readStructure(bytes, other));
      else {
        other.skip(bytes);
        yield { ...place, why: other.why };
      }
      expiryMs = 0;
    }
  }
  if (version >= 5) bytes.checksum();
}

/** Skips an entry that is no key. Returns false if `type` begins a key. */
function skipNote(bytes: RdbBytes, type: number, dialect: Dialect, skipped: Tally): boolean {
  if (type === AUX) {
    bytes.skipString();
    bytes.skipString();
  } else if (type === FREQUENCY) bytes.skip(1);
  else if (type === IDLE) bytes.length();
  else if (type === RESIZE) bytes.skipLengths(2);
  else if (type === SLOT_INFO) bytes.skipLengths(3);
  else if (type === MODULE_AUX) {
    skipModule(bytes);
    skipped.add("data of a module");
  } else if (type === KEY_METADATA && dialect === "redis") {
    for (let left = bytes.length(); left > 0; left--) {
      bytes.skip(4); // the name of the class
      skipModuleParts(bytes);
    }
    skipped.add("data of a module");
  } else return false;
  return true;
}

/** The key with the value in a result of DUMP. Null: the type is unknown. */
export function itemOfDump(place: KeyPlace & { readonly expiryMs: number }, dump: Buffer): FileItem | null {
  const open = (): RdbBytes => new RdbBytes(sourceOfBytes("a value of DUMP", dump), 1);
  if (dump[0] === STRING) return sourceKeyOf(place, open().string());
  // A dump ends with a version of two bytes and a checksum of eight.
  const type = TYPES[dialectOf(dump.at(-10) ?? 0)][dump[0] ?? -1];
  if (type === undefined) return null;
  if ("why" in type) return { ...place, why: type.why };
  return { ...place, kind: type.kind, bytes: dump.length, load: () => structureInDump(open(), type) };
}

/** Unlike a file, a dump ends at a known place, so no damage reaches beyond its key. */
function structureInDump(bytes: RdbBytes, type: StructureType): SourceStructure {
  try {
    return readStructure(bytes, type);
  } catch (error) {
    if (!(error instanceof DamagedRdb)) throw error;
    return Object.assign(new SourceStructure(type.kind), { flaw: "its DUMP cannot be read" });
  }
}

/** The selected database of the stream that follows a snapshot, from the snapshot's first bytes. Null: they name none. */
export function streamDatabaseOf(head: Buffer): number | null {
  const bytes = new RdbBytes(sourceOfBytes("the snapshot", head), MAGIC_BYTES);
  try {
    while (bytes.u8() === AUX) {
      const [name, value] = [bytes.string().toString(), bytes.string().toString()];
      if (name === "repl-stream-db") return /^\d+$/.test(value) ? Number(value) : null;
    }
  } catch (error) {
    if (!(error instanceof DamagedRdb)) throw error;
  }
  return null;
}
