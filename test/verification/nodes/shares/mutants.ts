/** Each mutant breaks one rule of docs/internals/shares.md in the real code, and a scene catches it. */
import { WITHDRAWN } from "../../../../src/executor/transactions/commits.ts";
import { isChange } from "../../../../src/executor/transactions/limits.ts";
import { Shares } from "../../../../src/executor/transactions/shares.ts";
import { Transactions } from "../../../../src/executor/transactions/transactions.ts";
import { countVotes } from "../../../../src/paxos/quorum.ts";
import { Coordinator } from "../../../../src/replica/joint/coordinator.ts";
import { Holds } from "../../../../src/replica/joint/holds.ts";
import { JointRecovery } from "../../../../src/replica/joint/recovery.ts";
import { compacted } from "../../../../src/replica/joint/verdict-runs.ts";
import { Verdicts } from "../../../../src/replica/joint/verdicts.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { ignoresRegister } from "../joint/mutants.ts";
import type { NodesMutant } from "../profile.ts";
import * as scenes from "./scenarios.ts";

const PLACED = { status: "ok", stamps: [], positions: [], seen: [] } as const;

const holdsNoReadKey = around(Shares, "place", (place, [attempt, share, mayWait, done]) => {
  const branches = share.branches.filter(isChange);
  if (branches.length === 0) done(PLACED);
  else place(attempt, { ...share, branches }, mayWait, done);
});

const writesNoReadIntent = around(Holds, "commit", (commit, [hold]) => {
  hold.parts = hold.parts.map((part, at) => (hold.commit.parts[at]?.entry === null ? { ...part, entry: null } : part));
  commit(hold);
});

const isPlacedAtMajority = around(
  Coordinator,
  "isUnanimous",
  (isUnanimous, [round]) => isUnanimous(round) || (round.commit.intents !== null && countVotes(round.holders) >= 2),
);

const decidesBeforePlaced = around(Shares, "place", (place, [attempt, share, mayWait, done]) => {
  place(attempt, share, mayWait, () => undefined);
  done(PLACED);
});

const endsBeforeDecision = around(Shares, "decide", (decide, [attempt], shares) => {
  shares.endShares(attempt, "committed", () => undefined);
  decide(attempt);
});

const loadsAwaitIntents = around(Transactions, "load", (load, [keys, how, done]) => load(keys, how, done, "ask"));

const ROWS: readonly (readonly [name: string, rule: string, scenario: () => string | null, NodesMutant["apply"]])[] = [
  ["read-key-not-held", "G1", scenes.writeOfReadKey, holdsNoReadKey],
  ["read-key-gets-no-intent", "G1", scenes.writeOfReadKey, writesNoReadIntent],
  ["needs-no-register", "G2", scenes.lateWord, ignoresRegister("commit")],
  ["abort-overrules-sure", "G2", scenes.heldByMajority, around(Verdicts, "afterSure", (_real, [verdict]) => verdict)],
  ["placed-at-majority", "G3", scenes.heldByMajority, isPlacedAtMajority],
  [
    "recovery-commits",
    "G3",
    scenes.deathBeforeDecision,
    around(JointRecovery, "verdictFor", (_real, [, found]) => found),
  ],
  ["recovery-aborts", "G3", scenes.lostWord, around(JointRecovery, "verdictFor", () => "abort" as const)],
  ["decides-before-placed", "G4", scenes.lostShare, decidesBeforePlaced],
  [
    "takes-over-for-abort",
    "G4",
    scenes.finishedByOthers,
    around(Shares, "explainOver", (_real, [attempt], shares) => shares.rollBack(attempt, WITHDRAWN)),
  ],
  ["ends-before-decision", "G5", scenes.lostDecision, endsBeforeDecision],
  ["drops-record-while-held", "G6", scenes.lostWord, around(Shares, "endShares", (_real, [, , onEnded]) => onEnded())],
  ["keeps-no-answer", "G8", scenes.lostAnswer, around(Coordinator, "keepAnswer", (_real, [commit]) => commit)],
  [
    "register-has-gaps",
    "J6",
    scenes.longRegister,
    around(Verdicts, "compacted", (_real, [runs]) => compacted(runs, () => false)),
  ],
  ["calls-share-their-fate", "C57", scenes.deadGroup, loadsAwaitIntents],
];

export const SHARE_MUTANTS: readonly NodesMutant[] = ROWS.map(([name, rule, scenario, apply]) => ({
  name: `share-${name}`,
  rule,
  scenario,
  apply,
}));
