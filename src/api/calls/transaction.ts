/** What the function of a transaction can do. transactions.ts runs it, and node/transactions/run.ts commits it. */
import type { OnlyKnown } from "../../config/known-options.ts";
import { checkArray } from "./arguments.ts";
import type { NodeBatchOperation } from "./batch.ts";
import { entryOf, type NodeEntry, type NodeRange, type NodeRangeOptions, rangeOf } from "./range.ts";
import { TransactionLogs } from "./logs/transaction-logs.ts";
import { asCalls, type Caller } from "./caller.ts";
import { KeyCalls } from "./key-calls.ts";
import { sourceIn } from "./transaction-range.ts";

export interface NodeTransactionOptions {
  /** After this time it stops waiting for other writers, begins no further run, and rejects with BUSY. Default: 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Rejects the call with the signal's reason, and nothing is written. A commit that is under way gets its usual outcome instead. */
  readonly signal?: AbortSignal | undefined;
}

/** The argument of {@link PlogDatabase.transaction}. Its calls see its earlier writes, and nobody else does before the commit. */
export class NodeTransaction extends KeyCalls<boolean> {
  /** Appends to logs with the commit. */
  readonly logs: TransactionLogs;

  /** @internal */
  constructor(caller: Caller) {
    super(caller, (version) => version !== null);
    this.logs = new TransactionLogs(caller);
  }

  /**
   * Applies operations of {@link PlogDatabase.batch} at the commit, after the other writes. They cost no round trip and cause no
   * conflict, so use them for hot keys. A later call that reads one of their keys is INVALID. If a check or fence does not hold,
   * the transaction rejects with CHECK_FAILED, and with REPEATED if a log knows a `requestId`.
   *
   * @example
   * ```js
   * await node.transaction(async (tx) => {
   *   if (await tx.has("like/7/ann")) return;
   *   await tx.set("like/7/ann", "");
   *   await tx.batch([{ type: "increment", key: "likes/7" }, { type: "logs.append", key: "events", value: "ann likes 7" }]);
   * });
   * String(await node.get("likes/7")); // => "1"
   * ```
   */
  async batch(operations: readonly NodeBatchOperation[]): Promise<void> {
    checkArray("operations", operations);
    await KeyCalls.callerOf(this).ask("batch", operations, false);
  }

  /**
   * Like {@link PlogDatabase.range}, with the writes that the transaction has made before this call. The transaction commits only
   * if the part that it has read is unchanged: no key there was created, deleted or given another value. With a `limit`, that part
   * ends at the last entry.
   *
   * @example
   * ```js
   * const enter = async (tx) => {
   *   const [owner] = await tx.range({ prefix: "room/7/owner/", limit: 1 }).toArray();
   *   return owner === undefined && tx.set("room/7/owner/ann", "");
   * };
   * await node.transaction(enter); // => true
   * await node.transaction(enter); // => false
   * ```
   */
  range<const Options extends NodeRangeOptions = { readonly values: true }>(
    options?: OnlyKnown<Options, NodeRangeOptions>,
  ): NodeRange<NodeEntry<Options>>;
  range(options: NodeRangeOptions = {}): NodeRange<unknown> {
    return rangeOf(sourceIn(KeyCalls.callerOf(this)), options, entryOf);
  }
}

asCalls<NodeTransaction, KeyCalls>(NodeTransaction.prototype, KeyCalls.callerOf, { batch: 1, range: 1 });
