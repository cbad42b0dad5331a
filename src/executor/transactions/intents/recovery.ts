/**
 * Decides a staged transaction without its coordinator (T25). The transaction is committed if each key of its roster has
 * its intent. Otherwise a missing intent is prevented permanently, and only then is the transaction aborted.
 */
import type { WriteOutcome } from "../../../values/operation.ts";
import { partsOf, type Transaction } from "../../../values/transaction-fields.ts";
import { mapWindowed, type TransactionHost } from "../host.ts";

/** "committed": the key has a record of the transaction. "unknown": it has not answered. */
type Finding = "present" | "committed" | "prevented" | "unknown";

export class StagedRecovery {
  readonly #host: TransactionHost;
  /** By id. All readers of a transaction's keys share one recovery. */
  readonly #waiting = new Map<string, (() => void)[]>();

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  /** Tries once. Afterwards the primary key shows the verdict, unless a key has not answered. */
  decide(transaction: Transaction, done: () => void): void {
    const { id } = transaction;
    const waiting = this.#waiting.get(id) ?? [];
    if (waiting.push(done) > 1) return;
    this.#waiting.set(id, waiting);
    const end = (): void => {
      this.#waiting.delete(id);
      for (const one of waiting) one();
    };
    this.#survey(transaction, (finding) => {
      if (finding === "unknown") end();
      else if (finding === "prevented") this.#host.write(transaction.primary, { kind: "revoke", transaction }, end);
      else this.#host.write(transaction.primary, { kind: "resolve", id, isCommitted: true }, end);
    });
  }

  #survey(transaction: Transaction, done: (finding: Finding) => void): void {
    this.#host.read(transaction.primary, "strong", (found) => {
      const intent = found.status === "ok" ? found.transactions.intents[0] : undefined;
      if (intent?.roster === undefined || intent.transaction.id !== transaction.id) {
        done("unknown");
        return;
      }
      let certain: Finding | null = null;
      const visit = (part: Transaction, end: (finding: Finding) => void): void => {
        if (certain !== null) end(certain);
        else {
          this.prevent(part, (finding) => {
            if (finding === "committed" || finding === "prevented") certain ??= finding;
            end(finding);
          });
        }
      };
      mapWindowed(partsOf(transaction, intent.roster), visit, (all) =>
        done(certain ?? (all.includes("unknown") ? "unknown" : "present")),
      );
    });
  }

  /** A barrier at a key of the roster prevents its intent, as one at the primary key prevents a decision (T7). */
  prevent(part: Transaction, done: (finding: Finding) => void): void {
    this.#host.write(part.primary, { kind: "abort", transaction: part }, (outcome) => done(findingOf(outcome)));
  }
}

function findingOf(outcome: WriteOutcome): Finding {
  if (outcome.status !== "failed") return outcome.status === "ok" ? "prevented" : "unknown";
  if (outcome.reason === "locked") return "present";
  return outcome.reason === "committed" ? "committed" : "prevented";
}
