/**
 * Commits several keys: intents at the secondary keys, then the decision at the primary key, then the reply (T2 to T5).
 * An attempt waits for others only briefly (T22), so intents cause no deadlock. All state here may be lost at any time.
 */
import { assert } from "../../base/assert.js";
import type { Key } from "../../base/key.js";
import type { KeyState } from "../../values/content.js";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.js";
import { packKeys, SPARE_BYTES, type Transaction, type Verdict, type Writer } from "../../values/transaction-fields.js";
import { type Branch, type CommitOutcome, type Terms, WITHDRAWN } from "./commits.js";
import { FinishedRecords } from "./finished-records.js";
import { isList, type KeyList, listsOf, witnessOf } from "./hidden-keys.js";
import type { LargeAttempts } from "./large-attempts.js";
import type { Resolutions } from "./resolutions.js";
import { mapWindowed, type TransactionHost } from "./host.js";
import { type Change, type Checks, chooseChecks, intentBytesOf, isChange, sumOf } from "./limits.js";
import { HOLDING, type IntentReads } from "./reads.js";
import { RESOLVED_AT_ONCE, type Resolver, STILL_LOCKED } from "./resolver.js";

const GRACE_RETRY_TIMEOUTS = 4;
/** A large transaction gets more time, as if it placed this much per millisecond. */
const KEYS_PER_MS = 4;
const BYTES_PER_MS = 16 << 10;

/** Then the checked keys get read intents, which no collection disturbs. */
const MAX_CHECK_ROUNDS = 4;
/** The shorter a round, the fewer collections fall into it. */
const CHECKED_AT_ONCE = 1024;

/** An attempt waits for at most one in so many of its keys. With more conflicts, the attempts probably wait for each other. */
const KEYS_PER_WAIT = 4;

const TOO_LATE: CommitOutcome = {
  status: "not-applied",
  code: "BUSY",
  message: "the transaction was not ready in time; it was not applied and never will be; repeat it",
};
const NOT_PLACED = {
  status: "not-applied",
  code: "NOQUORUM",
  message: "the replicas of a key did not answer in time; the transaction was not applied and never will be; repeat it",
} as const;
const UNKNOWN: CommitOutcome = {
  status: "unknown",
  message: "the transaction was not decided in time; all of it may be applied, or nothing; read before you repeat it",
};

export interface Request {
  readonly branches: readonly Branch[];
  readonly primary: Change;
  readonly writer: Writer;
  readonly deadlineTick: number;
  readonly done: (outcome: CommitOutcome) => void;
  readonly terms: Terms;
}

export interface Attempt extends Request {
  readonly transaction: Transaction;
  readonly beganTick: number;
  readonly checks: Checks;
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
  /** The blind branches whose intents have failed, and how many of them may still be tried again (T22). */
  readonly hindered: Branch[];
  waitsLeft: number;
  /** The positions of the entries that this attempt has written. */
  readonly positions: Map<Key, number>;
  rebased: Map<Key, Branch> | null;
  refusal: CommitOutcome | null;
}

export function stateAfter({ base, next }: Branch, position = base.position): KeyState {
  if (next === "unchanged")
    return position === base.position ? base : { content: base.content, stamp: base.stamp, position };
  return { content: next, stamp: base.stamp + 1, position };
}

function absentAt({ stamp, position }: Pick<KeyState, "stamp" | "position">): KeyState {
  return { content: null, stamp, position };
}

const NEVER_WRITTEN = absentAt({ stamp: 0, position: 0 });

/** The intent of the branch is certainly not placed. */
function onFailed({ hindered, lost, transaction }: Attempt, branch: Branch): void {
  if (branch.isBlind === true && branch.isClaimed !== true && branch.key !== transaction.primary) hindered.push(branch);
  else lost.push(branch.key);
}

/** An attempt that loses is repeated, but one that is late is refused. So waits end after half of its time. */
function lastWaitTick({ beganTick, deadlineTick }: Attempt): number {
  return (beganTick + deadlineTick) / 2;
}

export class Coordinator {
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
  ) {
    this.#finished = new FinishedRecords(host);
    this.#large = large;
    this.#resolutions = resolutions;
    this.#reads = reads;
    this.#host = host;
    this.#resolver = resolver;
  }

  begin(request: Request): void {
    assert(request.branches.includes(request.primary), "the primary key is one of the transaction (T1)");
    const { branches, primary, terms } = request;
    const attempt = this.#newAttempt(request);
    const { isChecked, holdsPrimary } = attempt.checks;
    const withIntent = branches.filter((branch) => (branch === primary ? holdsPrimary : !isChecked(branch)));
    const lists = attempt.levels
      .flat()
      .map((list): Branch => ({ ...list, base: NEVER_WRITTEN, needsOnlyAbsence: true }));
    const claimed = withIntent.filter(({ isClaimed }) => isClaimed === true);
    const others = withIntent.filter(({ isClaimed }) => isClaimed !== true).concat(lists);
    const decide = (): void => {
      assert(attempt.lost.length === 0, "an attempt that has lost a key is not decided (T2)");
      assert(attempt.refusal === null, "an attempt with a refused intent is not decided (T2)");
      if (terms.mayDecide()) this.decide(attempt);
      else this.rollBack(attempt, WITHDRAWN);
    };
    const check = (): void => this.#checkAll(attempt, branches.filter(isChecked), 1, () => terms.whenReady(decide));
    this.#resolutions.onBegin();
    if (terms.receipt !== undefined) this.#issueReceipt(attempt);
    // An attempt whose claims an older writer has taken must not put intents in that writer's way at other keys.
    this.#forAll(attempt, claimed, "place", () => this.#forAll(attempt, others, "place", check));
    this.#resolutions.flush();
  }

  #newAttempt(request: Request): Attempt {
    const host = this.#host;
    const { branches, primary, writer, deadlineTick, done, terms } = request;
    const { stamp, position } = primary.base;
    const checks = chooseChecks(branches, primary, host);
    const id = host.name + (++this.#last).toString(36) + (branches.some(checks.isChecked) ? HOLDING : "");
    const transaction = { id, primary: primary.key, stamp, position, graceMs: this.#graceOf(request) };
    const changed = branches.filter((branch) => branch !== primary && isChange(branch)).map(({ key }) => key);
    const { named, levels } = listsOf(
      transaction,
      changed,
      host.hasGrowthLevel() ? host.options.recordBytes : Infinity,
    );
    const isLarge = branches.length >= host.options.largeKeys || transaction.graceMs >= host.requestTicks;
    return {
      branches,
      primary,
      writer,
      deadlineTick,
      done,
      terms,
      transaction,
      beganTick: host.clock.tick(),
      checks,
      named: terms.receipt === undefined ? named : [...named, witnessOf(transaction)],
      levels,
      endAnnouncement: isLarge ? this.#large.begin(id) : null,
      mustRecheck: false,
      placed: [],
      lost: [],
      hindered: [],
      waitsLeft: branches.length / KEYS_PER_WAIT,
      positions: new Map(),
      rebased: null,
      refusal: null,
    };
  }

  /** Any past stamp of the witness is safe, and every key once had the stamp 0. */
  #issueReceipt({ transaction, terms }: Attempt): void {
    this.#host.read(witnessOf(transaction), "past", (witness) => {
      terms.receipt?.onIssued({ transaction, witnessStamp: witness.status === "ok" ? witness.stamp : 0 });
    });
  }

  /** A small attempt tries the other keys after a loss too, so that the next one knows all keys that it has to claim. */
  #forAll(attempt: Attempt, some: readonly Branch[], step: "place" | "placeAgain" | "check", then: () => void): void {
    const isLarge = attempt.endAnnouncement !== null;
    mapWindowed(
      some,
      (branch, end: (nothing?: null) => void) => {
        if (attempt.refusal !== null || (isLarge && attempt.lost.length > 0)) end();
        else this[step](attempt, attempt.rebased?.get(branch.key) ?? branch, end);
      },
      () => {
        const hindered = attempt.hindered.splice(0);
        attempt.waitsLeft -= hindered.length;
        if (hindered.length > 0 && !this.#mayWait(attempt)) for (const { key } of hindered) attempt.lost.push(key);
        if (attempt.refusal !== null) this.rollBack(attempt, attempt.refusal);
        else if (attempt.lost.length > 0)
          this.rollBack(attempt, { status: "lost", keys: attempt.lost.filter((key) => !isList(key)) });
        else if (this.#isLate(attempt)) this.rollBack(attempt, TOO_LATE);
        else if (hindered.length > 0) this.#forAll(attempt, hindered, "placeAgain", then);
        else then();
      },
      step === "check" ? CHECKED_AT_ONCE : undefined,
    );
  }

  #mayWait(attempt: Attempt): boolean {
    return attempt.waitsLeft >= 0 && attempt.lost.length === 0 && this.#host.clock.tick() < lastWaitTick(attempt);
  }

  /** Keys that were absent at different times may never have been absent together. So a whole round must pass (T18). */
  #checkAll(attempt: Attempt, checked: readonly Branch[], round: number, then: () => void): void {
    attempt.mustRecheck = false;
    this.#forAll(attempt, checked, round > MAX_CHECK_ROUNDS ? "place" : "check", () => {
      if (attempt.mustRecheck) this.#checkAll(attempt, checked, round + 1, then);
      else then();
    });
  }

  /** All intents are chosen. If the key still has its stamp, it had its value when this round began (T17, T18). */
  check(attempt: Attempt, branch: Branch, done: () => void): void {
    const { key, base, needsOnlyAbsence } = branch;
    const judge = (now: ReadOutcome): void => {
      if (now === STILL_LOCKED) attempt.lost.push(key);
      else if (now.status === "refused") attempt.refusal ??= { ...now, status: "not-applied" };
      else if (now.stamp !== base.stamp) {
        if (now.found || needsOnlyAbsence !== true || !attempt.checks.holdsPrimary) attempt.lost.push(key);
        else (attempt.rebased ??= new Map()).set(key, { ...branch, base: absentAt(now) });
        attempt.mustRecheck = true;
      }
      done();
    };
    this.#host.read(key, "strong", (found) => this.#reads.complete(key, found, judge, "refuse"));
  }

  /** It grows with the age of the calls, so that slow attempts are not aborted again and again. */
  #graceOf({ branches, writer }: Request): number {
    const host = this.#host;
    const workMs = branches.length / KEYS_PER_MS + sumOf(branches, intentBytesOf) / BYTES_PER_MS;
    const ageMs = Math.max(0, host.wallMs() - writer.sinceMs);
    const graceMs = GRACE_RETRY_TIMEOUTS * host.retryTimeoutTicks() + Math.min(ageMs, host.requestTicks / 4) + workMs;
    return Math.ceil(Math.min(graceMs, host.requestTicks));
  }

  #isLate({ deadlineTick }: Attempt): boolean {
    return this.#host.clock.tick() >= deadlineTick;
  }

  place(attempt: Attempt, branch: Branch, done: () => void): void {
    const { key, base, next } = branch;
    const { transaction, writer } = attempt;
    // The transaction names the stamp of its primary key.
    const mayRebase = branch.needsOnlyAbsence === true && key !== transaction.primary;
    this.#resolutions.place(key, { kind: "place", stamp: base.stamp, writer, transaction, next }, (outcome) => {
      if (outcome.status === "failed" && outcome.reason === "version" && mayRebase) {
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
      else onFailed(attempt, branch);
      if (outcome.status === "ok") attempt.positions.set(key, outcome.position);
      if (outcome.status === "unknown") attempt.lost.push(key);
      if (this.#isLate(attempt)) attempt.refusal ??= outcome.status === "unknown" ? NOT_PLACED : TOO_LATE;
      done();
    });
  }

  /** Collections raise the stamps of absent keys. An attempt on many of them would otherwise lose again and again (T2). */
  #rebase(attempt: Attempt, failed: Branch, done: () => void): void {
    const { key, next } = failed;
    this.#host.read(key, "strong", (now) => {
      if (now.status !== "ok" || now.found) {
        onFailed(attempt, failed);
        done();
        return;
      }
      const branch = { key, next, base: absentAt(now) };
      (attempt.rebased ??= new Map()).set(key, branch);
      this.place(attempt, branch, done);
    });
  }

  /** Waits until the key has no intent, and takes its state then as the base (T22). */
  placeAgain(attempt: Attempt, failed: Branch, done: () => void): void {
    const { key } = failed;
    const untilTick = Math.min(this.#host.clock.tick() + attempt.transaction.graceMs / 2, lastWaitTick(attempt));
    this.#resolver.drain(key, untilTick, (now) => {
      if (now.status !== "ok" || now.kind !== "string") {
        attempt.lost.push(key);
        done();
        return;
      }
      const { found, kind, value, expiryMs, stamp, position } = now;
      const branch = { ...failed, base: { content: found ? { kind, value, expiryMs } : null, stamp, position } };
      (attempt.rebased ??= new Map()).set(key, branch);
      if (intentBytesOf(branch) + attempt.primary.key.length <= this.#host.maxEntryBytes())
        this.place(attempt, branch, done);
      else {
        attempt.lost.push(key);
        done();
      }
    });
  }

  /** All intents are chosen. The transaction is committed when this write is (T3). */
  decide(attempt: Attempt): void {
    const { named, primary, transaction, writer } = attempt;
    const keys = packKeys(named);
    const finished = this.#finished.take(primary.key);
    const follow = (verdict: Verdict): void => {
      if (verdict !== "committed") attempt.endAnnouncement?.();
      if (verdict === "committed") this.finish(attempt, keys.length);
      else if (verdict === "aborted") this.rollBack(attempt, { status: "lost", keys: [primary.key] });
      else if (verdict === "over") this.#explainOver(attempt);
      else attempt.done(UNKNOWN);
    };
    const onOutcome = (outcome: WriteOutcome): void => {
      if (outcome.status === "ok") attempt.positions.set(primary.key, outcome.position);
      else for (const id of finished) this.#finished.add(primary.key, id);
      if (outcome.status === "not-applied") this.rollBack(attempt, outcome);
      else if (outcome.status === "ok") follow("committed");
      else if (outcome.status === "failed") follow(outcome.reason === "committed" ? "committed" : "aborted");
      else if (this.#isLate(attempt)) follow("undecided");
      else this.#resolver.abort(transaction, follow);
    };
    this.#host.write(
      primary.key,
      { kind: "commit", writer, transaction, finished, keys, next: primary.next },
      onOutcome,
    );
  }

  /** Another node may have finished the transaction and dropped its record. Then all changed keys have new stamps (T4). */
  #explainOver(attempt: Attempt): void {
    const { branches, primary, done } = attempt;
    const witness = branches.find((branch) => branch !== primary && isChange(branch));
    if (witness === undefined) {
      done(UNKNOWN);
      return;
    }
    this.#host.read(witness.key, "strong", (found) => {
      if (found.status === "ok" && found.stamp === (attempt.rebased?.get(witness.key) ?? witness).base.stamp)
        this.rollBack(attempt, { status: "lost", keys: [primary.key] });
      else done(UNKNOWN);
    });
  }

  /** The transaction can never commit, because its decision was not sent or has failed. */
  rollBack({ transaction: { id }, placed, done, endAnnouncement }: Attempt, outcome: CommitOutcome): void {
    this.#resolver.remember(id, "aborted");
    this.#resolver.resolveAll(id, placed, "aborted", () => undefined);
    endAnnouncement?.();
    done(outcome);
  }

  /** The writes that end the intents leave before the node's next transaction, or with it (T14, T19). */
  finish(attempt: Attempt, recordBytes: number): void {
    const { transaction, branches, positions, rebased, terms, done } = attempt;
    const { id, primary } = transaction;
    this.#resolver.remember(id, "committed");
    const drop = (): void => {
      this.#finished.add(primary, id);
      if (recordBytes >= SPARE_BYTES / 4) this.#finished.drop(primary);
    };
    this.#resolvePlaced(attempt, (areEnded) => {
      attempt.endAnnouncement?.();
      if (!areEnded || recordBytes === 0) return;
      this.#endLists(id, attempt.levels, () =>
        terms.receipt === undefined ? drop() : terms.receipt.whenReceived(drop),
      );
    });
    done({
      status: "ok",
      states: branches.map((branch) => stateAfter(rebased?.get(branch.key) ?? branch, positions.get(branch.key))),
    });
  }

  #resolvePlaced(
    { transaction: { id, primary }, placed, beganTick }: Attempt,
    done: (areEnded: boolean) => void,
  ): void {
    const keys = placed.filter((key) => key !== primary && !isList(key));
    if (this.#resolutions.onCommitted(this.#host.clock.tick() - beganTick) && keys.length <= RESOLVED_AT_ONCE) {
      const add = (key: Key, end: (isEnded: boolean) => void): void => this.#resolutions.add(key, id, end);
      mapWindowed(keys, add, (all) => done(!all.includes(false)), RESOLVED_AT_ONCE);
    } else this.#resolver.resolveAll(id, keys, "committed", done);
  }

  /** Each list ends after those that it names. If a write fails, the sweep does the rest. */
  #endLists(id: string, [lowest, ...higher]: Attempt["levels"], then: () => void): void {
    if (lowest === undefined) then();
    else {
      const keys = lowest.map(({ key }) => key);
      this.#resolver.resolveAll(id, keys, "aborted", (areEnded) => {
        if (areEnded) this.#endLists(id, higher, then);
      });
    }
  }
}
