/** Connects anti-entropy with the parts of the node that it needs (P26 to P31). */
import type { Key } from "../../base/key.js";
import type { AntiEntropyMessage } from "../../codec/anti-entropy.js";
import type { ReplicaId } from "../../paxos/ballot.js";
import type { Counters } from "../common/counters.js";
import type { Requests } from "../loop/requests.js";
import type { TurnLoop } from "../loop/turn.js";
import type { ReplicaParts } from "../parts.js";
import type { Losses } from "../peers/losses.js";
import type { PeerSessions } from "../peers/peer-sessions.js";
import { isReady } from "../peers/peers.js";
import { AntiEntropy, type AntiEntropyStats } from "./anti-entropy.js";
import { PARTS_VERSION, STREAM_VERSION } from "../../base/levels.js";

/** With more key instances or batches in flight than this, anti-entropy pauses for the clients. */
const BUSY_INSTANCES = 1000;
const BUSY_BATCHES = 8;
/** Repair slows down when clients wait longer than this for the event loop. */
const PRESSURE_TICKS = 3;
/** With slow flushes, a longer delay is tolerated, but only up to this: reads of cached values wait for no flush. */
const MOST_TOLERATED_TICKS = 15;

interface RepairParts {
  readonly parts: ReplicaParts;
  readonly sessions: PeerSessions;
  readonly turns: TurnLoop;
  readonly requests: Requests;
  readonly counters: Counters;
  readonly losses: Losses;
  readonly hasImports: () => boolean;
  readonly flushUs: () => number;
  /** After a loss of all state: the horizons are known again (F14). */
  readonly hasHorizons: () => boolean;
}

export class Repair {
  readonly #parts: RepairParts;
  readonly antiEntropy: AntiEntropy;
  /** Moving average of how long clients wait for the event loop. */
  #delayTicks = 0;

  constructor(parts: RepairParts) {
    this.#parts = parts;
    const { sessions, turns, requests, losses } = parts;
    const { context, store, ranges, repair: options } = parts.parts;
    const { slots } = turns;
    const host = {
      context,
      ranges,
      slots,
      hasImports: parts.hasImports,
      knowsSlots: (peer: ReplicaId) => !slots.isOn || sessions.peer(peer).mapVersion >= (parts.parts.map?.version ?? 0),
      store,
      pace: parts.parts.repairPace,
      counters: parts.counters,
      send: (peer: ReplicaId, message: AntiEntropyMessage) => sessions.sendAntiEntropy(peer, message),
      isReady: (peer: ReplicaId) => isReady(sessions.peer(peer)),
      knowsStreams: (peer: ReplicaId) => sessions.peer(peer).version >= STREAM_VERSION,
      knowsParts: (peer: ReplicaId) => sessions.peer(peer).version >= PARTS_VERSION,
      isBehind: (peer: ReplicaId) => sessions.peer(peer).standing.isBehind,
      fetch: (peer: ReplicaId, key: Key, position: number, recover: boolean) =>
        turns.send(peer, { type: "fetch", key, position, recover }),
      openInstance: requests.openInstance.bind(requests),
      enqueue: turns.enqueue.bind(turns),
      putNew: turns.putNew.bind(turns),
      instances: () => turns.instances,
      drop: (key: Key) => {
        if (!slots.isOpen(key)) return;
        store.drop(key);
        slots.onRecorded(key, turns.nextToken);
        turns.schedule();
      },
      hasInstance: turns.hasInstance.bind(turns),
      reopenLearners: () => turns.pauses.reopenLearners(),
      isBusy: () => turns.instances > BUSY_INSTANCES || turns.batches > BUSY_BATCHES,
      hasPressure: () => this.hasPressure,
      isFenced: () => losses.isFenced && parts.hasHorizons(),
      markDamaged: () => losses.markDamaged(),
      closeLoss: () => losses.close(() => undefined),
    };
    this.antiEntropy = new AntiEntropy(host, options);
  }

  /** Clients of this group wait longer than usual. A delay below the time of a flush adds little to their wait. */
  get hasPressure(): boolean {
    const { requests, flushUs } = this.#parts;
    return this.isLate && requests.inFlight > 0 && this.#delayTicks > Math.min(flushUs() / 1000, MOST_TOLERATED_TICKS);
  }

  /** The event loop is busy: the clients of all groups of this node wait longer than usual. */
  get isLate(): boolean {
    return this.#delayTicks > PRESSURE_TICKS;
  }

  /** A pass of anti-entropy is under way, or requests wait for a hash range. */
  get needsBeats(): boolean {
    return this.antiEntropy.isComparing || this.#parts.parts.ranges.paused.size > 0;
  }

  get stats(): AntiEntropyStats {
    return this.antiEntropy.stats;
  }

  onMessage(peer: ReplicaId, message: AntiEntropyMessage): void {
    const { parts, sessions } = this.#parts;
    const bound = parts.identity.bindings.get(sessions.peer(peer).nodeId);
    if (bound !== undefined) this.antiEntropy.onMessage(peer, message, bound.loss);
  }

  /** `delayTicks`: how late this call comes, which is how long clients wait for the event loop. */
  beat(delayTicks: number): void {
    this.#delayTicks += (delayTicks - this.#delayTicks) / 8;
    this.antiEntropy.beat();
  }
}
