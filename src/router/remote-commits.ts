/**
 * Joint commits in groups of which this node is no member: a member coordinates them (commit-host.ts). Each is sent once and to
 * one member, because a second share of a transaction could be applied a second time (G1).
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { TransientMap } from "../base/transient-map.ts";
import type { GroupCall } from "../codec/group-call.ts";
import {
  type EndShare,
  JOINT_DECLINED,
  UNKNOWN_COMMIT,
  JOINT_WITHDRAWN,
  type JointCommitter,
  type JointOutcome,
  type JointRequest,
  type ShareEnd,
} from "../values/joint-request.ts";
import { MemberOrder, type MemberOrderParts } from "./member-order.ts";

/** Interval at which the members with open commits are checked. */
const CHECK_TICKS = 10;
/** A busy node often looks unreachable for a moment. */
const GONE_TICKS = 60;
/** A member that is silent for this part of a request's time is given up, and avoided as long. Then the request can still succeed. */
const SILENCE_SHARE = 1 / 4;

export type Answer = Extract<GroupCall, { readonly type: "joint-outcome" | "share-ended" }>;

export interface RemoteCommitsParts extends MemberOrderParts {
  readonly clock: Clock;
  readonly requestTicks: number;
  /** See RemoteKeysParts. */
  readonly firstCall: number;
  /** See CallChannel. */
  readonly send: (node: string, message: GroupCall, onUnsent?: () => void) => void;
}

/** Asks the members of a group for the answer that they have kept (G8). */
interface Recall {
  readonly members: readonly string[];
  readonly transaction: string;
}

/** A message that waits for its answer. */
interface Question {
  readonly number: number;
  readonly member: string;
  readonly untilTick: number;
  /** Another member can take the place of a sick one, but only this one has some answers. */
  readonly waits: "while healthy" | "while reached";
  reachedTick: number;
  /** While it is set, any of these members can answer. */
  recall: Recall | null;
  /** Null: no answer has come. */
  readonly done: (answer: Answer | null) => void;
}

export class RemoteCommits {
  readonly #parts: RemoteCommitsParts;
  readonly #members: MemberOrder;
  readonly #open = new TransientMap<number, Question>();
  /** The members that have left a commit without an answer, and until when they get no further one. */
  readonly #avoided = new Map<string, number>();
  #last: number;
  #refreshedTick = -Infinity;
  #timer: TimerHandle | null = null;
  readonly #onIdle: (() => void)[] = [];

  constructor(parts: RemoteCommitsParts) {
    this.#parts = parts;
    this.#members = new MemberOrder(parts);
    this.#last = parts.firstCall;
  }

  /** Null unless most of these members can be reached, and one is fit. Use the result at once. */
  committerOf(members: readonly string[]): JointCommitter | null {
    const { clock, health, nodeId } = this.#parts;
    const tick = clock.tick();
    if (tick >= this.#refreshedTick + CHECK_TICKS) this.#refresh(tick);
    const reached = this.#members.of(members).filter((id) => this.#members.isReached(id));
    const member = reached.find((id) => id !== nodeId && !health.isAside(id) && tick >= (this.#avoided.get(id) ?? 0));
    if (member === undefined || 2 * reached.length <= members.length) return null;
    return (request) => this.#commit(members, member, request);
  }

  #refresh(tick: number): void {
    this.#members.refresh();
    this.#refreshedTick = tick;
  }

  #commit(members: readonly string[], member: string, request: JointRequest): void {
    const { clock, send, requestTicks } = this.#parts;
    const { branches, writer, record, shareOf, mayWait, deadlineTick, done } = request;
    if (!request.mayDecide()) {
      clock.defer(() => done(JOINT_WITHDRAWN));
      return;
    }
    const number = ++this.#last;
    const finished = [...request.finished].map(([key, ids]) => ({ key, ids }));
    const leftMs = Math.max(0, Math.floor(Math.min(deadlineTick - clock.tick(), requestTicks)));
    const untilTick = Math.min(deadlineTick, clock.tick() + requestTicks * SILENCE_SHARE);
    const question = this.#ask(number, member, untilTick, "while healthy", (answer) => {
      if (answer !== null || shareOf !== null) done(this.#outcomeOf(member, request, answer));
      else done({ ...UNKNOWN_COMMIT, later: this.#keepWaiting(number, members, member, request) });
    });
    send(member, { type: "joint", number, branches, writer, record, shareOf, mayWait, finished, leftMs }, () => {
      this.#avoid(member, GONE_TICKS);
      if (this.#open.get(number) !== question) return; // the member was given up before that
      this.#take(number);
      done(JOINT_DECLINED);
    });
  }

  /** Only the answer has the values that a decision has seen. The origin asks for it once the decision is known to be committed. */
  #keepWaiting(
    number: number,
    members: readonly string[],
    member: string,
    request: JointRequest,
  ): (done: JointRequest["done"]) => void {
    const { clock, requestTicks } = this.#parts;
    let outcome: JointOutcome | null = null;
    let waiter: JointRequest["done"] | null = null;
    const listen = (): Question =>
      this.#ask(number, member, clock.tick() + 2 * requestTicks * SILENCE_SHARE, "while reached", (answer) => {
        outcome = this.#outcomeOf(member, request, answer);
        waiter?.(outcome);
      });
    listen();
    return (done) => {
      const transaction = request.record?.transaction.id;
      waiter = done;
      if (outcome?.status !== "ok" && transaction !== undefined) {
        const question = listen();
        question.recall = { members, transaction };
        this.#recall(number, question.recall);
      } else if (outcome !== null) done(outcome);
    };
  }

  #recall(number: number, { members, transaction }: Recall): void {
    for (const member of members.filter((id) => id !== this.#parts.nodeId && this.#members.isReached(id)))
      this.#parts.send(member, { type: "recall-answer", number, transaction });
  }

  #outcomeOf(member: string, { shareOf }: JointRequest, answer: Answer | null): JointOutcome {
    if (answer?.type !== "joint-outcome" || answer.status === "unknown") return UNKNOWN_COMMIT;
    const { number, status, stamps, positions, seen, keys } = answer;
    if (status === "declined") return JOINT_DECLINED;
    if (status === "lost") return { status, keys };
    if (shareOf === null) return { status, stamps, positions, seen };
    const end: EndShare = (isCommitted, done) => this.#end(member, number, isCommitted, done);
    return { status, stamps, positions, seen, end };
  }

  #end(member: string, number: number, isCommitted: boolean, done: (end: ShareEnd) => void): void {
    const { clock, requestTicks, send } = this.#parts;
    this.#ask(number, member, clock.tick() + requestTicks, "while reached", (answer) =>
      done(answer?.type === "share-ended" ? answer.end : "unknown"),
    );
    send(member, { type: "end-share", number, isCommitted });
  }

  #ask(number: number, member: string, untilTick: number, waits: Question["waits"], done: Question["done"]): Question {
    const { clock } = this.#parts;
    const question = { number, member, untilTick, waits, reachedTick: clock.tick(), recall: null, done };
    this.#open.set(number, question);
    this.#timer ??= clock.after(CHECK_TICKS, this.#checkAll);
    return question;
  }

  receive(from: string, answer: Answer): void {
    const { member, recall = null } = this.#open.get(answer.number) ?? {};
    const isRecalled =
      answer.type === "joint-outcome" && answer.status === "ok" && recall?.members.includes(from) === true;
    if (recall === null ? member === from : isRecalled) this.#take(answer.number)?.done(answer);
  }

  #take(number: number): Question | undefined {
    const question = this.#open.get(number);
    if (question !== undefined) this.#open.delete(number);
    return question;
  }

  #avoid(member: string, ticks: number): void {
    this.#avoided.set(member, this.#parts.clock.tick() + ticks);
  }

  readonly #checkAll = (): void => {
    const { clock, health, requestTicks } = this.#parts;
    const tick = clock.tick();
    this.#refresh(tick);
    for (const question of [...this.#open.values()]) {
      const { number, member, untilTick, waits, recall } = question;
      if (recall !== null && tick < untilTick) {
        this.#recall(number, recall);
        continue;
      }
      const isSick = waits === "while healthy" && health.isAside(member);
      if (this.#members.isReached(member) && !isSick) question.reachedTick = tick;
      if (tick < untilTick && tick <= question.reachedTick + GONE_TICKS) continue;
      this.#avoid(member, requestTicks * SILENCE_SHARE);
      this.#take(number)?.done(null);
    }
    this.#timer = this.#open.size > 0 ? clock.after(CHECK_TICKS, this.#checkAll) : null;
    if (this.#timer === null) for (const done of this.#onIdle.splice(0)) done();
  };

  /** A node that closes lets its shares have their word, so that they need not become intents. */
  whenIdle(done: () => void): void {
    if (this.#timer === null) done();
    else this.#onIdle.push(done);
  }
}
