/**
 * Brings an application's database one step closer to a log: by the next entries, or by the snapshot if they are trimmed.
 * Only the database knows its position, and each step asks it anew. So no crash and no failed step repeats or skips an
 * entry. The caller runs one step of a log at a time.
 */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { CallFailure } from "../call.ts";
import {
  type Done,
  isIn,
  type LogCalls,
  type LogPage,
  type LogPosition,
  ok,
  type Snapshot,
  unlessFailed,
} from "./log-calls.ts";

/** The application. It stores its position atomically with each change. */
export interface Database {
  position(key: Key, done: Done<LogPosition>): void;
  /** `first`: the position of the first entry. */
  apply(key: Key, first: LogPosition, entries: readonly string[], done: Done<void>): void;
  restore(key: Key, snapshot: Snapshot, done: Done<void>): void;
  /** Without it, this database makes no checkpoints. */
  readonly snapshot?: ((key: Key, done: Done<string>) => void) | undefined;
}

export interface DeliveryParts {
  readonly calls: Pick<LogCalls, "read" | "checkpoint" | "loadSnapshot">;
  readonly database: Database;
  readonly clock: Pick<Clock, "tick" | "after">;
  /** The least number of entries between two checkpoints. As many stay below one, for followers that lag a little. */
  readonly checkpointEvery: number;
  readonly onFailure: (key: Key, failure: CallFailure) => void;
}

export interface Progress {
  readonly applied: number;
  /** The end of the log at a moment during the step. */
  readonly last: number;
  /** The work of the step, in entries. */
  readonly cost: number;
}

/** Further checkpoints wait for a later step. */
const MAX_UPLOADS = 16;
const AFTER_FAILED_UPLOAD_MS = 5000;
/** A checkpoint waits until the new entries have this share of the last snapshot's size, which bounds its cost. */
const NEW_BYTES_SHARE = 0.25;
const SNAPSHOT_BYTES_PER_ENTRY = 1024;

export class Delivery {
  readonly #parts: DeliveryParts;
  readonly #uploads = new Set<Key>();

  constructor(parts: DeliveryParts) {
    this.#parts = parts;
  }

  step(key: Key, maxEntries: number, done: Done<Progress>): void {
    const { calls, database } = this.#parts;
    const read = (position: LogPosition): void => {
      const deliver = unlessFailed<LogPage>(done, (page) => this.#deliver(key, position, page, done));
      calls.read(key, position.index + 1, maxEntries, deliver);
    };
    database.position(key, unlessFailed(done, read));
  }

  #deliver(key: Key, position: LogPosition, page: LogPage, done: Done<Progress>): void {
    const { calls, database } = this.#parts;
    const { entries, logId, last } = page;
    const { index } = position;
    const finish = (applied: number, cost: number): void => {
      const end = (): void => done(ok({ applied, last, cost }));
      if (applied === last && this.#needsCheckpoint(key, page)) this.#checkpoint(key, { logId, index: applied }, end);
      else end();
    };
    const confirm = (applied: number, cost: number): Done<void> =>
      unlessFailed(done, () => this.#expectIndex(key, applied, done, () => finish(applied, cost)));
    const restore = (snapshot: Snapshot | null): void => {
      if (snapshot?.logId !== logId) done(foreign(index));
      else
        database.restore(key, snapshot, confirm(snapshot.index, 1 + snapshot.bytes.length / SNAPSHOT_BYTES_PER_ENTRY));
    };
    if (index > 0 && !isIn(position, page)) done(foreign(index));
    else if (entries === null && page.checkpoint < page.first - 1) done(trimmed(page));
    else if (entries === null) calls.loadSnapshot(key, unlessFailed(done, restore));
    else if (entries.length === 0) finish(index, 0);
    else database.apply(key, { logId, index: index + 1 }, entries, confirm(index + entries.length, entries.length));
  }

  #expectIndex(key: Key, expected: number, fail: (failure: CallFailure) => void, next: () => void): void {
    const check = ({ index }: LogPosition): void => {
      if (index === expected) next();
      else {
        const text = `the database reports index ${index} after it has applied ${expected}; store the index with each change`;
        fail({ status: "thrown", error: new PlogError("INVALID", text) });
      }
    };
    this.#parts.database.position(key, unlessFailed(fail, check));
  }

  #needsCheckpoint(key: Key, page: LogPage): boolean {
    const { database, checkpointEvery } = this.#parts;
    if (database.snapshot === undefined || page.last - page.checkpoint < checkpointEvery) return false;
    if (page.hasActiveUpload || this.#uploads.has(key) || this.#uploads.size >= MAX_UPLOADS) return false;
    return page.bytesSinceCheckpoint + page.last - page.checkpoint >= page.snapshotBytes * NEW_BYTES_SHARE;
  }

  /** Deliveries wait while the snapshot is taken, but not while it is stored. */
  #checkpoint(key: Key, position: LogPosition, onTaken: () => void): void {
    const { calls, database, clock, checkpointEvery, onFailure } = this.#parts;
    const release = (): void => void this.#uploads.delete(key);
    const fail = (failure: CallFailure): void => {
      onFailure(key, failure);
      clock.after(AFTER_FAILED_UPLOAD_MS, release);
    };
    this.#uploads.add(key);
    database.snapshot?.(key, (taken) => {
      if (taken.status !== "ok") fail(taken);
      else calls.checkpoint(key, { ...position, bytes: taken.result }, checkpointEvery, unlessFailed(fail, release));
      onTaken();
    });
  }
}

function trimmed({ first }: LogPage): CallFailure {
  const text = `the entries below ${first} are trimmed, and no snapshot stands for them; the follower has missed some`;
  return { status: "thrown", error: new PlogError("TRIMMED", text) };
}

function foreign(index: number): CallFailure {
  const text = `the follower has applied ${index} entries that are not those of this log; the log was deleted or replaced`;
  return { status: "thrown", error: new PlogError("FOREIGN", text) };
}
