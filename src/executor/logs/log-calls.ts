/** The operations on one log, as calls of the executor. A snapshot is stored and loaded in parts, one call for each. */
import type { Key } from "../../base/key.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import {
  type Append,
  type Appended,
  circumstancesOf,
  type Log,
  type LogHead,
  logOf,
  type Trim,
} from "../../values/structures/log.ts";
import type { Call, CallFailure, CallOutcome } from "../call.ts";
import { PURPOSE } from "../../values/purpose.ts";

export type Done<Result> = (outcome: CallOutcome<Result>) => void;
export type Submit = <Result>(call: Call<Result>, done: Done<Result>) => void;

export function ok<Result>(result: Result): CallOutcome<Result> {
  return { status: "ok", result };
}

/** A callback that passes a failure to `fail`, and a result to `next`. */
export function unlessFailed<Result>(
  fail: (failure: CallFailure) => void,
  next: (result: Result) => void,
): Done<Result> {
  return (outcome) => (outcome.status === "ok" ? next(outcome.result) : fail(outcome));
}

/** A place in one log. A `logId` of 0 stands for any log. */
export interface LogPosition {
  readonly logId: number;
  readonly index: number;
}

/** The application's state after the entry at `index`. */
export interface Snapshot extends LogPosition {
  readonly bytes: string;
}

export interface LogPage extends LogHead {
  /** Null: the first wanted entry is trimmed. */
  readonly entries: readonly string[] | null;
  readonly hasActiveUpload: boolean;
}

/** "covered": the log has this checkpoint or a later one. "foreign": the position is not in this log. */
export type Checkpointed = "stored" | "covered" | "foreign";

/** The most that one call reads or stores, unless a single entry is larger. */
const PART_BYTES = 1 << 20;
const CHUNK_BYTES = 32 << 10;

const busy = (message: string): CallFailure => ({ status: "not-applied", code: "BUSY", message });

export function isIn({ logId, index }: LogPosition, head: LogHead): boolean {
  return index <= head.last && (logId === 0 || logId === head.logId);
}

export class LogCalls {
  readonly #submit: Submit;
  readonly #partBytes: number;

  constructor(submit: Submit, partBytes = PART_BYTES) {
    this.#submit = submit;
    this.#partBytes = partBytes;
  }

  append(key: Key, append: Append, done: Done<Appended>): void {
    const run = (keyspace: Keyspace): Appended => logOf(keyspace, key).append(append, circumstancesOf(keyspace, key));
    this.#submit({ keys: [key], access: "write", bytes: append.entry.length, run }, done);
  }

  trim(key: Key, trim: Trim, done: Done<number>): void {
    const run = (keyspace: Keyspace): number => logOf(keyspace, key).trim(trim, keyspace.nowMs);
    this.#submit({ keys: [key], access: "write", run }, done);
  }

  /** A strong read of up to `count` entries. */
  read(key: Key, from: number, count: number, done: Done<LogPage>): void {
    const run = (keyspace: Keyspace): LogPage => {
      const log = logOf(keyspace, key);
      const entries = log.read(from, count, this.#partBytes);
      return { ...log.head, entries, hasActiveUpload: log.hasActiveUpload(keyspace.nowMs) };
    };
    this.#submit({ keys: [key], access: "read", run }, done);
  }

  /** Stores the snapshot. The call with its last part also trims the entries that it covers, except `keep` of them. */
  checkpoint(key: Key, snapshot: Snapshot, keep: number, done: Done<Checkpointed>): void {
    const send = (upload: Upload): void => {
      const end = Math.min(upload.offset + this.#partBytes, snapshot.bytes.length);
      const run = (keyspace: Keyspace) => {
        keyspace.statePurpose?.(PURPOSE.consumes);
        return storePart(logOf(keyspace, key), keyspace, upload, end);
      };
      this.#submit(
        { keys: [key], access: "write", bytes: end - upload.offset, run },
        unlessFailed(done, (result) => {
          if (result === "displaced") done(busy("another snapshot of the log is being stored"));
          else if (typeof result === "string") done(ok(result));
          else send(result);
        }),
      );
    };
    send({ ...snapshot, keep, number: null, offset: 0 });
  }

  /** Null: the log has no checkpoint. */
  loadSnapshot(key: Key, done: Done<Snapshot | null>): void {
    const load = (first: LogHead | null, loaded: string): void => {
      const run = (keyspace: Keyspace) => {
        const log = logOf(keyspace, key);
        return { head: log.head, part: log.chunks(loaded.length, this.#partBytes).join("") };
      };
      this.#submit(
        { keys: [key], access: "read", run },
        unlessFailed(done, ({ head, part }) => {
          const { logId, checkpoint: index } = head;
          const bytes = loaded + part;
          if (!this.isSameSnapshot(first ?? head, head)) done(busy("a newer snapshot has replaced the one being read"));
          else if (bytes.length < head.snapshotBytes) load(head, bytes);
          else done(ok(index === 0 ? null : { logId, index, bytes }));
        }),
      );
    };
    load(null, "");
  }

  /** Checkpoints only rise, so a log never has two snapshots with one index. */
  isSameSnapshot(one: LogHead, other: LogHead): boolean {
    return one.logId === other.logId && one.checkpoint === other.checkpoint;
  }
}

interface Upload extends Snapshot {
  readonly keep: number;
  /** Null before the first part. */
  readonly number: number | null;
  readonly offset: number;
}

/** Stores the bytes up to `end`. Returns the rest of the upload, if there is one. */
function storePart(
  log: Log,
  { nowMs, maxValueBytes }: Keyspace,
  upload: Upload,
  end: number,
): Checkpointed | "displaced" | Upload {
  const { head } = log;
  const { index, bytes, keep } = upload;
  if (!isIn(upload, head)) return "foreign";
  if (index <= head.checkpoint) return "covered";
  if (upload.number === null ? log.hasActiveUpload(nowMs) : !log.isUploading(upload.number)) return "displaced";
  const number = upload.number ?? log.beginUpload();
  const chunkBytes = Math.min(CHUNK_BYTES, Math.ceil(maxValueBytes / 4));
  for (let at = upload.offset; at < end; at += chunkBytes) {
    log.addChunk(at, bytes.slice(at, Math.min(end, at + chunkBytes)), nowMs);
  }
  if (end < bytes.length) return { ...upload, logId: head.logId, number, offset: end };
  log.completeUpload(index, bytes.length, keep, nowMs);
  return "stored";
}
