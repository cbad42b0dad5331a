/** What the function of a transaction can do. calls/transactions.ts runs it, and transact.ts commits it. */
import type { Caller } from "../calls/caller.js";
import { KeyCalls } from "../calls/key-calls.js";

export interface NodeTransactionOptions {
  /** After this time no further run begins, and the transaction rejects with BUSY. Default: 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** The argument of {@link PlogDatabase.transaction}. Its calls see its earlier writes, and nobody else does before the commit. */
export class NodeTransaction extends KeyCalls<boolean> {
  /** @internal */
  constructor(caller: Caller) {
    super(caller, (version) => version !== null);
  }
}
