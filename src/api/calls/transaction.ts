/** What the function of a transaction can do. transactions.ts runs it, and node/transact.ts commits it. */
import type { Caller } from "./caller.ts";
import { KeyCalls } from "./key-calls.ts";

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
