/**
 * A register: an ordinary key of the group, which decides each commit that not all replicas have held (J3). The first verdict
 * that is written counts. It also decides each share, which can be "sure" before that (G2). One write takes all proposals that have gathered.
 */
import { assert } from "../../base/assert.ts";
import { clusterKey, type Key } from "../../base/key.ts";
import { type Commit, isAfter, type Ruling, type Serial, type Verdict } from "../../codec/joint.ts";
import { decodeVerdicts, encodeVerdicts, type VerdictRun } from "../../codec/verdicts.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { countVotes, hasVote, majorityOf } from "../../paxos/quorum.ts";
import { IGNORE_REPLIES } from "../../values/keys.ts";
import { NO_EXPIRY, type ReadOutcome, type WriteOutcome } from "../../values/operation.ts";
import type { JointHost } from "./host.ts";
import type { Ledger } from "./ledger.ts";
import { compacted, partAfter, rulingOn, runOf } from "./verdict-runs.ts";

/**
 * A store that is short of space takes only a small register (D12). So a write then adds only the oldest verdicts, and a
 * later one leaves them out when their commits are finished.
 */
const PROPOSALS_WITHOUT_SPACE = 8;

/**
 * While the verdicts of unfinished commits take more bytes, their coordinator begins no further commit. A full store takes twice
 * as much, so the commits under way still get their verdicts there, even if a dead member lets none finish (J6).
 */
const CROWDED_BYTES = 256;

/** A message names at most so many keys of a commit. */
const NAMED_KEYS = 5;

const PARTICIPLES = { abort: "aborted", commit: "committed", intents: "left undecided" } as const;

interface State {
  /** 0 if the key was never written. */
  readonly version: number;
  readonly runs: readonly VerdictRun[];
}

/** The verdicts that wait for a dead member stay in a register of their own, so later writes do not carry them (J6). */
export function registerOf({ id, members, losses }: Commit): Key {
  return registerKey(id.coordinator, members, losses.length);
}

function registerKey(coordinator: ReplicaId, members: number, replicas: number): Key {
  const name = `verdicts-${coordinator}`;
  return clusterKey(countVotes(members) === replicas ? name : `${name}-${members}`);
}

/** All that a group can have. The members of a commit are a majority, with its coordinator. */
export function verdictRegisters(replicas: number): Key[] {
  const sets = Array.from({ length: 2 ** replicas }, (_, members) => members);
  return sets
    .filter((members) => countVotes(members) >= majorityOf(replicas))
    .flatMap((members) =>
      Array.from({ length: replicas }, (_, one) =>
        hasVote(members, one) ? registerKey(one, members, replicas) : [],
      ).flat(),
    );
}

/** The message of a node that stops because `source` gives the other verdict than the one that it has acted on. */
export function contradictionOf(commit: Commit | null, source: string, own: Verdict, other: Verdict): string {
  const keys = commit?.parts.slice(0, NAMED_KEYS).map(({ key }) => JSON.stringify(key.slice(1))) ?? [];
  const [here, there] = [PARTICIPLES[own], PARTICIPLES[other]];
  return (
    `a write of several keys, among them ${keys.join(", ")}, was ${here} at this node, but ${source} says that it was ` +
    `${there}. The replicas may differ in these keys. Keep the volumes and logs of all nodes, and report this fault. ` +
    "Then start the node again, and run plogdb verify"
  );
}

export class Verdicts {
  readonly #host: JointHost;
  readonly #ledger: Ledger;
  readonly #coordinator: ReplicaId;
  readonly #members: number;
  readonly #key: Key;
  readonly #proposals = new Map<Commit, Ruling>();
  /** Any past state is safe, because a write has the condition of its version. Null: it is known to be outdated. */
  #state: State | null = null;
  /** The size of the last value that this replica has proposed. */
  #bytes = 0;
  #isBusy = false;

  /** `commit`: any one that this register decides. */
  constructor(host: JointHost, ledger: Ledger, commit: Commit) {
    this.#host = host;
    this.#ledger = ledger;
    this.#coordinator = commit.id.coordinator;
    this.#members = commit.members;
    this.#key = registerOf(commit);
  }

  #decides({ id, members }: Commit): boolean {
    return id.coordinator === this.#coordinator && members === this.#members;
  }

  isCrowdedFor(commit: Commit): boolean {
    if (this.#bytes <= CROWDED_BYTES || !this.#decides(commit)) return false;
    const runs = this.#state?.runs.flatMap((run) => this.unfinished(run)) ?? [];
    this.#bytes = encodeVerdicts(this.compacted(runs)).length;
    return this.#bytes > CROWDED_BYTES;
  }

  /** The verdict, which can be another one, comes as a message of this replica to itself. */
  propose(commit: Commit, verdict: Ruling): void {
    assert(this.#decides(commit), "one register decides a commit (J3)");
    assert(
      commit.intents !== null || verdict === "commit" || verdict === "abort",
      "only a share gets another ruling (G2)",
    );
    assert(
      isAfter(commit.id, this.#finishedThrough()),
      "nobody proposes after the register may have dropped the verdict (J6)",
    );
    if ((this.#proposals.get(commit) ?? "sure") === "sure") this.#proposals.set(commit, verdict);
  }

  /** The replica no longer holds the commit. */
  withdraw(commit: Commit): void {
    if (this.#proposals.size > 0) this.#proposals.delete(commit);
  }

  /** Begins the next read or write, unless one is under way. */
  advance(): void {
    if (this.#isBusy || this.#proposals.size === 0) return;
    const state = this.#state;
    if (state !== null) this.#announce(state);
    if (this.#proposals.size === 0) return;
    this.#isBusy = true;
    if (state === null) this.#read();
    else this.#write(state);
  }

  #announce({ runs }: State): void {
    for (const [commit, proposed] of this.#proposals) {
      const { id } = commit;
      const verdict = rulingOn(id, runs);
      if (verdict === null) continue;
      if (verdict === "sure" && proposed !== "sure") this.#proposals.set(commit, this.afterSure(proposed));
      else {
        this.#proposals.delete(commit);
        this.#host.send(this.#host.context.self, { type: "verdict", id, verdict });
      }
    }
  }

  /** The origin of a share that is sure may have committed its transaction. */
  afterSure(proposed: Verdict): Verdict {
    return proposed === "abort" ? "intents" : proposed;
  }

  #read(): void {
    const { clients, clock, context } = this.#host;
    const onRead = (_tag: number, outcome: ReadOutcome): void => {
      const state = outcome.status === "ok" ? this.#stateOf(outcome) : null;
      if (state !== null) this.#continue(state);
      else if (outcome.status === "ok" || outcome.code !== "FAILED")
        clock.after(context.retryTimeoutTicks, () => this.#continue(null));
      else this.#isBusy = false; // the replica has stopped serving
    };
    clients.read(this.#key, { ...IGNORE_REPLIES, onRead }, 0);
  }

  #stateOf({ found, value, version }: Extract<ReadOutcome, { status: "ok" }>): State | null {
    const runs = found ? decodeVerdicts(value) : [];
    if (runs === null) this.#host.onAlarm(this.#key, "the list of verdicts is unreadable");
    return runs === null ? null : { version, runs };
  }

  #write({ version, runs: before }: State): void {
    const proposals = [...this.#proposals].sort(([a], [b]) => a.id.sequence - b.id.sequence);
    const { space } = this.#host.context;
    const most = space.mayPropose && space.hasEnough ? Infinity : PROPOSALS_WITHOUT_SPACE;
    const added = proposals.slice(0, most).map(([{ id }, verdict]) => {
      const found = rulingOn(id, before);
      assert(found === null || found === "sure", "the first verdict counts (J3)");
      assert(found === null || verdict !== "abort", "a share that is sure is not aborted (G2)");
      return runOf(id, verdict);
    });
    const runs = this.compacted(before.flatMap((run) => this.unfinished(run)).concat(added));
    const value = encodeVerdicts(runs);
    this.#bytes = value.length;
    const operation = {
      kind: "set",
      value,
      expiryMs: NO_EXPIRY,
      condition: { kind: "version", version },
      returnOld: false,
    } as const;
    const onWrite = (_tag: number, outcome: WriteOutcome): void => {
      if (outcome.status === "ok") this.#continue({ version: outcome.version, runs });
      else if (outcome.status === "failed") this.#continue(null);
      else this.#host.clock.after(this.#host.context.retryTimeoutTicks, () => this.#continue(null));
    };
    this.#host.clients.write(this.#key, operation, { ...IGNORE_REPLIES, onWrite }, 0);
  }

  /** The part of the run for which a holder may still ask (J6). */
  unfinished(run: VerdictRun): VerdictRun[] {
    return partAfter(this.#finishedThrough(), run);
  }

  #finishedThrough(): Serial {
    return this.#ledger.finishedThrough(this.#coordinator, this.#members);
  }

  /** A commit that has committed without its register could get no other verdict there (J3). */
  compacted(runs: readonly VerdictRun[]): VerdictRun[] {
    const coordinator = this.#coordinator;
    return compacted(
      runs,
      ({ incarnation, sequence }) => this.#ledger.get({ coordinator, incarnation, sequence })?.verdict === "commit",
    );
  }

  #continue(state: State | null): void {
    assert(this.#isBusy, "a register has one read or write at a time");
    this.#state = state;
    this.#isBusy = false;
    this.advance();
  }

  clear(): void {
    this.#proposals.clear();
    this.#state = null;
  }
}
