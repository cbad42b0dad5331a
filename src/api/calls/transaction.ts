/** What the function of a transaction can do. transactions.ts runs it, and node/transact.ts commits it. */
import type { OnlyKnown } from "../../config/known-options.ts";
import { refuseSurplusArguments } from "../../callers/no-options.ts";
import { entryOf, type NodeEntry, type NodeRange, type NodeRangeOptions, rangeOf } from "./range.ts";
import { TransactionLogs } from "./logs/transaction-logs.ts";
import type { Caller } from "./caller.ts";
import { KeyCalls } from "./key-calls.ts";
import { sourceIn } from "./transaction-range.ts";

export interface NodeTransactionOptions {
  /** After this time no further run begins, and the transaction rejects with BUSY. Default: 10,000. */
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
  range<const Options extends NodeRangeOptions>(
    options?: OnlyKnown<Options, NodeRangeOptions>,
  ): NodeRange<NodeEntry<Options>>;
  range(options: NodeRangeOptions = {}): NodeRange<unknown> {
    return rangeOf(sourceIn(KeyCalls.callerOf(this)), options, entryOf);
  }
}

refuseSurplusArguments<Omit<NodeTransaction, keyof KeyCalls>>(NodeTransaction.prototype, { range: 1 });
