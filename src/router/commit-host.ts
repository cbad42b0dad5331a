/** Gives the joint commits of other nodes (remote-commits.ts) to this node's replicas, and sends back the outcomes. */
import type { Clock } from "../base/clock.ts";
import { Generations } from "../base/generations.ts";
import type { Key } from "../base/key.ts";
import { type GroupCall, unpackAnswer } from "../codec/group-call.ts";
import { type EndShare, JOINT_DECLINED, type JointCommitter, type JointOutcome } from "../values/joint-request.ts";

type Of<Type> = Extract<GroupCall, { readonly type: Type }>;

export interface CommitHostParts {
  readonly clock: Clock;
  readonly requestTicks: number;
  /** Null unless all keys lie in one group, whose replica at this node can commit them now. */
  readonly committerOf: (keys: readonly Key[]) => JointCommitter | null;
  /** See Ledger. */
  readonly keptAnswerOf: (transaction: string) => Uint8Array | null;
  readonly send: (node: string, message: GroupCall) => void;
}

export class CommitHost {
  readonly #parts: CommitHostParts;
  /** The placed shares, by their origins and numbers. One whose word does not come has long ended as intents. */
  readonly #shares = new Generations<string, EndShare>();
  #agedTick = 0;
  /** The commits without an outcome. */
  #open = 0;

  constructor(parts: CommitHostParts) {
    this.#parts = parts;
  }

  get isBusy(): boolean {
    return this.#open > 0;
  }

  onCommit(from: string, call: Of<"joint">): void {
    const { clock, committerOf } = this.#parts;
    const { number, branches, writer, record, shareOf, mayWait, leftMs } = call;
    this.#open++;
    const done = (outcome: JointOutcome): void => this.#answer(from, number, outcome);
    const commit = committerOf(branches.map(({ key }) => key));
    if (commit === null) {
      done(JOINT_DECLINED);
      return;
    }
    const finished = new Map(call.finished.map(({ key, ids }) => [key, ids]));
    const deadlineTick = clock.tick() + leftMs;
    const mayDecide = (): boolean => true;
    commit({ branches, writer, record, shareOf, mayWait, isRemote: true, finished, deadlineTick, mayDecide, done });
  }

  /** The origin repeats its question, so a member without the answer stays silent (G8). */
  onRecall(from: string, { number, transaction }: Of<"recall-answer">): void {
    const bytes = this.#parts.keptAnswerOf(transaction);
    const answer = bytes === null ? null : unpackAnswer(bytes);
    if (answer !== null) this.#parts.send(from, { type: "joint-outcome", number, status: "ok", ...answer, keys: [] });
  }

  #answer(to: string, number: number, outcome: JointOutcome): void {
    const { stamps = [], positions = [], seen = [], end } = outcome.status === "ok" ? outcome : {};
    const keys = outcome.status === "lost" ? outcome.keys : [];
    this.#open--;
    if (end !== undefined) this.#keep(`${number} ${to}`, end);
    this.#parts.send(to, { type: "joint-outcome", number, status: outcome.status, stamps, positions, seen, keys });
  }

  #keep(name: string, end: EndShare): void {
    const { clock, requestTicks } = this.#parts;
    if (clock.tick() >= this.#agedTick + requestTicks) {
      this.#agedTick = clock.tick();
      this.#shares.age();
    }
    this.#shares.set(name, end);
  }

  onEnd(from: string, { number, isCommitted }: Of<"end-share">): void {
    const name = `${number} ${from}`;
    const endShare = this.#shares.get(name) ?? ((_isCommitted, done) => done("unknown"));
    this.#shares.delete(name);
    endShare(isCommitted, (end) => this.#parts.send(from, { type: "share-ended", number, end }));
  }
}
