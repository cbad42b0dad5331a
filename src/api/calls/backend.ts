/**
 * What the calls on data run on: a node in this process (node/node-backend.ts), or connections to nodes (client/).
 *
 * A call sends *requests*, whose arguments and results are plain data. A node checks and answers each of them in one place,
 * whoever has sent it. Whatever lasts stays with the caller: ranges, watches, locks, followers of logs, and the function of a
 * transaction. So these outlive the node that a client uses.
 */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { PlogError } from "../../base/plog-error.ts";
import type { Checkpointed, LogPage, Snapshot } from "../../executor/logs/log-calls.ts";
import type { Loaded } from "../../executor/transactions/commits.ts";
import type { Bytes } from "../../callers/bytes.ts";
import type { PageQuery, RangePage } from "../../services/keys/ranges.ts";
import type { UsageRow } from "../../services/keys/usage.ts";
import type { PrefixReceiver } from "./prefix-watches.ts";
import type { ShownKind } from "../../values/content.ts";
import type { KeyPage } from "../../values/key-lists.ts";
import type { Append, Appended } from "../../values/structures/log.ts";
import type { Unproven } from "../../values/structures/log-batch.ts";
import type { Attempt, AttemptResult, Withdrawal } from "./lock-steps.ts";
import type { ExpiresAt, NodeExpiry, SetOptions } from "./arguments.ts";
import type { BatchExtras, NodeBatchOperation, WrittenBatch } from "./batch.ts";
import type { TrimOptions } from "./logs/types.ts";
import type { NodeStatus } from "./status.ts";
import type { Versioned } from "./versioned.ts";

export type StructureName = "hash" | "list" | "memberSet" | "sortedSet" | "stream";

export interface HeldFence {
  readonly key: Key;
  readonly token: number;
}

/** The requests that a transaction can make too. There, a write that has a version as its result returns 0. */
export interface KeyRequests {
  get(key: Key): Versioned | null;
  getMany(keys: readonly Key[], withVersions: boolean): (Versioned | Buffer | null)[];
  /** The pages of one range of a transaction have the same number. */
  range(query: PageQuery, number?: number): RangePage;
  has(key: Key): boolean;
  type(key: Key): ShownKind | null;
  version(key: Key): number;
  token(key: Key): number;
  expiresAt(key: Key): number | undefined | null;
  set(key: Key, value: Bytes, options: SetOptions | undefined): number | null;
  compareAndSet(key: Key, value: Bytes, version: number, options: NodeExpiry | undefined): number | null;
  delete(key: Key): boolean;
  increment(key: Key, by: bigint | number): { readonly sum: bigint; readonly version: number };
  append(key: Key, value: Bytes): { readonly length: number; readonly version: number };
  expire(key: Key, when: ExpiresAt): boolean;
  /** `call` is a name such as "hash.set". */
  structure(key: Key, call: string, values: readonly unknown[]): unknown;
  "logs.append"(key: Key, append: Append): Appended;
}

/** The requests of a transaction. There, a batch waits for the commit, and returns null. */
export interface RunRequests extends KeyRequests {
  batch(
    operations: readonly NodeBatchOperation[],
    withVersions: boolean,
    extras?: BatchExtras,
  ): WrittenBatch | Unproven | null;
}

export interface Requests extends RunRequests {
  waitForChange(key: Key, version: number, signal: AbortSignal | undefined): Versioned | null;
  keys(prefix: Key, cursor: number): KeyPage;
  /** Deletes in several steps, and counts the keys that existed. Null: the fence has stopped it. */
  deleteKeys(keys: readonly Key[], fence: HeldFence | null): number | null;
  /** The requests of watches wait for the start of a node without a limit, and `close` does not wait for them. */
  "watch.list"(query: PageQuery): RangePage;
  "watch.read"(keys: readonly Key[], mayHaveExpired: boolean): readonly Loaded[];
  "logs.trim"(key: Key, options: TrimOptions): number;
  "logs.read"(key: Key, from: number, count: number): LogPage;
  "logs.checkpoint"(key: Key, snapshot: Snapshot, keep: number): Checkpointed;
  "logs.snapshot"(key: Key): Snapshot | null;
  "lock.take"(key: Key, attempt: Attempt): AttemptResult;
  /** These three pass the calls that wait, so that a burst costs no lock. They are also taken while their caller closes. */
  "lock.renew"(key: Key, value: Uint8Array, ttlMs: number): boolean;
  "lock.release"(key: Key, value: Uint8Array): boolean;
  "lock.withdraw"(key: Key, withdrawal: Withdrawal): null;
  usage(prefix: Key, delimiters: readonly string[]): readonly UsageRow[];
  status(): NodeStatus;
}

type Signatures<Table> = Record<keyof Table, (...values: never[]) => unknown>;

/** Makes a request. It never throws, but rejects. */
export type Ask<Table extends Signatures<Table> = Requests> = <Name extends keyof Table>(
  name: Name,
  ...values: Parameters<Table[Name]>
) => Promise<ReturnType<Table[Name]>>;

export type Answers<Table extends Signatures<Table> = Requests> = {
  readonly [Name in keyof Table]: (...values: Parameters<Table[Name]>) => Promise<ReturnType<Table[Name]>>;
};

export function askOf<Table extends Signatures<Table>>(answers: Answers<Table>): Ask<Table> {
  return (name, ...values) => {
    try {
      return answers[name](...values);
    } catch (error) {
      return Promise.reject(error instanceof Error ? error : new Error(String(error)));
    }
  };
}

export interface Committed<Result> {
  readonly result: Result;
  /** The keys that have held a string before or after it. */
  readonly strings: readonly Key[];
}

/**
 * One run of a transaction. Unless it rejects, it must not end before its requests have. `loadedBytes` counts the stored values that
 * this process has loaded for it.
 */
export type RunBody<Result> = (ask: Ask<RunRequests>, loadedBytes: () => number) => Promise<Result>;

/** Each of these ends a wait of the transaction with BUSY. Neither ends a commit that is under way. */
export interface TransactionLimits {
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

export interface Backend {
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** Aborted when `close` begins. */
  readonly closed: AbortSignal;
  readonly failed: Promise<PlogError>;
  readonly ask: Ask;
  /** Resolves when a node that has just opened no longer holds a call. */
  started(): Promise<void>;
  ready(): Promise<void>;
  /** The time of the cluster. Throws a PlogError if it is unknown. */
  nowMs(): number;
  /** The same, or a guess. */
  wallMs(): number;
  maxValueBytes(): number;
  /** Parts whose requests each go to a node that holds all their keys, as far as the backend can choose one. */
  splitByNodes(keys: readonly Key[]): readonly (readonly Key[])[];
  transaction<Result>(body: RunBody<Result>, limits: TransactionLimits): Promise<Committed<Result>>;
  /** Runs all tries of a batch with a request id. `close` gives them as much time as a transaction. Throws after `close`. */
  tries<Result>(run: () => Promise<Result>): Promise<Result>;
  /** Until the result is called, it reports at least the changes under the prefixes of `want`. A gap follows each that it misses. */
  follow(receiver: PrefixReceiver): () => void;
  /** The same without gaps. */
  hint(onKey: (key: Key) => void): () => void;
  /** Returns the function that ends this wish. Throws a PlogError beyond the limit of a client. */
  want(prefix: Key): () => void;
  /** Why it learns of no changes now, or null. */
  whyUninformed(): PlogError | null;
  /** Completes all calls, then awaits `last`, and then ends. */
  close(last: () => Promise<void>): Promise<void>;
}
