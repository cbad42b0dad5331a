/** Mutants of the commit of a transaction, which the profile "client-commits" must catch, for `npm run mutants`. */
import { CheckedBatch } from "../../../src/api/calls/batch.ts";
import { TransactionAppends } from "../../../src/api/logs/transaction-appends.ts";
import { KeyDraft } from "../../../src/api/node/transactions/key-draft.ts";
import { clientSuite } from "../ranges/mutants.ts";
import { around } from "../swarm/mutants/replaced.ts";
import { runCommits } from "./run.ts";

const MUTANTS = [
  {
    name: "commit-with-batch-ignores-reads",
    rule: "R11",
    apply: around(CheckedBatch, "addAll", (addAll, given, self) => {
      self.premises &&= { ...self.premises, reads: [] };
      addAll(...given);
    }),
  },
  {
    name: "unconditional-write-forgets-its-read",
    rule: "R11",
    apply: around(KeyDraft, "put", (put, given, self) => {
      self.base = null;
      return put(...given);
    }),
  },
  { name: "end-of-run-ignores-request-ids", rule: "A5", apply: around(TransactionAppends, "unsettled", () => []) },
  { name: "repetition-returns-its-result", rule: "A5", apply: around(TransactionAppends, "repetition", () => null) },
];

export const suite = clientSuite("client-commits", MUTANTS, runCommits);
