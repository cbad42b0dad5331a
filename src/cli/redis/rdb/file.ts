/**
 * Reads the strings of an RDB file, with their databases and deadlines. Values of other types are skipped and counted.
 * Unknown types end the reading, because nothing says how long they are.
 */
import type { KeyValue } from "../../../codec/key-value.js";
import { CommandError } from "../../exit.js";
import { expiryTimeOf } from "../import-target.js";
import { type ByteSource, RdbBytes, sourceOfBytes } from "./bytes.js";
import { type Dialect, OTHER_TYPES, skipLengths, skipModule, skipModuleParts } from "./types.js";
import { type KeyPlace, Tally } from "../tally.js";

/** A string, or a key that is left out. `why` is usually the name of its type. */
export type FileItem = KeyValue | (KeyPlace & { readonly why: string; readonly expiryMs: number });

const MAGIC_BYTES = 9;
const STRING = 0;
/** The first version of Valkey's own format. */
const VALKEY_VERSION = 80;

/** Only in files of Redis. */
const KEY_METADATA = 243;
const SLOT_INFO = 244;
const FUNCTION = 245;
const MODULE_AUX = 247;
const IDLE = 248;
const FREQUENCY = 249;
const AUX = 250;
const RESIZE = 251;
const EXPIRY_MS = 252;
const EXPIRY_SECONDS = 253;
const SELECT = 254;
const END = 255;

export function beginsWithSnapshot(source: ByteSource): boolean {
  const magic = Buffer.alloc(MAGIC_BYTES);
  source.read(magic, 0);
  return /^(REDIS\d{4}|VALKEY\d{3})$/.test(magic.toString("latin1"));
}

/**
 * Yields all keys, and leaves `bytes` at the end of the snapshot. `skipped` counts contents that are no keys. Throws a
 * CommandError if the snapshot is damaged or of an unknown form.
 */
export function* itemsOfRdb(bytes: RdbBytes, skipped = new Tally()): Generator<FileItem> {
  const version = Number(bytes.take(MAGIC_BYTES).toString("latin1").replace(/^\D+/, ""));
  const dialect = dialectOf(version);
  let [database, expiryMs] = [0, 0];
  for (let type = bytes.u8(); type !== END; type = bytes.u8()) {
    if (type === SELECT) database = bytes.length();
    else if (type === EXPIRY_MS) expiryMs = expiryTimeOf(Number(bytes.take(8).readBigInt64LE()));
    else if (type === EXPIRY_SECONDS) expiryMs = expiryTimeOf(bytes.take(4).readInt32LE() * 1000);
    else if (!skipNote(bytes, type, dialect, skipped)) {
      const other = OTHER_TYPES[dialect][type];
      if (type !== STRING && other === undefined) {
        throw bytes.damaged(`type ${type} is unknown (import from the running server instead)`);
      }
      const key = bytes.string().toString("latin1");
      if (other === undefined) yield { bucket: 0, database, key, version: 0, expiryMs, value: bytes.string() };
      else {
        other[1](bytes);
        yield { database, key, why: other[0], expiryMs };
      }
      expiryMs = 0;
    }
  }
  if (version >= 5) bytes.checksum();
}

function dialectOf(version: number): Dialect {
  return version >= VALKEY_VERSION ? "valkey" : "redis";
}

/** Skips an entry that is no key. Returns false if `type` begins a key. */
function skipNote(bytes: RdbBytes, type: number, dialect: Dialect, skipped: Tally): boolean {
  if (type === AUX) {
    bytes.skipString();
    bytes.skipString();
  } else if (type === FUNCTION) {
    bytes.skipString();
    skipped.add("library of functions");
  } else if (type === FREQUENCY) bytes.skip(1);
  else if (type === IDLE) bytes.length();
  else if (type === RESIZE) skipLengths(bytes, 2);
  else if (type === SLOT_INFO) skipLengths(bytes, 3);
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

/** The string in a result of DUMP, or the name of its other type. Null: the type is unknown. */
export function valueOfDump(dump: Buffer): Buffer | string | null {
  const bytes = new RdbBytes(sourceOfBytes("the value of RESTORE", dump));
  const type = bytes.u8();
  if (type === STRING) return bytes.string();
  // A dump ends with a version of two bytes and a checksum of eight.
  return OTHER_TYPES[dialectOf(dump.at(-10) ?? 0)][type]?.[0] ?? null;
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
    if (!(error instanceof CommandError)) throw error;
  }
  return null;
}
