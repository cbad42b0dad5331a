/**
 * Executes the plans of one connection. The node may answer in any order. Replies nevertheless leave in the order of
 * the commands, and commands on one key take effect in that order:
 * - Writes of one key enter the node one after the other, and the node keeps their order.
 * - A read waits for earlier writes of its key, and a write for earlier reads.
 * - Reads of one key that arrived together share an answer.
 *
 * The pipeline does not use the socket. It notifies its owner when the next reply is ready.
 */
import type { Key } from "../../base/key.js";
import type { PLogView } from "../../replica/service.js";
import type { ReplySink } from "../../values/keys.js";
import type { Operation, ReadOutcome, WriteOutcome } from "../../values/operation.js";
import type { Command } from "../commands/command-table.js";
import { ManyKeys } from "../commands/many-keys.js";
import {
  answerNow,
  error,
  type ImmediatePlan,
  type InspectPlan,
  LOADING,
  type PendingPlan,
  type Plan,
  type ReadPlan,
  type ScriptPlan,
  type WritePlan,
} from "../commands/plan.js";
import type { ReplyWriter } from "../resp/reply-writer.js";
import type { ScriptReply } from "../scripts/protocol.js";
import type { ServerContext } from "../server-context.js";
import type { Waiter } from "./admission.js";
import type { Client } from "./client.js";
import { LatestCommands } from "./latest-commands.js";
import { bytesOfAll, valueBytes } from "./operation-bytes.js";
import { renderOutcome } from "./render-outcome.js";
import { indexOfTag, MAX_PENDING, PendingReply, idOfTag, tagOf } from "./pending-reply.js";

const BUSY = error("BUSY too many requests are under way, try again later");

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
  readonly #latest = new LatestCommands();
  /** A command whose reply may change the connection. Later commands wait for it. */
  #barrier: PendingReply | null = null;
  #command: Command | null = null;
  #isSilent = false;
  #isClosed = false;

  constructor(context: ServerContext, owner: PipelineOwner) {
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

  get hasBarrier(): boolean {
    return this.#barrier !== null;
  }

  /** The pipeline waits for its turn at the node. */
  get isQueued(): boolean {
    return this.#context.admission.isWaiting(this);
  }

  /** The connection is closed. Outcomes that still arrive only update the totals. */
  close(): void {
    this.#isClosed = true;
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
      case "read":
        return this.#read(plan);
      case "write":
        return this.#write(plan);
      case "read-many":
        return this.#issueMany(plan, plan.keys, null, 0);
      case "write-many":
        return this.#issueMany(plan, plan.keys, plan.operations, bytesOfAll(plan.operations));
      case "inspect":
        return this.#inspect(plan);
      case "script":
        return this.#script(plan);
      case "call":
        return this.#answer(error("ERR this node has no executor"));
      case "ask":
      case "authenticate":
      case "wait":
        return this.#request(plan);
      default:
        return this.#answer(plan);
    }
  }

  #read(plan: ReadPlan): boolean {
    const context = this.#context;
    const { service } = context;
    if (service === null || this.isRefusing) return this.#refuse();
    const latest = this.#latest.get(plan.key);
    const isShared = latest?.plan?.kind === "read" && latest.batch === this.batch;
    if (latest === undefined ? !this.#admits(0) : !isShared) return false;
    context.hotKeys.note(plan.key);
    const pending = this.#append(plan);
    this.#latest.set(plan.key, pending);
    if (latest !== undefined) {
      // Both commands had arrived before the node began the first read, so its answer is linearizable for both.
      latest.follower = pending;
      return true;
    }
    context.admission.begin();
    service.read(plan.key, this, tagOf(pending, 0));
    return true;
  }

  #write(plan: WritePlan): boolean {
    const context = this.#context;
    const { service } = context;
    const bytes = valueBytes(plan.operation);
    if (service === null || this.isRefusing) return this.#refuse();
    if (this.#delaysWrite(plan.key) || !this.#admits(bytes)) return false;
    const pending = this.#append(plan);
    if (plan.isBarrier) this.#barrier = pending;
    pending.inputBytes = bytes;
    this.#latest.set(plan.key, pending);
    context.hotKeys.note(plan.key);
    context.admission.begin();
    context.admission.addBytes(bytes);
    service.write(plan.key, plan.operation, this, tagOf(pending, 0));
    return true;
  }

  /** A write need not wait for an earlier single-key write of its key. It waits for any other command on the key. */
  #delaysWrite(key: Key): boolean {
    const latest = this.#latest.get(key);
    return latest !== undefined && latest.plan?.kind !== "write";
  }

  #issueMany(
    plan: Extract<PendingPlan, { readonly kind: "read-many" | "write-many" }>,
    keys: readonly Key[],
    operations: readonly Operation[] | null,
    bytes: number,
  ): boolean {
    const context = this.#context;
    if (context.service === null || this.isRefusing) return this.#refuse();
    for (const key of keys) if (operations === null ? this.#latest.has(key) : this.#delaysWrite(key)) return false;
    if (!this.#admits(bytes)) return false;
    const many = new ManyKeys(keys, operations, plan.kind === "read-many" ? plan.keeping : "values");
    const pending = this.#append(plan);
    pending.inputBytes = bytes;
    pending.many = many;
    for (const key of keys) this.#latest.set(key, pending);
    context.admission.addBytes(bytes);
    this.#issueNext(pending, many);
    // Without keys, no outcome arrives that would finish the command.
    if (keys.length === 0) this.#finish(pending);
    return true;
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
      context.hotKeys.note(key);
      admission.begin();
      if (operation === undefined) service.read(key, this, tagOf(pending, index));
      else service.write(key, operation, this, tagOf(pending, index));
    }
  }

  #inspect(plan: InspectPlan): boolean {
    const { service, admission } = this.#context;
    if (service === null || this.isRefusing) return this.#refuse();
    if (this.#latest.has(plan.key) || !this.#admits(0)) return false;
    const pending = this.#append(plan);
    this.#latest.set(plan.key, pending);
    admission.begin();
    service.inspect(plan.key, (views: readonly PLogView[]) => {
      admission.end();
      pending.views = views;
      this.#latest.forget(plan.key, pending);
      this.#finish(pending);
    });
    return true;
  }

  /** Admission counts the script's operations, not the script. So scripts that wait for each other block nobody. */
  #script(plan: ScriptPlan): boolean {
    const context = this.#context;
    const { service, admission } = context;
    if (service === null || this.isRefusing) return this.#refuse();
    if (plan.isBarrier && !this.isEmpty) return false;
    if (plan.keys.some((key) => this.#delaysScript(key, plan)) || !this.#admits(plan.bytes)) return false;
    const pending = this.#append(plan);
    if (plan.isBarrier) this.#barrier = pending;
    pending.inputBytes = plan.bytes;
    for (const key of plan.keys) {
      this.#latest.set(key, pending);
      context.hotKeys.note(key);
    }
    admission.addBytes(plan.bytes);
    const finish = (reply: ScriptReply): void => {
      pending.script = reply;
      if (reply.kind === "reply") this.#hold(pending, reply.bytes.length);
      for (const key of plan.keys) this.#latest.forget(key, pending);
      this.#finish(pending);
    };
    plan.begin(finish, service, context);
    return true;
  }

  /** A script waits for earlier commands on its keys, unless both are single-key scripts: KeyQueue orders those. */
  #delaysScript(key: Key, { keys }: ScriptPlan): boolean {
    const before = this.#latest.get(key)?.plan;
    if (before === undefined) return false;
    return keys.length !== 1 || before?.kind !== "script" || before.keys.length !== 1;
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
    if (pending.plan?.kind === "write") this.#latest.forget(pending.plan.key, pending);
    if ((outcome.status === "ok" || outcome.status === "failed") && outcome.result instanceof Uint8Array) {
      this.#hold(pending, outcome.result.length);
    }
    this.#finish(pending);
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
    const bytes = outcome.status === "ok" ? outcome.value.length : 0;
    let last = first;
    for (let pending: PendingReply | null = first; pending !== null; pending = pending.follower) {
      pending.read = outcome;
      this.#hold(pending, bytes);
      last = pending;
    }
    if (last.plan?.kind === "read") this.#latest.forget(last.plan.key, last);
    for (let pending: PendingReply | null = first; pending !== null; pending = pending.follower) this.#finish(pending);
  }

  #continueMany(pending: PendingReply, many: ManyKeys): void {
    if (!this.#isClosed) this.#issueNext(pending, many);
    if (this.#isClosed ? many.issued > many.finished : !many.isComplete) return;
    for (const key of many.keys) this.#latest.forget(key, pending);
    this.#finish(pending);
  }

  #hold(pending: PendingReply, bytes: number): void {
    pending.heldBytes += bytes;
    this.heldBytes += bytes;
  }

  #finish(pending: PendingReply): void {
    pending.isDone = true;
    this.#unfinished.delete(pending);
    if (pending.inputBytes > 0) this.#context.admission.removeBytes(pending.inputBytes);
    pending.inputBytes = 0;
    this.#expectedBytes = Math.max(pending.heldBytes, Math.floor(this.#expectedBytes * SIZE_DECAY));
    if (this.#isClosed) return;
    const isTooMuch = this.heldBytes > this.#context.limits.maxOutputBytes;
    if (pending === this.#head || this.isWaiting || isTooMuch) this.#owner.onReady();
  }

  // ---- output

  /** Writes finished replies, in order, until `out` holds `maxBytes`. */
  render(out: ReplyWriter, maxBytes: number): void {
    const nowUs = this.#context.nowUs();
    for (let pending = this.#head; pending?.isDone === true && out.length < maxBytes; pending = this.#head) {
      this.#head = pending.next;
      if (this.#head === null) this.#tail = null;
      this.pendingReplies--;
      this.heldBytes -= pending.heldBytes;
      if (pending.ready !== null) out.raw(pending.ready);
      else if (pending.plan !== null) this.#renderOne(out, pending, pending.plan, nowUs - pending.sinceUs);
      if (this.#barrier === pending) this.#barrier = null;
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
    if (plan.kind === "wait") return;
    const isWrite = plan.kind === "write" || plan.kind === "write-many";
    (isWrite ? context.writeLatency : context.readLatency).record(durationUs);
    if (command === null) return;
    command.addDuration(durationUs, context.settings.parameters);
    if (durationUs >= context.settings.slowerThanUs) this.#owner.onSlow(plan, command, durationUs);
  }
}
