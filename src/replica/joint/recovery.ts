/** What a holder does when the verdict does not come: it asks all replicas whether they have held the commit (J4, J7). */
import { assert } from "../../base/assert.ts";
import type { Commit, CommitId, Testimony, Verdict } from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { isAside } from "../../paxos/context.ts";
import { addVote, countVotes, hasVote, majorityOf } from "../../paxos/quorum.ts";
import { vouches } from "../peers/voice.ts";
import type { JointHost } from "./host.ts";
import type { Ledger } from "./ledger.ts";

/** A holder leaves a commit to its coordinator for so many retry timeouts, plus the time that its size needs at this pace. */
const GRACE = { retryTimeouts: 4, keysPerTick: 4, bytesPerTick: 16 << 10 } as const;
const LONGEST_PAUSE_TICKS = 1000;
/** A coordinator that answers, but finds no verdict in this time, may lack a majority that the holder has. */
const PATIENCE_TICKS = 3000;

/** What a replica says about its own hold. */
type Evidence = Exclude<Testimony, "at-work">;

export interface Inquiry {
  nextTick: number;
  /** When the replicas were first asked. */
  askedTick: number;
  /** What the answers allow. This replica proposes it from `proposeTick` on. */
  finding: Finding;
  proposeTick: number;
  /** How often the replicas were asked. */
  count: number;
  /** The replicas that have given each testimony, as sets (quorum.ts). */
  readonly witnesses: Record<Evidence, number>;
}

export type Finding = "commit" | "abort" | null;

export class JointRecovery {
  readonly #host: JointHost;
  readonly #ledger: Ledger;

  constructor(host: JointHost, ledger: Ledger) {
    this.#host = host;
    this.#ledger = ledger;
  }

  newInquiry({ parts, bytes }: Commit): Inquiry {
    const { tick, retryTimeoutTicks } = this.#host.context;
    const workTicks = Math.floor(parts.length / GRACE.keysPerTick + bytes.length / GRACE.bytesPerTick);
    const nextTick = tick + GRACE.retryTimeouts * retryTimeoutTicks + workTicks;
    return {
      nextTick,
      askedTick: 0,
      finding: null,
      proposeTick: 0,
      count: 0,
      witnesses: { held: 0, "not-held": 0, lost: 0 },
    };
  }

  ask({ id, losses }: Commit, inquiry: Inquiry): void {
    const { context, counters } = this.#host;
    assert(this.#ledger.get(id)?.stage === "held", "only a holder without a verdict inquires (J4)");
    if (inquiry.count++ === 0) {
      counters.jointRecoveries++;
      inquiry.askedTick = context.tick;
    }
    inquiry.nextTick = context.tick + Math.min(context.retryTimeoutTicks * 2 ** inquiry.count, LONGEST_PAUSE_TICKS);
    const mayAnswer = id.coordinator !== context.self && this.#host.isReady(id.coordinator);
    inquiry.proposeTick = mayAnswer ? context.tick + context.lateTicks : 0;
    for (const [replica, loss] of losses.entries()) this.#host.send(replica, { type: "inquiry", id, loss });
  }

  /** `loss`: the loss number that the commit names for this replica. */
  onInquiry(from: ReplicaId, id: CommitId, loss: number): void {
    const [host, ledger] = [this.#host, this.#ledger];
    const remembered = ledger.get(id);
    const token = remembered?.token ?? 0;
    const testify = (testimony: Testimony): void => {
      if (testimony === "held") assert(host.batches.hasEnded(token), "a replica testifies only to a durable hold (J1)");
      if (testimony === "not-held") {
        assert(ledger.get(id) === undefined, "a replica does not deny a commit that it holds (J4)");
        assert(!ledger.mayAdd(id), "a replica never holds a commit that it has denied (J4)");
      }
      host.send(from, { type: "testimony", id, testimony });
    };
    const verdict = remembered?.verdict ?? null;
    if (verdict !== null) host.send(from, { type: "verdict", id, verdict });
    else if (remembered !== undefined) ledger.whenDurable(remembered.token, () => testify("held"));
    else if (this.mayHaveForgotten(loss)) testify("lost");
    else if (this.mayDeny()) ledger.close(id, () => testify("not-held"));
  }

  /** An old copy of the files lacks a commit that the replica has held (J4, P30). */
  mayDeny(): boolean {
    return vouches(this.#host.context);
  }

  /** An old copy can also hold a commit that is finished, and whose register has dropped the verdict (J6, P30). */
  mayPropose(): boolean {
    return vouches(this.#host.context);
  }

  /**
   * Under slow disks, all holders come to ask although the coordinator is at work, and their ballots would keep displacing
   * its own. So it says that at once, without waiting for its disk (J4).
   */
  sayAtWork(to: ReplicaId, id: CommitId): void {
    if (to !== this.#host.context.self) this.#host.send(to, { type: "testimony", id, testimony: "at-work" });
  }

  /** The holder proposes nothing until its next inquiry, unless it has waited too long. */
  onAtWork(inquiry: Inquiry, coordinator: ReplicaId): void {
    if (isAside(this.#host.context, coordinator)) return;
    inquiry.proposeTick = Math.min(inquiry.nextTick, inquiry.askedTick + PATIENCE_TICKS);
  }

  /** Only its origin can know that the transaction of a share has committed (G3). */
  verdictFor({ intents }: Commit, finding: "commit" | "abort"): Verdict {
    return finding === "commit" && intents !== null ? "intents" : finding;
  }

  mayHaveForgotten(loss: number): boolean {
    return loss < this.#host.context.lossAll;
  }

  /** Only members get a commit. So another replica has never held it, even if it cannot tell (J7). */
  credit({ members }: Commit, from: ReplicaId, testimony: Evidence): Evidence {
    return hasVote(members, from) ? testimony : "not-held";
  }

  onTestimony({ witnesses }: Inquiry, from: ReplicaId, testimony: Evidence): Finding {
    const { replicas } = this.#host.context;
    const majority = majorityOf(replicas);
    witnesses[testimony] = addVote(witnesses[testimony], from);
    if (countVotes(witnesses.held) >= majority) return "commit";
    if (countVotes(witnesses.held | witnesses["not-held"]) >= majority) return "abort";
    // These replicas get no vote for the keys until an operator accepts their loss.
    return countVotes(witnesses.lost) >= majority ? "abort" : null;
  }
}
