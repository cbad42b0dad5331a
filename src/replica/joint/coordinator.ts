/**
 * Commits the requests of this node: it waits until their keys are free here, holds them, asks the peers to do the same,
 * and counts the votes (J3). An aborted commit is tried again, on the newest entries (J8).
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { packAnswer } from "../../codec/group-call.ts";
import {
  type Commit,
  loneCommit,
  makeCommit,
  packEntries,
  type Refusal,
  type Ruling,
  type Verdict,
  withAnswer,
} from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { isSuspected, isSuspectedOrLagging } from "../../paxos/context.ts";
import type { Entry } from "../../paxos/entry.ts";
import type { KeyInstance } from "../../paxos/key-instance.ts";
import { addVote, countVotes, hasVote, majorityOf } from "../../paxos/quorum.ts";
import {
  JOINT_DECLINED as DECLINED,
  UNKNOWN_COMMIT,
  JOINT_WITHDRAWN,
  type JointAnswer,
  type JointOutcome,
  type JointRequest,
} from "../../values/joint-request.ts";
import { OPEN } from "../gate/slot-states.ts";
import { type Admission, isInTheWay } from "./admission.ts";
import type { HeldKeys } from "./held-keys.ts";
import type { JointHost } from "./host.ts";
import { dropOldValue, hasGoneBeyond, type KeyView, type KeyViews, votesAbove } from "./key-views.ts";
import { newEntriesOf } from "./new-entries.ts";
import { PlacedShare } from "./placed-share.ts";
import { moveProposal, moveRound, type ProposalStage, type RoundStage } from "./round-stage.ts";
import { type ExpectedCommits, PATIENCE_RETRY_TIMEOUTS } from "./expected-commits.ts";

/** After so many aborts that no older commit has caused, a request takes intents. */
const MOST_FAILURES = 2;
/** More names would delay the votes and verdicts behind them. */
const MOST_ANNOUNCED_BYTES = 64 << 10;

export interface Proposal {
  readonly request: JointRequest;
  /** It is taken up at the end of this turn, after all inputs that came before it. */
  readonly turn: number;
  readonly untilTick: number;
  failures: number;
  stage: ProposalStage;
}

/** One try of a proposal. */
export interface Round {
  readonly proposal: Proposal;
  readonly commit: Commit;
  readonly views: readonly KeyView[];
  readonly outcome: Extract<JointOutcome, { readonly status: "ok" }>;
  /** Sets of replicas (quorum.ts). */
  holders: number;
  refusers: number;
  hasMetOlder: boolean;
  stage: RoundStage;
  /** Set when a share was reported as placed (G3). */
  share: PlacedShare | null;
  /** When it stops waiting for the last votes; Infinity until a majority holds. */
  lateTick: number;
}

export type Start = Round | { readonly waitsFor: Key } | null;

/** "unanimous": the commit needs no register, and a share needs none to be placed. */
export type Count = "unanimous" | Ruling | null;

export interface CoordinatorParts {
  readonly host: JointHost;
  readonly held: HeldKeys;
  readonly views: KeyViews;
  readonly admission: Admission;
  readonly expected: ExpectedCommits;
  /** The replica can store the commit. */
  readonly fits: (commit: Commit) => boolean;
  /** Asks the register of a commit that is held here. */
  readonly propose: (commit: Commit, verdict: Verdict) => void;
}

export class Coordinator {
  readonly #parts: CoordinatorParts;
  #sequence = 0;

  constructor(parts: CoordinatorParts) {
    this.#parts = parts;
  }

  /** False while requests would be declined. */
  get isPossible(): boolean {
    const { host, admission } = this.#parts;
    const { replicas, doubtsMajority, space } = host.context;
    if (!admission.isFit || doubtsMajority || !space.mayPropose) return false;
    return replicas > 1 || host.store.facts.volumes.length === 1; // a batch is atomic only on each volume (D6)
  }

  newProposal(request: JointRequest): Proposal {
    const { context, clock } = this.#parts.host;
    const untilTick = Math.min(
      request.deadlineTick,
      clock.tick() + PATIENCE_RETRY_TIMEOUTS * context.retryTimeoutTicks,
    );
    return { request, turn: context.turn + 1, untilTick, failures: 0, stage: "queued" };
  }

  /** Null: the proposal has got its answer. */
  start(proposal: Proposal): Start {
    const { host, expected, views: loader } = this.#parts;
    const { request } = proposal;
    assert(proposal.stage === "queued", "a request has one try at a time, and none after its answer");
    const members = this.#members();
    if (host.context.tick >= request.deadlineTick) return this.answer(proposal, DECLINED);
    if (!this.isPossible || countVotes(members) < majorityOf(host.context.replicas))
      return this.answer(proposal, DECLINED);
    const isShare = request.shareOf !== null;
    const taken = request.branches.find(({ key, next }) => this.#isTaken(key, isShare || next !== "unchanged"));
    if (taken !== undefined && !request.mayWait && this.#parts.held.get(taken.key)?.grips?.commit.intents !== null)
      return this.answer(proposal, { status: "lost", keys: [taken.key] });
    if (taken !== undefined) return this.wait(proposal, taken.key);
    const wanted = host.context.tick < proposal.untilTick ? expected.keyInTheWay(request) : null;
    if (wanted !== null) return { waitsFor: wanted };
    const views = loader.of(request.branches, "whole");
    const hindered = views.find((view) => this.hindranceOf(view) !== null);
    if (hindered !== undefined)
      return this.hindranceOf(hindered) === "passing"
        ? this.wait(proposal, hindered.key)
        : this.answer(proposal, DECLINED);
    return this.#newRound(proposal, views, members);
  }

  /** A slow peer gets the entries afterwards, unless a majority needs it. */
  #members(): number {
    const { context } = this.#parts.host;
    let members = addVote(0, context.self);
    for (const peer of context.peerOrder) if (!isSuspectedOrLagging(context, peer)) members = addVote(members, peer);
    if (countVotes(members) >= majorityOf(context.replicas)) return members;
    for (const peer of context.peerOrder) if (!isSuspected(context, peer)) members = addVote(members, peer);
    return members;
  }

  #isTaken(key: Key, isChange: boolean): boolean {
    const held = this.#parts.held.get(key);
    for (let grip = held?.grips ?? null; held !== undefined && grip !== null; grip = grip.next)
      if (isInTheWay(held, grip, isChange)) return true;
    return false;
  }

  /** Like any new write, a commit lets a freeze go first (F3, E3, M4). */
  hindranceOf({ key, range, plog, instance }: KeyView): "passing" | "lasting" | null {
    const { slots, ranges, keys } = this.#parts.host;
    if (slots.stateOf(key) !== OPEN || ranges.databases.pauseOf(key) === "frozen") return "lasting";
    if (ranges.pauseOf(range, key) !== null || keys.isTaken(key)) return "passing";
    if (plog === null || !votesAbove(plog, plog.chosen.position)) return "lasting";
    if (instance !== undefined && isWriting(instance)) return "passing";
    if (!hasGoneBeyond(plog, plog.chosen.position)) return null;
    return instance === undefined ? "lasting" : "passing";
  }

  wait(proposal: Proposal, key: Key): Start {
    if (this.#parts.host.context.tick < proposal.untilTick) return { waitsFor: key };
    return this.answer(proposal, this.#parts.held.isHeld(key) ? { status: "lost", keys: [key] } : DECLINED);
  }

  /**
   * Reports the keys of a blind request that waits to the members (J8). For a request that has its answer, the report has no
   * keys, and cancels the earlier one.
   */
  announce({ request, stage }: Proposal): void {
    const { host } = this.#parts;
    if (!isBlind(request)) return;
    const keys = request.branches.map(({ key }) => key);
    if (keys.reduce((bytes, key) => bytes + key.length, 0) > MOST_ANNOUNCED_BYTES) return;
    const message = {
      type: "waiting",
      sinceMs: request.writer.sinceMs,
      keys: stage === "answered" ? [] : keys,
    } as const;
    const members = this.#members();
    for (const peer of host.context.peerOrder) if (hasVote(members, peer)) host.send(peer, message);
  }

  #newRound(proposal: Proposal, views: readonly KeyView[], members: number): Start {
    const { host, fits } = this.#parts;
    const { context } = host;
    const { request } = proposal;
    const made = newEntriesOf(context, request, views);
    if (made === null) return this.answer(proposal, DECLINED);
    const { parts, stamps, positions, seen, expiryMs, lost } = made;
    if (lost.length > 0) return this.answer(proposal, { status: "lost", keys: lost });
    assert(parts.length === request.branches.length, "a commit has all keys of its request (J1)");
    assert(hasVote(members, context.self), "the coordinator is a member of its commit (J1)");
    assert(countVotes(members) >= majorityOf(context.replicas), "the members of a commit are a majority (J3)");
    const id = { coordinator: context.self, incarnation: context.incarnation, sequence: this.#sequence + 1 };
    const losses = context.suspected.map((_, replica) => host.boundLoss(replica));
    if (request.shareOf !== null && !this.#mayHoldShare(made.intents)) return this.answer(proposal, DECLINED);
    const intents = request.shareOf === null ? null : packEntries(made.intents);
    const { sinceMs } = request.writer;
    const fields = { id, members, losses, sinceMs, expiryMs, isBlind: isBlind(request), parts, intents };
    const outcome = { status: "ok", stamps, positions, seen } as const;
    const commit = context.replicas === 1 ? loneCommit(fields) : this.keepAnswer(makeCommit(fields), request, outcome);
    if (!fits(commit)) return this.answer(proposal, DECLINED);
    if (!request.mayDecide()) return this.answer(proposal, JOINT_WITHDRAWN);
    this.#sequence++;
    for (const view of views) dropOldValue(view);
    moveProposal(proposal, "trying");
    return {
      proposal,
      commit,
      views,
      outcome,
      holders: 0,
      refusers: 0,
      hasMetOlder: false,
      stage: "collecting",
      share: null,
      lateTick: Infinity,
    };
  }

  /** The values that a decision has seen are gone after it, so more nodes than this one must have them (G8). */
  keepAnswer(commit: Commit, { isRemote = false, record }: JointRequest, answer: JointAnswer): Commit {
    if (!isRemote || record === null || answer.seen.length === 0) return commit;
    return withAnswer(commit, { transaction: record.transaction.id, bytes: packAnswer(answer) });
  }

  /** A share needs a register, and its intents have the same limit as other entries of a joint commit. */
  #mayHoldShare(intents: readonly Entry[]): boolean {
    const { context, store } = this.#parts.host;
    const areSmall = intents.every(({ bytes }) => bytes.length < store.facts.largeValueBytes);
    return areSmall && context.replicas > 1;
  }

  onVote(round: Round, from: ReplicaId, vote: "held" | Refusal): void {
    if (vote === "held") round.holders = addVote(round.holders, from);
    else round.refusers = addVote(round.refusers, from);
    round.hasMetOlder ||= vote === "older";
  }

  /** What the votes allow now, beyond what was proposed. */
  count(round: Round): Count {
    const { replicas, tick, lateTicks } = this.#parts.host.context;
    const { holders, refusers, commit } = round;
    const majority = majorityOf(replicas);
    assert(round.stage !== "decided", "no vote counts after the verdict (J3)");
    if (this.isUnanimous(round)) return "unanimous";
    if (round.stage !== "collecting") return null;
    if (round.hasMetOlder || countVotes(commit.members & ~refusers) < majority) {
      moveRound(round, "aborting");
      return "abort";
    }
    if (!this.hasEnoughHolders(round)) return null;
    round.lateTick = Math.min(round.lateTick, tick + lateTicks);
    const mayBecomeUnanimous = refusers === 0 && countVotes(commit.members) === replicas;
    if (mayBecomeUnanimous && tick < round.lateTick && holders !== commit.members) return null;
    assert(countVotes(holders) >= majority, "only a commit that a majority holds is proposed (J3)");
    moveRound(round, "confirming");
    return commit.intents === null ? "commit" : "sure";
  }

  /** Then no recovery can find a replica that does not hold the commit, and only the coordinator could have aborted it. */
  isUnanimous({ holders, stage }: Round): boolean {
    return countVotes(holders) === this.#parts.host.context.replicas && stage !== "aborting";
  }

  hasEnoughHolders({ holders }: Round): boolean {
    return countVotes(holders) >= majorityOf(this.#parts.host.context.replicas);
  }

  /** From now on, only the origin of the share can make it abort (G3). */
  onPlaced(round: Round): void {
    if (round.stage === "placed") return;
    moveRound(round, "placed");
    this.#reportPlaced(round);
  }

  #reportPlaced(round: Round): void {
    const { host, propose } = this.#parts;
    assert(round.commit.intents !== null, "only a share is placed (G3)");
    if (round.proposal.stage === "answered") return;
    const share = (round.share = new PlacedShare(host.clock, (verdict) => propose(round.commit, verdict)));
    this.answer(round.proposal, { ...round.outcome, end: (isCommitted, done) => share.end(isCommitted, done) });
  }

  /** Returns true if the proposal is to be tried again. */
  onVerdict(round: Round, verdict: Verdict): boolean {
    const { context, counters } = this.#parts.host;
    const { proposal, outcome, hasMetOlder, commit } = round;
    moveRound(round, "decided");
    if (verdict === "abort") counters.jointAborts++;
    else counters.jointCommits++;
    if (verdict === "intents") this.#reportPlaced(round);
    if (round.share !== null) round.share.onEnd(verdict);
    else if (verdict !== "abort") this.answer(proposal, outcome);
    else if (!hasMetOlder && ++proposal.failures >= MOST_FAILURES) this.answer(proposal, DECLINED);
    else if (context.tick >= proposal.untilTick && hasMetOlder)
      this.answer(proposal, { status: "lost", keys: commit.parts.slice(0, 1).map(({ key }) => key) });
    if (proposal.stage === "answered") return false;
    assert(verdict === "abort", "only an aborted commit is tried again (J8)");
    moveProposal(proposal, "queued");
    return true;
  }

  /** A share that no majority can place now. Calls on other groups may share its batch, and must not wait for it (C57). */
  isStranded({ commit, proposal }: Round): boolean {
    const isUnplaced = commit.intents !== null && proposal.stage === "trying";
    return isUnplaced && countVotes(this.#members()) < majorityOf(this.#parts.host.context.replicas);
  }

  /** The verdict has not come in time, or will not come here. */
  giveUp({ proposal, share }: Round): void {
    share?.onEnd("unknown");
    this.answer(proposal, UNKNOWN_COMMIT);
  }

  decline(proposal: Proposal): void {
    assert(proposal.stage === "queued", "a request whose try can still commit is not declined");
    this.answer(proposal, DECLINED);
  }

  answer(proposal: Proposal, outcome: JointOutcome): null {
    if (proposal.stage === "answered") return null;
    moveProposal(proposal, "answered");
    this.#parts.host.afterTurn(() => proposal.request.done(outcome));
    return null;
  }
}

function isBlind({ branches }: JointRequest): boolean {
  return branches.every((branch) => branch.isBlind === true);
}

/** Writes that are under way go first. But those behind a claim wait themselves, perhaps for this very commit (C4). */
function isWriting({ round, forwarded, plog }: KeyInstance): boolean {
  return round !== null || (forwarded.length > 0 && plog.chosen.transactions.claim === null);
}
