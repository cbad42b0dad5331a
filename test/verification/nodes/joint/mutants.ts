/** Each mutant breaks one rule of docs/internals/joint-commits.md in the real code. A scene catches most. */
import type { Commit, Ruling } from "../../../../src/codec/joint.ts";
import { absentEntry } from "../../../../src/paxos/entry.ts";
import { emptyPLog } from "../../../../src/paxos/plog.ts";
import { countVotes, majorityOf } from "../../../../src/paxos/quorum.ts";
import type { Input } from "../../../../src/paxos/step.ts";
import { Gate } from "../../../../src/replica/gate/gate.ts";
import { Admission } from "../../../../src/replica/joint/admission.ts";
import { Coordinator } from "../../../../src/replica/joint/coordinator.ts";
import { HeldKeys } from "../../../../src/replica/joint/held-keys.ts";
import { Holds } from "../../../../src/replica/joint/holds.ts";
import { JointCommits } from "../../../../src/replica/joint/joint-commits.ts";
import { KeyViews } from "../../../../src/replica/joint/key-views.ts";
import { Ledger } from "../../../../src/replica/joint/ledger.ts";
import { type Finding, JointRecovery } from "../../../../src/replica/joint/recovery.ts";
import { hasEnded, type Stage } from "../../../../src/replica/joint/stage.ts";
import { Verdicts } from "../../../../src/replica/joint/verdicts.ts";
import type { KeyPart } from "../../../../src/replica/loop/instance-table.ts";
import { Pauses } from "../../../../src/replica/loop/pauses.ts";
import { ChangingKeys } from "../../../../src/replica/loop/changing-keys.ts";
import { RecordWriter } from "../../../../src/replica/loop/record-writer.ts";
import { all, around } from "../../swarm/mutants/replaced.ts";
import { writesWhileFrozen } from "../../swarm/mutants/unasserted.ts";
import type { NodesMutant, NodesPlan } from "../profile.ts";
import { oldCopyBesideWholeOne, reportsLostVotes, TWO_COPIES } from "./two-copies.ts";
import * as scenes from "./scenarios.ts";
import { A, B, C, reads, writes } from "./scene.ts";

type Apply = NodesMutant["apply"];

/** `inner` holds only while the method runs, and only for calls that are wanted. */
function during<T extends object, Name extends keyof T>(
  type: { prototype: T },
  name: Name,
  inner: Apply,
  isWanted: (given: Parameters<Extract<T[Name], (...given: never[]) => unknown>>) => boolean = () => true,
): Apply {
  return around(type, name, (method, given) => {
    const restore = isWanted(given) ? inner() : null;
    try {
      return method(...given) as never;
    } finally {
      restore?.();
    }
  });
}

/** `make` gets a function that gives a verdict to the replica whose turn it is. */
function withOwnVerdict(make: (decide: (commit: Commit, verdict: Ruling) => void) => Apply): Apply {
  let current: JointCommits | null = null;
  return all(
    around(JointCommits, "beginTurn", (beginTurn, _none, commits) => {
      current = commits;
      beginTurn();
    }),
    make(({ id }, verdict) => current?.receive(id.coordinator, { type: "verdict", id, verdict })),
  );
}

export function ignoresRegister(verdict: Ruling): Apply {
  return withOwnVerdict((decide) =>
    around(Verdicts, "propose", (propose, given) => (given[1] === verdict ? decide(...given) : propose(...given))),
  );
}

function skipsKeys(isSkipped: (part: Commit["parts"][number]) => boolean): Apply {
  return around(Admission, "judgeKey", (judge, [part, view]) => (isSkipped(part) ? null : judge(part, view)));
}

const stopsNothing = around(HeldKeys, "stops", () => false);

function gatePasses(isRead: boolean): Apply {
  const isOfRead = (input: Input): boolean =>
    input.type === "read" || (input.type === "message" && input.message.type === "state-query");
  return during(Gate, "stops", stopsNothing, ([, input]) => isOfRead(input) === isRead);
}

function freezesBesideHold(isKind: (part: KeyPart) => boolean): Apply {
  return around(Pauses, "hasHoldsIn", (hasHoldsIn, [part]) => !isKind(part) && hasHoldsIn(part));
}

function needsNoRegister(least: (replicas: number) => number): Apply {
  return around(Coordinator, "isUnanimous", (_real, [{ holders, stage, commit }]) => {
    return countVotes(holders) >= least(commit.losses.length) && stage !== "aborting";
  });
}

function recoveryMistakes(real: Finding, taken: Finding): Apply {
  return around(JointRecovery, "onTestimony", (onTestimony, given) => {
    const finding = onTestimony(...given);
    return finding === real ? taken : finding;
  });
}

const awaitsNoDisk = around(Ledger, "whenDurable", (_real, [, then]) => then());
const awaitsNoHolds = around(Holds, "whenEnded", (_real, [done]) => done());
const listsNoHeldKeys = around(Holds, "changedKeys", () => []);

const takesHoldsForEnded = around(Ledger, "settledNow", (settledNow, given, ledger) => {
  const open = [...ledger.all()].filter((one) => !hasEnded(one)).map((one) => ({ one, stage: one.stage }));
  for (const { one } of open) one.stage = "ended";
  const limits = settledNow(...given);
  for (const { one, stage } of open) one.stage = stage;
  return limits;
});

function pollAwaitsOnly(...stages: Stage[]): Apply {
  return around(Ledger, "mayBeHeld", (_real, [{ stage }]) => stages.includes(stage));
}

const isAlwaysFit: Apply = () => {
  const real = Object.getOwnPropertyDescriptor(Admission.prototype, "isFit") ?? {};
  Object.defineProperty(Admission.prototype, "isFit", { ...real, get: () => true });
  return () => void Object.defineProperty(Admission.prototype, "isFit", real);
};

const skipsEntriesWithoutBase = around(Holds, "write", (write, [hold, afterEach]) => {
  const parts = hold.commit.parts.map((part, at) =>
    hold.views[at]?.plog?.chosen.position === part.position ? part : { ...part, entry: null },
  );
  return write({ ...hold, parts }, afterEach);
});

const skipsFrozenKeys = all(
  around(Holds, "waitsForFreeze", () => false),
  around(RecordWriter, "writeChosen", (write, given, records) => {
    if (records.takes(given[0], given[1])) write(...given);
  }),
);

const seesUnwrittenKeys = around(KeyViews, "of", (of, given) =>
  of(...given).map((view) => ({ ...view, plog: emptyPLog(absentEntry(0)) })),
);

const BOTH = [writes(A), writes(B)];

const ROWS: readonly (readonly [name: string, rule: string, scenario: () => string | null, apply: Apply])[] = [
  ["holds-touched-key", "J1", scenes.overtaken(B, BOTH), skipsKeys(() => true)],
  ["holds-some-keys", "J1", scenes.overtaken(B, BOTH), skipsKeys(({ key }) => key !== A)],
  ["holds-two", "J1", scenes.rivals, around(Admission, "judgeConflicts", () => null)],
  ["votes-before-flush", "J1", scenes.stalledVotes, awaitsNoDisk],
  ["start-forgets-holds", "J1", scenes.restartedHolder, around(JointCommits, "restore", () => undefined)],
  ["holds-expired-base", "J1", scenes.lateRenewal, around(Admission, "mayRevive", () => false)],
  ["read-key-unchecked", "J1", scenes.overtaken(C, [writes(A), reads(C)]), skipsKeys(({ entry }) => entry === null)],
  [
    "read-key-not-held",
    "J1",
    scenes.writeOfReadKey([]),
    around(HeldKeys, "stops", (stops, [key], held) => held.mayChange(key) && stops(key)),
  ],
  [
    "read-hold-in-memory",
    "J1",
    scenes.writeOfReadKey(["n2", "n3"]),
    around(Holds, "begin", (begin, [commit, views, onEnded]) => {
      const parts = commit.parts.filter(({ entry }) => views !== null || entry !== null);
      return begin({ ...commit, parts }, views, onEnded);
    }),
  ],
  [
    "write-passes-read-hold",
    "J1",
    scenes.commitOfReadKey,
    during(
      Admission,
      "judgeConflicts",
      around(HeldKeys, "get", (get, [key]) => (get(key)?.grips?.part.entry === null ? undefined : get(key))),
    ),
  ],
  ["reads-pass", "J2", scenes.plainRead, gatePasses(true)],
  ["writes-pass", "J2", scenes.plainWrite, gatePasses(false)],
  [
    "read-of-many-passes",
    "J2",
    scenes.commandBesideHold("new,new", "MGET", "a", "b"),
    around(HeldKeys, "mayChange", () => false),
  ],
  ["collection-passes", "J2", scenes.collection, freezesBesideHold((part) => typeof part === "number")],
  [
    "flush-passes",
    "J2",
    scenes.flush,
    all(
      freezesBesideHold((part) => typeof part === "object" && "databases" in part),
      listsNoHeldKeys,
    ),
  ],
  ["move-passes", "J2", scenes.move, freezesBesideHold((part) => typeof part === "object" && "first" in part)],
  ["list-passes", "J2", scenes.commandBesideHold("a", "KEYS", "a"), awaitsNoHolds],
  ["count-passes", "J2", scenes.commandBesideHold("2", "DBSIZE"), awaitsNoHolds],
  ["notes-miss-new-hold", "J2", scenes.notes, around(ChangingKeys, "reportHeld", () => undefined)],
  ["notes-miss-present-hold", "J2", scenes.notes, listsNoHeldKeys],
  ["majority-needs-no-register", "J3", scenes.plainRead, needsNoRegister(majorityOf)],
  ["all-but-one-need-no-register", "J3", scenes.twoDeaths, needsNoRegister((replicas) => replicas - 1)],
  [
    "unanimous-after-abort",
    "J3",
    scenes.refusedThenHeld,
    around(Coordinator, "isUnanimous", (isUnanimous, [round]) => isUnanimous({ ...round, stage: "collecting" })),
  ],
  [
    "commits-by-minority",
    "J3",
    scenes.overtaken(B, BOTH, "lost"),
    around(Coordinator, "hasEnoughHolders", (_real, [{ holders }]) => holders !== 0),
  ],
  ["abort-needs-no-register", "J3", scenes.plainRead, ignoresRegister("abort")],
  ["commit-overrules-register", "J3", scenes.holdAfterInquiry, ignoresRegister("commit")],
  ["recovery-aborts", "J4", scenes.unanimous, recoveryMistakes("commit", "abort")],
  ["recovery-commits", "J4", scenes.overtaken(B, BOTH, "lost"), recoveryMistakes("abort", "commit")],
  ["holds-after-inquiry", "J4", scenes.holdAfterInquiry, around(Ledger, "close", (_real, [, then]) => then())],
  ["testifies-before-flush", "J4", scenes.stalledWitness, during(Ledger, "saveClosed", awaitsNoDisk)],
  [
    "releases-by-time",
    "J5",
    scenes.plainRead,
    withOwnVerdict((decide) => around(JointRecovery, "ask", (_real, [commit]) => decide(commit, "abort"))),
  ],
  ["behind-holder-skips-entry", "J5", scenes.holderWithoutBase, skipsEntriesWithoutBase],
  ["applies-below-chosen", "J5", scenes.heldAgain, during(Holds, "write", seesUnwrittenKeys)],
  ["applies-in-freeze", "F19", scenes.heldAgainInCollection, writesWhileFrozen],
  ["skips-frozen-keys", "F19", scenes.heldAfterAbortedCollection, skipsFrozenKeys],
  [
    "finishes-at-majority",
    "J6",
    scenes.lateHolder,
    around(Ledger, "finishedThrough", (through, [coordinator, members]) => through(coordinator, members & 0b011)),
  ],
  ["settles-while-holding", "J6", scenes.lateHolder, takesHoldsForEnded],
  [
    "settles-before-flush",
    "J6",
    scenes.stalledEntries,
    during(Ledger, "advance", all(takesHoldsForEnded, awaitsNoDisk)),
  ],
  ["ignores-mark", "J6", scenes.holdAfterEnd, around(Ledger, "mayAdd", () => true)],
  ["prunes-unfinished", "J6", scenes.laterVerdict, around(Verdicts, "unfinished", () => [])],
  ["lost-disk-testifies", "J7", scenes.witnessWithoutDisk, around(JointRecovery, "mayHaveForgotten", () => false)],
  ["copy-testifies", "J4", scenes.witnessOnCopy, around(JointRecovery, "mayDeny", () => true)],
  ["copy-recovers", "P30", scenes.holderOnCopy, around(JointRecovery, "mayPropose", () => true)],
  [
    "learner-holds",
    "J7",
    scenes.learnerIsAsked,
    all(
      isAlwaysFit,
      skipsKeys(() => true),
    ),
  ],
  ["holds-behind-fence", "J7", scenes.holdBehindFence, around(Admission, "namesKnownLosses", () => true)],
  ["poll-passes-hold", "J7", scenes.pollBesideHold, pollAwaitsOnly()],
  ["poll-passes-unflushed", "J7", scenes.pollBeforeFlush, pollAwaitsOnly("held", "decided")],
  ["poll-passes-unsettled", "J7", scenes.heldAgainAfterPoll, pollAwaitsOnly("held", "decided", "released")],
  [
    "non-member-cannot-tell",
    "J7",
    scenes.witnessWasNoMember,
    around(JointRecovery, "credit", (_real, [, , said]) => said),
  ],
  [
    "lone-batch-divided",
    "J9",
    scenes.loneDeath,
    around(RecordWriter, "writeChosen", (write, given, records) => {
      write(...given);
      records.submit();
    }),
  ],
  ["lone-keys-not-held", "J9", scenes.loneWrite, stopsNothing],
];

/** Few seeds draw both kills and collections on three nodes. Even with this plan, it takes some tens of seeds. */
const KILLS_AMID_COLLECTIONS: Partial<NodesPlan> = {
  nodes: 3,
  changes: [],
  faults: ["kill"],
  isHealthy: false,
  thinkMs: 30,
  faultyMs: 5000,
  faultEveryMs: 400,
  putsCopyBack: false,
  tuning: scenes.EAGER_COLLECTIONS,
};

export const JOINT_MUTANTS: readonly NodesMutant[] = [
  ...ROWS.map(([name, rule, scenario, apply]) => ({ name: `joint-${name}`, rule, scenario, apply })),
  // Aimed crashes have to find this one without a scene.
  { name: "joint-undoes-deletion", rule: "F19", plan: KILLS_AMID_COLLECTIONS, apply: writesWhileFrozen },
  // So do the copies of copied-files.ts.
  { name: "joint-copy-testifies-at-random", rule: "P30", apply: around(JointRecovery, "mayDeny", () => true) },
  { name: "joint-lost-votes-reported-at-random", rule: "P29", plan: TWO_COPIES, apply: reportsLostVotes },
  { name: "joint-lost-votes-reported", rule: "P29", scenario: oldCopyBesideWholeOne, apply: reportsLostVotes },
];
