/**
 * Commits several keys: intents at the secondary keys, then the decision at the primary key, then the reply (T2 to T5).
 * A staged transaction has an intent at its primary key too, and replies before its decision (T23).
 * An attempt waits for no other one (T13), so intents cause no deadlock. All state here may be lost at any time.
 */
import { assert } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import type { KeyState } from "../../../values/content.ts";
import { UNKNOWN_COMMIT as UNKNOWN } from "../../../values/joint-request.ts";
import type { ChangeOperation, Purposed, ReadOutcome, WriteOutcome } from "../../../values/operation.ts";
import {
  HOLDING,
  packKeys,
  rosterOf,
  SPARE_BYTES,
  STAGED,
  type Transaction,
  type Verdict,
} from "../../../values/transaction-fields.ts";
import { CHECKED_AT_ONCE, MAX_CHECK_ROUNDS, RESOLVED_AT_ONCE, SHARE_FOR_WRITE } from "../../tuning.ts";
import { type Branch, type CommitOutcome, WITHDRAWN } from "../commits.ts";
import type { FinishedRecords } from "../finished-records.ts";
import { isList, type KeyList, listsOf, witnessOf } from "../hidden-keys.ts";
import type { LargeAttempts } from "./large-attempts.ts";
import { OpenIntents, type Resolutions } from "./resolutions.ts";
import { hasLongNames, mapWindowed, type TransactionHost, windowFor } from "../host.ts";
import { isChange } from "../limits.ts";
import { type Checks, checksOf, STAGING } from "./checks.ts";
import { graceOf, issueReceipt, type CommitRequest, stateAfter, TOO_LATE } from "../request.ts";
import { hasIntent, type IntentReads } from "./reads.ts";
import { type Resolver, STILL_LOCKED } from "./resolver.ts";

const NOT_PLACED = {
  status: "not-applied",
  code: "NOQUORUM",
  message: "the replicas of a key did not answer in time; the transaction was not applied and never will be; repeat it",
} as const;

export interface IntentCommit extends CommitRequest {
  readonly transaction: Transaction;
  readonly beganTick: number;
  readonly checks: Checks;
  /** The branches that get intents. */
  readonly held: readonly Branch[];
  /** What the record names. */
  readonly named: readonly Key[];
  /** The lists between the record and the changed keys, the lowest first (T20). */
  readonly levels: readonly (readonly KeyList[])[];
  /** Null unless the attempt is large (T21). */
  readonly endAnnouncement: (() => void) | null;
  /** The present round of checks has found an absent key with a higher stamp. */
  mustRecheck: boolean;
  /** The keys that may have an intent. */
  readonly placed: Key[];
  readonly lost: Key[];
  /** The positions of the entries that this attempt has written. */
  readonly positions: Map<Key, number>;
  rebased: Map<Key, Branch> | null;
  refusal: CommitOutcome | null;
  /** All intents are chosen, and all checks have passed. */
  isConfirmed: boolean;
}

function absentAt({ stamp, position }: Pick<KeyState, "stamp" | "position">): KeyState {
  return { content: null, stamp, position };
}

const NEVER_WRITTEN = absentAt({ stamp: 0, position: 0 });

/** Another node can commit a staged transaction at any time, so a later round of checks would prove nothing. */
function mayRecheck({ checks }: IntentCommit): boolean {
  return checks.holdsPrimary && checks !== STAGING;
}

/** An intent of a staged attempt is on a higher stamp than the roster names, so no other node can commit it (T23). */
function hasLeftRoster({ held, rebased }: IntentCommit): boolean {
  return rebased !== null && held.some(({ key, base }) => (rebased.get(key)?.base.stamp ?? 0) > base.stamp);
}

function intentOf(attempt: IntentCommit, branch: Branch): ChangeOperation & Purposed {
  const { transaction, writer, checks, held, primary, named } = attempt;
  const { purpose } = attempt.terms;
  const { key, base, next } = branch;
  const { stamp, position } = base;
  if (checks !== STAGING) return { kind: "place", stamp, writer, transaction, next, purpose };
  const bases = key === primary.key ? held.filter((other) => other !== primary).map((other) => other.base) : null;
  return {
    kind: "stage",
    stamp,
    position,
    writer,
    transaction,
    next,
    purpose,
    roster: bases && rosterOf(named, bases),
  };
}

export class IntentCoordinator {
  readonly #host: TransactionHost;
  readonly #resolver: Resolver;
  readonly #reads: IntentReads;
  readonly #large: LargeAttempts;
  readonly #resolutions: Resolutions;
  readonly #finished: FinishedRecords;
  #last = 0;

  constructor(
    host: TransactionHost,
    resolver: Resolver,
    reads: IntentReads,
    large: LargeAttempts,
    resolutions: Resolutions,
    finished: FinishedRecords,
  ) {
    this.#finished = finished;
    this.#large = large;
    this.#resolutions = resolutions;
    this.#reads = reads;
    this.#host = host;
    this.#resolver = resolver;
  }

  begin(request: CommitRequest): void {
    assert(request.branches.includes(request.primary), "the primary key is one of the transaction (T1)");
    const { terms } = request;
    const attempt = this.#newAttempt(request);
    const unlessWithdrawn = (then: () => void): void => {
      terms.whenReady(() => {
        if (terms.mayDecide()) then();
        else this.#host.clock.defer(() => this.rollBack(attempt, WITHDRAWN));
      });
    };
    if (terms.receipt !== undefined) issueReceipt(this.#host, attempt.transaction, terms);
    if (attempt.checks === STAGING) unlessWithdrawn(() => this.#confirm(attempt, () => this.conclude(attempt)));
    else this.#confirm(attempt, () => unlessWithdrawn(() => this.decide(attempt)));
  }

  /** Places all intents, and then checks the other keys. */
  #confirm(attempt: IntentCommit, then: () => void): void {
    const { branches, held, levels, checks, primary } = attempt;
    const lists = levels.flat().map((list): Branch => ({ ...list, base: NEVER_WRITTEN, needsOnlyAbsence: true }));
    const claimed = held.filter(({ isClaimed }) => isClaimed === true);
    const others =
      claimed.length + lists.length === 0 ? held : held.filter((one) => one.isClaimed !== true).concat(lists);
    const check = (): void => {
      this.#checkAll(attempt, branches.filter(checks.isChecked), 1, () => {
        assert(attempt.lost.length === 0, "an attempt that has lost a key is not decided (T2)");
        assert(attempt.refusal === null, "an attempt with a refused intent is not decided (T2)");
        attempt.isConfirmed = true;
        then();
      });
    };
    if (!checks.holdsPrimary) this.#resolutions.release(primary.key);
    // An attempt whose claims an older writer has taken must not put intents in that writer's way at other keys.
    this.#forAll(attempt, claimed, "place", () => this.#forAll(attempt, others, "place", check));
    this.#resolutions.flush();
  }

  /** An intent on another stamp than the roster names counts as missing for other nodes. Then only a decision commits. */
  conclude(attempt: IntentCommit): void {
    if (attempt.rebased === null) this.finish(attempt, "staged");
    else this.decide(attempt);
  }

  /** A staged attempt that may have all its intents can be committed by any node, until it is revoked (T25). */
  #giveUp(attempt: IntentCommit, outcome: CommitOutcome): void {
    const mayBeWhole = attempt.checks === STAGING && attempt.placed.length >= attempt.held.length;
    if (mayBeWhole && !hasLeftRoster(attempt)) this.revoke(attempt, outcome);
    else this.rollBack(attempt, outcome);
  }

  revoke(attempt: IntentCommit, ifAborted: CommitOutcome): void {
    const follow = (verdict: Verdict): void => {
      if (verdict !== "undecided" || this.#isLate(attempt) || this.#host.isClosing())
        this.#follow(attempt, verdict, ifAborted);
      else this.#host.clock.after(this.#host.retryTimeoutTicks(), () => this.revoke(attempt, ifAborted));
    };
    this.#resolver.abort(attempt.transaction, follow, "revoke");
  }

  #newAttempt(request: CommitRequest): IntentCommit {
    const host = this.#host;
    const { branches, choice, primary, writer, deadlineTick, done, terms } = request;
    const { stamp, position } = primary.base;
    const checks = checksOf(choice);
    const mark =
      checks === STAGING ? STAGED : choice.reason === "lists" || branches.some(checks.isChecked) ? HOLDING : "";
    const id = host.name + (++this.#last).toString(36) + mark;
    const transaction = { id, primary: primary.key, stamp, position, graceMs: graceOf(request, host) };
    const held = branches.filter((branch) => (branch === primary ? checks.holdsPrimary : !checks.isChecked(branch)));
    const others = held.filter((branch) => branch !== primary && (checks === STAGING || isChange(branch)));
    const { named, levels } = listsOf(
      transaction,
      others.map(({ key }) => key),
      checks !== STAGING ? host.options.recordBytes : Infinity,
    );
    const isLarge = branches.length >= host.options.largeKeys || transaction.graceMs >= host.requestTicks;
    return {
      branches,
      choice,
      primary,
      writer,
      deadlineTick,
      done,
      terms,
      transaction,
      beganTick: host.clock.tick(),
      checks,
      held,
      named: terms.receipt === undefined ? named : [...named, witnessOf(transaction)],
      levels,
      endAnnouncement: isLarge ? this.#large.begin(id) : null,
      mustRecheck: false,
      placed: [],
      lost: [],
      positions: new Map(),
      rebased: null,
      refusal: null,
      isConfirmed: false,
    };
  }

  /** A small attempt tries the other keys after a loss too, so that the next one knows all keys that it has to claim. */
  #forAll(attempt: IntentCommit, some: readonly Branch[], step: "place" | "check", then: () => void): void {
    const isLarge = attempt.endAnnouncement !== null;
    mapWindowed(
      some,
      (branch, end: (nothing?: null) => void) => {
        if (isLarge && this.#isLate(attempt)) attempt.refusal ??= TOO_LATE;
        if (attempt.refusal !== null || (isLarge && attempt.lost.length > 0)) end();
        else this[step](attempt, attempt.rebased?.get(branch.key) ?? branch, end);
      },
      () => {
        if (some.length > 0 && attempt.refusal === null && !this.#isLate(attempt)) attempt.terms.onAnswer?.();
        if (attempt.refusal !== null) this.#giveUp(attempt, attempt.refusal);
        else if (attempt.lost.length > 0)
          this.#giveUp(attempt, { status: "lost", keys: attempt.lost.filter((key) => !isList(key)) });
        else if (this.#isLate(attempt) && attempt.checks !== STAGING) this.#giveUp(attempt, TOO_LATE);
        else then();
      },
      windowFor(
        some.map(({ key }) => key),
        attempt.transaction.primary.length,
      ),
    );
  }

  /** Keys that were absent at different times may never have been absent together. So a whole round must pass (T18). */
  #checkAll(attempt: IntentCommit, checked: readonly Branch[], round: number, then: () => void): void {
    attempt.mustRecheck = false;
    const next = (): void => (attempt.mustRecheck ? this.#checkAll(attempt, checked, round + 1, then) : then());
    if (round > MAX_CHECK_ROUNDS) this.#forAll(attempt, checked, "place", next);
    else this.checkMany(attempt, checked, next);
  }

  /** Checks the keys together, and then one by one those that this has not confirmed (P39). */
  checkMany(attempt: IntentCommit, checked: readonly Branch[], then: () => void): void {
    const checkFrom = (from: number): void => {
      const some = checked.slice(from, from + CHECKED_AT_ONCE);
      if (some.length === 0) {
        then();
        return;
      }
      const keys = some.map(({ key }) => key);
      this.#host.readMany(keys, "strong", (entries) => {
        const open = some.slice(0, entries.length).filter((branch, at) => {
          const [entry, { stamp }] = [entries[at], (attempt.rebased?.get(branch.key) ?? branch).base];
          return entry?.version !== stamp || entry.transactions.intents.length > 0;
        });
        this.#forAll(attempt, open, "check", () => checkFrom(from + entries.length));
      });
    };
    checkFrom(0);
  }

  /** All intents are chosen. If the key still has its stamp, it had its value when this round began (T18, T23). */
  check(attempt: IntentCommit, branch: Branch, done: () => void): void {
    const { key, base, needsOnlyAbsence } = branch;
    const judge = (now: ReadOutcome): void => {
      if (now === STILL_LOCKED) attempt.lost.push(key);
      else if (now.status === "refused") attempt.refusal ??= { ...now, status: "not-applied" };
      else if (now.stamp !== base.stamp) {
        if (now.found || needsOnlyAbsence !== true || !mayRecheck(attempt)) attempt.lost.push(key);
        else (attempt.rebased ??= new Map()).set(key, { ...branch, base: absentAt(now) });
        attempt.mustRecheck = true;
      }
      done();
    };
    this.#host.read(key, "strong", (found) => {
      if (attempt.terms.awaitsIntents === false && hasIntent(found)) judge(STILL_LOCKED);
      else this.#reads.complete(key, found, judge, "refuse");
    });
  }

  /** A write can wait for free space for most of a request's time. A staged attempt that is late ends in doubt (D12). */
  #hasTimeForWrite({ checks, deadlineTick }: IntentCommit): boolean {
    return checks !== STAGING || this.#host.clock.tick() + this.#host.requestTicks * SHARE_FOR_WRITE < deadlineTick;
  }

  #isLate({ deadlineTick }: IntentCommit): boolean {
    return this.#host.clock.tick() >= deadlineTick;
  }

  place(attempt: IntentCommit, branch: Branch, done: () => void): void {
    const { key } = branch;
    // The transaction names the stamp of its primary key.
    const mayRebase = branch.needsOnlyAbsence === true && key !== attempt.transaction.primary;
    this.#resolutions.change(key, intentOf(attempt, branch), (outcome) => {
      if (outcome.status === "failed" && outcome.reason === "version" && mayRebase && this.#hasTimeForWrite(attempt)) {
        this.#rebase(attempt, branch, done);
        return;
      }
      // A large run can itself block the event loop for so long that the replica takes the next writes for old ones (P12).
      const isBusy = outcome.status === "not-applied" && outcome.code === "BUSY";
      if (isBusy && attempt.endAnnouncement !== null && !this.#isLate(attempt)) {
        this.#host.clock.after(this.#host.retryTimeoutTicks(), () => this.place(attempt, branch, done));
        return;
      }
      if (outcome.status === "not-applied") attempt.refusal ??= outcome;
      else if (outcome.status !== "failed" || outcome.reason === "unchanged") attempt.placed.push(key);
      else attempt.lost.push(key);
      if (outcome.status === "ok") attempt.positions.set(key, outcome.position);
      if (outcome.status === "unknown") attempt.lost.push(key);
      if (outcome.status !== "ok" && this.#isLate(attempt))
        attempt.refusal ??= outcome.status === "unknown" ? NOT_PLACED : TOO_LATE;
      done();
    });
  }

  /** Collections raise the stamps of absent keys. An attempt on many of them would otherwise lose again and again (T2). */
  #rebase(attempt: IntentCommit, failed: Branch, done: () => void): void {
    const { key, next } = failed;
    this.#host.read(key, "strong", (now) => {
      if (now.status !== "ok" || now.found) {
        attempt.lost.push(key);
        done();
        return;
      }
      const branch = { key, next, base: absentAt(now) };
      (attempt.rebased ??= new Map()).set(key, branch);
      this.place(attempt, branch, done);
    });
  }

  /** All intents are chosen. The transaction is committed when this write is (T3). */
  decide(attempt: IntentCommit): void {
    const { named, primary, transaction, writer } = attempt;
    const { purpose } = attempt.terms;
    const finished = this.#finished.take(primary.key);
    const lost = { status: "lost", keys: [primary.key] } as const;
    const follow = (verdict: Verdict): void => this.#follow(attempt, verdict, lost);
    const onOutcome = (outcome: WriteOutcome): void => {
      if (outcome.status === "ok") attempt.positions.set(primary.key, outcome.position);
      else for (const id of finished) this.#finished.add(primary.key, id);
      if (outcome.status === "ok" || (outcome.status === "failed" && outcome.reason === "committed"))
        follow("committed");
      else if (attempt.checks === STAGING && (outcome.status === "unknown" || !hasLeftRoster(attempt)))
        this.revoke(attempt, outcome.status === "not-applied" ? outcome : lost);
      else if (outcome.status === "not-applied") this.rollBack(attempt, outcome);
      else if (outcome.status === "failed") follow("aborted");
      else if (this.#isLate(attempt)) follow("undecided");
      else this.#resolver.abort(transaction, follow);
    };
    this.#host.write(
      primary.key,
      { kind: "commit", writer, transaction, finished, keys: packKeys(named), next: primary.next, purpose },
      onOutcome,
    );
  }

  #follow(attempt: IntentCommit, verdict: Verdict, ifAborted: CommitOutcome): void {
    if (verdict !== "committed") attempt.endAnnouncement?.();
    if (verdict === "committed") this.#checkLate(attempt, (staleKeys) => this.finish(attempt, "decided", staleKeys));
    else if (verdict === "aborted") this.rollBack(attempt, ifAborted);
    else if (verdict === "over") this.#explainOver(attempt, ifAborted);
    else attempt.done(UNKNOWN);
  }

  /**
   * Another node may have committed a staged attempt before its checks. A key that still has its stamp had it then too (T25).
   * After a refusal, a check might outlast the call, whose writes stand.
   */
  #checkLate(attempt: IntentCommit, done: (staleKeys: readonly Key[]) => void): void {
    const open = attempt.isConfirmed ? [] : attempt.branches.filter(STAGING.isChecked);
    const checkOne = (branch: Branch, end: (hasPassed: boolean) => void): void => {
      const own: IntentCommit = { ...attempt, lost: [] };
      this.check(own, branch, () => end(own.lost.length === 0 && own.refusal === null));
    };
    const report = (passed: readonly boolean[]): void =>
      done(open.filter((_, at) => !passed[at]).map(({ key }) => key));
    if (attempt.refusal !== null || this.#isLate(attempt)) report([]);
    else mapWindowed(open, checkOne, report);
  }

  /** Another node may have finished the transaction and dropped its record. Then all changed keys have new stamps (T4). */
  #explainOver(attempt: IntentCommit, ifAborted: CommitOutcome): void {
    const { branches, primary, done } = attempt;
    const witness = branches.find((branch) => branch !== primary && isChange(branch));
    if (witness === undefined) {
      done(UNKNOWN);
      return;
    }
    this.#host.read(witness.key, "strong", (found) => {
      if (found.status === "ok" && found.stamp === (attempt.rebased?.get(witness.key) ?? witness).base.stamp)
        this.rollBack(attempt, ifAborted);
      else done(UNKNOWN);
    });
  }

  /** The transaction can never commit, because it lacks an intent, or its decision was not sent or has failed. */
  rollBack({ transaction: { id }, placed, done, endAnnouncement }: IntentCommit, outcome: CommitOutcome): void {
    this.#resolver.remember(id, "aborted");
    this.#resolver.resolveAll(id, placed, "aborted", () => undefined);
    endAnnouncement?.();
    done(outcome);
  }

  /** The writes that end the intents leave before the node's next transaction, or with it (T14, T19). */
  finish(attempt: IntentCommit, state: "decided" | "staged", staleKeys: readonly Key[] = []): void {
    const { transaction, branches, positions, rebased, terms, named, placed, beganTick, done } = attempt;
    const { id, primary } = transaction;
    this.#resolver.remember(id, "committed");
    const drop = (): void => {
      this.#finished.add(primary, id);
      if (named.reduce((sum, key) => sum + key.length, 0) >= SPARE_BYTES / 4) this.#finished.drop(primary);
    };
    const onEnded = (areEnded: boolean): void => {
      attempt.endAnnouncement?.();
      if (!areEnded || named.length === 0) return;
      this.#endLists(id, attempt.levels, () =>
        terms.receipt === undefined ? drop() : terms.receipt.whenReceived(drop),
      );
    };
    const keys = placed.filter((key) => key !== primary && !isList(key));
    if (state === "decided" && (keys.length > RESOLVED_AT_ONCE || hasLongNames(keys)))
      this.#resolver.resolveAll(id, keys, "committed", onEnded);
    else this.#resolutions.add(new OpenIntents(id, primary, keys, onEnded), this.#host.clock.tick() - beganTick, state);
    done({
      status: "ok",
      states: branches.map((branch) => stateAfter(rebased?.get(branch.key) ?? branch, positions.get(branch.key))),
      staleKeys,
    });
  }

  /** Each list ends after those that it names. If a write fails, the sweep does the rest. */
  #endLists(id: string, [lowest, ...higher]: IntentCommit["levels"], then: () => void): void {
    if (lowest === undefined) then();
    else {
      const keys = lowest.map(({ key }) => key);
      this.#resolver.resolveAll(id, keys, "aborted", (areEnded) => {
        if (areEnded) this.#endLists(id, higher, then);
      });
    }
  }
}
