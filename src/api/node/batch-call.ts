/** Makes one call of the executor from the operations of a batch. That call can travel. */
import { PlogError } from "../../base/plog-error.ts";
import { describeCall, namedError, shownName } from "../errors.ts";
import type { Key } from "../../base/key.ts";
import type { Call, Overwrites } from "../../executor/call.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { type BatchOutcome, runWriteBatch, type WriteBatch } from "../../values/write-batch.ts";
import type { Unproven } from "../../values/structures/log-batch.ts";
import type { ExecutorCalls } from "./calls.ts";
import { type BatchExtras, CheckedBatch, type NodeBatchOperation, type WrittenBatch } from "../calls/batch.ts";
import { checkBatchSize } from "../calls/batch-size.ts";

/** Null: a check did not hold. */
export async function writeBatch(
  calls: ExecutorCalls,
  operations: readonly NodeBatchOperation[],
  { versions, extras }: { readonly versions: boolean; readonly extras?: BatchExtras | undefined },
): Promise<WrittenBatch | Unproven | null> {
  checkBatchSize(operations);
  const batch = new CheckedBatch(extras);
  const maxValueBytes = calls.host.maxValueBytes();
  let at = 0;
  try {
    for (const operation of operations) {
      batch.add(operation, maxValueBytes, versions);
      at++;
    }
  } catch (error) {
    throw wrongOperation(error, operations, at);
  }
  const call = new BatchCall(batch, versions);
  try {
    const result = await calls.run(call, () => call.prepare(calls.host.nowMs));
    if (result === false) return null;
    if (result !== true && "epochs" in result) return result;
    const strings = batch.strings();
    if (result === true) return { versions: [], strings };
    return "numbers" in result
      ? { versions: [], strings, numbers: result.numbers }
      : { versions: [...result], strings };
  } catch (error) {
    const { thrownAt } = call;
    const isOfCluster = error instanceof PlogError && (error.retryable || error.code === "UNKNOWN");
    throw thrownAt === null || isOfCluster ? error : namedError(error, thrownAt[0], shownName(thrownAt[1]));
  }
}

class BatchCall implements Call<BatchOutcome> {
  readonly access = "write";
  readonly hasDistinctKeys = true;
  readonly keys: readonly Key[];
  readonly bytes: number;
  overwrites: (() => Overwrites<true>) | undefined;
  /** The write at which the last run has failed. */
  thrownAt: readonly [type: string, key: Key] | null = null;
  readonly #batch: CheckedBatch;

  constructor(batch: CheckedBatch, showsVersions: boolean) {
    const keys = new Set(batch.keys);
    for (const [key] of batch.checks) keys.add(key);
    this.keys = [...keys];
    this.bytes = showsVersions ? 2 * batch.bytes : batch.bytes;
    this.#batch = batch;
  }

  prepare(nowMs: () => number): void {
    this.#batch.setTimes(nowMs);
    const overwrites = this.#batch.overwrites();
    this.overwrites = overwrites === null ? undefined : () => overwrites;
  }

  run(keyspace: Keyspace): BatchOutcome {
    this.thrownAt = null;
    return runWriteBatch(this.pack(), keyspace, (type, key) => {
      this.thrownAt = [type === "put-for" ? "put" : type, key];
    });
  }

  pack(): WriteBatch {
    return this.#batch.pack();
  }
}

/** Names the operation whose check has thrown `error`. */
function wrongOperation(error: unknown, operations: readonly NodeBatchOperation[], at: number): unknown {
  const { type, key }: { type?: unknown; key?: unknown } = operations[at] ?? {};
  const name = typeof key === "string" || key instanceof Uint8Array ? key : undefined;
  if (error instanceof PlogError) return namedError(error, String(type), name);
  if (error instanceof Error) error.message += ` (${describeCall(`operations[${at}]`, name)})`;
  return error;
}
