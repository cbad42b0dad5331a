/**
 * Real replicas of the consensus core on a model network. Each replica has key instances, a disk and a queue of
 * unflushed records. This host executes the effects of the core. Its driver, a random walk or a scenario, decides what
 * is delivered, flushed, lost or crashed. A mutant changes a rule through `MutantHooks`.
 */
import { assert } from "../../../src/base/assert.ts";
import type { Key } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import { PROTOCOL_VERSION } from "../../../src/base/levels.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { Context } from "../../../src/paxos/context.ts";
import { HandoffLog } from "../../../src/paxos/handoffs.ts";
import { Effects, SAME_WAKE, type Envelope } from "../../../src/paxos/effects.ts";
import { isIdle, type KeyInstance, newKeyInstance } from "../../../src/paxos/key-instance.ts";
import type { Message } from "../../../src/paxos/message.ts";
import type { ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import { type Input, step } from "../../../src/paxos/step.ts";
import { type Batch, Disk } from "./disk.ts";
import { Space } from "../../../src/paxos/space/space.ts";

export interface SentMessage {
  readonly from: ReplicaId;
  readonly fromIncarnation: number;
  readonly to: ReplicaId;
  readonly message: Message;
  /** Not delivered before this tick. */
  readonly readyTick: number;
}

interface Held {
  readonly instance: KeyInstance;
  readonly sequence: number;
  readonly envelope: Envelope;
}

export interface Replica {
  readonly id: ReplicaId;
  context: Context;
  readonly disk: Disk;
  instances: Map<Key, KeyInstance>;
  /** The tick at which each key instance wants to be woken. */
  wakes: Map<Key, number>;
  queue: (Batch & { readonly instance: KeyInstance })[];
  held: Held[];
  /** Error of the wall clock, in ms. */
  skewMs: number;
  /** Messages to itself that are not delivered yet. */
  toSelf: Envelope[];
}

/** Observes all events. Throws if a rule is violated. */
export interface Observer {
  onStep(replica: Replica, instance: KeyInstance, input: Input, effects: Effects): void;
  /** A message leaves its replica now. */
  onLeave(replica: Replica, instance: KeyInstance | undefined, envelope: Envelope): void;
  onDurable(replica: Replica, batch: Batch): void;
  onCrash(replica: Replica): void;
  onWriteReply(replica: Replica, key: Key, client: number, outcome: WriteOutcome): void;
  onReadReply(replica: Replica, key: Key, client: number, outcome: ReadOutcome): void;
}

/** The places where a mutant changes the behaviour. */
export interface MutantHooks {
  /** True: the message leaves before its record is durable. */
  leavesEarly?(replica: Replica, envelope: Envelope): boolean;
  beforeStep?(cluster: ModelCluster, replica: Replica, instance: KeyInstance, input: Input): Input;
  afterStep?(cluster: ModelCluster, replica: Replica, instance: KeyInstance, input: Input): void;
  onSend?(cluster: ModelCluster, replica: Replica, envelope: Envelope): Message;
  /** The replica has restarted. `lost` contains the batches that had not reached its disk. */
  afterCrash?(cluster: ModelCluster, replica: Replica, lost: readonly Batch[]): void;
  keepsIncarnation?: boolean;
  /** A replica that lost its disk continues to vote. */
  votesAfterLoss?: boolean;
}

export interface ModelClusterOptions {
  readonly replicas: number;
  readonly seed: number;
  readonly retryTimeoutTicks: number;
  readonly recoverTicks: number;
  readonly observer: Partial<Observer>;
  readonly hooks?: MutantHooks;
  /** False: Accept always goes to all peers (P8). */
  readonly leavesOut?: boolean;
  // Replacements for a driver that copies replicas.
  readonly newRandom?: (seed: number) => Random;
  readonly newHandoffs?: () => HandoffLog;
}

/** The part of the disk that a crash destroys. */
export type Loss = "unflushed" | "torn" | "disk";

export class ModelCluster {
  readonly replicas: Replica[] = [];
  inFlight: SentMessage[] = [];
  tick = 1;
  #turn = 0;
  /** Shortest delay of a message. */
  travelTicks = 0;
  /** Number of messages between replicas. */
  sent = 0;
  steps = 0;
  readonly options: ModelClusterOptions;
  readonly #effects = new Effects();
  #stepping = false;

  constructor(options: ModelClusterOptions) {
    this.options = options;
    for (let id = 0; id < options.replicas; id++) {
      this.replicas.push({
        id,
        context: this.#newContext(id, 1),
        disk: new Disk(),
        instances: new Map(),
        wakes: new Map(),
        queue: [],
        held: [],
        skewMs: 0,
        toSelf: [],
      });
    }
    for (const replica of this.replicas) {
      replica.context.peerIncarnations.fill(1);
    }
  }

  #newContext(self: ReplicaId, incarnation: number): Context {
    const { replicas, retryTimeoutTicks, recoverTicks } = this.options;
    const others: ReplicaId[] = [];
    for (let id = 0; id < replicas; id++) if (id !== self) others.push(id);
    const seed = this.options.seed * 31 + self * 7 + incarnation;
    return {
      self,
      replicas,
      incarnation,
      random: this.options.newRandom?.(seed) ?? new Random(seed),
      tick: this.tick,
      stallTicks: 0,
      turn: 0,
      wallMs: 0,
      voice: "voter",
      mayVote: true,
      loss: 0,
      lossAll: 0,
      lossOpen: false,
      level: PROTOCOL_VERSION,
      storeWorks: true,
      space: new Space(),
      maxEntryBytes: Number.POSITIVE_INFINITY,
      restedLsn: 0,
      doubtsMajority: false,
      mayBeBehind: false,
      doubtMs: 0,
      suspected: new Array<boolean>(replicas).fill(false),
      nextLeader: self,
      lagging: new Array<boolean>(replicas).fill(false),
      avoided: new Array<boolean>(replicas).fill(false),
      aside: new Array<boolean>(replicas).fill(false),
      peerOrder: others,
      retryTimeoutTicks,
      leavesOut: this.options.leavesOut !== false,
      lateTicks: retryTimeoutTicks,
      lateVoters: 0,
      recoverTicks,
      peerIncarnations: new Array<number>(replicas).fill(0),
      handoffsSent: new Array<number>(replicas).fill(0),
      handoffsTaken: Array.from({ length: replicas }, () => this.#newHandoffs()),
      lastRequest: 0,
      lastQuery: 0,
    };
  }

  #newHandoffs(): HandoffLog {
    return this.options.newHandoffs?.() ?? new HandoffLog();
  }

  replica(id: ReplicaId): Replica {
    const replica = this.replicas[id];
    assert(replica !== undefined, `there is no replica ${id}`);
    return replica;
  }

  instanceFor(replica: Replica, key: Key): KeyInstance {
    let instance = replica.instances.get(key);
    if (instance === undefined) {
      const { plog, damaged } = replica.disk.load(key, replica.context);
      instance = newKeyInstance(key, plog, damaged);
      replica.instances.set(key, instance);
    }
    return instance;
  }

  /** Runs one turn of a replica with inputs for one key. Messages to itself are delivered before the turn ends. */
  input(replica: Replica, key: Key, ...inputs: Input[]): void {
    this.#turn++;
    for (const input of inputs) this.#step(replica, key, input);
    this.#deliverToSelf(replica);
  }

  #deliverToSelf(replica: Replica): void {
    for (let envelope = replica.toSelf.shift(); envelope !== undefined; envelope = replica.toSelf.shift()) {
      const { message } = envelope;
      this.#step(replica, message.key, { type: "message", from: replica.id, message });
    }
  }

  #step(replica: Replica, key: Key, plain: Input): void {
    assert(!this.#stepping, "one step at a time");
    this.#stepping = true;
    const { context } = replica;
    context.tick = this.tick;
    context.turn = this.#turn;
    context.wallMs = 1_000_000 + this.tick + replica.skewMs;
    const instance = this.instanceFor(replica, key);
    const { hooks, observer } = this.options;
    const input = hooks?.beforeStep?.(this, replica, instance, plain) ?? plain;
    const effects = this.#effects;
    effects.clear();
    this.steps++;
    step(context, instance, input, effects);
    hooks?.afterStep?.(this, replica, instance, input);
    observer.onStep?.(replica, instance, input, effects);
    if (effects.persist.length > 0 || effects.updateHeaderAt > 0) {
      const { erase, persist, updateHeaderAt } = effects;
      replica.queue.push({ key, instance, sequence: instance.writes, erase, writes: [...persist], updateHeaderAt });
    }
    if (effects.wakeAtTick > 0) replica.wakes.set(key, effects.wakeAtTick);
    else if (effects.wakeAtTick !== SAME_WAKE) replica.wakes.delete(key);
    this.#stepping = false;
    for (const envelope of effects.send) this.#send(replica, instance, envelope);
    for (const envelope of effects.sendWhenDurable) {
      const free = instance.durable === instance.writes || hooks?.leavesEarly?.(replica, envelope) === true;
      if (free) this.#send(replica, instance, envelope);
      else replica.held.push({ instance, sequence: instance.writes, envelope });
    }
    for (const { client, outcome } of effects.writeReplies) observer.onWriteReply?.(replica, key, client, outcome);
    for (const { client, outcome } of effects.readReplies) observer.onReadReply?.(replica, key, client, outcome);
  }

  #send(replica: Replica, instance: KeyInstance | undefined, envelope: Envelope): void {
    const message = this.options.hooks?.onSend?.(this, replica, envelope) ?? envelope.message;
    this.options.observer.onLeave?.(replica, instance, { to: envelope.to, message });
    if (envelope.to === replica.id) {
      replica.toSelf.push({ to: envelope.to, message });
      return;
    }
    this.sent++;
    this.inFlight.push({
      from: replica.id,
      fromIncarnation: replica.context.incarnation,
      to: envelope.to,
      message,
      readyTick: this.tick + this.travelTicks,
    });
  }

  /** Sends a forged message, for mutants. */
  forge(from: ReplicaId, to: ReplicaId, message: Message): void {
    const { incarnation } = this.replica(from).context;
    this.inFlight.push({ from, fromIncarnation: incarnation, to, message, readyTick: this.tick });
  }

  deliver(flight: SentMessage): void {
    const replica = this.replica(flight.to);
    this.learnIncarnation(replica, flight.from, flight.fromIncarnation);
    this.input(replica, flight.message.key, { type: "message", from: flight.from, message: flight.message });
  }

  /** The replica learns a newer incarnation of a peer. */
  learnIncarnation(replica: Replica, peer: ReplicaId, incarnation: number): void {
    const { peerIncarnations, handoffsSent, handoffsTaken } = replica.context;
    if (incarnation <= (peerIncarnations[peer] ?? 0)) return;
    peerIncarnations[peer] = incarnation;
    handoffsSent[peer] = 0;
    handoffsTaken[peer] = this.#newHandoffs();
  }

  /** Makes the first `count` batches durable. */
  flush(replica: Replica, count: number = replica.queue.length): void {
    const done = replica.queue.splice(0, count);
    for (const batch of done) {
      replica.disk.apply(batch);
      this.options.observer.onDurable?.(replica, batch);
    }
    this.#turn++;
    for (const { instance, key, sequence } of done) {
      if (replica.instances.get(key) !== instance) continue;
      this.#step(replica, key, { type: "persisted", sequence });
      const free = replica.held.filter((held) => held.instance === instance && held.sequence <= instance.durable);
      replica.held = replica.held.filter((held) => !free.includes(held));
      for (const { envelope } of free) this.#send(replica, instance, envelope);
      this.#deliverToSelf(replica);
    }
  }

  /**
   * Power failure and restart. The first `flushed` batches had reached the disk, although the replica did not know it
   * yet. "torn": so had the last record of the next batch. A replica that lost its disk restarts as a learner (P29,
   * P30).
   */
  crash(replica: Replica, flushed: number, keepsUpdates: boolean, loss: Loss = "unflushed"): void {
    for (const batch of replica.queue.splice(0, flushed)) {
      replica.disk.apply(batch);
      this.options.observer.onDurable?.(replica, batch);
    }
    const lost = replica.queue;
    const [next] = lost;
    if (loss === "torn" && next !== undefined) replica.disk.tear(next);
    if (loss === "disk") replica.disk.wipe();
    if (loss === "disk" && this.options.hooks?.votesAfterLoss !== true) replica.context.mayVote = false;
    replica.queue = [];
    replica.held = [];
    replica.toSelf = [];
    replica.instances = new Map();
    replica.wakes = new Map();
    replica.disk.crash(keepsUpdates);
    const {
      suspected,
      mayVote,
      peerIncarnations,
      incarnation,
      lastRequest,
      loss: number,
      lossAll,
      lossOpen,
    } = replica.context;
    replica.context = this.#newContext(replica.id, incarnation + (this.options.hooks?.keepsIncarnation ? 0 : 1));
    Object.assign(replica.context, { mayVote, loss: number, lossAll, lossOpen }); // part of the durable identity
    if (this.options.hooks?.keepsIncarnation === true) replica.context.lastRequest = lastRequest;
    for (let peer = 0; peer < suspected.length; peer++) {
      replica.context.suspected[peer] = suspected[peer] ?? false;
      replica.context.peerIncarnations[peer] = peerIncarnations[peer] ?? 0; // durable bindings (P29)
    }
    this.options.hooks?.afterCrash?.(this, replica, lost);
    this.options.observer.onCrash?.(replica);
  }

  /** All other replicas learn the incarnation of `peer`, as in a handshake. */
  announceIncarnation(peer: Replica): void {
    for (const replica of this.replicas) {
      if (replica !== peer) this.learnIncarnation(replica, peer.id, peer.context.incarnation);
    }
  }

  setSuspected(replica: Replica, peer: ReplicaId, suspected: boolean): void {
    if (replica.id === peer || replica.context.suspected[peer] === suspected) return;
    replica.context.suspected[peer] = suspected;
    this.tickAll(replica);
  }

  tickAll(replica: Replica): void {
    for (const key of [...replica.instances.keys()]) this.input(replica, key, { type: "tick" });
  }

  /** Advances time by one tick and runs the key instances that are due. */
  advanceTick(): void {
    this.tick++;
    for (const replica of this.replicas) {
      for (const [key, wake] of [...replica.wakes]) {
        if (wake <= this.tick) this.input(replica, key, { type: "tick" });
      }
    }
  }

  /** The earliest wake-up of all key instances, or 0. */
  nextWake(): number {
    let next = 0;
    for (const replica of this.replicas) {
      for (const wake of replica.wakes.values()) if (next === 0 || wake < next) next = wake;
    }
    return next;
  }

  /** Drops all idle key instances, whose state is completely on the disk. */
  dropIdle(replica: Replica): number {
    let dropped = 0;
    for (const [key, instance] of [...replica.instances]) {
      if (!isIdle(instance) || replica.queue.some((batch) => batch.instance === instance)) continue;
      replica.instances.delete(key);
      replica.wakes.delete(key);
      dropped++;
    }
    return dropped;
  }
}
