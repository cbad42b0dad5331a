/**
 * The table of buckets of a backup. For each digest bucket of each group, it stores the file that holds the bucket's
 * items (its saved keys), their number, and the digest that a majority reported for exactly this content.
 *
 * An incremental backup reads only buckets whose digest has changed. Older files can hold superseded items of a bucket,
 * so only the items in the file that the table names are valid.
 */
import { gunzipSync, gzipSync } from "node:zlib";
import { DIGEST_BUCKETS } from "../storage/store.ts";

/** The bucket is in no file: it had no items. */
export const NO_FILE = 0;
/**
 * Marks a bucket whose content changed while it was read, so the next backup reads it again. If a real digest happens
 * to have this value, the only cost is that additional read.
 */
export const UNKNOWN_DIGEST = 0xffff_ffff_ffff_ffffn;

const BYTES_PER_BUCKET = 16;

export class BucketTable {
  readonly groups: number;
  readonly digests: BigUint64Array;
  /** Number of the file, from 1. */
  readonly files: Uint32Array;
  readonly items: Uint32Array;

  constructor(groups: number, bytes = new ArrayBuffer(groups * DIGEST_BUCKETS * BYTES_PER_BUCKET)) {
    const count = groups * DIGEST_BUCKETS;
    this.groups = groups;
    this.digests = new BigUint64Array(bytes, 0, count);
    this.files = new Uint32Array(bytes, count * 8, count);
    this.items = new Uint32Array(bytes, count * 12, count);
  }

  at(group: number, bucket: number): number {
    return group * DIGEST_BUCKETS + bucket;
  }

  /** Number of items in all buckets. */
  countItems(): number {
    let sum = 0;
    for (const items of this.items) sum += items;
    return sum;
  }

  encode(): Uint8Array {
    return gzipSync(new Uint8Array(this.digests.buffer));
  }

  /** Null: the bytes are not a table with this number of groups. */
  static decode(bytes: Uint8Array, groups: number): BucketTable | null {
    const size = groups * DIGEST_BUCKETS * BYTES_PER_BUCKET;
    try {
      const plain = gunzipSync(bytes, { maxOutputLength: size });
      if (plain.length !== size) return null;
      return new BucketTable(groups, new Uint8Array(plain).buffer); // a copy, so that the typed arrays are aligned
    } catch {
      return null; // not gzip data, or the unpacked data are longer than `size`
    }
  }
}
