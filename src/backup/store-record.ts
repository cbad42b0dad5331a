/**
 * A key of a store (`openStore`) with its one or two records, as an item of a data file
 * (docs/internals/backup-format.md). Part of the format of backups: a change needs a new format number.
 */
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { hashBytes } from "../base/hash.ts";
import { type Key, rawKey } from "../base/key.ts";
import { HEADER_BYTES } from "../storage/store.ts";

export interface BackupRecord {
  readonly position: number;
  /** The position, or one below it. */
  readonly floor: number;
  readonly header: Uint8Array;
  readonly value: Uint8Array;
}

export interface StoreItem {
  readonly bucket: number;
  readonly key: Key;
  /** One or two, by rising position. A correction has none if the key is absent. */
  readonly records: readonly BackupRecord[];
}

const LENGTH_BYTES = 4;
const MAX_RECORDS = 2;

export function writeStoreItem(out: ByteWriter, { bucket, key, records }: StoreItem): void {
  const at = out.length;
  out.u32(0);
  out.u8(bucket);
  out.u8(bucket >>> 8);
  out.latin1(key);
  out.u8(records.length);
  for (const { position, floor, header, value } of records) {
    out.varint(position);
    out.u8(position - floor);
    out.blob(header.subarray(0, header.findLastIndex((byte) => byte !== 0) + 1));
    out.blob(value);
  }
  out.patchU32(at, out.length - at - LENGTH_BYTES);
}

/** The item, whose values are parts of `bytes`. Null: the bytes are no item. */
export function readStoreItem(bytes: Uint8Array): StoreItem | null {
  const reader = new ByteReader(bytes);
  const length = reader.u32();
  const bucket = reader.u8() + reader.u8() * 256;
  const key = rawKey(reader.latin1());
  const count = reader.u8();
  const records: BackupRecord[] = [];
  for (let i = 0; i < Math.min(count, MAX_RECORDS); i++) {
    const position = reader.varint();
    const floor = position - reader.u8();
    const header = new Uint8Array(HEADER_BYTES);
    const given = reader.blob();
    if (given.length > HEADER_BYTES || floor < 0 || floor < position - 1) return null;
    header.set(given);
    records.push({ position, floor, header, value: reader.blob() });
  }
  const isWhole = length === bytes.length - LENGTH_BYTES && reader.remaining === 0 && count === records.length;
  return reader.failed || !isWhole || key.length === 0 ? null : { bucket, key, records };
}

const hashed = new ByteWriter();

/** A hash of a key and its records. The values can be left out, because each write changes the record's `lsn`. */
export function hashOfRecords(
  key: Key,
  records: readonly (Omit<BackupRecord, "value"> & { readonly lsn: number })[],
): bigint {
  hashed.reset();
  hashed.latin1(key);
  for (const { position, floor, lsn, header } of records) {
    hashed.varint(position);
    hashed.varint(floor);
    hashed.varint(lsn);
    hashed.bytes(header);
  }
  return BigInt(hashBytes(hashed.view()));
}
