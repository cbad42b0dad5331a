/**
 * The log of an entity: entries with the indexes 1, 2, 3 and so on, and the application's latest snapshot. A checkpoint
 * trims only entries that its snapshot covers (decision 0015). `trim` removes entries without one.
 *
 * The stored format is permanent. Each number has 6 bytes, big-endian.
 *
 * | sort key        | value                                                              |
 * |-----------------|--------------------------------------------------------------------|
 * | meta            | the numbers of FIELDS; zeros at the end may be missing             |
 * | 0 index         | the bytes of all earlier entries as a number, then the entry       |
 * | 1 request id    | the index of its entry; since 0.10.0 also the entry's XXH3 in hex  |
 * | 2 index         | the time of the append in ms since 1970, then its request id       |
 * | 3 upload offset | a chunk of a snapshot                                              |
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { Keyspace } from "../keyspace.ts";
import { uint48, uint48At } from "./big-endian.ts";
import { xxh3 } from "../xxh3.ts";
import { toBytes } from "./byte-string.ts";
import type { Tree } from "./tree.ts";

const [ENTRIES, BY_REQUEST, REQUESTS, CHUNKS] = ["\x00", "\x01", "\x02", "\x03"];
const WIDTH = 6;
/** The metadata begin with the id. */
export const LOG_ID_BYTES = WIDTH;

const FIELDS = {
  id: 0,
  last: 1,
  /** The bytes of all entries that were ever appended. */
  bytes: 2,
  trimmed: 3,
  /** The highest index whose request id is forgotten. */
  forgotten: 4,
  /** The index of the snapshot, the number of its upload, its size, and `bytes` when it was completed. */
  checkpoint: 5,
  snapshot: 6,
  snapshotBytes: 7,
  bytesAtCheckpoint: 8,
  /** The number of the latest upload, and the time of its latest part. It is complete if it equals `snapshot`. */
  upload: 9,
  uploadMs: 10,
  /** The log has the ids of all appends to its key after this time. 0: of all that there ever were. */
  knownSinceMs: 11,
} as const;
type Field = keyof typeof FIELDS;

/** A request id is remembered at least this long, and until its entry is trimmed. */
export const REQUEST_MEMORY_MS = 86_400_000;
/** An upload that has been silent this long gives way to another one. */
export const UPLOAD_SILENCE_MS = 10_000;
/** The times of two nodes, or of a node and its client, differ by less, unless clocks are reported as wrong. */
const CLOCK_ERROR_MS = 2000;
/** More than one, so that appends forget ids faster than they add them. */
const FORGOTTEN_PER_APPEND = 2;
const FORGOTTEN_PER_TRIM = 1000;

export interface LogHead {
  /** Random: a log that is deleted and created again has another id. 0: the log does not exist. */
  readonly logId: number;
  /** The entries from `first` to `last` can be read. */
  readonly first: number;
  readonly last: number;
  /** The index of the snapshot; 0 if there is none. */
  readonly checkpoint: number;
  readonly snapshotBytes: number;
  readonly bytesSinceCheckpoint: number;
}

export interface Append {
  readonly entry: string;
  readonly requestId?: string | undefined;
  /** An index that the log had before the first try of this request. */
  readonly after?: number | undefined;
  /** The only index that the entry may get. */
  readonly expectedIndex?: number | undefined;
  /** The log keeps only so many of its newest entries. */
  readonly maxLength?: number | undefined;
}

/**
 * The index, or why nothing was appended. "forgotten": the log cannot tell whether an earlier try has succeeded.
 * "reused": the id of the request belongs to another entry.
 */
export type Appended = number | "conflict" | "forgotten" | "reused";

/** It removes the entries up to an index, or all but the newest ones. */
export interface Trim {
  readonly upTo?: number | undefined;
  readonly maxLength?: number | undefined;
}

/** What a log needs of its run. */
interface Circumstances {
  readonly nowMs: number;
  random(): number;
  /** True if the key has never had a value, so that no deletion has taken request ids with it. */
  isFirstOfKey(): boolean;
}

export function logOf(keyspace: Keyspace, key: Key): Log {
  return new Log(keyspace.tree(key, "log"));
}

export function circumstancesOf(keyspace: Keyspace, key: Key): Circumstances {
  // Stamps only rise, also across deletions (C1).
  return { nowMs: keyspace.nowMs, random: () => keyspace.random(), isFirstOfKey: () => keyspace.isUnchanged(key, 0) };
}

const digestOf = (entry: string): string => xxh3(toBytes(entry));

export class Log {
  readonly #tree: Tree;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  get head(): LogHead {
    return {
      logId: this.#get("id"),
      first: this.#get("trimmed") + 1,
      last: this.#get("last"),
      checkpoint: this.#get("checkpoint"),
      snapshotBytes: this.#get("snapshotBytes"),
      bytesSinceCheckpoint: this.#get("bytes") - this.#get("bytesAtCheckpoint"),
    };
  }

  /** What an earlier try of the request has left. Null: the request is new. */
  recall(append: Append): Exclude<Appended, "conflict"> | null {
    const known = append.requestId === undefined ? undefined : this.#tree.get(BY_REQUEST + append.requestId);
    return known === undefined || this.#isSame(known, append.entry) ? this.earlierTry(append) : "reused";
  }

  /** Like `recall`, whatever entry the earlier try had. */
  earlierTry({ requestId, after, expectedIndex }: Omit<Append, "entry">): number | "forgotten" | null {
    if (requestId === undefined) return null;
    const known = this.#tree.get(BY_REQUEST + requestId);
    if (known !== undefined) return uint48At(known, 0);
    const last = this.#get("last");
    if ((expectedIndex ?? (after ?? last) + 1) <= this.#get("forgotten")) return "forgotten";
    // The log has never had the index `after`, so the first try may have gone to a log that is deleted.
    return after !== undefined && after > last ? "forgotten" : null;
  }

  /** While it stays the same, the log has lost no id. Null: the log does not exist. */
  get epoch(): string | null {
    return this.#get("last") === 0 ? null : `${this.#get("id")} ${this.#get("forgotten")}`;
  }

  /** True if the log has the id of each append to its key since that time (A4). */
  knowsAllSince(sinceMs: number, run: Circumstances): boolean {
    if (this.#get("last") === 0) return run.isFirstOfKey();
    const knownSinceMs = this.#get("knownSinceMs");
    return knownSinceMs === 0 || knownSinceMs + CLOCK_ERROR_MS < sinceMs;
  }

  append(append: Append, run: Circumstances): Appended {
    return this.recall(append) ?? this.add(append, run);
  }

  /** Appends a request that `recall` has found to be new. */
  add({ entry, requestId, expectedIndex, maxLength }: Append, run: Circumstances): number | "conflict" {
    const index = this.#get("last") + 1;
    if (expectedIndex !== undefined && expectedIndex !== index) return "conflict";
    if (index === 1) {
      if (!run.isFirstOfKey()) this.#set("knownSinceMs", run.nowMs);
      this.#set("id", 1 + Math.floor(run.random() * (2 ** 48 - 1)));
    }
    const bytes = this.#get("bytes");
    this.#tree.add(ENTRIES + uint48(index), uint48(bytes) + entry);
    this.#set("last", index);
    this.#set("bytes", bytes + entry.length);
    if (requestId !== undefined) {
      this.#forgetRequests(FORGOTTEN_PER_APPEND, run.nowMs);
      this.#tree.add(BY_REQUEST + requestId, uint48(index) + digestOf(entry));
      this.#tree.add(REQUESTS + uint48(index), uint48(run.nowMs) + requestId);
    }
    if (maxLength !== undefined) this.#dropEntries(index - maxLength);
    return index;
  }

  /** Returns the number of removed entries. Their request ids stay until they are old. */
  trim({ upTo, maxLength = Infinity }: Trim, nowMs: number): number {
    const count = this.#dropEntries(upTo ?? this.#get("last") - maxLength);
    this.#forgetRequests(FORGOTTEN_PER_TRIM, nowMs);
    return count;
  }

  #dropEntries(index: number): number {
    const trimmed = this.#get("trimmed");
    const count = Math.max(0, Math.min(index, this.#get("last")) - trimmed);
    if (count > 0) {
      this.#tree.deleteRange(0, count);
      this.#set("trimmed", trimmed + count);
    }
    return count;
  }

  /** The id of a request outlives its entry, so it has a digest. Releases before 0.10.0 stored none. */
  #isSame(known: string, entry: string): boolean {
    if (known.length > WIDTH) return known.slice(WIDTH) === digestOf(entry);
    return (this.#tree.get(ENTRIES + known)?.slice(WIDTH) ?? entry) === entry;
  }

  /** Up to `count` entries from the index `from` on. Only a single one can exceed `maxBytes`. Null: it is trimmed. */
  read(from: number, count: number, maxBytes: number): string[] | null {
    const rank = from - 1 - this.#get("trimmed");
    if (rank < 0) return null;
    let taken = Math.min(count, this.#get("last") - from + 1);
    if (taken <= 0) return [];
    if (this.#get("bytes") > maxBytes) {
      this.#tree.need([ENTRIES + uint48(from), ENTRIES + uint48(from + taken)]);
      const limit = this.#bytesBefore(from) + maxBytes;
      while (taken > 1 && this.#bytesBefore(from + taken) > limit) taken = Math.ceil(taken / 2);
    }
    return this.#tree.range(rank, rank + taken).map(([, value]) => value.slice(WIDTH));
  }

  hasActiveUpload(nowMs: number): boolean {
    return this.isUploading(this.#get("upload")) && Math.abs(nowMs - this.#get("uploadMs")) < UPLOAD_SILENCE_MS;
  }

  /** Drops an unfinished upload, and returns the number of the new one. */
  beginUpload(): number {
    const latest = this.#get("upload");
    if (this.isUploading(latest)) this.#dropChunks(latest);
    this.#set("upload", latest + 1);
    return latest + 1;
  }

  isUploading(upload: number): boolean {
    return upload === this.#get("upload") && upload !== this.#get("snapshot");
  }

  /** Adds the next chunk to the latest upload. */
  addChunk(offset: number, chunk: string, nowMs: number): void {
    this.#tree.add(CHUNKS + uint48(this.#get("upload")) + uint48(offset), chunk);
    this.#set("uploadMs", nowMs);
  }

  /** Makes the latest upload the snapshot at `index`. Trims the entries that it covers, except the last `keep`. */
  completeUpload(index: number, snapshotBytes: number, keep: number, nowMs: number): void {
    assert(index > this.#get("checkpoint"), "checkpoints rise");
    assert(index <= this.#get("last"), "a snapshot covers only entries of the log");
    this.#dropChunks(this.#get("snapshot"));
    this.#set("checkpoint", index);
    this.#set("snapshot", this.#get("upload"));
    this.#set("snapshotBytes", snapshotBytes);
    this.#set("bytesAtCheckpoint", this.#get("bytes"));
    this.trim({ upTo: index - keep }, nowMs);
  }

  /** The chunks of the snapshot that begin within `bytes` from `offset` on. */
  chunks(offset: number, bytes: number): string[] {
    const prefix = CHUNKS + uint48(this.#get("snapshot"));
    const [from, to] = [prefix + uint48(offset), prefix + uint48(offset + bytes)];
    return this.#tree.range(this.#tree.rank(from), this.#tree.rank(to)).map(([, chunk]) => chunk);
  }

  #dropChunks(upload: number): void {
    this.#tree.deleteRange(this.#tree.rank(CHUNKS + uint48(upload)), this.#tree.rank(CHUNKS + uint48(upload + 1)));
  }

  #bytesBefore(index: number): number {
    const value = this.#tree.get(ENTRIES + uint48(index));
    return value === undefined ? this.#get("bytes") : uint48At(value, 0);
  }

  #forgetRequests(limit: number, nowMs: number): void {
    const trimmed = this.#get("trimmed");
    if (trimmed === this.#get("forgotten")) return;
    const from = this.#tree.rank(REQUESTS);
    const oldest = this.#tree.range(from, Math.min(from + limit, this.#tree.rank(REQUESTS + uint48(trimmed + 1))));
    const firstKept = oldest.findIndex(([, value]) => nowMs - uint48At(value, 0) < REQUEST_MEMORY_MS);
    const due = firstKept < 0 ? oldest : oldest.slice(0, firstKept);
    this.#tree.need(due.map(([, value]) => BY_REQUEST + value.slice(WIDTH)));
    for (const [key, value] of due) {
      this.#tree.delete(key);
      this.#tree.delete(BY_REQUEST + value.slice(WIDTH));
      this.#set("forgotten", uint48At(key, 1));
      this.#set("knownSinceMs", Math.max(this.#get("knownSinceMs"), uint48At(value, 0)));
    }
  }

  #get(field: Field): number {
    const at = FIELDS[field] * WIDTH;
    return at < this.#tree.meta.length ? uint48At(this.#tree.meta, at) : 0;
  }

  #set(field: Field, value: number): void {
    const at = FIELDS[field] * WIDTH;
    const { meta } = this.#tree;
    this.#tree.meta = meta.slice(0, at).padEnd(at, "\x00") + uint48(value) + meta.slice(at + WIDTH);
  }
}
