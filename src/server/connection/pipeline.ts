/**
 * Executes the plans of one connection. The node may answer in any order. Replies nevertheless leave in the order of
 * the commands, and commands on one key take effect in that order (command-order.ts). Reads of one key that arrived
 * together share an answer, or take it from a SET before them (read-after-set.ts).
 *
 * The pipeline does not use the socket. It notifies its owner when the next reply is ready.
 */
import { assert } from "../../base/assert.js";
import { type Key, nodeKey } from "../../base/key.js";
import { error, type ReadPlan } from "../../redis/plans/data-plan.js";
import type { PLogView } from "../../replica/service.js";
import type { ReplySink } from "../../values/keys.js";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.js";
import type { Command } from "../../redis/plans/command-table.js";
import { ManyKeys } from "../../redis/plans/many-keys.js";
import {
  answerNow,
  type ImmediatePlan,
  isKeyPlan,
  LOADING,
  type PendingPlan,
  type Plan,
  type ProgramPlan,
} from "../calls/plan.js";
import type { ReplyWriter } from "../../redis/resp/reply-writer.js";
import type { CallHandle, CallOutcome } from "../../executor/call.js";
import type { Executor } from "../../executor/executor.js";
import { LimitError } from "../../values/errors.js";
import { ProgramCall } from "../calls/program-call.js";
import { programOf } from "../calls/program-plan.js";
import { CallStopped, type ProgramResult } from "../../redis/calls/program.js";
import type { Arguments } from "../../redis/resp/stored-arguments.js";
import type { ServerContext } from "../state/server-context.js";
import type { Waiter } from "../../services/common/admission.js";
import type { Client } from "../state/client.js";
import { CommandOrder } from "./command-order.js";
import { bytesOfPlan } from "./operation-bytes.js";
import { isOvertaken, OVERTAKEN, plainValueOf, readAfter } from "./read-after-set.js";
import { renderOutcome } from "./render-outcome.js";
import { indexOfTag, MAX_PENDING, PendingReply, idOfTag, tagOf } from "./pending-reply.js";

const BUSY = error("BUSY too many requests are under way, try again later");

const UNBLOCKED = {
  status: "thrown",
  error: new CallStopped("UNBLOCKED client unblocked via CLIENT UNBLOCK"),
} as const;

/** A plan that the node or the executor carries out on its keys. */
type OrderedPlan = Exclude<PendingPlan, { readonly kind: "ask" | "authenticate" | "wait" }>;

/** How a blocking command that has found nothing ends. "close": without a reply, as the last one of its connection. */
type Unblocking = "timeout" | "error" | "close";

/** A command on one key becomes a call, if it would wait for more rounds of earlier commands than this. */
const MAX_ROUNDS = 2;

/** Decay of #expectedBytes per reply. */
const SIZE_DECAY = 0.95;

export interface PipelineOwner extends Client {
  /** The next reply can be written, or a waiting plan may be able to begin. */
  onReady(): void;
  /** The node can take the connection's next commands. */
  onAdmitted(): void;
  onSlow(plan: PendingPlan, command: Command, durationUs: number): void;
}

export class Pipeline implements ReplySink, Waiter {
  /** The latest plan waits for earlier commands. Pass it to `begin` again. */
  isWaiting = false;
  pendingReplies = 0;
  /** Commands for the node are answered -BUSY, because they have waited for too long. */
  isRefusing = false;
  /** Bytes of the pending replies. */
  heldBytes = 0;
  /** Number and time of the present batch of input. */
  batch = 0;
  arrivedUs = 0;
  /** When the command that waits for a turn arrived; 0 = none waits. */
  #queuedUs = 0;
  readonly #context: ServerContext;
  readonly #owner: PipelineOwner;
  readonly #replies: PendingReply[] = [];
  /** Expected size of a reply: the maximum of the recent sizes, which decays with each reply. */
  #expectedBytes = 0;
  #free: PendingReply | null = null;
  #head: PendingReply | null = null;
  #tail: PendingReply | null = null;
  /** Commands on several keys that have operations waiting for admission. */
  readonly #unfinished = new Set<PendingReply>();
  readonly #order = new CommandOrder((pending) => this.#start(pending));
  /** The arguments of the present command. */
  readonly #args: Arguments;
  /**
   * Unfinished programs that may use any key. While there are some, all commands become calls in one sequence, which the
   * executor keeps in order and can commit together (C5).
   */
  #usingAnyKey = 0;
  /** Unfinished commands outside of that sequence. */
  #unsequenced = 0;
  #changes: "stored" | "unchecked" | "awaited" = "stored";
  #blocking: { readonly handle: CallHandle; ending: Unblocking } | null = null;
  /** A command whose reply may change the connection. Later commands wait for it. */
  #barrier: PendingReply | null = null;
  /** Failed calls with pending replies. Later commands wait, because earlier calls on the same keys may still run. */
  readonly #failed = new Set<PendingReply>();
  #command: Command | null = null;
  #isSilent = false;
  #isClosed = false;

  constructor(context: ServerContext, owner: PipelineOwner, args: Arguments) {
    this.#args = args;
    this.#context = context;
    this.#owner = owner;
  }

  get isEmpty(): boolean {
    return this.#head === null;
  }

  /** The next reply can be written. */
  get isReady(): boolean {
    return this.#head?.isDone === true;
  }

  /** Too many replies are pending, or the replies of the pending commands are likely to exceed the output bound. */
  get isFull(): boolean {
    const { maxOutputBytes } = this.#context.limits;
    return this.pendingReplies >= MAX_PENDING || this.pendingReplies * this.#expectedBytes > maxOutputBytes / 2;
  }

  /**
   * False while keys of an answered transaction may still have their intents. Lists and counts of keys show the change only
   * afterwards. The owner is notified then.
   */
  areChangesStored(): boolean {
    const commits = this.#context.node?.commits;
    if (commits?.isSettled !== false) return true;
    if (this.#changes === "unchecked") {
      this.#changes = "awaited";
      commits.whenSettled(() => {
        if (this.#changes === "awaited") this.#changes = "stored";
        this.#owner.onReady();
      });
    }
    return this.#changes === "stored";
  }

  get mayBlock(): boolean {
    return this.#blocking !== null;
  }

  get isBlocked(): boolean {
    return this.#blocking?.handle.isWaiting === true;
  }

  /** A pop that is under way can still succeed, and is answered then (C23). */
  unblock(ending: Unblocking): void {
    if (this.#blocking === null) return;
    this.#blocking.ending = ending;
    this.#blocking.handle.cancel();
  }

  get hasBarrier(): boolean {
    return this.#barrier !== null || this.#failed.size > 0;
  }

  /** The pipeline waits for its turn at the node. */
  get isQueued(): boolean {
    return this.#context.admission.isWaiting(this);
  }

  /** The connection is closed. Outcomes that still arrive only update the totals. */
  close(): void {
    this.#isClosed = true;
    this.unblock("timeout");
    this.#context.admission.leave(this);
  }

  onAdmitted(): void {
    for (const pending of this.#unfinished) {
      this.#unfinished.delete(pending);
      if (pending.many !== null) this.#issueNext(pending, pending.many);
      if (this.isQueued) return;
    }
    this.#owner.onAdmitted();
  }

  expire(): void {
    this.isRefusing = this.isWaiting;
    this.#owner.onReady();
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
    return !this.isWaiting;
  }

  #begin(plan: Plan): boolean {
    switch (plan.kind) {
      case "error":
      case "reply":
      case "change":
        // A command such as DBSIZE or SCRIPT FLUSH must not overtake a script. Queuing a command has no such effect.
        return (
          (this.#usingAnyKey === 0 || this.#command === null || this.#command.spec.name === "multi") &&
          this.#answer(plan)
        );
      case "ask":
      case "authenticate":
      case "wait":
        return this.#usingAnyKey === 0 && this.#request(plan);
      default: {
        const { node } = this.#context;
        if (node === null || this.isRefusing) return this.#refuse();
        if (this.#order.isFull) return false;
        // During an upgrade a batch has one key, so a long sequence would run call by call, and out of time.
        if (this.#usingAnyKey > 0 && !node.executor.isEnabled) return false;
        if (plan.kind === "program") return this.#program(plan);
        if (plan.kind === "call" || plan.kind === "script" || this.#becomesCall(plan, node.executor)) {
          assert(isKeyPlan(plan) && this.#command !== null, "a plan on keys belongs to a command");
          const planned = { plan, command: this.#command, args: this.#args, database: this.#owner.database };
          return this.#program(programOf(planned, this.#context));
        }
        return this.#usingAnyKey === 0 && this.#operation(plan);
      }
    }
  }

  /** A command on several keys is atomic as a call. One on a single key joins the calls that it would have to wait for. */
  #becomesCall(plan: OrderedPlan, executor: Executor): boolean {
    const key = "key" in plan ? plan.key : plan.keys.length === 1 ? plan.keys[0] : undefined;
    const needsCall =
      key === undefined
        ? executor.isEnabled
        : this.#usingAnyKey > 0 || this.#joinsCalls(key, executor) || executor.hasWoken(key);
    // Other commands than those of the client's data can plan reads too, such as SCAN.
    return needsCall && isKeyPlan(plan) && (this.#command?.spec.keys.length ?? 0) > 0;
  }

  /** Reads and writes that take turns on a key would need a round each. As calls, they commit together. */
  #joinsCalls(key: Key, executor: Executor): boolean {
    const latest = this.#order.latest(key);
    return (
      latest !== undefined && (latest.orderedBy === "executor" || (latest.rounds >= MAX_ROUNDS && executor.isEnabled))
    );
  }

  #operation(plan: Exclude<OrderedPlan, ProgramPlan>): boolean {
    if (plan.kind === "read" && this.#sharesRead(plan)) return true;
    const bytes = bytesOfPlan(plan);
    if (!this.#admits(bytes)) return false;
    const pending = this.#append(plan);
    if (plan.kind === "write") pending.orderedBy = "node";
    if (plan.kind === "write" ? plan.isBarrier : plan.kind === "read-many" && plan.isWatch === true)
      this.#barrier = pending;
    return this.#enter(pending, plan, bytes);
  }

  /** Both commands had arrived before the node began the first one, so its answer is linearizable for both. */
  #sharesRead(plan: ReadPlan): boolean {
    const latest = this.#order.latest(plan.key);
    if (latest?.batch !== this.batch || latest.isLate) return false;
    if (latest.plan?.kind !== "read" && plainValueOf(latest) === null) return false;
    this.#context.vitals.hotKeys.note(plan.key);
    const pending = this.#append(plan);
    pending.follower = latest.follower;
    latest.follower = pending;
    return true;
  }

  #program(plan: ProgramPlan): boolean {
    const isSequenced = plan.usesAnyKey || this.#usingAnyKey > 0;
    // A command that can fall back to single keys may leave the executor, so the executor cannot keep its order.
    if (isSequenced && (this.#unsequenced > 0 || plan.series !== null)) return false;
    // A blocking command can be cancelled only after its start.
    if (plan.timeoutMs !== null && this.#unsequenced > 0) return false;
    if (!this.#admits(plan.bytes)) return false;
    const isOrdered = isSequenced || plan.access === "write" || !this.isEmpty;
    const sequence = isSequenced ? nodeKey(`connection-${this.#owner.id}`) : undefined;
    const pending = this.#append(plan);
    pending.call = new ProgramCall(plan, { resp3: this.#owner.resp3, isOrdered, sequence }, this.#context);
    if (isOrdered && plan.series === null) pending.orderedBy = "executor";
    if (plan.isBarrier) this.#barrier = pending;
    if (plan.usesAnyKey) this.#usingAnyKey++;
    if (isSequenced) this.#unsequenced--;
    return this.#enter(pending, plan, plan.timeoutMs === null ? plan.bytes : 0);
  }

  #enter(pending: PendingReply, plan: OrderedPlan, bytes: number): true {
    pending.inputBytes = bytes;
    this.#context.admission.addBytes(bytes);
    if ("key" in plan) this.#follow(pending, plan.key);
    else for (const key of plan.keys) this.#follow(pending, key);
    this.#order.begin(pending);
    return true;
  }

  #follow(pending: PendingReply, key: Key): void {
    if (pending.plan?.kind !== "inspect") this.#context.vitals.hotKeys.note(key);
    this.#order.follow(pending, key);
  }

  #start(pending: PendingReply): void {
    const { node, admission } = this.#context;
    const { plan, call } = pending;
    assert(node !== null && plan !== null, "a command on keys begins only at an open node");
    if (plan.kind === "read-many" || plan.kind === "write-many") {
      const isRead = plan.kind === "read-many";
      pending.many = new ManyKeys(plan.keys, isRead ? null : plan.operations, isRead ? plan.keeping : "values");
      this.#continueMany(pending, pending.many);
      return;
    }
    admission.begin(call?.operations ?? 1);
    if (plan.kind === "read") node.service.read(plan.key, this, tagOf(pending, 0));
    else if (plan.kind === "write") node.service.write(plan.key, plan.operation, this, tagOf(pending, 0));
    else this.#startWithCallback(pending, plan, node);
  }

  /** Apart from `#start`, where closures would cost every read and write an allocation. */
  #startWithCallback(pending: PendingReply, plan: PendingPlan, node: NonNullable<ServerContext["node"]>): void {
    const { call } = pending;
    if (plan.kind === "inspect") node.service.inspect(plan.key, (views) => this.#onInspected(pending, views));
    else if (plan.kind === "program" && call !== null) {
      const handle = node.executor.submit(call, (outcome) => this.#onProgram(pending, plan, call, outcome));
      if (call.wait !== undefined) this.#blocking = { handle, ending: "timeout" };
    }
  }

  #issueNext(pending: PendingReply, many: ManyKeys): void {
    const context = this.#context;
    const { service, admission } = context;
    while (service !== null && many.mayIssue) {
      // The admission of the command covers one pending operation. Further ones must be admitted.
      if (many.issued > many.finished && !admission.admits(this)) {
        this.#unfinished.add(pending);
        return;
      }
      const index = many.issued++;
      const key = many.keys[index];
      if (key === undefined) return;
      const operation = many.operations?.[index];
      admission.begin();
      if (operation === undefined) service.read(key, this, tagOf(pending, index));
      else service.write(key, operation, this, tagOf(pending, index));
    }
  }

  #request(plan: Extract<PendingPlan, { readonly kind: "ask" | "authenticate" | "wait" }>): boolean {
    const context = this.#context;
    const { node } = context;
    if (plan.kind === "ask" && node === null) return this.#answer(LOADING);
    const pending = this.#append(plan);
    const answer = (text: string): void => {
      pending.text = text;
      this.#finish(pending);
    };
    if (plan.kind === "authenticate") {
      this.#barrier = pending;
      plan.begin(answer, context);
    } else if (plan.kind === "wait") {
      plan.begin(
        (outcome) => {
          pending.read = outcome;
          if (outcome?.status === "ok") this.#hold(pending, outcome.value.length);
          this.#finish(pending);
        },
        context,
        () => !this.#isClosed,
      );
    } else if (node !== null) {
      if (plan.isBarrier === true) this.#barrier = pending;
      plan.begin(answer, node, context);
    }
    return true;
  }

  /** Renders the reply at once. If other replies are pending, the bytes wait behind them. */
  #answer(plan: ImmediatePlan): true {
    const { out, scratch } = this.#context;
    const client = this.#owner;
    const isDirect = this.isEmpty && !this.#isSilent;
    const target = isDirect ? out : scratch;
    target.resp3 = client.resp3;
    const { errors } = target;
    const sinceUs = this.#context.nowUs();
    answerNow(target, plan, client, this.#context);
    this.#command?.addDuration(this.#context.nowUs() - sinceUs, this.#context.settings.parameters);
    if (this.#command !== null && target.errors > errors) this.#command.failed++;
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
    this.#hold(pending, bytes.length);
  }

  /** False: the node cannot take the command now, and the pipeline gets a turn later. */
  #admits(bytes: number): boolean {
    if (this.#context.admission.admits(this, bytes)) return true;
    if (this.#queuedUs === 0) this.#queuedUs = this.arrivedUs;
    return false;
  }

  #refuse(): boolean {
    const { service, counters } = this.#context;
    if (service === null) return this.#answer(LOADING);
    counters.busy++;
    return this.#answer(BUSY);
  }

  #append(plan: PendingPlan | null): PendingReply {
    const pending = this.#free ?? this.#newPending();
    this.#free = pending.next;
    pending.clear();
    pending.plan = plan;
    pending.command = plan === null ? null : this.#command;
    pending.isSilent = plan !== null && this.#isSilent;
    pending.batch = this.batch;
    pending.sinceUs = this.#queuedUs === 0 ? this.arrivedUs : this.#queuedUs;
    this.#queuedUs = 0;
    if (this.#tail === null) this.#head = pending;
    else this.#tail.next = pending;
    this.#tail = pending;
    this.pendingReplies++;
    if (plan !== null && plan.kind !== "wait") this.#unsequenced++;
    return pending;
  }

  #newPending(): PendingReply {
    const pending = new PendingReply(this.#replies.length);
    this.#replies.push(pending);
    return pending;
  }

  // ---- outcomes

  onWrite(tag: number, outcome: WriteOutcome): void {
    this.#context.admission.end();
    const pending = this.#replies[idOfTag(tag)];
    if (pending === undefined) return;
    if (pending.many !== null) {
      pending.many.addWrite(outcome);
      this.#continueMany(pending, pending.many);
      return;
    }
    pending.write = outcome;
    if ((outcome.status === "ok" || outcome.status === "failed") && outcome.result instanceof Uint8Array) {
      this.#hold(pending, outcome.result.length);
    }
    if (pending.follower !== null) this.#answerFromSet(pending.follower, pending);
    this.#finish(pending);
  }

  #answerFromSet(first: PendingReply, set: PendingReply): void {
    const outcome = readAfter(set);
    assert(first.plan?.kind === "read", "only reads share an answer");
    if (outcome === null) {
      this.#order.beginLate(first, set, first.plan.key);
      return;
    }
    this.#context.counters.readHits++;
    this.#answerReads(first, outcome);
  }

  onRead(tag: number, outcome: ReadOutcome): void {
    const { admission, counters } = this.#context;
    admission.end();
    const first = this.#replies[idOfTag(tag)];
    if (first === undefined) return;
    if (outcome.status === "ok") {
      if (outcome.found) counters.readHits++;
      else counters.readMisses++;
    }
    if (first.many !== null) {
      this.#hold(first, first.many.heldBytes(outcome));
      first.many.addRead(indexOfTag(tag), outcome);
      this.#continueMany(first, first.many);
      return;
    }
    const isVoid = first.isLate && first.plan?.kind === "read" && isOvertaken(first, first.plan.key);
    this.#answerReads(first, isVoid && outcome.status === "ok" ? OVERTAKEN : outcome);
  }

  #answerReads(first: PendingReply, outcome: ReadOutcome): void {
    const bytes = outcome.status === "ok" ? outcome.value.length : 0;
    for (let pending: PendingReply | null = first; pending !== null; pending = pending.follower) {
      pending.read = outcome;
      this.#hold(pending, bytes);
    }
    for (let pending: PendingReply | null = first; pending !== null; pending = pending.follower) this.#finish(pending);
  }

  #onInspected(pending: PendingReply, views: readonly PLogView[]): void {
    this.#context.admission.end();
    pending.views = views;
    this.#finish(pending);
  }

  #onProgram(pending: PendingReply, plan: ProgramPlan, call: ProgramCall, outcome: CallOutcome<ProgramResult>): void {
    this.#context.admission.end(call.operations);
    if (plan.usesAnyKey) this.#usingAnyKey--;
    if (plan.series !== null && needsSeries(plan.series, outcome)) {
      this.#context.counters.keyByKey++;
      pending.plan = plan.series;
      this.#start(pending);
      return;
    }
    pending.program = outcome;
    if (outcome.status !== "ok") this.#failed.add(pending);
    if (outcome.status === "ok") {
      if (call.access === "write") this.#changes = "unchecked";
      call.onConfirmed(outcome.result);
      if (outcome.result.replies !== null) plan.onExecuted?.();
      this.#hold(pending, outcome.result.replyBytes);
      const ending = outcome.result.blocked === null ? null : this.#blocking?.ending;
      if (ending === "error") pending.program = UNBLOCKED;
      else if (ending === "close") {
        pending.isSilent = true;
        this.#owner.quit();
      }
    }
    if (call.wait !== undefined) this.#blocking = null;
    this.#finish(pending);
  }

  #continueMany(pending: PendingReply, many: ManyKeys): void {
    if (!this.#isClosed) this.#issueNext(pending, many);
    if (this.#isClosed ? many.issued > many.finished : !many.isComplete) return;
    this.#finish(pending);
  }

  #hold(pending: PendingReply, bytes: number): void {
    pending.heldBytes += bytes;
    this.heldBytes += bytes;
  }

  #finish(pending: PendingReply): void {
    pending.isDone = true;
    if (pending.call?.sequence === undefined && pending.plan?.kind !== "wait") this.#unsequenced--;
    this.#order.end(pending);
    if (pending.many !== null) this.#unfinished.delete(pending);
    if (pending.inputBytes > 0) this.#context.admission.removeBytes(pending.inputBytes);
    pending.inputBytes = 0;
    this.#expectedBytes = Math.max(pending.heldBytes, Math.floor(this.#expectedBytes * SIZE_DECAY));
    if (this.#isClosed) return;
    const isTooMuch = this.heldBytes > this.#context.limits.maxOutputBytes;
    if (pending === this.#head || this.isWaiting || isTooMuch) this.#owner.onReady();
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
      if (this.#barrier === pending) this.#barrier = null;
      if (this.#failed.size > 0) this.#failed.delete(pending);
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
    renderOutcome(target, pending, plan, this.#owner, context);
    if (pending.isSilent) target.discard();
    if (command !== null && target.errors > errors) command.failed++;
    if (plan.kind === "wait" || pending.call?.wait !== undefined) return;
    const isWrite = pending.call?.access === "write" || plan.kind === "write" || plan.kind === "write-many";
    (isWrite ? context.vitals.writeLatency : context.vitals.readLatency).record(durationUs);
    if (command === null) return;
    command.addDuration(durationUs, context.settings.parameters);
    if (durationUs >= context.settings.slowerThanUs) this.#owner.onSlow(plan, command, durationUs);
  }
}

/** MSET, MGET, DEL and EXISTS work at any size, and DEL also on a full disk or a damaged key. Then they go key by key. */
function needsSeries(plan: NonNullable<ProgramPlan["series"]>, outcome: CallOutcome): boolean {
  if (outcome.status === "thrown") return outcome.error instanceof LimitError;
  const isDeletion = plan.kind === "write-many" && plan.operations[0]?.kind === "delete";
  return isDeletion && outcome.status === "not-applied" && (outcome.code === "DISKFULL" || outcome.code === "CORRUPT");
}
