/**
 * Takes the plans of one connection, and writes their replies in the same order. command-order.ts decides when a plan may
 * take effect, and node-work.ts carries it out.
 *
 * It has one place in the node's queue, and asks for a turn when a round is to start. So a backlog waits in its own
 * connection, where no time limit runs, and a quiet client waits for one round of each busy one (C52).
 *
 * The pipeline does not use the socket. It notifies its owner when the next reply is ready.
 */
import { assert } from "../../base/assert.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { error, failure, type StepPlan } from "../../redis/plans/data-plan.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { RespParser } from "../../redis/resp/resp-parser.ts";
import type { Refusal } from "../../replica/loop/requests.ts";
import { CROWDED_ROUND } from "../../services/common/flow.ts";
import {
  answerNow,
  type ImmediatePlan,
  isKeyPlan,
  isStepPlan,
  type KeyPlan,
  LOADING,
  type PendingPlan,
  type Plan,
  type ProgramPlan,
} from "../calls/plan.ts";
import { programOf } from "../calls/program-plan.ts";
import { failWatch } from "../commands/transactions.ts";
import type { Client } from "../state/client.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { Caller } from "./awaited-calls.ts";
import { CommandOrder, isOnData, type OrderOwner } from "./command-order.ts";
import { Linger } from "./linger.ts";
import { NodeWork, type WorkOwner } from "./node-work.ts";
import { bytesOfPlan } from "./operation-bytes.ts";
import { PendingReply, type Sequence } from "./pending-reply.ts";
import { renderOutcome } from "./render-outcome.ts";
import { needsCall } from "./routes.ts";

const NO_TURN = "BUSY too many requests are under way, try again later";
const ABANDONED = "UNKNOWN this node has lost its majority; the command may still be applied; use another node";
const STILL_FULL = "DISKFULL the store has had no space while this write waited; nothing was changed";
const CLOSED = "ERR the connection is closed";

/** Decay of #expectedBytes per reply. */
const SIZE_DECAY = 0.95;

export interface PipelineOwner extends Client, Caller {
  /** The next reply can be written, or a waiting plan may be able to begin. */
  onReady(): void;
  /** The node can take the connection's next commands. */
  onAdmitted(): void;
  onSlow(plan: PendingPlan, command: Command, durationUs: number): void;
}

export class Pipeline implements OrderOwner, WorkOwner {
  readonly order: CommandOrder;
  readonly work: NodeWork;
  readonly replies: PendingReply[] = [];
  isClosed = false;
  /** The latest plan waits for earlier commands. Pass it to `begin` again. */
  isWaiting = false;
  pendingReplies = 0;
  queuedReplies = 0;
  /** What waits for a turn is answered -BUSY. */
  isRefusing = false;
  /** Why the input that has not begun yet may be too old to write (P12). */
  oldInput: Refusal | null = null;
  /** Bytes of the pending replies. */
  heldBytes = 0;
  /** The time of the present batch of input. */
  arrivedUs = 0;
  /** When the command that waits for a turn arrived; 0 = none waits. */
  #queuedUs = 0;
  readonly #context: ServerContext;
  readonly #owner: PipelineOwner;
  readonly #linger = new Linger();
  /** Expected size of a reply: the maximum of the recent sizes, which decays with each reply. */
  #expectedBytes = 0;
  #free: PendingReply | null = null;
  #head: PendingReply | null = null;
  #tail: PendingReply | null = null;
  /** It has the arguments of the present command. */
  readonly #parser: RespParser;
  #command: Command | null = null;
  #isSilent = false;
  /** `queuedReplies` when a command last went to the node. Later ones have certainly not begun. */
  #startedReplies = 0;
  /** When the last round ended that other commands have waited for. */
  #endedUs = 0;
  #isPaused = false;
  #hasBacklog = false;
  /** The present round can leave garbage behind. */
  #addsDebt = false;

  constructor(context: ServerContext, owner: PipelineOwner, parser: RespParser) {
    this.#parser = parser;
    this.#context = context;
    this.#owner = owner;
    this.order = new CommandOrder(this, owner);
    this.work = new NodeWork(context, owner, this);
  }

  get isEmpty(): boolean {
    return this.#head === null;
  }

  get isShared(): boolean {
    return this.#linger.isShared && this.#owner.order === "connection";
  }

  /** The next reply can be written. */
  get isReady(): boolean {
    return this.#head?.isDone === true;
  }

  /** The next reply is that of a command under way that may write or publish. */
  get mayCauseMessages(): boolean {
    return this.#head?.command?.spec.flags.includes("readonly") === false && !this.work.isBlocked;
  }

  /** Too many replies are pending, or the replies of the pending commands are likely to exceed the output bound. */
  get isFull(): boolean {
    const { limits, rounds } = this.#context;
    return (
      this.pendingReplies >= rounds.pendingReplies ||
      // A command that waits as bytes takes less memory than its plan.
      (this.pendingReplies >= 2 * CROWDED_ROUND && this.work.isCrowded) ||
      this.pendingReplies * this.#expectedBytes > limits.maxOutputBytes / 2
    );
  }

  /** Some command has not taken effect yet. */
  get hasWork(): boolean {
    for (let pending = this.#head; pending !== null; pending = pending.next) {
      if (!pending.isDone && pending.plan?.kind !== "wait") return true;
    }
    return false;
  }

  /** The pipeline waits for its turn at the node. */
  get isQueued(): boolean {
    return this.#context.admission.isWaiting(this);
  }

  /** Since when the next command to be answered has waited for the node. Infinity if it does not. */
  get oldestUs(): number {
    const head = this.#head;
    if (head === null) return this.isWaiting && this.#queuedUs > 0 ? this.#queuedUs : Infinity;
    return head.sequence === null || head.isDone ? Infinity : head.sinceUs;
  }

  /** The connection is closed. Outcomes that still arrive only update the totals. */
  close(): void {
    this.isClosed = true;
    this.work.unblock("timeout");
    this.work.awaited.close();
    this.#context.admission.leave(this);
    this.#setBacklog(false);
    this.order.advance();
  }

  /**
   * Gives the commands up. Workers of queues survive a closed connection, but not an error. So only a write in doubt causes
   * errors, which keep its client from repeating it. A blocking command or a message soon has an outcome, and is left to end.
   * `hasWritten`: the client may have replies to writes of the same pipeline, and would repeat those too.
   */
  abandon(out: ReplyWriter, hasWritten: boolean): void {
    const begun: PendingReply[] = [];
    let left = this.#startedReplies - (this.queuedReplies - this.pendingReplies);
    for (let pending = this.#head; pending !== null && left-- > 0; pending = pending.next) begun.push(pending);
    const mayWrite = begun.some(({ command, program }) =>
      program === null ? command?.spec.flags.includes("readonly") === false : program.access === "write",
    );
    const plan = this.pendingReplies === 1 ? this.#head?.plan : null;
    if (plan?.kind === "program" ? plan.timeoutMs !== null : plan?.kind === "ask" && plan.overlaps === true) return;
    for (const pending of hasWritten || mayWrite ? begun : []) {
      if (pending.ready !== null) out.raw(pending.ready);
      else if (!pending.isSilent) out.error(ABANDONED);
    }
    this.close();
    this.#head = this.#tail = null;
    this.pendingReplies = 0;
  }

  // ---- turns

  mayStart(): boolean {
    const { admission } = this.#context;
    return this.isClosed || this.isRefusing || admission.hasTurn(this) || admission.admits(this, null);
  }

  onAdmitted(): void {
    this.work.resume();
    this.#owner.onAdmitted();
  }

  expire(): void {
    this.shed();
    this.#owner.onReady();
  }

  /** Refuses what waits for a turn: rounds at once, and a plan when it is passed again. Later commands share their fate (C29). */
  shed(): void {
    this.isRefusing = true;
    this.advance();
    this.isRefusing = this.#queuedUs > 0;
    if (this.isRefusing) this.#context.admission.leave(this);
  }

  #setBacklog(hasBacklog: boolean): void {
    const { flow } = this.#context.admission;
    flow.backlogs += Number(hasBacklog) - Number(this.#hasBacklog);
    this.#hasBacklog = hasBacklog;
  }

  /** The pause after a round that adds to a debt, while background work cannot keep up (B4). */
  #brakeTicks(): number {
    return this.#context.node?.service.budget.brakeTicks ?? 0;
  }

  // ---- plans

  /**
   * Begins a plan. False: it must wait for earlier commands; pass the same plan again later. `plan` is null if the
   * command cannot be planned until the pipeline is empty.
   */
  begin(plan: Plan | null, command: Command | null, isSilent: boolean): boolean {
    this.#command = command;
    this.#isSilent = isSilent;
    this.isWaiting = plan === null || !this.#begin(plan);
    this.isRefusing &&= this.isWaiting;
    return !this.isWaiting;
  }

  #begin(plan: Plan): boolean {
    const { node } = this.#context;
    const command = this.#command;
    const refusal = this.order.refusalOf(plan, command);
    if (refusal !== null) return this.#answer(error(refusal), plan);
    if (!this.order.mayBegin(plan, command)) return false;
    if (plan.kind === "error" || plan.kind === "reply" || plan.kind === "change") return this.#answer(plan);
    if (plan.kind === "authenticate" || plan.kind === "wait") return this.#request(plan);
    if (node === null) return this.#answer(LOADING, plan);
    if (this.oldInput !== null && writesAtOnce(plan, command))
      return this.#answer(failure(`${this.oldInput.code} ${this.oldInput.message}`), plan);
    if (plan.kind === "ask") return this.#request(plan);
    if (this.isRefusing) return this.#answer(failure(NO_TURN), plan);
    if (plan.kind === "inspect" || (plan.kind === "read-many" && (plan.isWatch === true || !isOnData(plan, command))))
      return this.#admits(0) && this.#request(plan);
    if (plan.kind === "program") return this.#enter(plan);
    return this.#enter(isStepPlan(plan) && !needsCall(plan, this.work) ? plan : this.#programOf(plan));
  }

  #programOf(plan: KeyPlan): ProgramPlan {
    assert(this.#command !== null, "a plan on keys belongs to a command");
    return programOf(
      { plan, command: this.#command, args: this.#parser, database: this.#owner.database },
      this.#context,
    );
  }

  #enter(plan: StepPlan | ProgramPlan): boolean {
    const { admission, vitals } = this.#context;
    const bytes = plan.kind === "program" ? plan.bytes : bytesOfPlan(plan);
    // Behind others, it needs no turn yet. If it lacks memory, it tries again whenever one of them ends.
    if (!(this.order.isBehindOthers(plan) ? admission.hasMemory(bytes) : this.#admits(bytes))) return false;
    const pending = this.#append(plan);
    pending.inputBytes = plan.kind === "program" && plan.timeoutMs !== null ? 0 : bytes;
    admission.addBytes(pending.inputBytes);
    if ("key" in plan) vitals.noteKey(plan.key);
    else for (const key of plan.keys) vitals.noteKey(key);
    pending.addsDebt = this.#brakeTicks() > 0 && mayLeaveGarbage(plan);
    const isFirst = this.order.add(pending, plan);
    // A command that stays alone starts at once, and needs no copy of its arguments.
    const mayStart = isFirst && !this.#isPaused && !this.#linger.isDue;
    const isAlone = mayStart && (this.#owner.order !== "connection" || !this.#parser.hasIncompleteCommand);
    if (plan.kind === "program") pending.program = plan;
    else if (!isAlone && isKeyPlan(plan)) pending.program = this.#programOf(plan);
    if (isAlone) this.order.startNow(pending.sequence);
    return true;
  }

  #request(plan: PendingPlan): true {
    const pending = this.#append(plan);
    this.order.addRequest(pending, plan);
    return true;
  }

  /** Starts the commands whose turn has come, unless the client has yet to read finished replies. */
  advance(): void {
    if (this.#linger.isDue && !this.isReady && this.pendingReplies > 0) {
      const ticks = this.#linger.take(this.pendingReplies, this.#context.nowUs());
      if (this.#context.admission.flow.mayLinger(this.#linger.callers, this.#hasBacklog)) this.#pause(ticks);
    }
    if (this.isReady && this.#owner.pendingOutputBytes > this.heldBytes) this.#setBacklog(false);
    else if (!this.isReady && !this.#isPaused) this.order.advance();
  }

  start(first: PendingReply): void {
    if (this.isClosed) {
      for (let next: PendingReply | null = first; next !== null; next = next.successor) this.refuse(next, CLOSED);
    } else if (this.isRefusing && first.sequence !== null) {
      this.#context.admission.leave(this);
      this.refuse(first, NO_TURN);
      this.endRound(first, NO_TURN);
    } else {
      this.#startedReplies = this.queuedReplies;
      if (first.sequence !== null) this.#beginRound(first, first.sequence);
      this.work.start(first);
    }
  }

  #beginRound(first: PendingReply, sequence: Sequence): void {
    const isAlone = first.successor === null;
    sequence.startedUs = isAlone ? Math.max(first.sinceUs, this.#endedUs) : this.#context.nowUs();
    this.#setBacklog(!isAlone && first.program?.timeoutMs === null);
    if (!isAlone) first.maxRound = Math.min(first.maxRound, this.#context.admission.flow.beginRound());
    this.#linger.onRoundBegun();
  }

  /** Renders the reply at once. If other replies are pending, the bytes wait behind them. `refused`: the plan that it replaces. */
  #answer(plan: ImmediatePlan, refused?: Plan): true {
    this.#queuedUs = 0;
    if (refused?.kind === "read-many" && refused.isWatch === true) failWatch(this.#owner);
    if (plan.kind === "error" && plan.isFailure === true) this.order.onError(plan.text);
    const { out, scratch } = this.#context;
    const client = this.#owner;
    const isDirect = this.isEmpty && !this.#isSilent;
    const target = isDirect ? out : scratch;
    target.resp3 = client.resp3;
    const { errors } = target;
    const sinceUs = this.#context.nowUs();
    answerNow(target, plan, client, this.#context);
    this.#command?.addDuration(this.#context.nowUs() - sinceUs, this.#context.settings.parameters);
    if (target.errors > errors) this.#countError(this.#command, target.lastError);
    if (isDirect) return true;
    const bytes = scratch.take();
    // CLIENT REPLY ON is answered, although replies were off when it arrived.
    const isWanted = !this.#isSilent || client.replyMode === "on" || (plan.kind === "change" && plan.isPush);
    if (isWanted && bytes.length > 0) this.appendReady(bytes);
    return true;
  }

  /** Adds a rendered reply. */
  appendReady(bytes: Uint8Array): void {
    const pending = this.#append(null);
    pending.ready = bytes;
    pending.isDone = true;
    this.hold(pending, bytes.length);
  }

  /** False: the node cannot take the command now, and the pipeline gets a turn later. */
  #admits(bytes: number): boolean {
    if (this.#context.admission.admits(this, bytes)) return true;
    if (this.#queuedUs === 0) this.#queuedUs = this.arrivedUs;
    return false;
  }

  #append(plan: PendingPlan | null): PendingReply {
    const pending = this.#free ?? this.#newPending();
    this.#free = pending.next;
    pending.clear();
    pending.plan = plan;
    pending.command = plan === null ? null : this.#command;
    pending.isSilent = plan !== null && this.#isSilent;
    pending.sinceUs = this.#queuedUs === 0 ? this.arrivedUs : this.#queuedUs;
    this.#queuedUs = 0;
    if (this.#tail === null) this.#head = pending;
    else this.#tail.next = pending;
    this.#tail = pending;
    this.pendingReplies++;
    this.queuedReplies++;
    return pending;
  }

  #newPending(): PendingReply {
    const pending = new PendingReply(this.replies.length);
    this.replies.push(pending);
    return pending;
  }

  // ---- outcomes

  refuse(pending: PendingReply, refusal: string): void {
    pending.refusal = refusal;
    this.finish(pending);
  }

  endRound({ sequence, sinceUs }: PendingReply, error: string | null): void {
    if (error === null || error.startsWith("DISKFULL") || error.startsWith("OOM")) this.#context.admission.onServed();
    else if (error !== NO_TURN) this.#context.admission.onFailed(sinceUs);
    if (sequence === null) return;
    if (error?.startsWith("DISKFULL") === true) this.#refuseIfSlow(sequence);
    const hasMore = this.order.onRoundEnded(sequence, error);
    if (!hasMore) this.#setBacklog(false);
    if (this.#addsDebt && this.#brakeTicks() > 0) this.brake();
    this.#addsDebt = false;
    if (this.pendingReplies > 1 && this.isReady && this.#owner.order === "connection" && !this.work.isCrowded)
      this.#linger.onRoundEnded(sequence, this.pendingReplies, this.#context.nowUs(), this.#context.rounds);
    if (!hasMore) return;
    this.#endedUs = this.#context.nowUs();
    if (this.isClosed) this.order.advance();
    else this.#owner.onReady();
  }

  /** A write has waited for space without success. Each of those behind it would wait as long, and hold up reads and deletions. */
  #refuseIfSlow(sequence: Sequence): void {
    const context = this.#context;
    if (context.nowUs() - sequence.startedUs < (context.config.timeouts.requestMs * 1000) / 2) return;
    this.order.refuseWaiting(sequence, ({ program, command }) => {
      const flags = command?.spec.flags ?? [];
      const onlyFrees = flags.includes("write") && !flags.includes("denyoom");
      return program?.access === "write" && !onlyFrees ? STILL_FULL : null;
    });
  }

  brake(): void {
    this.#setBacklog(false);
    this.#pause(this.#brakeTicks());
  }

  /** No round begins for this long. */
  #pause(ticks: number): void {
    if (ticks === 0 || this.#isPaused) return;
    const { clock } = this.#context;
    this.#isPaused = true;
    clock.after(ticks, () =>
      clock.defer(() => {
        this.#isPaused = false;
        if (this.isClosed) this.order.advance();
        else this.#owner.onReady();
      }),
    );
  }

  hold(pending: PendingReply, bytes: number): void {
    pending.heldBytes += bytes;
    this.heldBytes += bytes;
  }

  finish(pending: PendingReply): void {
    this.#addsDebt ||= pending.addsDebt;
    pending.isDone = true;
    if (pending.inputBytes > 0) this.#context.admission.removeBytes(pending.inputBytes);
    pending.inputBytes = 0;
    this.#expectedBytes = Math.max(pending.heldBytes, Math.floor(this.#expectedBytes * SIZE_DECAY));
    if (this.isClosed) return;
    const isTooMuch = this.heldBytes > this.#context.limits.maxOutputBytes;
    if (pending === this.#head || this.#head?.plan?.kind === "wait" || this.isWaiting || isTooMuch)
      this.#owner.onReady();
  }

  // ---- output

  /** Writes finished replies, in order, until `out` holds `maxBytes`. */
  render(out: ReplyWriter, maxBytes: number, nowUs: number): void {
    for (let pending = this.#head; pending?.isDone === true && out.length < maxBytes; pending = this.#head) {
      this.#head = pending.next;
      if (this.#head === null) this.#tail = null;
      this.pendingReplies--;
      this.heldBytes -= pending.heldBytes;
      if (pending.ready !== null) out.raw(pending.ready);
      else if (pending.plan !== null) this.#renderOne(out, pending, pending.plan, Math.max(0, nowUs - pending.sinceUs));
      this.order.onWritten(pending);
      pending.clear();
      pending.next = this.#free;
      this.#free = pending;
    }
  }

  #renderOne(out: ReplyWriter, pending: PendingReply, plan: PendingPlan, durationUs: number): void {
    const context = this.#context;
    const { command } = pending;
    // A silent reply is rendered too, because its renderer may change the client (WATCH).
    const target = pending.isSilent ? context.scratch : out;
    target.resp3 = this.#owner.resp3;
    const { errors } = target;
    if (pending.refusal === null) renderOutcome(target, pending, plan, this.#owner, context);
    else target.error(pending.refusal);
    // Only its renderer knows the error of a request. Later commands have waited for it.
    const isRequest = pending.sequence === null && (plan.kind === "ask" || plan.kind === "read-many");
    if (isRequest && target.errors > errors) this.order.onError(target.lastError);
    if (pending.isSilent) target.discard();
    if (target.errors > errors) this.#countError(command, target.lastError);
    if (plan.kind === "wait" || (plan.kind === "program" && plan.timeoutMs !== null)) return;
    const isWrite = pending.program?.access === "write" || plan.kind === "write" || plan.kind === "write-many";
    (isWrite ? context.vitals.writeLatency : context.vitals.readLatency).record(durationUs);
    if (command === null) return;
    command.addDuration(durationUs, context.settings.parameters);
    if (durationUs >= context.settings.slowerThanUs) this.#owner.onSlow(plan, command, durationUs);
  }

  #countError(command: Command | null, text: string): void {
    if (command !== null) command.failed++;
    if (text.startsWith("BUSY ")) this.#context.counters.busy++;
  }
}

/** False for reads, and for blocking commands, whose clients expect to wait. */
function writesAtOnce(plan: Plan, command: Command | null): boolean {
  if (plan.kind === "program") return plan.access === "write" && plan.timeoutMs === null;
  if (plan.kind === "call" && plan.blocking !== null) return false;
  if (plan.kind === "ask" && plan.writes === true) return true;
  if (plan.kind === "script") return plan.call.writeRefusal === null && !plan.call.isLoad;
  return command?.spec.flags.includes("write") === true;
}

/** False for reads, and for writes that only put one lasting string in the place of another. */
function mayLeaveGarbage(plan: StepPlan | ProgramPlan): boolean {
  if (plan.kind === "program") return plan.access === "write";
  if (plan.kind !== "write") return plan.kind === "write-many";
  const { operation } = plan;
  return "expiryMs" in operation ? operation.expiryMs > 0 : ["delete", "remove", "steps"].includes(operation.kind);
}
