/** Each mutant breaks one rule of staged transactions (T23 to T25). In its scenario, n1 changes the keys a and b. */
import { type Key, userKey } from "../../../../src/base/key.ts";
import { type Branch, type CommitOutcome, NO_TERMS } from "../../../../src/executor/transactions/commits.ts";
import { IntentCoordinator } from "../../../../src/executor/transactions/intents/coordinator.ts";
import { IntentReads } from "../../../../src/executor/transactions/intents/reads.ts";
import { StagedRecovery } from "../../../../src/executor/transactions/intents/recovery.ts";
import { Resolutions } from "../../../../src/executor/transactions/intents/resolutions.ts";
import { Resolver } from "../../../../src/executor/transactions/intents/resolver.ts";
import { Transactions } from "../../../../src/executor/transactions/transactions.ts";
import { EntryDraft } from "../../../../src/values/draft.ts";
import { IGNORE_REPLIES } from "../../../../src/values/keys.ts";
import type { AnyOperation } from "../../../../src/values/operation.ts";
import { hasStagedIntent, STAGED } from "../../../../src/values/transaction-fields.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant } from "../profile.ts";
import { NodesScene } from "../scene.ts";
import { before, passes, without } from "./mutants.ts";
import { INTENTS } from "./tuning.ts";

const [A, B, C] = [userKey("a"), userKey("b"), userKey("c")];
const UNWRITTEN = { content: null, stamp: 0, position: 0 };

class StagingScene extends NodesScene {
  readonly outcomes: CommitOutcome[] = [];
  /** The writes of n1 that `isHeld` has stopped. */
  readonly held: (() => void)[] = [];
  isHeld: (key: Key, operation: AnyOperation) => boolean = () => false;

  constructor() {
    super(3, { tuning: { commits: INTENTS } });
    const node = this.node("n1");
    const write = node.write.bind(node);
    node.write = (...all) => (this.isHeld(all[0], all[1]) ? void this.held.push(() => write(...all)) : write(...all));
  }

  /** The first of the keys is the primary key. */
  begin(keys: readonly Key[], more: readonly Branch[] = [], terms = NO_TERMS): void {
    const next = { kind: "string", value: Buffer.from("new"), expiryMs: 0 } as const;
    const branches = keys.map((key): Branch => ({ key, base: UNWRITTEN, next }));
    this.node("n1").commits.commit(
      [...branches, ...more],
      0,
      Infinity,
      (outcome) => this.outcomes.push(outcome),
      terms,
    );
  }

  /** The client has its reply, and the primary key has no decision. */
  commitUndecided(more: readonly Branch[] = []): void {
    this.isHeld = (key, { kind }) => key === A && kind === "resolve";
    this.begin([A, B], more);
    this.until("the decision is held", () => this.held.length > 0);
  }

  release(): void {
    this.isHeld = () => false;
    for (const write of this.held.splice(0)) write();
    this.run(50);
  }

  valuesAt(id: string): string {
    return [B, A].map((key) => this.get(id, key)).join();
  }
}

function scenario(expected: string, play: (scene: StagingScene) => string): () => string | null {
  return () => {
    const scene = new StagingScene();
    const found = play(scene);
    scene.end();
    return found === expected ? null : `the scene has ended with ${found}, not with ${expected}`;
  };
}

const readBeforeDecision = scenario("new,new", (scene) => {
  scene.commitUndecided();
  return scene.valuesAt("n2");
});

const writtenAgain = scenario("again,new", (scene) => {
  scene.commitUndecided();
  scene.set("n1", B, "again");
  return [A, B]
    .map((key) => scene.get("n2", key))
    .toReversed()
    .join();
});

/** The sweep of n1 meets the intent at b. Only n1 knows of the commit. */
const sweptByCoordinator = scenario("new,new", (scene) => {
  scene.commitUndecided();
  scene.isHeld = () => false;
  const { commits } = scene.node("n1");
  const { release } = commits.resolutions;
  commits.resolutions.release = () => undefined;
  commits.unblock(B);
  commits.resolutions.release = release;
  scene.run(10);
  return scene.valuesAt("n2");
});

/** A checked key changes after its check. So the transaction comes before that change, and before the read that follows. */
const readAfterChecks = scenario("lost absent", (scene) => {
  const checked = [C, userKey("d"), userKey("e")].map((key): Branch => ({ key, base: UNWRITTEN, next: "unchanged" }));
  scene.isHeld = (_key, { kind }) => kind === "commit";
  scene.begin([A, B], checked);
  scene.until("the decision is held", () => scene.held.length > 0);
  scene.set("n2", C, "later");
  const value = scene.get("n2", B);
  scene.release();
  return `${scene.outcomes[0]?.status} ${value}`;
});

const lateIntent = scenario("lost absent,absent", (scene) => {
  scene.isHeld = (key) => key === B;
  scene.begin([A, B]);
  scene.run(20);
  scene.get("n2", A);
  scene.release();
  return `${scene.outcomes[0]?.status} ${scene.valuesAt("n2")}`;
});

/** An earlier attempt with the same primary key and base is aborted after the commit. */
const foreignBarrier = scenario("new,new", (scene) => {
  scene.commitUndecided();
  const transaction = { id: "earlier", primary: A, stamp: 0, position: 0, graceMs: 1 };
  scene.node("n2").write(A, { kind: "abort", transaction }, IGNORE_REPLIES, 0);
  scene.run(10);
  return scene.valuesAt("n2");
});

/** The key that was only looked at has changed. The intent at b is resolved last. */
const failedCheck = scenario("lost absent,absent", (scene) => {
  scene.set("n2", C, "changed");
  scene.isHeld = (_key, { kind }) => kind === "resolve";
  scene.begin([A, B], [{ key: C, base: UNWRITTEN, next: "unchanged", isLook: true }]);
  scene.until("the commit ends", () => scene.outcomes.length > 0);
  return `${scene.outcomes[0]?.status} ${scene.valuesAt("n2")}`;
});

/** The answer about the intent at b is lost. A reader commits the transaction before its coordinator has checked c. */
function committedUnchecked(isChanged: boolean): (scene: StagingScene) => string {
  return (scene) => {
    const node = scene.node("n1");
    const write = node.write.bind(node);
    const answers: (() => void)[] = [];
    node.write = (key, operation, sink, tag) => {
      const onWrite = (): void =>
        void answers.push(() => sink.onWrite(tag, { status: "unknown", message: "its member has died" }));
      write(key, operation, key === B && operation.kind === "stage" ? { ...IGNORE_REPLIES, onWrite } : sink, tag);
    };
    scene.begin([A, B], [{ key: C, base: UNWRITTEN, next: "unchanged", isLook: true }]);
    scene.until("the intent is placed", () => answers.length > 0);
    if (isChanged) scene.set("n2", C, "changed");
    const values = scene.valuesAt("n2");
    for (const answer of answers) answer();
    scene.until("the commit ends", () => scene.outcomes.length > 0);
    const [outcome] = scene.outcomes;
    return `${values} ${outcome?.status === "ok" && outcome.staleKeys?.includes(C) === true ? "stale" : outcome?.status}`;
  };
}

/** The changes depend on c, which has changed. The coordinator falls silent before it can give up. */
const changedCondition = scenario("absent,absent", (scene) => {
  scene.set("n2", C, "changed");
  scene.isHeld = (_key, { kind }) => kind === "resolve" || kind === "revoke";
  scene.begin([A, B], [{ key: C, base: UNWRITTEN, next: "unchanged" }]);
  scene.run(20);
  return scene.valuesAt("n2");
});

/** The same if an offered reply shows c. After a commit, the origin would give that reply. */
const changedLookOfGuest = scenario("absent,absent", (scene) => {
  const receipt = { onIssued: () => undefined, whenReceived: () => undefined };
  scene.set("n2", C, "changed");
  scene.isHeld = (_key, { kind }) => kind === "resolve" || kind === "revoke";
  scene.begin([A, B], [{ key: C, base: UNWRITTEN, next: "unchanged", isLook: true }], { ...NO_TERMS, receipt });
  scene.run(20);
  return scene.valuesAt("n2");
});

/** The intent at b is placed on a newer stamp than the roster names. */
const rebased = scenario("no reply", (scene) => {
  scene.set("n2", B, "old");
  scene.node("n2").write(B, { kind: "delete" }, IGNORE_REPLIES, 0);
  scene.run(20);
  scene.isHeld = (key, { kind }) => key === A && kind !== "stage";
  const next = { kind: "string", value: Buffer.from("new"), expiryMs: 0 } as const;
  scene.begin([A, C, userKey("d")], [{ key: B, base: UNWRITTEN, next, needsOnlyAbsence: true }]);
  scene.until("the decision is held", () => scene.held.length > 0);
  const values = scene.valuesAt("n2");
  return scene.outcomes.length === 0 || values === "new,new" ? "no reply" : `a reply and ${values}`;
});

const fullStore = scenario("absent,absent", (scene) => {
  scene.isHeld = (key) => key === B;
  scene.begin([A, B]);
  scene.run(20);
  for (const id of ["n1", "n2", "n3"]) {
    const store = scene.host(id).process?.opened?.store;
    if (store !== undefined) store.isOutOfSpace = () => true;
  }
  scene.kill(scene.host("n1"));
  return scene.valuesAt("n2");
});

const unconfirmedGuest = scenario("absent,absent", (scene) => {
  const branches = [A, B].map(
    (key): Branch => ({ key, base: UNWRITTEN, next: { kind: "string", value: Buffer.from("new"), expiryMs: 0 } }),
  );
  const terms = { whenReady: () => undefined, mayDecide: () => true };
  scene.node("n1").commits.commit(branches, 0, Infinity, () => undefined, terms);
  scene.run(20);
  return scene.valuesAt("n2");
});

const BY_NAME: Record<string, readonly [rule: string, apply: NodesMutant["apply"], scenario: () => string | null]> = {
  "staged-intent-passed-by-read": [
    "T23",
    around(IntentReads, "complete", (complete, [key, found, done]) => complete(key, found, done, "pass")),
    readBeforeDecision,
  ],
  "staged-condition-without-intent": [
    "T23",
    around(IntentCoordinator, "begin", (begin, [request]) => {
      const branches = request.branches.map((one) => (one.next === "unchanged" ? { ...one, isLook: true } : one));
      begin({ ...request, branches });
    }),
    changedCondition,
  ],
  "staged-offer-without-read-intent": [
    "H3",
    around(Transactions, "chooseWay", (chooseWay, [commit]) => chooseWay({ ...commit, hasGuests: false })),
    changedLookOfGuest,
  ],
  "staged-before-confirmation": [
    "T23",
    around(IntentCoordinator, "begin", (begin, [request]) =>
      begin({ ...request, terms: { ...request.terms, whenReady: (then) => then() } }),
    ),
    unconfirmedGuest,
  ],
  "staged-reply-after-rebase": [
    "T23",
    around(IntentCoordinator, "conclude", (_conclude, [attempt], self) => self.finish(attempt, "staged")),
    rebased,
  ],
  "staged-intent-falls-to-barrier": [
    "T23",
    around(EntryDraft, "apply", (apply, [operation], draft) => {
      const [intent] = draft.fields.intents;
      const falls =
        operation.kind === "abort" && intent !== undefined && !hasStagedIntent(operation.transaction, draft.fields);
      return apply(
        falls && intent.transaction.id.endsWith(STAGED)
          ? { kind: "revoke", transaction: intent.transaction }
          : operation,
      );
    }),
    foreignBarrier,
  ],
  "early-resolution-without-record": ["T24", around(Resolutions, "noteEarly", () => false), writtenAgain],
  "checked-intent-passed-by-read": ["T18", passes("wait"), readAfterChecks],
  "coordinator-resolves-undecided": ["T24", around(Resolver, "mayLackDecision", () => false), sweptByCoordinator],
  "recovery-aborts-complete": [
    "T25",
    around(StagedRecovery, "prevent", (_prevent, [, done]) => done("prevented")),
    readBeforeDecision,
  ],
  "recovery-commits-incomplete": [
    "T25",
    around(StagedRecovery, "prevent", (_prevent, [, done]) => done("present")),
    lateIntent,
  ],
  "staged-intent-passes-barrier": ["T25", before("stage", without({ barrier: null })), lateIntent],
  "failed-check-not-revoked": [
    "T25",
    around(IntentCoordinator, "revoke", (_revoke, [attempt, outcome], self) => self.rollBack(attempt, outcome)),
    failedCheck,
  ],
  "late-check-passes-change": [
    "T25",
    around(IntentCoordinator, "check", (_check, [, , done]) => done()),
    scenario("new,new stale", committedUnchecked(true)),
  ],
  "late-check-left-out": [
    "T25",
    around(IntentCoordinator, "check", (_check, [{ lost }, { key }, done]) => (lost.push(key), done())),
    scenario("new,new ok", committedUnchecked(false)),
  ],
  "full-store-prevents-nothing": [
    "T25",
    around(StagedRecovery, "prevent", (_prevent, [, done]) => done("unknown")),
    fullStore,
  ],
};

export const STAGING_MUTANTS: readonly NodesMutant[] = Object.entries(BY_NAME).map(([name, [rule, apply, play]]) => ({
  name,
  rule,
  apply,
  scenario: play,
}));
