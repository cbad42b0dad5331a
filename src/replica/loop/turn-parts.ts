/** Builds the parts that the turn loop (turn.ts) works with, and connects them with each other and with the loop. It has no state of its own. */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { Sizes } from "../../base/sizes.ts";
import { TimingWheel } from "../../base/timing-wheel.ts";
import type { JointMessage } from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import type { Effects } from "../../paxos/effects.ts";
import type { Entry } from "../../paxos/entry.ts";
import type { KeyInstance } from "../../paxos/key-instance.ts";
import type { Message, StateReplyMessage } from "../../paxos/message.ts";
import type { Input } from "../../paxos/step.ts";
import type { Store } from "../../storage/store.ts";
import type { Keys } from "../../values/keys.ts";
import type { ClusterTime } from "../common/cluster-time.ts";
import type { Counters } from "../common/counters.ts";
import { FastPath } from "../fast/fast-path.ts";
import { Gate } from "../gate/gate.ts";
import { OpenSlots } from "../gate/open-slots.ts";
import type { HashRanges } from "../gate/ranges.ts";
import type { SlotNotes } from "../gate/slot-notes.ts";
import { HeldKeys } from "../joint/held-keys.ts";
import type { JointKeys } from "../joint/host.ts";
import { JointCommits } from "../joint/joint-commits.ts";
import type { StoredLedger } from "../joint/ledger.ts";
import type { PeerSessions } from "../peers/peer-sessions.ts";
import { isReady } from "../peers/peers.ts";
import { BatchDelay, type BatchDelayHost } from "./batch-delay.ts";
import type { ClientTable } from "./client-table.ts";
import type { EventLoopStall } from "./event-loop-stall.ts";
import { HeldMessages } from "./held-messages.ts";
import { type OpenInstance, InstanceTable } from "./instance-table.ts";
import { ChangingKeys } from "./changing-keys.ts";
import { PinnedKeys } from "./pinned-keys.ts";
import { Loader } from "./loader.ts";
import { CopiedKeys } from "./copied-keys.ts";
import { Pauses } from "./pauses.ts";
import { ProposalWindow } from "./proposal-window.ts";
import { RecordWriter } from "./record-writer.ts";
import { SpaceGauge } from "./space-gauge.ts";
import { OutlineReads } from "./outline-reads.ts";
import { KeyStates } from "./key-states.ts";
import { Confirmations } from "./confirmations.ts";

/**
 * With this many keys in flight, another frame follows soon, so a chosen entry waits for it. With fewer, the peer would
 * be behind for too long, and its own requests for the key would take longer.
 */
const BUSY_KEYS = 12;
export const TICK: Input = { type: "tick" };

export interface TurnHost extends BatchDelayHost {
  readonly clock: Clock;
  readonly time: ClusterTime;
  readonly context: Context;
  readonly store: Store;
  readonly clients: ClientTable;
  readonly counters: Counters;
  readonly stall: EventLoopStall;
  readonly sessions: PeerSessions;
  readonly ranges: HashRanges;
  readonly slotNotes: SlotNotes;
  readonly fastPath: boolean;
  readonly requestTicks: number;
  readonly sizes: Sizes;
  readonly ledger: StoredLedger;
  /** The replica as its clients see it. */
  readonly keys: Keys;
  isServing(): boolean;
  /** See the gate. */
  readonly waitsForFlush: (key: Key, input: Input, range: number) => boolean;
  /** See RecordWriter. */
  readonly onRecorded: (key: Key, token: number) => void;
  /** A turn has input about keys. */
  onInput(tick: number): void;
  /** An answer of this replica to itself. Returns true if it belonged to an inspection. */
  onOwnReply(message: StateReplyMessage): boolean;
  onAlarm(key: Key, text: string): void;
  /** See JointHost. */
  readonly onContradiction: (text: string) => void;
  /** Records of a key are damaged (P30). */
  onDamaged(): void;
  /** A batch was not made durable, so the records of its instances cannot be trusted. */
  onBatchFailed(status: string): void;
}

/** The public calls of the loop that its parts use. */
interface Turns {
  readonly gate: Gate;
  hasInstance(key: Key): boolean;
  hasEnded(token: number): boolean;
  enqueue(key: Key, input: Input): void;
  enqueueMessage(from: ReplicaId, message: Message): void;
  resume(reason: Parameters<Gate["release"]>[0]): void;
  afterTurn(run: () => void): void;
  schedule(): void;
}

/** The steps of the loop that only its parts may call. */
interface LoopHooks {
  readonly watermark: () => number;
  /** Queues an input for the general path, which the fast path has seen already. */
  readonly queue: (key: Key, input: Input, only: OpenInstance | null) => void;
  readonly scheduleUnlessInTurn: () => void;
  readonly step: (open: OpenInstance, input: Input) => void;
  readonly onInstance: (instance: KeyInstance, range: number, inputs: readonly Input[]) => void;
  readonly onChange: (key: Key, before: Entry, chosen: Entry) => void;
  readonly reply: (effects: Effects) => void;
  readonly dispatch: (to: ReplicaId, message: Message) => void;
}

export class TurnParts {
  readonly instances = new InstanceTable();
  readonly held = new HeldMessages();
  readonly loader: Loader;
  readonly outlines: OutlineReads;
  readonly copiedKeys: CopiedKeys;
  readonly delay: BatchDelay;
  readonly records: RecordWriter;
  readonly gauge: SpaceGauge;
  readonly window: ProposalWindow;
  readonly wheel: TimingWheel<OpenInstance>;
  readonly fast: FastPath | null;
  readonly heldKeys: HeldKeys;
  readonly joint: JointCommits;
  readonly states: KeyStates;
  readonly confirmations: Confirmations;
  readonly pauses: Pauses;
  readonly gate: Gate;
  readonly slots: OpenSlots;
  readonly pinned: PinnedKeys;
  readonly changing: ChangingKeys;
  readonly #host: TurnHost;
  readonly #turns: Turns;
  readonly #loop: LoopHooks;

  constructor(host: TurnHost, turns: Turns, loop: LoopHooks) {
    this.#host = host;
    this.#turns = turns;
    this.#loop = loop;
    this.wheel = new TimingWheel<OpenInstance>(host.clock.tick());
    const slots = (this.slots = new OpenSlots(host.slotNotes));
    const gauge = (this.gauge = new SpaceGauge(host));
    this.records = new RecordWriter({ ...host, held: this.held, slots, gauge });
    this.window = new ProposalWindow(host.context, this.instances, (open) => {
      if (!this.gate.stops(open.instance.key, TICK, open.range)) loop.step(open, TICK);
    });
    this.delay = new BatchDelay(host, this.held);
    const heldKeys = (this.heldKeys = new HeldKeys(host.store, this.records.encodeChosen.bind(this.records)));
    this.loader = new Loader({
      context: host.context,
      store: { load: heldKeys.load.bind(heldKeys), read: host.store.read.bind(host.store) },
      absentAs: (key, range) => host.ranges.absentAs(key, range),
      onInstance: loop.onInstance,
      onDamaged: (key, reason) => {
        host.onAlarm(key, `${reason}; this replica does not vote for the key until it is restored from the others`);
        host.onDamaged();
      },
    });
    const { instances, loader, wheel } = this;
    const { ranges, context } = host;
    const copiedKeys = (this.copiedKeys = new CopiedKeys({
      ...{ context, store: host.store, ranges, slots, gauge, records: this.records, held: this.held },
      isInUse: (key) => turns.hasInstance(key) || loader.has(key) || heldKeys.get(key) !== undefined,
      onChange: this.#loop.onChange,
      onRestored: (keys) => (host.counters.restored += keys),
    }));
    this.gate = new Gate({
      waitsForKey: (key) => copiedKeys.has(key) || heldKeys.stops(key),
      slots,
      ranges,
      context,
      waitsForFlush: host.waitsForFlush,
      sendElsewhere: (one) => this.pauses.refuse([one.input], "elsewhere"),
    });
    const { holds } = (this.joint = this.#newJointCommits());
    this.pinned = new PinnedKeys(instances, host.store, () => holds.changedKeys());
    this.changing = new ChangingKeys(instances, host, this.pinned);
    this.pauses = new Pauses({
      instances,
      loader,
      copiedKeys,
      holds,
      wheel,
      reply: loop.reply,
      turns,
    });
    const onUnreadable = this.pauses.reopenDamaged.bind(this.pauses);
    this.outlines = new OutlineReads({ instances, loader, enqueue: turns.enqueue.bind(turns), onUnreadable });
    this.fast = instances.flights = host.fastPath && context.replicas === 3 ? this.#newFastPath() : null;
    this.states = new KeyStates({ context, held: heldKeys, ranges, slots, instances, loader, flights: this.fast });
    this.confirmations = new Confirmations({ ...host, states: this.states });
  }

  #newJointCommits(): JointCommits {
    const host = this.#host;
    const { context, sessions } = host;
    const keys: JointKeys = {
      instanceOf: (key) => (this.instances.size === 0 ? undefined : this.instances.get(key)?.instance),
      isTaken: (key) => {
        const open = this.instances.peek(key);
        return open === undefined ? this.loader.has(key) || this.copiedKeys.has(key) : this.outlines.has(open);
      },
      onHeld: (key) => this.changing.reportHeld(key),
      onChange: this.#loop.onChange,
      onReleased: (released) => {
        for (const key of released) if (this.instances.peek(key) !== undefined) this.#turns.enqueue(key, TICK);
        this.#turns.resume("key");
      },
      offerNewer: (from, key, position) =>
        this.#turns.enqueueMessage(from, { type: "fetch", key, position: position + 1, recover: false }),
      sendChosen: (peer, key, entry) => this.#loop.dispatch(peer, { type: "learn", key, entry }),
    };
    const parts = {
      ...{ ...host, slots: this.slots, batches: this.held, records: this.records, keys, clients: host.keys },
      send: (to: ReplicaId, message: JointMessage) => {
        if (to === context.self) this.joint.receive(to, message);
        else sessions.sendJoint(to, message, this.#loop.watermark());
        this.#loop.scheduleUnlessInTurn();
      },
      isReady: (peer: ReplicaId) => isReady(sessions.peer(peer)),
      boundLoss: sessions.boundLoss.bind(sessions),
      afterTurn: this.#turns.afterTurn.bind(this.#turns),
    };
    return new JointCommits(parts, this.heldKeys, host.ledger);
  }

  #newFastPath(): FastPath {
    const { context, counters, ranges, sessions } = this.#host;
    const { slots, heldKeys } = this;
    return new FastPath({
      context,
      store: heldKeys,
      counters,
      ranges,
      slots,
      changing: this.changing,
      frameFor: (to, needsAnswer) => sessions.frameFor(to, needsAnswer, this.#loop.watermark()),
      notify: (to, notice) => {
        if (this.instances.size >= BUSY_KEYS) sessions.notify(to, notice, this.#loop.watermark());
        else sessions.send(to, notice, this.#loop.watermark());
      },
      record: (record, header, isNew) => {
        this.records.writeFlight(record, header, isNew);
        this.records.submitIfLarge();
      },
      isTaken: (key) =>
        this.instances.peek(key) !== undefined ||
        this.loader.has(key) ||
        this.copiedKeys.has(key) ||
        heldKeys.isHeld(key),
      adopt: (instance, { range, lastToken, largeToken, wakeTick }) => {
        const open = this.instances.add(instance, range);
        if (lastToken === this.held.nextToken) this.held.addInstance(open, instance.writes);
        open.lastToken = lastToken;
        open.largeToken = largeToken;
        if (lastToken > 0) open.namesExpiry = true;
        if (wakeTick > 0) this.wheel.add(open, wakeTick);
      },
      onPersisted: (instance, sequence) => {
        const only = this.instances.peek(instance.key);
        if (only?.instance === instance) this.#loop.queue(instance.key, { type: "persisted", sequence }, only);
      },
      passOn: (key, input) => this.#loop.queue(key, input, null),
    });
  }
}
