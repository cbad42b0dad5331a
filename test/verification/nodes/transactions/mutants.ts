/** Each mutant breaks one rule of docs/internals/transactions.md in the real code. */
import type { Key } from "../../../../src/base/key.ts";
import type { Loaded } from "../../../../src/executor/transactions/commits.ts";
import { IntentCoordinator } from "../../../../src/executor/transactions/intents/coordinator.ts";
import { stateAfter } from "../../../../src/executor/transactions/request.ts";
import { type IfHeld, IntentReads } from "../../../../src/executor/transactions/intents/reads.ts";
import { Resolutions } from "../../../../src/executor/transactions/intents/resolutions.ts";
import { Resolver } from "../../../../src/executor/transactions/intents/resolver.ts";
import { PinnedSweep } from "../../../../src/executor/transactions/intents/sweep.ts";
import { Transactions } from "../../../../src/executor/transactions/transactions.ts";
import { EntryDraft } from "../../../../src/values/draft.ts";
import type { AnyOperation } from "../../../../src/values/operation.ts";
import { intendedOf, type Verdict } from "../../../../src/values/transaction-fields.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant } from "../profile.ts";
import { createdAndDeleted, deathWithLists, failedFollow, neverAbsentTogether, slowRead } from "./scenarios.ts";
import { INTENTS } from "./tuning.ts";

type Apply = NodesMutant["apply"];

/** Changes an operation of this kind, or the key, just before the evaluation. */
export function before<Kind extends AnyOperation["kind"]>(
  kind: Kind,
  change: (operation: Extract<AnyOperation, { kind: Kind }>, draft: EntryDraft) => AnyOperation,
): Apply {
  return around(EntryDraft, "apply", (apply, [operation], draft) => {
    const changed = <Some extends AnyOperation>(one: Some): Some =>
      (one.kind === kind ? change(one as unknown as Extract<AnyOperation, { kind: Kind }>, draft) : one) as Some;
    const isPlain = operation.kind !== "chain" || operation.id !== "";
    return apply(isPlain ? changed(operation) : { ...operation, change: changed(operation.change) });
  });
}

export function without(
  fields: Partial<EntryDraft["fields"]>,
): (operation: AnyOperation, draft: EntryDraft) => AnyOperation {
  return (operation, draft) => {
    draft.fields = { ...draft.fields, ...fields };
    return operation;
  };
}

function abortMistakes(real: Verdict, taken: Verdict): Apply {
  return around(Resolver, "abort", (abort, [transaction, done]) =>
    abort(transaction, (verdict) => done(verdict === real ? taken : verdict)),
  );
}

export function passes(how: IfHeld): Apply {
  return around(IntentReads, "complete", (complete, [key, found, done, ifHeld = "wait"]) =>
    complete(key, found, done, ifHeld === how ? "pass" : ifHeld),
  );
}

const lastLoaded = new WeakMap<Transactions, Map<Key, Loaded | undefined>>();

const BY_NAME: Record<string, readonly [rule: string, apply: Apply, scenario?: () => string | null]> = {
  "absent-key-has-stamp-zero": [
    "C1",
    around(IntentReads, "complete", (complete, [key, found, done]) =>
      complete(key, found.status === "ok" ? { ...found, stamp: found.version } : found, done),
    ),
    createdAndDeleted,
  ],
  "read-keys-without-intent": [
    "T1",
    around(IntentCoordinator, "place", (place, [attempt, branch, done]) =>
      branch.next === "unchanged" ? done() : place(attempt, branch, done),
    ),
  ],
  "place-ignores-stamp": ["T2", before("place", (operation, { live }) => ({ ...operation, stamp: live.version }))],
  "place-over-intent": ["T2", before("place", without({ intents: [] }))],
  "replace-over-intent": ["T2", before("replace", without({ intents: [] }))],
  "reply-before-decision": [
    "T3",
    around(IntentCoordinator, "decide", (decide, [attempt]) => {
      decide({ ...attempt, done: () => undefined });
      attempt.done({ status: "ok", states: attempt.branches.map((branch) => stateAfter(branch)) });
    }),
  ],
  "commit-without-record": ["T3", before("commit", (operation) => ({ ...operation, keys: new Uint8Array(0) }))],
  "over-proves-abort": ["T4", abortMistakes("over", "aborted")],
  "secondary-keys-first": [
    "T5",
    around(IntentCoordinator, "decide", (decide, [attempt], coordinator) =>
      coordinator.finish({ ...attempt, done: () => decide(attempt) }, "decided"),
    ),
  ],
  "record-dropped-early": [
    "T5",
    around(Resolver, "resolveAll", (resolveAll, [id, keys, verdict, done]) => {
      resolveAll(id, keys, verdict, () => undefined);
      done(true);
    }),
    deathWithLists,
  ],
  "resolve-ends-any-intent": [
    "T5",
    before("resolve", (operation, { fields }) => ({ ...operation, id: fields.intents[0]?.transaction.id ?? "" })),
  ],
  "rollback-without-abort": ["T6", around(Resolver, "abort", (_abort, [, done]) => done("aborted"))],
  "late-abort-rolls-back": ["T6", abortMistakes("committed", "aborted")],
  "commit-ignores-barrier": ["T7", before("commit", without({ barrier: null }))],
  "barrier-dropped-early": [
    "T7",
    around(EntryDraft, "apply", (apply, [operation], draft) =>
      apply(operation.kind === "commit" ? operation : without({ barrier: null })(operation, draft)),
    ),
  ],
  "write-over-intent": ["T8", around(EntryDraft, "blocksWrites", () => false)],
  "read-ignores-intent": ["T9", around(IntentReads, "complete", (_complete, [, found, done]) => done(found))],
  "read-returns-intent": [
    "T9",
    around(IntentReads, "complete", (complete, [key, found, done]) => {
      const next = found.status === "ok" ? intendedOf(found.transactions) : null;
      if (found.status !== "ok" || next === null || next === "unchanged") complete(key, found, done);
      else done({ ...found, ...next, found: true });
    }),
  ],
  "read-not-repeated": [
    "T9",
    around(Resolver, "query", (query, [transaction, done]) =>
      query(transaction, (verdict) => done(verdict === "over" ? "aborted" : verdict)),
    ),
    slowRead,
  ],
  "keys-read-once": [
    "T12",
    around(Transactions, "load", (load, [keys, how, done], self) => {
      const last = lastLoaded.get(self) ?? new Map<Key, Loaded | undefined>();
      load(keys, "strong", (all, areJoint) => {
        lastLoaded.set(self, new Map(how !== "strong" ? keys.map((key, at) => [key, all[at]]) : []));
        const isSecond = how === "strong" && keys.length > 1 && keys.every((key) => last.has(key));
        done(isSecond ? keys.flatMap((key) => last.get(key) ?? []) : all, areJoint);
      });
    }),
  ],
  "no-sweep": ["T15", around(PinnedSweep, "visit", (_visit, [, done]) => done(0))],
  "checked-keys-not-read": ["T18", around(IntentCoordinator, "checkMany", (_check, [, , done]) => done())],
  "checked-primary-without-intent": [
    "T18",
    around(IntentCoordinator, "place", (place, [attempt, branch, done]) =>
      branch === attempt.primary ? done() : place(attempt, branch, done),
    ),
  ],
  "checked-intent-passed-by-check": ["T18", passes("refuse")],
  "checked-with-one-look": [
    "T18",
    around(IntentCoordinator, "check", (check, [attempt, branch, done]) =>
      check(attempt, branch, () => {
        attempt.mustRecheck = false;
        done();
      }),
    ),
    neverAbsentTogether,
  ],
  "follow-fails-and-counts-as-resolved": ["T19", around(Resolutions, "hasResolved", () => true), failedFollow],
  "list-ends-before-its-keys": [
    "T20",
    around(Resolver, "endList", (_end, [id, list, done], resolver) => resolver.resolveAll(id, [list], "aborted", done)),
    deathWithLists,
  ],
};

export const TRANSACTION_MUTANTS: readonly NodesMutant[] = Object.entries(BY_NAME).map(
  ([name, [rule, apply, scenario]]) => ({
    ...{ name, rule, apply },
    ...(scenario === undefined ? {} : { scenario }),
    plan: {
      nodes: 3,
      changes: [],
      faults: [],
      thinkMs: 5,
      clients: 6,
      tuning: { commits: { ...INTENTS, stagedBytes: 0, ...(rule === "T18" && { checkedKeys: 1 }) } },
    },
  }),
);
