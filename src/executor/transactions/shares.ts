/**
 * Commits keys of any groups with one joint commit for each group (docs/internals/shares.md). One group decides. Before that,
 * each of the others holds its keys as a share. All state here may be lost at any time.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { KeyState } from "../../values/content.ts";
import {
  type EndShare,
  isBlindDeletion,
  isSeen,
  type JointOutcome,
  type JointRequest,
  UNKNOWN_COMMIT,
} from "../../values/joint-request.ts";
import { BY_SHARES, packKeys, type Transaction, type Verdict } from "../../values/transaction-fields.ts";
import { IN_ORDER, SHARE_FOR_PLACING } from "../tuning.ts";
import { type Branch, type CommitOutcome, DECLINED, WITHDRAWN } from "./commits.ts";
import { graceOf, issueReceipt, type CommitRequest } from "./request.ts";
import type { FinishedRecords } from "./finished-records.ts";
import { witnessOf } from "./hidden-keys.ts";
import { mapWindowed, type TransactionHost } from "./host.ts";
import { type JointRequests, stateOf } from "./joint.ts";
import { isChange } from "./limits.ts";
import { PrimaryKeys } from "./primary-keys.ts";
import type { Resolver } from "./intents/resolver.ts";

/** The keys of a transaction in one group, and what has become of them. */
export interface Portion {
  readonly group: number;
  readonly branches: Branch[];
  outcome: JointOutcome | null;
}

export interface SharedCommit {
  readonly request: CommitRequest;
  readonly transaction: Transaction;
  /** By rising groups. */
  readonly shares: readonly Portion[];
  /** That of the highest group, or the one with blind deletions, which no share can hold (T26). */
  readonly deciding: Portion;
  /** How long each of the shares took to be placed, and when all were. Null before that. */
  placing: { readonly ticks: number; readonly endTick: number } | null;
}

export interface SharesParts {
  readonly host: TransactionHost;
  readonly joint: JointRequests;
  readonly resolver: Resolver;
  readonly finished: FinishedRecords;
  /** A commit with shares has succeeded. */
  readonly onTimes: (shareTicks: number, decisionTicks: number) => void;
}

export class Shares {
  readonly #parts: SharesParts;
  readonly #primaries: PrimaryKeys;
  #last = 0;
  /** Until this tick, shares are placed one after the other, so that each may wait (G7). */
  #inOrderUntilTick = -Infinity;

  constructor(parts: SharesParts) {
    this.#parts = parts;
    this.#primaries = new PrimaryKeys(parts.host, parts.finished);
  }

  begin(given: Omit<CommitRequest, "primary">): void {
    const { host } = this.#parts;
    const shares = portionsOf(given.branches, host);
    const blind = shares.findIndex(({ branches }) => branches.some(isBlindDeletion));
    const [deciding] = shares.splice(blind, 1); // -1 is the last one
    assert(deciding?.branches[0] !== undefined, "a commit has keys");
    // The groups of keys can change after a deletion has formed its batch. An intent would also delete a structure (T26).
    if (shares.some(({ branches }) => branches.some(isBlindDeletion))) {
      host.clock.defer(() => given.done(DECLINED));
      return;
    }
    this.#primaries.take(deciding.branches[0].key, (taken) => {
      if (taken === null) {
        given.done(DECLINED);
        return;
      }
      const { key, base } = taken;
      const request = { ...given, primary: { key, base, next: null } };
      const id = host.name + (++this.#last).toString(36) + BY_SHARES;
      const graceMs = graceOf(request, host);
      const transaction = { id, primary: key, stamp: base.stamp, position: base.position, graceMs };
      if (given.terms.receipt !== undefined) issueReceipt(host, transaction, given.terms);
      given.terms.whenReady(() => this.#placeAll({ request, transaction, shares, deciding, placing: null }));
    });
  }

  #placeAll(commit: SharedCommit): void {
    const { clock } = this.#parts.host;
    const { shares, request } = commit;
    const beganTick = clock.tick();
    const isInOrder = shares.length <= 1 || beganTick < this.#inOrderUntilTick;
    const failures: JointOutcome[] = [];
    const place = (share: Portion, next: (nothing: null) => void): void => {
      if (failures.length > 0) next(null);
      else {
        this.place(commit, share, isInOrder, (outcome) => {
          share.outcome = outcome;
          if (outcome.status === "ok") request.terms.onAnswer?.();
          else failures.push(outcome);
          next(null);
        });
      }
    };
    const onPlaced = (): void => {
      const lost = failures.flatMap((failure) => (failure.status === "lost" ? failure.keys : []));
      if (lost.length > 0) this.#inOrderUntilTick = clock.tick() + IN_ORDER.ticks;
      const endTick = clock.tick();
      if (shares.length > 0)
        commit.placing = { ticks: (endTick - beganTick) / (isInOrder ? shares.length : 1), endTick };
      if (failures.length === 0) this.decide(commit);
      else if (lost.length === 0) this.rollBack(commit, DECLINED);
      else this.rollBack(commit, isInOrder ? { status: "lost", keys: lost } : WITHDRAWN);
    };
    mapWindowed(shares, place, onPlaced, isInOrder ? 1 : shares.length);
  }

  place({ request, transaction }: SharedCommit, share: Portion, mayWait: boolean, done: JointRequest["done"]): void {
    const { clock, requestTicks } = this.#parts.host;
    this.#parts.joint.send(share.group, {
      branches: share.branches,
      writer: request.writer,
      deadlineTick: Math.min(request.deadlineTick, clock.tick() + requestTicks * SHARE_FOR_PLACING),
      record: null,
      shareOf: transaction,
      mayWait,
      mayDecide: () => true,
      done,
    });
  }

  /** All shares are placed. The transaction is committed when this joint commit is (G4). */
  decide(commit: SharedCommit): void {
    const { request, transaction, shares, deciding } = commit;
    const { writer, deadlineTick, terms } = request;
    const named = shares.flatMap(changedKeysOf);
    // A record that names nothing would not be written, and a lost answer could then not be explained.
    if (terms.receipt !== undefined) named.push(witnessOf(transaction));
    else if (named.length === 0) named.push(transaction.primary);
    this.#parts.joint.send(deciding.group, {
      branches: [...deciding.branches, request.primary],
      writer,
      deadlineTick,
      record: { transaction, keys: packKeys(named) },
      shareOf: null,
      mayWait: shares.every(({ group }) => group < deciding.group),
      mayDecide: () => terms.mayDecide(),
      done: (outcome) => {
        deciding.outcome = outcome;
        if (outcome.status === "ok") this.finish(commit);
        else if (outcome.status === "unknown") this.#inquire(commit);
        else if (outcome.status === "declined") this.rollBack(commit, DECLINED);
        else {
          const keys = outcome.keys.filter((key) => key !== transaction.primary);
          this.rollBack(commit, keys.length === 0 ? WITHDRAWN : { status: "lost", keys });
        }
      },
    });
  }

  /** The decision has no answer. The primary key shows the outcome, once no later commit is possible (T4, T7). */
  #inquire(commit: SharedCommit): void {
    const { host, resolver } = this.#parts;
    const { request, transaction } = commit;
    const isLate = (): boolean => host.clock.tick() >= request.deadlineTick || host.isClosing();
    const follow = (verdict: Verdict): void => {
      if (verdict === "committed") this.#finishUnanswered(commit);
      else if (verdict === "aborted") this.rollBack(commit, WITHDRAWN);
      else if (verdict === "over") this.explainOver(commit);
      else if (isLate()) request.done(UNKNOWN_COMMIT);
      else host.clock.after(host.retryTimeoutTicks(), () => this.#inquire(commit));
    };
    if (isLate()) request.done(UNKNOWN_COMMIT);
    else resolver.abort(transaction, follow);
  }

  /** The values that GETs have found are only in the answer (C54). */
  #finishUnanswered(commit: SharedCommit): void {
    const { deciding } = commit;
    const later = deciding.outcome?.status === "unknown" ? deciding.outcome.later : undefined;
    if (later === undefined || !isAnySeen(deciding)) this.finish(commit);
    else {
      later((outcome) => {
        deciding.outcome = outcome;
        this.finish(commit);
      });
    }
  }

  /** Another node may have finished the transaction, and dropped its record. Then all changed keys have new stamps. */
  explainOver(commit: SharedCommit): void {
    const { request, shares, deciding } = commit;
    const [witness] = [
      ...shares.flatMap(oldStampsOf),
      ...deciding.branches
        .filter((one) => isChange(one) && !isBlindDeletion(one))
        .map(({ key, base }) => ({ key, stamp: base.stamp })),
    ];
    if (witness === undefined) request.done(UNKNOWN_COMMIT);
    else {
      this.#parts.host.read(witness.key, "strong", (found) => {
        if (found.status === "ok" && found.stamp === witness.stamp) this.rollBack(commit, WITHDRAWN);
        else request.done(UNKNOWN_COMMIT);
      });
    }
  }

  /** The transaction can never commit, because its decision was not sent, or has failed. */
  rollBack(commit: SharedCommit, outcome: CommitOutcome): void {
    this.endShares(commit, "aborted", () => undefined);
    this.#primaries.onAborted(commit.transaction.primary);
    commit.request.done(outcome);
  }

  finish(commit: SharedCommit): void {
    const { request, transaction, shares, deciding, placing } = commit;
    const { receipt } = request.terms;
    const isAnswered = deciding.outcome?.status === "ok";
    if (placing !== null) this.#parts.onTimes(placing.ticks, this.#parts.host.clock.tick() - placing.endTick);
    const primary = isAnswered ? stateIn(deciding, request.primary, deciding.branches.length) : null;
    const drop = (): void => this.#primaries.onFinished(transaction.primary, transaction.id, primary);
    this.endShares(commit, "committed", () => (receipt === undefined ? drop() : receipt.whenReceived(drop)));
    const states = new Map<Branch, KeyState>();
    for (const portion of [...shares, deciding])
      portion.branches.forEach((branch, at) => states.set(branch, stateIn(portion, branch, at)));
    request.done({
      status: "ok",
      states: request.branches.map((branch) => states.get(branch) ?? branch.base),
      seen: [...shares, deciding].flatMap(({ outcome }) => (outcome?.status === "ok" ? outcome.seen : [])),
      staleKeys: isAnswered ? [] : keysOf(deciding.branches.filter(isSeen)),
    });
  }

  /** Calls `onEnded` if no intent of the transaction is left, or can still appear (G6). Otherwise the sweep does the rest. */
  endShares(
    { transaction: { id }, shares }: SharedCommit,
    verdict: "committed" | "aborted",
    onEnded: () => void,
  ): void {
    const { host, resolver } = this.#parts;
    resolver.remember(id, verdict);
    const endOne = (share: Portion, done: (isEnded: boolean) => void): void => {
      endOf(share)(verdict === "committed", (end) => {
        assert(end !== "commit" || verdict === "committed", "only the word of its origin commits a share (G5)");
        // A committed transaction can find "abort" only if most replicas of that group have lost their disks (J7).
        if (end === "abort" && verdict === "committed") host.onAlarm(lossOf(share));
        if (end === "commit" || end === "abort") done(true);
        else resolver.resolveAll(id, keysOf(share.branches), verdict, done);
      });
    };
    mapWindowed(shares, endOne, (areEnded) => {
      if (!areEnded.includes(false)) onEnded();
    });
  }
}

function lossOf({ group, branches }: Portion): string {
  const key = JSON.stringify(branches[0]?.key.slice(1));
  return (
    `a transaction has committed, but group ${group} has aborted its part, which has the key ${key}. ` +
    "The writes of that part are lost. Unless most nodes of the group have lost their disks, report this fault"
  );
}

/** By rising groups. */
function portionsOf(branches: readonly Branch[], host: TransactionHost): Portion[] {
  const portions = new Map<number, Portion>();
  for (const branch of branches) {
    const group = host.groupOf(branch.key);
    const portion = portions.get(group);
    if (portion === undefined) portions.set(group, { group, branches: [branch], outcome: null });
    else portion.branches.push(branch);
  }
  return [...portions.values()].sort((a, b) => a.group - b.group);
}

function isAnySeen({ branches }: Portion): boolean {
  return branches.some(isSeen);
}

function keysOf(branches: readonly Branch[]): Key[] {
  return branches.map(({ key }) => key);
}

function changedKeysOf({ branches }: Portion): Key[] {
  return keysOf(branches.filter(isChange));
}

/** The changed keys of a placed share, with the stamps on which it is based. */
function oldStampsOf({ branches, outcome }: Portion): { key: Key; stamp: number }[] {
  const stamps = outcome?.status === "ok" ? outcome.stamps : [];
  return branches.flatMap((branch, at) => (isChange(branch) ? { key: branch.key, stamp: (stamps[at] ?? 0) - 1 } : []));
}

/** A share without an answer may be placed. One that was not sent, or has failed, has left nothing. */
function endOf({ outcome }: Portion): EndShare {
  if (outcome?.status === "ok" && outcome.end !== undefined) return outcome.end;
  return (_isCommitted, done) => done(outcome?.status === "unknown" ? "unknown" : "abort");
}

/** Without the answer of the decision, a key that could take another base gets the stamp 0, which no commit builds on. */
function stateIn({ outcome }: Portion, branch: Branch, at: number): KeyState {
  if (outcome?.status === "ok") return stateOf(branch, outcome.stamps[at] ?? 0, outcome.positions[at] ?? 0);
  if (!isChange(branch)) return branch.base;
  const isExact = branch.isBlind !== true && branch.needsOnlyAbsence !== true;
  return stateOf(branch, isExact ? branch.base.stamp + 1 : 0, branch.base.position);
}
