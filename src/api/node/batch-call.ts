/** Makes one call of the executor from a batch, or from the commit of a transaction. That call can travel. */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Call, Overwrites } from "../../executor/call.ts";
import type { SpanGuard } from "../../executor/lists/span-guard.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import type { Unproven } from "../../values/structures/log-batch.ts";
import {
  type BatchOutcome,
  type LocalParts,
  runWriteBatch,
  type WriteBatch,
  type WriteType,
} from "../../values/write-batch.ts";
import { type BatchExtras, CheckedBatch, type NodeBatchOperation, type WrittenBatch } from "../calls/batch.ts";
import { checkMayTrim } from "../calls/logs/arguments.ts";
import { conditionError, namedError, shownName } from "../errors.ts";
import type { ExecutorCalls } from "./calls.ts";
import type { KeyDraft } from "./transactions/key-draft.ts";

/** Null: a check did not hold. */
export async function writeBatch(
  calls: ExecutorCalls,
  operations: readonly NodeBatchOperation[],
  options: { readonly versions: boolean; readonly extras?: BatchExtras | undefined },
): Promise<WrittenBatch | Unproven | null> {
  const batch = CheckedBatch.of(operations, calls.host.maxValueBytes(), options);
  if (batch.trims) checkMayTrim(calls.host.level());
  const result = await new BatchCall(batch, { bytes: options.versions ? 2 * batch.bytes : batch.bytes }).runAt(calls);
  if (result === true) return { versions: [], strings: batch.strings() };
  if (result === false || "lost" in result) return null;
  if ("epochs" in result) return result;
  if ("failed" in result) {
    if (options.extras?.orThrow === true) throw conditionError(result);
    return null;
  }
  const strings = batch.strings();
  return "numbers" in result ? { versions: [], strings, numbers: result.numbers } : { versions: [...result], strings };
}

/** See `Call`. Only a transaction has more than `bytes`. */
export interface BatchTraits {
  readonly bytes: number;
  readonly access?: Call["access"];
  readonly hasClaims?: boolean;
  readonly isBrief?: boolean;
  readonly spans?: SpanGuard | undefined;
  /** Those whose changes are no data. Their keys are among the premises. */
  readonly drafts?: readonly KeyDraft[];
  readonly mayTravel?: boolean;
}

export class BatchCall implements Call<BatchOutcome>, LocalParts {
  readonly access: Call["access"];
  readonly hasDistinctKeys = true;
  readonly keys: readonly Key[];
  readonly bytes: number;
  readonly hasClaims: boolean;
  readonly isBrief: boolean;
  readonly passesTurns: boolean;
  readonly spans: SpanGuard | undefined;
  readonly pack: (() => WriteBatch) | undefined;
  overwrites: (() => Overwrites<true>) | undefined;
  /** The write at which the last run has failed. */
  #thrownAt: readonly [type: string, key: Key] | null = null;
  readonly #batch: CheckedBatch;
  readonly #drafts: readonly KeyDraft[];

  constructor(batch: CheckedBatch, traits: BatchTraits) {
    const { access = "write", hasClaims = false, isBrief = false, drafts = [], mayTravel = true } = traits;
    const keys = new Set(batch.keys);
    for (const [key] of batch.checks) keys.add(key);
    for (const [key] of batch.premises?.reads ?? []) keys.add(key);
    for (const [key] of batch.premises?.requests ?? []) keys.add(key);
    this.keys = [...keys];
    this.access = access;
    this.bytes = traits.bytes;
    this.hasClaims = hasClaims;
    this.isBrief = isBrief;
    this.passesTurns = batch.premises !== undefined; // a transaction waits by itself, because it must be able to give up
    this.spans = traits.spans;
    this.pack = mayTravel ? () => batch.pack() : undefined;
    this.#batch = batch;
    this.#drafts = drafts;
  }

  /** An error names the operation that has caused it. */
  async runAt(calls: ExecutorCalls): Promise<BatchOutcome> {
    try {
      return await calls.run(this, () => this.#prepare(calls.host.nowMs));
    } catch (error) {
      const thrownAt = this.#thrownAt;
      const isOfCluster = error instanceof PlogError && (error.retryable || error.code === "UNKNOWN");
      throw thrownAt === null || isOfCluster ? error : namedError(error, thrownAt[0], shownName(thrownAt[1]));
    }
  }

  #prepare(nowMs: () => number): void {
    this.#batch.setTimes(nowMs);
    const overwrites = this.spans === undefined ? this.#batch.overwrites() : null;
    this.overwrites = overwrites === null ? undefined : () => overwrites;
  }

  run(keyspace: Keyspace): BatchOutcome {
    this.#thrownAt = null;
    return runWriteBatch(this.#batch.pack(), keyspace, this);
  }

  onThrown(type: WriteType, key: Key): void {
    this.#thrownAt = [type === "put-for" ? "put" : type, key];
  }

  change(keyspace: Keyspace): void {
    for (const draft of this.#drafts) draft.repeatOn(keyspace);
  }
}
