/**
 * The turn loop. A turn takes all input that one poll of the event loop brought, steps the key instances with it, and
 * ends with one batch for the store and one frame for each peer. Messages that depend on the batch wait until it is
 * durable (P2). A batch that nobody waits for can stay open for some more turns (batch-delay.ts). `#run` is the turn.
 * turn-parts.ts builds what it works with. This file does not deal with handshakes or client protocols.
 */
import type { TimerHandle } from "../../base/clock.ts";
import type { ByteReader } from "../../base/cursor.ts";
import { isPageKey, isUserKey, type Key } from "../../base/key.ts";
import type { TimingWheel } from "../../base/timing-wheel.ts";
import type { JointMessage } from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { isAside } from "../../paxos/context.ts";
import { Effects, SAME_WAKE } from "../../paxos/effects.ts";
import { readOutcome } from "../../paxos/reader.ts";
import { NO_EXPIRY, type ReadOutcome } from "../../values/operation.ts";
import type { Entry } from "../../paxos/entry.ts";
import { hasExpired } from "../../paxos/expiry.ts";
import { forgetVotes } from "../../paxos/fence.ts";
import { isIdle, type KeyInstance } from "../../paxos/key-instance.ts";
import { onPersisted } from "../../paxos/learner.ts";
import type { Message } from "../../paxos/message.ts";
import { type Input, step } from "../../paxos/step.ts";
import type { LoadedKey, StoreStats } from "../../storage/store.ts";
import type { JointRequest } from "../../values/joint-request.ts";
import type { ChangeListener } from "../../values/keys.ts";
import type { FastPath } from "../fast/fast-path.ts";
import type { Gate } from "../gate/gate.ts";
import type { OpenSlots } from "../gate/open-slots.ts";
import { rangeOfBucket } from "../gate/survey.ts";
import type { HeldKeys } from "../joint/held-keys.ts";
import type { JointCommits } from "../joint/joint-commits.ts";
import { NOTICE_DELAY_TICKS } from "../peers/outbox.ts";
import type { BatchDelay } from "./batch-delay.ts";
import { inCallOrder } from "./call-order.ts";
import { changeDetails } from "./change-details.ts";
import type { HeldMessages } from "./held-messages.ts";
import { type OpenInstance, type InstanceTable, isForCurrentInstance } from "./instance-table.ts";
import type { ChangingKeys } from "./changing-keys.ts";
import type { PinnedKeys } from "./pinned-keys.ts";
import { removeMessagesFrom, type Loader } from "./loader.ts";
import type { ChosenKey, Copied, CopiedKeys } from "./copied-keys.ts";
import type { Pauses } from "./pauses.ts";
import { type ProposalWindow, proposedBytesOf } from "./proposal-window.ts";
import type { RecordWriter } from "./record-writer.ts";
import type { SpaceGauge } from "./space-gauge.ts";
import { isOutline } from "../../paxos/outline.ts";
import { isLoading } from "../../storage/bulk.ts";
import type { OutlineReads } from "./outline-reads.ts";
import type { KeyStates } from "./key-states.ts";
import type { Confirmations } from "./confirmations.ts";
import { TICK, type TurnHost, TurnParts } from "./turn-parts.ts";

/** Bound for rounds of messages from this replica to itself within one turn. The rest follows in the next turn. */
const MAX_ROUNDS = 16;
/** Beyond these bounds the disk or the process cannot keep up, and messages of peers are dropped (P5). */
const MAX_PENDING_BATCHES = 1024;
const MAX_QUEUED_INPUTS = 1 << 18;

interface QueuedInput {
  readonly key: Key;
  readonly input: Input;
  /**
   * Valid only for this instance, null = for any. Batches of one key can complete out of order, and the instance may
   * have been dropped and reopened in between (D14).
   */
  readonly only: OpenInstance | null;
}

export class TurnLoop {
  readonly #host: TurnHost;
  readonly #instances: InstanceTable;
  readonly #loader: Loader;
  readonly #outlines: OutlineReads;
  readonly #copiedKeys: CopiedKeys;
  readonly #held: HeldMessages;
  readonly #delay: BatchDelay;
  readonly #effects = new Effects();
  readonly #records: RecordWriter;
  readonly #gauge: SpaceGauge;
  readonly #window: ProposalWindow;
  readonly #wheel: TimingWheel<OpenInstance>;
  /** If there is a fast path, all inputs from outside queue there first. */
  readonly #fast: FastPath | null;
  readonly heldKeys: HeldKeys;
  readonly joint: JointCommits;
  readonly states: KeyStates;
  readonly confirmations: Confirmations;
  readonly pauses: Pauses;
  readonly gate: Gate;
  readonly slots: OpenSlots;
  #inputs: QueuedInput[] = [];
  /** The queue has writes of these keys that were held back. Later writes must not overtake them (P15). */
  readonly #resumed = new Set<Key>();
  readonly #isResumed = (key: Key): boolean => this.#resumed.size > 0 && this.#resumed.has(key);
  /** The watermark for outgoing frames, read once per turn and after each flush (D18). */
  #watermark = 0;
  #touched: OpenInstance[] = [];
  readonly #flushed: { readonly key: Key; readonly version: number; readonly root: Uint8Array | null }[] = [];
  #scheduled = false;
  /** What is sent now leaves at the end of this turn. */
  #isInTurn = false;
  #stopped = false;
  #timer: TimerHandle | null = null;
  #timerTick = 0;
  /** Informed of each changed user key. */
  listener: ChangeListener | null = null;
  /** Writes of the key wait for an intent or a claim (T8). */
  onBlocked: (key: Key) => void = () => undefined;
  /** A tombstone or a string has replaced this root. Only the leader that the new entry names reports it (C19). */
  onTreeRemoved: (root: Uint8Array) => void = () => undefined;
  /** Any node has deleted this page. */
  onPageRemoved: (name: Key) => void = () => undefined;
  readonly pinned: PinnedKeys;
  readonly changing: ChangingKeys;
  /** Callbacks for the end of the next turn: answers that must not come during the call of the client. */
  #atTurnEnd: (() => void)[] = [];

  constructor(host: TurnHost) {
    this.#host = host;
    this.#watermark = host.store.watermark();
    const parts = new TurnParts(host, this, {
      watermark: () => this.#watermark,
      queue: (key, input, only) => void this.#inputs.push({ key, input, only }),
      scheduleUnlessInTurn: () => (this.#isInTurn ? undefined : this.#schedule()),
      step: this.#step.bind(this),
      onInstance: this.#onInstance.bind(this),
      onChange: this.#reportChange.bind(this),
      reply: this.#reply.bind(this),
      dispatch: this.#dispatch.bind(this),
    });
    this.#instances = parts.instances;
    this.#loader = parts.loader;
    this.#outlines = parts.outlines;
    this.#copiedKeys = parts.copiedKeys;
    this.#held = parts.held;
    this.#delay = parts.delay;
    this.#records = parts.records;
    this.#gauge = parts.gauge;
    this.#window = parts.window;
    this.#wheel = parts.wheel;
    this.#fast = parts.fast;
    this.heldKeys = parts.heldKeys;
    this.joint = parts.joint;
    this.states = parts.states;
    this.confirmations = parts.confirmations;
    this.pauses = parts.pauses;
    this.gate = parts.gate;
    this.slots = parts.slots;
    this.pinned = parts.pinned;
    this.changing = parts.changing;
    this.joint.restore();
  }

  #onInstance(instance: KeyInstance, range: number, inputs: readonly Input[]): void {
    const { key } = instance;
    // While the value was read, the key may have left this group, or earlier writes may have begun to wait at the gate.
    let passing = inputs;
    if (this.slots.isOn || this.#host.ranges.isPaused) {
      passing = inputs.filter((one) => !this.gate.stops(key, one, one.type === "write" ? range : undefined));
      if (!this.slots.isOpen(key)) return;
    }
    if (passing.length > 1) passing = inCallOrder(passing, (input) => input);
    const open = this.#instances.add(instance, range);
    if (passing[0]?.type === "open") open.settling = instance.plog.acceptedEntry;
    // Only instances that had a step are dropped at the end of a turn. So an instance without input gets a tick.
    for (const input of passing.length === 0 ? [TICK] : passing) this.#step(open, input);
  }

  /** A write that another replica has forwarded is under way. */
  get worksForOthers(): boolean {
    const { self } = this.#host.context;
    return [...this.#instances.peekAll()].some(({ instance }) =>
      instance.operations.some(({ origin }) => origin !== self),
    );
  }

  get instances(): number {
    return this.#instances.size;
  }

  get rememberedCommits(): number {
    return this.joint.ledger.size;
  }

  /** True while something about a key is in flight. */
  get isActive(): boolean {
    return this.#instances.size > 0 || this.#loader.waiting > 0 || !this.joint.holds.isEmpty;
  }

  /** True while the key's state is in memory, whatever the disk holds. */
  hasInstance(key: Key): boolean {
    return this.#instances.get(key) !== undefined;
  }

  /** Token of the batch that is being filled. */
  get nextToken(): number {
    return this.#held.nextToken;
  }

  /** Counts keys with an entry that is accepted and undecided, by the levels of P27. */
  undecided(): { readonly level1: number; readonly level2: number } {
    const { tick, recoverTicks } = this.#host.context;
    const levels = { level1: 0, level2: 0 };
    const count = (accepted: Entry | null, sinceTick: number): void => {
      if (accepted === null) return;
      if (sinceTick > 0 && tick >= sinceTick + recoverTicks) levels.level2++;
      else levels.level1++;
    };
    for (const { instance } of this.#instances.peekAll())
      count(instance.plog.acceptedEntry, instance.undecidedSinceTick);
    for (const flight of this.#fast?.flights ?? []) count(flight.acceptedEntry, flight.undecidedSinceTick);
    return levels;
  }

  /** Answers the requests whose deadline has passed at the gate, or while their key was loaded. Called periodically. */
  answerOverdue(): void {
    if (this.#stopped) return;
    const stopped = this.gate.takeOverdue().map(({ input }) => input);
    this.pauses.refuse(stopped, "overdue");
    if (this.#loader.waiting > 0) this.pauses.refuse(this.#loader.takeOverdue(this.#host.context.tick), "unread");
    if (!this.joint.holds.isEmpty) this.#endOverdueOfHeld();
  }

  #endOverdueOfHeld(): void {
    const effects = this.pauses.endOverdue(this.#host.context, (key) => this.heldKeys.isHeld(key));
    for (const { to, message } of effects.send) this.send(to, message);
    this.#reply(effects);
  }

  /** Merge frees space between turns, and the peers propose no value until they learn of it. Called periodically. */
  checkFreeSpace(): void {
    if (!this.#stopped) this.#gauge.report();
  }

  /** Called periodically. */
  noteStore(stats: StoreStats): void {
    this.#loader.prefersPeers = isLoading(stats) || isAside(this.#host.context, this.#host.context.self);
  }

  /** True while values wait for merge. */
  get waitsForMerge(): boolean {
    return this.#host.context.space.awaitsMerge;
  }

  /** Queues an input for the end of this turn. */
  enqueue(key: Key, input: Input): void {
    if (this.#stopped) return;
    if (this.#fast === null) this.#inputs.push({ key, input, only: null });
    else this.#fast.enqueue(key, input);
    this.#schedule();
  }

  /** Queues a commit of several keys for the end of the next turn. The replica must be serving. */
  commitJointly(request: JointRequest): void {
    this.joint.request(request);
    this.#schedule();
  }

  enqueueJoint(from: ReplicaId, message: JointMessage): void {
    if (this.#stopped || this.#isOverloaded()) return;
    this.joint.receive(from, message);
    this.#schedule();
  }

  /** False while `putCopies` would leave all keys to instances. */
  get takesCopies(): boolean {
    return this.#copiedKeys.isOpen;
  }

  /** Stores chosen entries without key instances, as far as possible (P37). */
  putCopies(items: readonly ChosenKey[]): Copied {
    if (this.#stopped) return { stored: 0, singles: [] };
    this.schedule();
    return this.#copiedKeys.put(items);
  }

  /** Queues inputs that the gate has held back for this reason. */
  resume(reason: Parameters<Gate["release"]>[0]): void {
    for (const { key, input } of this.gate.release(reason)) {
      this.enqueue(key, input);
      if (input.type === "write") this.#resumed.add(key);
    }
  }

  /** Queues a peer's message. It is dropped if too much waits already. */
  enqueueMessage(from: ReplicaId, message: Message): void {
    if (!this.#isOverloaded()) this.enqueue(message.key, { type: "message", from, message });
  }

  /** Queues the next message of a frame for the fast path. Returns false if the message needs `enqueueMessage`. */
  readMessage(reader: ByteReader, from: ReplicaId): boolean {
    if (this.#fast === null || this.#stopped || this.#isOverloaded() || !this.#fast.read(reader, from)) return false;
    this.#schedule();
    return true;
  }

  #queued(): number {
    return this.#inputs.length + (this.#fast?.queued ?? 0);
  }

  #isOverloaded(): boolean {
    return this.#queued() >= MAX_QUEUED_INPUTS || this.#held.pending >= MAX_PENDING_BATCHES;
  }

  /** Runs `run` at the end of the next turn. */
  afterTurn(run: () => void): void {
    if (this.#stopped) {
      this.#host.clock.defer(run);
      return;
    }
    this.#atTurnEnd.push(run);
    if (!this.#isInTurn) this.#schedule();
  }

  /** Schedules a turn that submits everything that was put into the store. */
  schedule(): void {
    this.#delay.cancel();
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#host.clock.defer(this.#run);
  }

  /** Steps every instance, and the flights that are concerned, because suspicion or the right to vote has changed. */
  wakeAll(): void {
    const fast = this.#fast;
    fast?.releaseAll((flight) => fast.steps.isDisturbed(flight));
    for (const open of this.#instances.peekAll()) this.enqueue(open.instance.key, TICK);
    if (this.joint.onPeers()) this.#schedule();
  }

  /** All batches up to this token are complete. */
  get endedThrough(): number {
    return this.#held.endedThrough;
  }

  hasEnded(token: number): boolean {
    return this.#held.hasEnded(token);
  }

  /** Records that do not come from key instances form batches of up to this size. */
  get maxBatchBytes(): number {
    return this.#records.maxBatchBytes;
  }

  /** For work without key instances. It adds to the open batch, which `schedule` has submitted. */
  get records(): Pick<RecordWriter, "writeImported" | "dropThrough" | "erase"> {
    return this.#records;
  }

  /** Submits what `put` adds to the store as a batch of its own, and returns its token. */
  putApart(put: () => void): number {
    this.#records.submit();
    put();
    const token = this.#held.nextToken;
    this.#records.submit();
    return token;
  }

  /** Number of batches on their way to the disk. */
  get batches(): number {
    return this.#held.pending;
  }

  /** Sends a message to a peer at the end of this turn. */
  send(to: ReplicaId, message: Message): void {
    if (this.#stopped) return;
    this.#dispatch(to, message);
    this.#schedule();
  }

  /** Discards the votes and the queued messages that the peer sent before it lost state (P31). */
  fencePeer(replica: ReplicaId): void {
    for (const { instance } of this.#instances.values()) forgetVotes(instance, replica);
    removeMessagesFrom(this.#inputs, replica, ({ input }) => input);
    this.#fast?.fencePeer(replica);
    this.#loader.fencePeer(replica);
    this.#outlines.fencePeer(replica);
    this.gate.fencePeer(replica);
    this.confirmations.clear();
  }

  #drop(open: OpenInstance): void {
    this.#wheel.remove(open);
    this.#instances.remove(open);
  }

  /** Drops everything that is only in memory, as a crash would do. */
  clear(): void {
    for (const open of this.#instances.values()) this.#wheel.remove(open);
    this.#instances.clear();
    this.#loader.clear();
    this.#outlines.clear();
    this.#held.clear();
    this.gate.clear();
    this.joint.clear();
    this.confirmations.clear();
    this.#fast?.dropQueued();
    this.#inputs = [];
    this.#touched = [];
  }

  onRead(...answer: Parameters<Loader["onRead"]>): void {
    if (this.#stopped) return; // the waiting client was already answered, and a closing store accepts no further reads
    this.#loader.onRead(...answer);
    this.#schedule();
  }

  /** The batch `token` is durable or has failed. */
  onDurable(token: number, status: string): void {
    const batch = this.#held.take(token);
    if (this.#stopped) return;
    this.#watermark = this.#host.store.watermark();
    if (status !== "ok") {
      this.#host.onBatchFailed(status);
      return; // the messages that wait for it must never leave (P2)
    }
    if (this.#copiedKeys.onDurable(token)) this.resume("key");
    this.joint.onDurable(token);
    for (const record of batch.flights) this.#fast?.onDurable(record);
    for (let i = 0; i < batch.instances.length; i++) {
      const open = batch.instances[i];
      const sequence = batch.sequences[i];
      if (open === undefined || sequence === undefined) continue;
      this.#inputs.push({ key: open.instance.key, input: { type: "persisted", sequence }, only: open });
    }
    for (const envelope of batch.envelopes) this.#dispatch(envelope.to, envelope.message);
    const isSettled = batch.flights.length > 0 && !batch.hasVotes && batch.envelopes.length + this.#inputs.length === 0;
    if (!isSettled) this.#schedule();
  }

  /** Ends the loop. Records that were put into the current batch are still submitted. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer?.cancel();
    this.joint.clear();
    this.confirmations.clear();
    this.#fast?.dropQueued();
    this.#inputs = [];
    this.#records.submit();
    for (const run of this.#atTurnEnd.splice(0)) this.#host.clock.defer(run);
  }

  readonly #run = (): void => {
    this.#scheduled = false;
    if (this.#stopped) return;
    const { context, clock, time, stall } = this.#host;
    context.tick = clock.tick();
    context.stallTicks = stall.at(context.tick);
    time.tell(context);
    context.turn++;
    this.#gauge.reportIfChanged();
    this.#watermark = this.#host.store.watermark();
    this.#wheel.advance(context.tick, (open) => this.#inputs.push({ key: open.instance.key, input: TICK, only: null }));
    if (this.#queued() > 0 || this.joint.hasInput) this.#host.onInput(context.tick);
    this.#isInTurn = true;
    this.joint.beginTurn();
    let rounds = 0;
    do {
      if (this.#fast !== null) this.#stepFast(this.#fast);
      if (this.#inputs.length > 0) this.#stepAll();
    } while (++rounds < MAX_ROUNDS && this.#queued() > 0);
    this.#window.endTurn(this.#fast?.flights);
    if (!this.#stopped) this.joint.endTurn();
    this.#isInTurn = false;
    this.#endTurn();
    if (this.#queued() > 0 || this.joint.hasMessages) this.#schedule();
  };

  #stepFast(fast: FastPath): void {
    // Only the general path restores the order of writes that have waited.
    if (this.#resumed.size > 0) fast.passOn(this.#isResumed);
    fast.run();
    fast.releaseDue(this.#host.context.tick);
    const { changes, effects } = fast.steps;
    for (const { key, before, after } of changes) this.#reportChange(key, before, after);
    this.#reply(effects);
    fast.steps.clear();
    if (this.#resumed.size > 0) fast.passOn(this.#isResumed); // replies can bring further writes
  }

  #stepAll(): void {
    const inputs = this.#resumed.size > 0 ? inCallOrder(this.#inputs, ({ input }) => input) : this.#inputs;
    if (this.#resumed.size > 0) this.#resumed.clear();
    this.#inputs = [];
    const withoutInstance = new Map<Key, Input[]>();
    for (const { key, input, only } of inputs) {
      const open = this.#instances.get(key);
      if (only !== null && only !== open) continue;
      if (this.gate.stops(key, input, open?.range)) {
        // The instance of a held key acts on this at its next step (J2).
        if (input.type === "persisted" && open !== undefined) onPersisted(open.instance, input.sequence, this.#effects);
        continue;
      }
      if (open !== undefined) {
        this.#step(open, input);
        continue;
      }
      if (isForCurrentInstance(input) || this.#loader.enqueue(key, input)) continue;
      const waiting = withoutInstance.get(key);
      if (waiting === undefined) withoutInstance.set(key, [input]);
      else waiting.push(input);
    }
    if (withoutInstance.size === 0) return;
    const waiting = [...withoutInstance.values()];
    this.#loader.load([...withoutInstance.keys()], (key, records, i) =>
      this.#openOrAnswer(key, records, waiting[i] ?? []),
    );
  }

  /** Opens an instance for the key, unless its inputs are state queries that the record headers answer. */
  #openOrAnswer(key: Key, records: LoadedKey, inputs: readonly Input[]): void {
    const rest: Input[] = [];
    const range = rangeOfBucket(records.bucket);
    for (const input of inputs) {
      if (this.gate.stopsInRange(key, input, range)) continue;
      if (rest.length === 0 && input.type === "message" && input.message.type === "state-query") {
        const answer = this.#loader.answerFromHeaders(records, input.message);
        if (answer !== null) {
          this.#dispatch(input.from, answer);
          continue;
        }
      }
      rest.push(input);
    }
    if (rest.length > 0 && !this.#answerAlone(key, records, rest)) this.#loader.open(key, records, rest);
  }

  /** The only replica of a group is its majority, so its chosen entry answers reads (P39). False: they need an instance. */
  #answerAlone(key: Key, records: LoadedKey, inputs: readonly Input[]): boolean {
    const { context, time } = this.#host;
    if (context.replicas > 1 || this.#stopped || !inputs.every((input) => input.type === "read")) return false;
    const entry = this.states.entryOf(key, records, "strong", context.wallMs);
    // The read can be younger than the turn, and the clocks are slow to read.
    if (entry === null || (entry.expiryMs !== NO_EXPIRY && entry.expiryMs <= time.latestMs())) return false;
    const outcome = readOutcome(entry);
    for (const { client } of inputs) this.#replyToRead(client, outcome);
    return true;
  }

  #step(open: OpenInstance, given: Input): void {
    if (this.#stopped) return; // a client stopped the node during its callback
    const mustWait = given.type === "write" && this.#isResumed(open.instance.key);
    if (mustWait) this.enqueue(open.instance.key, given);
    const input = mustWait ? TICK : given;
    const { context } = this.#host;
    const effects = this.#effects;
    effects.clear();
    const { chosen } = open.instance.plog;
    const { round } = open.instance;
    step(context, open.instance, input, effects);
    if (open.instance.round !== round) context.space.onProposed(proposedBytesOf(open.instance));
    this.changing.report(open.instance.key, chosen, open.instance.plog);
    if (input.type === "read" || input.type === "write" || open.instance.undecidedChecks > 1) open.settling = null;
    if (open.instance.plog.chosen.version !== chosen.version && open.instance.plog.chosen.hash !== open.settling?.hash)
      this.#reportChange(open.instance.key, chosen, open.instance.plog.chosen);
    if (input.type !== "persisted") this.#host.counters.generalSteps++;
    if (effects.unread.length > 0) this.#outlines.add(open, effects.unread, input);
    if (effects.restored) this.#host.counters.restored++;
    if (open.touchedTurn !== context.turn) {
      open.touchedTurn = context.turn;
      this.#touched.push(open);
    }
    this.#records.write(open, effects);
    if (open.instance.restore !== null) this.#delay.cancel(); // only a durable record gives the vote back (P31)
    const token =
      open.instance.durable === open.instance.writes || this.#held.hasEnded(open.lastToken) ? 0 : open.lastToken;
    for (const envelope of effects.send) this.#dispatch(envelope.to, envelope.message);
    for (const envelope of effects.sendWhenDurable) {
      if (token === 0) this.#dispatch(envelope.to, envelope.message);
      else this.#held.hold(envelope, token);
    }
    this.#reply();
    if (effects.wakeAtTick === 0) this.#wheel.remove(open);
    else if (effects.wakeAtTick !== SAME_WAKE) {
      this.#wheel.add(open, effects.wakeAtTick);
    }
    if (effects.isBlocked) this.onBlocked(open.instance.key);
    if (effects.alarm !== null) this.#host.onAlarm(open.instance.key, effects.alarm);
    this.#records.submitIfLarge();
  }

  /** Reports an expired value that was deleted without a tombstone, because its hash range was collected. */
  reportExpired(key: Key, version: number): void {
    this.#host.counters.expired++;
    this.listener?.(key, version, false, true);
  }

  /** Reports a key that a flush has removed: not during this call, but before any later change. */
  reportFlushed(key: Key, version: number, root: Uint8Array | null): void {
    if (this.#flushed.push({ key, version, root }) === 1) this.afterTurn(() => this.#reportAllFlushed());
  }

  #reportAllFlushed(): void {
    for (const { key, version, root } of this.#flushed.splice(0)) {
      if (root !== null) this.onTreeRemoved(root);
      this.listener?.(key, version, false, false);
    }
  }

  #reportChange(key: Key, before: Entry, chosen: Entry): void {
    if (this.#flushed.length > 0) this.#reportAllFlushed();
    const expired = hasExpired(before, chosen);
    if (expired) this.#host.counters.expired++;
    if (before.kind !== "string" && chosen.kind === "string" && chosen.leader === this.#host.context.self) {
      if (!isOutline(before)) this.onTreeRemoved(before.value); // otherwise the sweep finds the pages
    }
    if (chosen.tombstone && isPageKey(key)) this.onPageRemoved(key);
    if (this.listener === null || !isUserKey(key)) return;
    const details = changeDetails(before.tombstone || expired ? null : before, chosen);
    this.listener(key, chosen.version, !chosen.tombstone, expired, details);
  }

  #reply(effects = this.#effects): void {
    const { clients, counters } = this.#host;
    for (const { client, outcome } of effects.writeReplies) {
      if (this.#stopped) return; // a client's callback stopped the node, which answered all other clients
      if (!clients.isCounted(client)) {
        // This write was not a client's, but one of the node itself.
      } else if (outcome.status === "unknown") counters.writesUnknown++;
      else if (outcome.status === "not-applied") counters.writesNotApplied++;
      else counters.writesOk++;
      const tag = clients.tagOf(client);
      clients.take(client).onWrite(tag, outcome);
    }
    for (const { client, outcome } of effects.readReplies) this.#replyToRead(client, outcome);
  }

  #replyToRead(client: number, outcome: ReadOutcome): void {
    if (this.#stopped) return;
    const { clients } = this.#host;
    const tag = clients.tagOf(client);
    clients.take(client).onRead(tag, outcome);
  }

  /** Sends a message at once. A message to this replica becomes an input of this turn. */
  #dispatch(to: ReplicaId, message: Message): void {
    const { context, counters, sessions } = this.#host;
    if (to === context.self) {
      if (message.type === "state-reply" && this.#host.onOwnReply(message)) return;
      this.#inputs.push({ key: message.key, input: { type: "message", from: to, message }, only: null });
      return;
    }
    counters.count(message);
    sessions.send(to, message, this.#watermark);
  }

  #endTurn(): void {
    const { context, ranges } = this.#host;
    const hasReads = this.#outlines.endTurn() || this.#loader.waiting > 0;
    // Reads of values start with the batch, and a freeze waits for the records. So neither allows a delay.
    if (hasReads || ranges.isPaused || this.slots.isHolding) this.#delay.cancel();
    const submitTick = this.#delay.submitTick(this.#records.batchBytes);
    if (submitTick === 0) this.#records.submit();
    else this.#wakeAt(submitTick);
    const noticesWait = this.#host.sessions.flush(this.#watermark);
    for (const open of this.#touched) if (isIdle(open.instance) && !this.#outlines.has(open)) this.#drop(open);
    this.#touched = [];
    const atTurnEnd = this.#atTurnEnd;
    this.#atTurnEnd = [];
    for (const run of atTurnEnd) run();
    if (noticesWait) this.#wakeAt(context.tick + NOTICE_DELAY_TICKS);
    this.#wakeAt(this.#wheel.nextTick());
    this.#wakeAt(this.joint.wakeTick);
    this.#wakeAt(this.#fast?.wakeTick ?? 0);
  }

  /** Schedules a turn at `tick` or earlier; 0 = no turn is needed. One timer serves all timeouts. */
  #wakeAt(tick: number): void {
    if (tick === 0 || (this.#timer !== null && this.#timerTick <= tick)) return;
    this.#timer?.cancel();
    this.#timerTick = tick;
    this.#timer = this.#host.clock.after(Math.max(1, tick - this.#host.context.tick), () => {
      this.#timer = null;
      this.#schedule();
    });
  }
}
