/**
 * A client's key with its value, version and expiry time as bytes. Nodes send such items to `plogdb backup`, which writes
 * them to files (docs/internals/backup-format.md). Part of the format of backups: a change needs a new format number.
 *
 *   | bytes    | content                                                 |
 *   |----------|---------------------------------------------------------|
 *   | 4        | length of what follows                                  |
 *   | 2        | digest bucket of the key in its group (D20)             |
 *   | 1        | database, plus 16 times the kind                        |
 *   | 1 to 8   | version                                                 |
 *   | 1 to 8   | expiry time in ms since 1970, 0 = none                  |
 *   | 1 to 8   | length of the key                                       |
 *   |          | the key, then the value up to the end                   |
 *
 * The value of a structure is its root in a message, and one of its parts in a file (backup/structure-parts.ts).
 * Numbers are little-endian; those of 1 to 8 bytes have 7 bits in each byte, the lowest first.
 */
import { ByteReader, type ByteWriter } from "../base/cursor.ts";
import { type Kind, KINDS, type StructureKind } from "../values/content.ts";

export interface KeyValue {
  readonly bucket: number;
  readonly database: number;
  /** One character per byte. */
  readonly key: string;
  readonly kind: Kind | "absent";
  readonly version: number;
  readonly expiryMs: number;
  readonly value: Uint8Array;
}

const LENGTH_BYTES = 4;
const ABSENT = 15;

export function isStructure<T extends Pick<KeyValue, "kind">>(item: T): item is T & { readonly kind: StructureKind } {
  return item.kind !== "string" && item.kind !== "absent";
}

export function writeKeyValue(out: ByteWriter, item: KeyValue): void {
  const at = out.length;
  out.u32(0);
  out.u8(item.bucket);
  out.u8(item.bucket >>> 8);
  out.u8(item.database | ((item.kind === "absent" ? ABSENT : KINDS.indexOf(item.kind)) << 4));
  out.varint(item.version);
  out.varint(item.expiryMs);
  out.latin1(item.key);
  out.bytes(item.value);
  out.patchU32(at, out.length - at - LENGTH_BYTES);
}

/** Size of the item that begins at `at`; null if its length field is incomplete. */
export function itemBytes(bytes: Uint8Array, at: number): number | null {
  if (bytes.length - at < LENGTH_BYTES) return null;
  let length = 0;
  for (let i = LENGTH_BYTES - 1; i >= 0; i--) length = length * 256 + (bytes[at + i] ?? 0);
  return LENGTH_BYTES + length;
}

/** The item in `bytes`; its value is a view of them. Null if the bytes are not exactly one item. */
export function readKeyValue(bytes: Uint8Array): KeyValue | null {
  const reader = new ByteReader(bytes);
  const length = reader.u32();
  const bucket = reader.u8() + reader.u8() * 256;
  const place = reader.u8();
  const kind = place >> 4 === ABSENT ? "absent" : KINDS[place >> 4];
  const version = reader.varint();
  const expiryMs = reader.varint();
  const key = reader.latin1();
  const value = reader.bytes(reader.remaining);
  if (reader.failed || kind === undefined || length !== bytes.length - LENGTH_BYTES) return null;
  return { bucket, database: place & 15, key, kind, version, expiryMs, value };
}

/** Whether the bytes of an item are those of a string. */
export function isStringItem(bytes: Uint8Array): boolean {
  return (bytes[LENGTH_BYTES + 2] ?? 0) >> 4 === 0;
}

/** Items that follow each other. Null if the bytes are anything else. */
export function readKeyValues(bytes: Uint8Array): readonly KeyValue[] | null {
  const items: KeyValue[] = [];
  for (let at = 0; at < bytes.length;) {
    const size = itemBytes(bytes, at) ?? bytes.length;
    const item = readKeyValue(bytes.subarray(at, at + size));
    if (item === null) return null;
    items.push(item);
    at += size;
  }
  return items;
}
