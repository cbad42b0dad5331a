/**
 * Commits several keys of a group in one round (docs/internals/joint-commits.md). This file takes the messages and the
 * timeouts, and moves each commit from the queue through its stages (stage.ts). The other files of this folder decide.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { TransientMap } from "../../base/transient-map.ts";
import {
  type Commit,
  type CommitId,
  isSame,
  type JointMessage,
  type Part,
  partsUnder,
  type Refusal,
  type Ruling,
  type Testimony,
  type Verdict,
} from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { isAside } from "../../paxos/context.ts";
import { MAX_SMALL_BYTES } from "../../paxos/learner.ts";
import { hasVote } from "../../paxos/quorum.ts";
import type { JointRequest } from "../../values/joint-request.ts";
import { Admission } from "./admission.ts";
import { Coordinator, type Proposal, type Round } from "./coordinator.ts";
import type { Grip, HeldKeys } from "./held-keys.ts";
import { type Hold, Holds } from "./holds.ts";
import type { JointHost } from "./host.ts";
import { type KeyView, KeyViews } from "./key-views.ts";
import { commitOf, Ledger, type Remembered, type StoredLedger } from "./ledger.ts";
import { LoneCommits } from "./lone-commits.ts";
import { type Inquiry, JointRecovery } from "./recovery.ts";
import { ExpectedCommits } from "./expected-commits.ts";
import { enterStage, takeVerdict } from "./stage.ts";
import { contradictionOf, registerOf, Verdicts } from "./verdicts.ts";

/** Commits are settled at this interval, or when they fill this share of the ledger. While they only wait for a peer, it is asked less often. */
const SETTLE = { ticks: 200, share: 1 / 8, idleTicks: 1000 } as const;
/** Further commits of peers are refused. */
const MAX_QUEUED = 1024;
/** Without headroom, small entries are written only while all holds together have at most this size. */
const MOST_BYTES_IN_RESERVE = 64 << 10;
/** A wait that no message ends is examined again after this time. */
const LOOK_TICKS = 2;

/** A commit that waits for its hold: a request of this node, or the commit of a peer. */
interface Queued {
  readonly item: Proposal | Commit;
  readonly sinceMs: number;
  readonly coordinator: ReplicaId;
  waitsFor: Key | null;
  /** The holder of that key when the wait began. Another holder may be older, so the commit has to be judged again (J8). */
  behind: Grip | null;
}

/** A commit whose keys are held here: it is in the stage "held" or "decided". */
interface Pending {
  readonly remembered: Remembered;
  readonly hold: Hold;
  readonly inquiry: Inquiry;
  /** Null at other replicas than the coordinator, and after a restart. */
  readonly round: Round | null;
}

export class JointCommits {
  readonly holds: Holds;
  readonly ledger: Ledger;
  readonly #host: JointHost;
  readonly #held: HeldKeys;
  readonly #admission: Admission;
  readonly #coordinator: Coordinator;
  readonly #recovery: JointRecovery;
  readonly #expected: ExpectedCommits;
  readonly #lone: LoneCommits;
  /** By the keys of their registers. */
  readonly #verdicts = new Map<Key, Verdicts>();
  #inbox: { readonly from: ReplicaId; readonly message: JointMessage }[] = [];
  #queue: Queued[] = [];
  readonly #pending = new TransientMap<Remembered, Pending>();
  /** No pending commit has an earlier timeout. */
  #dueTick = Infinity;
  #settleTick = Infinity;
  /** The share of the ledger that was filled since the last settling. */
  #unsettled = 0;

  constructor(host: JointHost, held: HeldKeys, stored: StoredLedger) {
    this.#host = host;
    this.#held = held;
    const views = new KeyViews(host, held);
    const ledger = (this.ledger = new Ledger(host, stored));
    const holds = (this.holds = new Holds(host, held, views));
    const admission = (this.#admission = new Admission({ host, held, views, holds, ledger }));
    this.#lone = new LoneCommits(host, holds, ledger);
    const fits = (commit: Commit): boolean =>
      host.context.replicas === 1
        ? this.#lone.fits(commit)
        : ledger.mayAdd(commit.id) && admission.hasSpaceFor(commit) && !this.#hasCrowdedRegister(commit);
    const expected = (this.#expected = new ExpectedCommits(host.context));
    const propose = (commit: Commit, verdict: Verdict): void => {
      const verdicts = this.#verdictsOf(commit);
      verdicts.propose(commit, verdict);
      verdicts.advance();
    };
    this.#coordinator = new Coordinator({ host, held, views, admission, expected, fits, propose });
    this.#recovery = new JointRecovery(host, ledger);
  }

  /** Holds the keys of the commits that were not settled before the start. Call it before any input (J1). */
  restore(): void {
    for (const remembered of this.ledger.all()) {
      const commit = commitOf(remembered);
      if (commit !== null) this.#addPending(remembered, commit, null, null);
    }
    this.#planSettling();
  }

  get isPossible(): boolean {
    return this.#coordinator.isPossible;
  }

  get hasInput(): boolean {
    return this.#inbox.length + this.#queue.length > 0;
  }

  get hasMessages(): boolean {
    return this.#inbox.length > 0;
  }

  /** When `endTurn` has to be called at the latest; 0 if only an input can give it work. */
  get wakeTick(): number {
    const lookTick = this.#queue.length > 0 ? this.#host.context.tick + LOOK_TICKS : Infinity;
    const tick = Math.min(lookTick, this.#dueTick, this.#settleTick);
    return tick === Infinity ? 0 : Math.max(1, tick);
  }

  request(request: JointRequest): void {
    this.#enqueueOwn(this.#coordinator.newProposal(request));
  }

  #enqueueOwn(item: Proposal): void {
    this.#queue.push({
      item,
      sinceMs: item.request.writer.sinceMs,
      coordinator: this.#host.context.self,
      waitsFor: null,
      behind: null,
    });
  }

  receive(from: ReplicaId, message: JointMessage): void {
    this.#inbox.push({ from, message });
  }

  /** Verdicts come first in a turn. So the inputs that have waited for their keys get a step before the next hold (J2). */
  beginTurn(): void {
    if (this.#inbox.length === 0) return;
    const inbox = this.#inbox;
    this.#inbox = [];
    for (const { from, message } of inbox) {
      if (message.type === "verdict" && this.#stopsAt(from, message.id, message.verdict)) return;
      this.#onMessage(from, message);
    }
    this.ledger.saveClosed();
  }

  /** Stops the node if the commit has another verdict here. One of them is wrong, and nobody can tell which (J3). */
  #stopsAt(from: ReplicaId, id: CommitId, verdict: Ruling): boolean {
    const remembered = this.ledger.get(id);
    const own = remembered?.verdict ?? null;
    if (remembered === undefined || own === null || verdict === own || verdict === "sure") return false;
    const source = from === this.#host.context.self ? "its register" : `replica ${from}`;
    this.#host.onContradiction(contradictionOf(commitOf(remembered), source, own, verdict));
    return true;
  }

  #onMessage(from: ReplicaId, message: JointMessage): void {
    switch (message.type) {
      case "hold":
        this.#onHold(from, message.commit);
        return;
      case "vote":
        this.#onVote(from, message.id, message.vote);
        return;
      case "verdict":
        if (this.#host.context.replicas === 1) this.#lone.onWritten(message.id, this.#coordinator);
        else this.#onVerdict(from, message.id, message.verdict);
        return;
      case "inquiry":
        if (this.#isCoordinating(message.id)) this.#recovery.sayAtWork(from, message.id);
        this.#recovery.onInquiry(from, message.id, message.loss);
        break;
      case "testimony":
        this.#onTestimony(from, message.id, message.testimony);
        return;
      case "waiting":
        this.#expected.onAnnounced(from, message.sinceMs, message.keys);
        return;
      case "settled":
        this.ledger.onReports(message.reports);
        if (message.asks) this.ledger.report(from, false);
    }
    this.#planSettling();
  }

  #pendingOf(id: CommitId): Pending | undefined {
    const remembered = this.ledger.get(id);
    return remembered === undefined ? undefined : this.#pending.get(remembered);
  }

  #isCoordinating(id: CommitId): boolean {
    const pending = this.#pendingOf(id);
    return pending !== undefined && pending.round !== null && pending.remembered.stage === "held";
  }

  #onHold(from: ReplicaId, commit: Commit): void {
    if (commit.id.coordinator !== from || !hasVote(commit.members, this.#host.context.self)) return;
    this.ledger.see(commit.id);
    this.#planSettling();
    if (this.#queue.length >= MAX_QUEUED) this.#refuse(commit, "unfit");
    else this.#queue.push({ item: commit, sinceMs: commit.sinceMs, coordinator: from, waitsFor: null, behind: null });
  }

  #refuse(commit: Commit, vote: Refusal): void {
    const { id } = commit;
    if (vote === "unfit") this.#expected.forget(commit);
    else this.#expected.onLost(commit);
    this.#host.send(id.coordinator, { type: "vote", id, vote });
  }

  #onVote(from: ReplicaId, id: CommitId, vote: "held" | Refusal): void {
    const remembered = this.ledger.get(id);
    const pending = remembered === undefined ? undefined : this.#pending.get(remembered);
    if (remembered !== undefined && vote !== "held") this.#sendEntries(chosenPartsOf(remembered), 1 << from);
    if (pending === undefined || pending.round === null || pending.remembered.stage !== "held") return;
    this.#coordinator.onVote(pending.round, from, vote);
    this.#count(pending, pending.round);
  }

  #count(pending: Pending, round: Round): void {
    const count = this.#coordinator.count(round);
    if (count === "unanimous" && round.commit.intents === null) this.#decide(pending, "commit", true);
    else if (count === "unanimous") this.#coordinator.onPlaced(round);
    else if (count !== null) this.#verdictsOf(round.commit).propose(round.commit, count);
    else if (round.stage === "collecting") this.#dueTick = Math.min(this.#dueTick, round.lateTick);
  }

  #hasCrowdedRegister(commit: Commit): boolean {
    for (const verdicts of this.#verdicts.values()) if (verdicts.isCrowdedFor(commit)) return true;
    return false;
  }

  #verdictsOf(commit: Commit): Verdicts {
    const key = registerOf(commit);
    let verdicts = this.#verdicts.get(key);
    if (verdicts === undefined) this.#verdicts.set(key, (verdicts = new Verdicts(this.#host, this.ledger, commit)));
    return verdicts;
  }

  #onTestimony(from: ReplicaId, id: CommitId, testimony: Testimony): void {
    const pending = this.#pendingOf(id);
    if (pending === undefined || pending.remembered.stage !== "held") return;
    const { commit } = pending.hold;
    if (testimony === "at-work") {
      this.#recovery.onAtWork(pending.inquiry, id.coordinator);
      return;
    }
    const finding = this.#recovery.onTestimony(pending.inquiry, from, this.#recovery.credit(commit, from, testimony));
    pending.inquiry.finding = finding;
    this.#proposeFinding(pending);
  }

  #proposeFinding({ hold: { commit }, inquiry: { finding, proposeTick } }: Pending): void {
    if (finding === null || !this.#recovery.mayPropose()) return;
    if (this.#host.context.tick >= proposeTick)
      this.#verdictsOf(commit).propose(commit, this.#recovery.verdictFor(commit, finding));
    else this.#dueTick = Math.min(this.#dueTick, proposeTick);
  }

  #onVerdict(from: ReplicaId, id: CommitId, verdict: Ruling): void {
    const pending = this.#pendingOf(id);
    const isOfShare = verdict === "sure" || verdict === "intents";
    if (isOfShare && pending?.hold.commit.intents === null) return;
    if (verdict === "sure") {
      const round = from === this.#host.context.self ? pending?.round : null;
      if (round?.stage === "confirming") this.#coordinator.onPlaced(round);
      return;
    }
    if (pending !== undefined) {
      if (pending.remembered.stage === "held") this.#decide(pending, verdict, from === this.#host.context.self);
      return;
    }
    const at = this.#queue.findIndex(({ item }) => "id" in item && isSame(item.id, id));
    for (const { item } of at < 0 ? [] : this.#queue.splice(at, 1)) if ("id" in item) this.#refuse(item, "changed");
    if (verdict !== "abort") this.#expected.onCommitted(id);
  }

  /** `isFirst`: the verdict has not come from a peer, so this replica sends it to them. */
  #decide(pending: Pending, verdict: Verdict, isFirst: boolean): void {
    const { remembered, round, inquiry, hold } = pending;
    const { id, members } = hold.commit;
    takeVerdict(remembered, verdict);
    if (verdict === "abort") this.#expected.onLost(hold.commit);
    else hold.parts = partsUnder(hold.commit, verdict);
    for (const peer of isFirst ? this.#host.context.peerOrder : [])
      if (hasVote(members, peer)) this.#host.send(peer, { type: "verdict", id, verdict });
    if (verdict !== "abort" && (isFirst || round !== null))
      this.#sendEntries(hold.parts, ~members | (round?.refusers ?? 0) | inquiry.witnesses["not-held"]);
    this.#apply(pending);
    if (round !== null && this.#coordinator.onVerdict(round, verdict)) this.#enqueueOwn(round.proposal);
  }

  /** Replicas that do not hold the commit learn its entries like any others (J5). */
  #sendEntries(parts: readonly Part[], replicas: number): void {
    const { context, keys } = this.#host;
    for (const peer of context.peerOrder) {
      if (!hasVote(replicas, peer) || !this.#host.isReady(peer)) continue;
      for (const { key, entry } of parts) if (entry !== null) keys.sendChosen(peer, key, entry);
    }
  }

  #apply(pending: Pending): void {
    const { context } = this.#host;
    const isCommitted = pending.remembered.verdict !== "abort";
    if (!isCommitted || this.#mayWrite(pending.hold)) this.#end(pending, isCommitted);
    else this.#dueTick = Math.min(this.#dueTick, context.tick + context.retryTimeoutTicks);
  }

  /** A batch that the store refuses would end the node. So entries wait until merge has made room, unless its reserve takes them (D12). */
  #mayWrite(hold: Hold): boolean {
    const { context, store } = this.#host;
    if (this.holds.waitsForFreeze(hold)) return false;
    if (context.space.hasEnough || store.headroomBytes() > 0) return true;
    const areSmall = hold.parts.every(({ entry }) => (entry?.bytes.length ?? 0) <= MAX_SMALL_BYTES);
    return areSmall && this.holds.bytes <= MOST_BYTES_IN_RESERVE;
  }

  #end({ remembered, hold }: Pending, isCommitted: boolean): void {
    enterStage(remembered, "released");
    this.#pending.delete(remembered);
    for (const verdicts of this.#verdicts.values()) verdicts.withdraw(hold.commit);
    if (hold.commit.intents !== null) this.#expected.onShareEnded(hold.commit);
    if (isCommitted) this.holds.commit(hold);
    else this.holds.release(hold);
  }

  /** Begins the holds that can begin, the oldest first, and does what is due. */
  endTurn(): void {
    const { tick, replicas } = this.#host.context;
    if (this.#queue.length > 0) {
      const queue = this.#queue.sort((a, b) => a.sinceMs - b.sinceMs || a.coordinator - b.coordinator);
      this.#queue = [];
      for (const queued of queue) if (this.#mustWait(queued)) this.#queue.push(queued);
      if (replicas === 1) this.#lone.endTurn();
    }
    if (tick >= this.#dueTick) this.#onDue();
    if (this.#pending.size > 0) for (const verdicts of this.#verdicts.values()) verdicts.advance();
    if (tick >= this.#settleTick || this.#unsettled >= SETTLE.share) this.#settle();
  }

  /** Otherwise the commit is held, or has got its answer. */
  #mustWait(queued: Queued): boolean {
    const { item, waitsFor, behind } = queued;
    const isBlocked = waitsFor !== null && behind !== null && this.#held.get(waitsFor)?.grips === behind;
    if ("id" in item) {
      if (isBlocked && this.ledger.mayAdd(item.id)) return true;
      queued.waitsFor = this.#admit(item);
    } else {
      if (item.turn > this.#host.context.turn) return true;
      const start = isBlocked ? this.#coordinator.wait(item, waitsFor) : this.#coordinator.start(item);
      queued.waitsFor = start !== null && "waitsFor" in start ? start.waitsFor : null;
      const beginsToWait = waitsFor === null && queued.waitsFor !== null;
      const hasGivenUp = waitsFor !== null && start === null;
      if (start !== null && "commit" in start) this.#begin(start);
      else if (beginsToWait || hasGivenUp) this.#coordinator.announce(item);
    }
    queued.behind = queued.waitsFor === null ? null : (this.#held.get(queued.waitsFor)?.grips ?? null);
    return queued.waitsFor !== null;
  }

  /** Returns the key for which the commit waits. */
  #admit(commit: Commit): Key | null {
    if (this.ledger.get(commit.id) !== undefined) return null; // the network has repeated it
    const judgement = this.#admission.judge(commit);
    if (judgement.kind === "hold") this.#hold(commit, judgement.views, null);
    else if (judgement.kind === "refuse") this.#refuse(commit, judgement.refusal);
    else this.#expected.onWaiting(commit);
    return judgement.kind === "wait" ? judgement.key : null;
  }

  #begin(round: Round): void {
    const { commit } = round;
    const { peerOrder, replicas } = this.#host.context;
    if (replicas === 1) {
      this.#lone.write(round);
      return;
    }
    for (const peer of peerOrder) if (hasVote(commit.members, peer)) this.#host.send(peer, { type: "hold", commit });
    this.#hold(commit, round.views, round);
    this.#dueTick = Math.min(this.#dueTick, round.proposal.request.deadlineTick);
  }

  #hold(commit: Commit, views: readonly KeyView[], round: Round | null): void {
    const { id } = commit;
    const remembered = this.ledger.add(commit);
    this.#expected.forget(commit);
    this.#addPending(remembered, commit, views, round);
    this.ledger.whenDurable(remembered.token, () =>
      this.#host.send(id.coordinator, { type: "vote", id, vote: "held" }),
    );
    this.#unsettled += this.ledger.shareOf(commit);
    this.#planSettling();
  }

  #addPending(remembered: Remembered, commit: Commit, views: readonly KeyView[] | null, round: Round | null): void {
    assert(remembered.stage === "held", "only an undecided commit takes keys");
    const hold = this.holds.begin(commit, views, () => enterStage(remembered, "ended"));
    const inquiry = this.#recovery.newInquiry(commit);
    this.#pending.set(remembered, { remembered, hold, inquiry, round });
    this.#dueTick = Math.min(this.#dueTick, inquiry.nextTick);
  }

  #onDue(): void {
    const { tick } = this.#host.context;
    this.#dueTick = Infinity;
    for (const pending of [...this.#pending.values()]) {
      const { remembered, hold, inquiry, round } = pending;
      if (remembered.stage === "decided") {
        this.#apply(pending);
        continue;
      }
      if (tick >= inquiry.nextTick) this.#recovery.ask(hold.commit, inquiry);
      this.#dueTick = Math.min(this.#dueTick, inquiry.nextTick);
      this.#proposeFinding(pending);
      if (round === null) continue;
      const { deadlineTick } = round.proposal.request;
      if (tick >= deadlineTick || this.#coordinator.isStranded(round)) this.#coordinator.giveUp(round);
      else this.#dueTick = Math.min(this.#dueTick, deadlineTick);
      this.#count(pending, round);
    }
  }

  /** A peer has gone, returned or stepped aside. The commits that may depend on that wait no longer. True if a turn is needed. */
  onPeers(): boolean {
    const { context } = this.#host;
    for (const { hold, inquiry, round } of this.#pending.values()) {
      const { coordinator } = hold.commit.id;
      const isGone =
        coordinator !== context.self && (!this.#host.isReady(coordinator) || isAside(context, coordinator));
      if (isGone || hold.isRestored || inquiry.count > 0) inquiry.nextTick = this.#dueTick = context.tick;
      if (round !== null && this.#coordinator.isStranded(round)) this.#dueTick = context.tick;
    }
    return this.wakeTick > 0;
  }

  #planSettling(): void {
    const { tick } = this.#host.context;
    if (this.ledger.hasWork) this.#settleTick = Math.min(this.#settleTick, tick + SETTLE.ticks);
    else if (this.ledger.size > 0) this.#settleTick = Math.min(this.#settleTick, tick + SETTLE.idleTicks);
  }

  #settle(): void {
    this.#settleTick = Infinity;
    this.#unsettled = 0;
    if (this.#host.isServing()) this.ledger.advance(this.#queue.flatMap(({ item }) => ("id" in item ? item.id : [])));
    this.#planSettling();
  }

  onDurable(token: number): void {
    this.ledger.onDurable(token);
    this.holds.onDurable();
  }

  /** The replica stops, or has lost all state. */
  clear(): void {
    for (const { item } of this.#queue.splice(0)) if (!("id" in item)) this.#coordinator.decline(item);
    for (const { round } of this.#pending.values()) if (round !== null) this.#coordinator.giveUp(round);
    this.#lone.clear(this.#coordinator);
    this.#inbox = [];
    this.#pending.clear();
    for (const verdicts of this.#verdicts.values()) verdicts.clear();
    this.holds.clear();
    this.ledger.clear();
    this.#planSettling();
  }
}

/** None unless a verdict has made entries chosen. */
function chosenPartsOf(remembered: Remembered): readonly Part[] {
  const { verdict } = remembered;
  if (verdict === null || verdict === "abort") return [];
  const commit = commitOf(remembered);
  return commit === null ? [] : partsUnder(commit, verdict);
}
