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
import { indexOfTag, MAX_SLOTS, Slot, slotOfTag, tagOf } from "./slot.js";

const BUSY = error("BUSY too many requests are under way, try again later");

/** Decay of #expectedBytes per reply. */
const SIZE_DECAY = 0.95;

export interface PipelineOwner extends Client {
  /** The next reply can be written, or a waiting plan may be able to begin. */
  onReady(): void;
  /** The node can take the connection's next commands. */
  onTurn(): void;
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
  readonly #slots: Slot[] = [];
  /** Expected size of a reply: the maximum of the recent sizes, which decays with each reply. */
  #expectedBytes = 0;
  #free: Slot | null = null;
  #head: Slot | null = null;
  #tail: Slot | null = null;
  /** Commands on several keys that have operations waiting for admission. */
  readonly #unfinished = new Set<Slot>();
  readonly #latest = new LatestCommands();
  /** A command whose reply may change the connection. Later commands wait for it. */
  #barrier: Slot | null = null;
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

  /** All slots are taken, or the replies of the pending commands are likely to exceed the output bound. */
  get isFull(): boolean {
    const { maxOutputBytes } = this.#context.limits;
    return this.pendingReplies >= MAX_SLOTS || this.pendingReplies * this.#expectedBytes > maxOutputBytes / 2;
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

  takeTurn(): void {
    for (const slot of this.#unfinished) {
      this.#unfinished.delete(slot);
      if (slot.many !== null) this.#issueNext(slot, slot.many);
      if (this.isQueued) return;
    }
    this.#owner.onTurn();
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
    const slot = this.#append(plan);
    this.#latest.set(plan.key, slot);
    if (latest !== undefined) {
      // Both commands had arrived before the node began the first read, so its answer is linearizable for both.
      latest.follower = slot;
      return true;
    }
    context.admission.begin();
    service.read(plan.key, this, tagOf(slot, 0));
    return true;
  }

  #write(plan: WritePlan): boolean {
    const context = this.#context;
    const { service } = context;
    const bytes = valueBytes(plan.operation);
    if (service === null || this.isRefusing) return this.#refuse();
    if (this.#delaysWrite(plan.key) || !this.#admits(bytes)) return false;
    const slot = this.#append(plan);
    if (plan.isBarrier) this.#barrier = slot;
    slot.inputBytes = bytes;
    this.#latest.set(plan.key, slot);
    context.hotKeys.note(plan.key);
    context.admission.begin();
    context.admission.addBytes(bytes);
    service.write(plan.key, plan.operation, this, tagOf(slot, 0));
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
    const slot = this.#append(plan);
    slot.inputBytes = bytes;
    slot.many = many;
    for (const key of keys) this.#latest.set(key, slot);
    context.admission.addBytes(bytes);
    this.#issueNext(slot, many);
    // Without keys, no outcome arrives that would finish the command.
    if (keys.length === 0) this.#finish(slot);
    return true;
  }

  #issueNext(slot: Slot, many: ManyKeys): void {
    const context = this.#context;
    const { service, admission } = context;
    while (service !== null && many.mayIssue) {
      // The admission of the command covers one pending operation. Further ones must be admitted.
      if (many.issued > many.finished && !admission.admits(this)) {
        this.#unfinished.add(slot);
        return;
      }
      const index = many.issued++;
      const key = many.keys[index];
      if (key === undefined) return;
      const operation = many.operations?.[index];
      context.hotKeys.note(key);
      admission.begin();
      if (operation === undefined) service.read(key, this, tagOf(slot, index));
      else service.write(key, operation, this, tagOf(slot, index));
    }
  }

  #inspect(plan: InspectPlan): boolean {
    const { service, admission } = this.#context;
    if (service === null || this.isRefusing) return this.#refuse();
    if (this.#latest.has(plan.key) || !this.#admits(0)) return false;
    const slot = this.#append(plan);
    this.#latest.set(plan.key, slot);
    admission.begin();
    service.inspect(plan.key, (views: readonly PLogView[]) => {
      admission.end();
      slot.views = views;
      this.#latest.forget(plan.key, slot);
      this.#finish(slot);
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
    const slot = this.#append(plan);
    if (plan.isBarrier) this.#barrier = slot;
    slot.inputBytes = plan.bytes;
    for (const key of plan.keys) {
      this.#latest.set(key, slot);
      context.hotKeys.note(key);
    }
    admission.addBytes(plan.bytes);
    const finish = (reply: ScriptReply): void => {
      slot.script = reply;
      if (reply.kind === "reply") this.#hold(slot, reply.bytes.length);
      for (const key of plan.keys) this.#latest.forget(key, slot);
      this.#finish(slot);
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
    const slot = this.#append(plan);
    const answer = (text: string): void => {
      slot.text = text;
      this.#finish(slot);
    };
    if (plan.kind === "authenticate") {
      this.#barrier = slot;
      plan.begin(answer, context);
    } else if (plan.kind === "wait") {
      plan.begin(
        (outcome) => {
          slot.read = outcome;
          if (outcome?.status === "ok") this.#hold(slot, outcome.value.length);
          this.#finish(slot);
        },
        context,
        () => !this.#isClosed,
      );
    } else if (node !== null) {
      if (plan.isBarrier === true) this.#barrier = slot;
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
    const slot = this.#append(null);
    slot.ready = bytes;
    slot.isDone = true;
    this.#hold(slot, bytes.length);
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

  #append(plan: PendingPlan | null): Slot {
    const slot = this.#free ?? this.#newSlot();
    this.#free = slot.next;
    slot.clear();
    slot.plan = plan;
    slot.command = plan === null ? null : this.#command;
    slot.isSilent = plan !== null && this.#isSilent;
    slot.batch = this.batch;
    slot.sinceUs = this.#queuedUs === 0 ? this.arrivedUs : this.#queuedUs;
    this.#queuedUs = 0;
    if (this.#tail === null) this.#head = slot;
    else this.#tail.next = slot;
    this.#tail = slot;
    this.pendingReplies++;
    return slot;
  }

  #newSlot(): Slot {
    const slot = new Slot(this.#slots.length);
    this.#slots.push(slot);
    return slot;
  }

  // ---- outcomes

  onWrite(tag: number, outcome: WriteOutcome): void {
    this.#context.admission.end();
    const slot = this.#slots[slotOfTag(tag)];
    if (slot === undefined) return;
    if (slot.many !== null) {
      slot.many.addWrite(outcome);
      this.#continueMany(slot, slot.many);
      return;
    }
    slot.write = outcome;
    if (slot.plan?.kind === "write") this.#latest.forget(slot.plan.key, slot);
    if ((outcome.status === "ok" || outcome.status === "failed") && outcome.result instanceof Uint8Array) {
      this.#hold(slot, outcome.result.length);
    }
    this.#finish(slot);
  }

  onRead(tag: number, outcome: ReadOutcome): void {
    const { admission, counters } = this.#context;
    admission.end();
    const first = this.#slots[slotOfTag(tag)];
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
    for (let slot: Slot | null = first; slot !== null; slot = slot.follower) {
      slot.read = outcome;
      this.#hold(slot, bytes);
      last = slot;
    }
    if (last.plan?.kind === "read") this.#latest.forget(last.plan.key, last);
    for (let slot: Slot | null = first; slot !== null; slot = slot.follower) this.#finish(slot);
  }

  #continueMany(slot: Slot, many: ManyKeys): void {
    if (!this.#isClosed) this.#issueNext(slot, many);
    if (this.#isClosed ? many.issued > many.finished : !many.isComplete) return;
    for (const key of many.keys) this.#latest.forget(key, slot);
    this.#finish(slot);
  }

  #hold(slot: Slot, bytes: number): void {
    slot.heldBytes += bytes;
    this.heldBytes += bytes;
  }

  #finish(slot: Slot): void {
    slot.isDone = true;
    this.#unfinished.delete(slot);
    if (slot.inputBytes > 0) this.#context.admission.removeBytes(slot.inputBytes);
    slot.inputBytes = 0;
    this.#expectedBytes = Math.max(slot.heldBytes, Math.floor(this.#expectedBytes * SIZE_DECAY));
    if (this.#isClosed) return;
    const isTooMuch = this.heldBytes > this.#context.limits.maxOutputBytes;
    if (slot === this.#head || this.isWaiting || isTooMuch) this.#owner.onReady();
  }

  // ---- output

  /** Writes finished replies, in order, until `out` holds `maxBytes`. */
  render(out: ReplyWriter, maxBytes: number): void {
    const nowUs = this.#context.nowUs();
    for (let slot = this.#head; slot?.isDone === true && out.length < maxBytes; slot = this.#head) {
      this.#head = slot.next;
      if (this.#head === null) this.#tail = null;
      this.pendingReplies--;
      this.heldBytes -= slot.heldBytes;
      if (slot.ready !== null) out.raw(slot.ready);
      else if (slot.plan !== null) this.#renderOne(out, slot, slot.plan, nowUs - slot.sinceUs);
      if (this.#barrier === slot) this.#barrier = null;
      slot.clear();
      slot.next = this.#free;
      this.#free = slot;
    }
  }

  #renderOne(out: ReplyWriter, slot: Slot, plan: PendingPlan, durationUs: number): void {
    const context = this.#context;
    const { command } = slot;
    // A silent reply is rendered too, because its renderer may change the client (WATCH).
    const target = slot.isSilent ? context.scratch : out;
    target.resp3 = this.#owner.resp3;
    const { errors } = target;
    renderOutcome(target, slot, plan, this.#owner, context);
    if (slot.isSilent) target.discard();
    if (command !== null && target.errors > errors) command.failed++;
    if (plan.kind === "wait") return;
    const isWrite = plan.kind === "write" || plan.kind === "write-many";
    (isWrite ? context.writeLatency : context.readLatency).record(durationUs);
    if (command === null) return;
    command.addDuration(durationUs, context.settings.parameters);
    if (durationUs >= context.settings.slowerThanUs) this.#owner.onSlow(plan, command, durationUs);
  }
}
