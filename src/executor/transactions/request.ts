/** A commit as each of the ways gets it, and what they all derive from it. */
import type { KeyState } from "../../values/content.ts";
import type { Transaction, Writer } from "../../values/transaction-fields.ts";
import { GRACE } from "../tuning.ts";
import type { Branch, Change, Choice, CommitOutcome, Terms } from "./commits.ts";
import { witnessOf } from "./hidden-keys.ts";
import type { TransactionHost } from "./host.ts";
import { intentBytesOf, sumOf } from "./limits.ts";

export const TOO_LATE: CommitOutcome = {
  status: "not-applied",
  code: "BUSY",
  message: "the transaction was not ready in time; it was not applied and never will be; repeat it",
};

export interface CommitRequest {
  readonly branches: readonly Branch[];
  readonly choice: Choice;
  readonly primary: Change;
  readonly writer: Writer;
  readonly deadlineTick: number;
  readonly done: (outcome: CommitOutcome) => void;
  readonly terms: Terms;
}

export function stateAfter({ base, next }: Branch, position = base.position): KeyState {
  if (next === "unchanged")
    return position === base.position ? base : { content: base.content, stamp: base.stamp, position };
  return { content: next, stamp: base.stamp + 1, position };
}

/** It grows with the age of the calls, so that slow attempts are not aborted again and again. */
export function graceOf({ branches, primary, writer }: CommitRequest, host: TransactionHost): number {
  const bytes = sumOf(branches, (branch) => intentBytesOf(branch) + branch.key.length + primary.key.length);
  const workMs = branches.length / GRACE.keysPerMs + bytes / GRACE.bytesPerMs;
  const ageMs = Math.max(0, host.wallMs() - writer.sinceMs);
  const graceMs = GRACE.retryTimeouts * host.retryTimeoutTicks() + Math.min(ageMs, host.requestTicks / 4) + workMs;
  return Math.ceil(Math.min(graceMs, host.requestTicks));
}

/** Any past stamp of the witness is safe, and every key once had the stamp 0. */
export function issueReceipt(host: TransactionHost, transaction: Transaction, { receipt }: Terms): void {
  host.read(witnessOf(transaction), "past", (witness) => {
    receipt?.onIssued({ transaction, witnessStamp: witness.status === "ok" ? witness.stamp : 0 });
  });
}
