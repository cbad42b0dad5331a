/**
 * A simulated network between the replicas of one group: connections, frames with random delays, and faults. Faults
 * stay within the contract of a Transport. Frames about keys can be lost, duplicated and reordered. The frames with
 * which nodes identify themselves are lost only together with their connection.
 */
import type { Random } from "../../../src/base/random.ts";
import { judgeHello, judgeVersion } from "../../../src/net/handshake.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { NetworkOptions } from "../../../src/sim/sockets.ts";
import { Connection, type Direction, flipAndParse, type Flight } from "./connection.ts";
import { FaultHits, type FaultKind } from "../../../src/sim/fault-kinds.ts";
import { ProcessSwitch } from "../../../src/sim/process-switch.ts";
import { Trace } from "../../../src/sim/trace.ts";
import { type NetworkAccess, SimulatedTransport, type TransportConnection } from "./transport.ts";
import type { VirtualTime } from "../../../src/sim/virtual-time.ts";

/** Chance of each fault, per frame. Can be changed at any time. */
export interface FrameFaults {
  drop: number;
  duplicate: number;
  reorder: number;
  delay: number;
  /** Longest additional delay of a delayed or reordered frame. */
  delayUs: number;
  corrupt: number;
}

/** lossy: frames are lost, and the connection is reset when the cut ends. stalled: frames wait, as in TCP. */
export type CutMode = "lossy" | "stalled";

interface Cut {
  readonly mode: CutMode;
  readonly kind: FaultKind;
}

/** Hooks with which a mutant, a deliberately broken variant of the cluster, changes frames. */
export interface FrameTamper {
  /** Receivers do not check the checksums of frames. */
  readonly trustsBytes?: boolean;
  /** Returns the frames that are sent instead of this one. */
  onFrame?(network: SimulatedNetwork, from: ReplicaId, to: ReplicaId, payload: Uint8Array): readonly Uint8Array[];
}

export interface NetworkHooks {
  readonly trace: Trace;
  readonly hits: FaultHits;
  readonly tamper: FrameTamper | null;
}

const RECONNECT_US = 20_000;
/** Most bytes in the sender's outbox that the peer has not read. */
const OUTBOX_BYTES = 1 << 20;
/** First byte of a frame about keys. */
const KEY_FRAME = 1;

export class SimulatedNetwork implements NetworkAccess {
  readonly time: VirtualTime;
  readonly faults: FrameFaults = { drop: 0, duplicate: 0, reorder: 0, delay: 0, delayUs: 1, corrupt: 0 };
  readonly hits: FaultHits;
  readonly trace: Trace;
  readonly #random: Random;
  readonly #options: NetworkOptions;
  readonly #tamper: FrameTamper | null;
  readonly #ends: (SimulatedTransport | null)[];
  readonly #cuts = new Map<number, Cut>();
  readonly #lagsUs: number[] = [];
  frames = 0;
  framesLost = 0;

  constructor(time: VirtualTime, random: Random, replicas: number, options: NetworkOptions, hooks?: NetworkHooks) {
    this.time = time;
    this.#random = random;
    this.#options = options;
    this.hits = hooks?.hits ?? new FaultHits();
    this.trace = hooks?.trace ?? new Trace(() => time.nowUs, null);
    this.#tamper = hooks?.tamper ?? null;
    this.#ends = new Array<SimulatedTransport | null>(replicas).fill(null);
  }

  /**
   * Creates the transport of a new process, in place of the previous one. `machines`: the machine of each replica of
   * the group. Default: all machines of the network.
   */
  attach(
    replica: ReplicaId,
    gate: ProcessSwitch = new ProcessSwitch(),
    machines?: readonly ReplicaId[],
  ): SimulatedTransport {
    const end = new SimulatedTransport(this, replica, gate, machines ?? [...this.#ends.keys()]);
    this.#ends[replica] = end;
    return end;
  }

  /** The process died. With "silent" its machine died too, and its peers do not see their connections close. */
  detach(replica: ReplicaId, how: "closed" | "silent" = "closed"): void {
    const end = this.#ends[replica];
    if (end === null || end === undefined) return;
    this.#ends[replica] = null;
    for (const connection of end.kill()) {
      if (how === "silent") this.hits.hit("half-open");
      else this.#closeLater(connection.otherEnd(end), connection, "the other side is gone");
    }
  }

  #closeLater(end: SimulatedTransport, connection: TransportConnection, reason: string): void {
    this.time.after(this.delayUs(), () => end.closeWith(connection, reason));
  }

  cut(from: ReplicaId, to: ReplicaId, mode: CutMode = "lossy", kind: FaultKind = "partition"): void {
    this.#cuts.set(pair(from, to), { mode, kind });
  }

  /** Ends a cut. Frames that were held back now arrive. A connection that lost frames is reset. */
  endCut(from: ReplicaId, to: ReplicaId): void {
    if (!this.#cuts.delete(pair(from, to))) return;
    const connection = this.#ends[from]?.connectionWith(to) ?? this.#ends[to]?.connectionWith(from);
    if (connection === undefined || connection === null) return;
    for (const direction of [0, 1] as const) {
      if (connection.broken[direction]) {
        this.#reset(connection, "frames were lost");
        return;
      }
      for (const flight of connection.held[direction].splice(0)) this.#arrive(flight);
    }
  }

  /** All frames to the replica arrive this much later, as if its process were behind with its input. 0 ends that. */
  lag(replica: ReplicaId, lagUs: number): void {
    this.#lagsUs[replica] = lagUs;
  }

  heal(): void {
    for (const cut of [...this.#cuts.keys()]) this.endCut(cut >> 8, cut & 255);
  }

  /** Replica `a` loses its connection with `b`. Replica `b` notices it `lagUs` later. */
  halfOpen(a: ReplicaId, b: ReplicaId, lagUs: number): void {
    const connection = this.#ends[a]?.connectionWith(b) ?? null;
    const end = this.#ends[a];
    if (connection === null || end === null || end === undefined) return;
    this.hits.hit("half-open");
    end.closeWith(connection, "connection reset");
    this.time.after(lagUs, () => connection.otherEnd(end).closeWith(connection, "connection reset"));
  }

  /** Closes the connection at both ends, each after a delay of its own. */
  #reset(connection: TransportConnection, reason: string): void {
    for (const end of connection.ends) this.#closeLater(end, connection, reason);
  }

  disconnect(by: SimulatedTransport, connection: TransportConnection, reason: string): void {
    by.closeWith(connection, reason);
    this.#closeLater(connection.otherEnd(by), connection, reason);
  }

  #cutBetween(from: ReplicaId, to: ReplicaId): Cut | undefined {
    return this.#cuts.size === 0 ? undefined : this.#cuts.get(pair(from, to));
  }

  delayUs(): number {
    const { leastDelayUs, mostDelayUs, slowChance, slowUs } = this.#options;
    if (this.#random.chance(slowChance)) return this.#random.below(slowUs);
    return leastDelayUs + this.#random.below(mostDelayUs - leastDelayUs + 1);
  }

  /** Tries to connect two replicas until it succeeds or the first one dies. */
  connect(a: SimulatedTransport, b: ReplicaId, afterUs = 0): void {
    this.time.after(afterUs + this.delayUs(), () => {
      if (a.isDead || a.connectionWith(b) !== null || !a.expects(b)) return;
      const other = this.#ends[b] ?? null;
      if (other === null || !this.#isReachable(a, other)) {
        this.connect(a, b, RECONNECT_US);
        return;
      }
      const refusal = refusalOf(a, other);
      if (refusal !== null) {
        a.refused(b, refusal);
        other.refused(a.replica, refusal);
        this.connect(a, b, RECONNECT_US);
        return;
      }
      const connection = new Connection(a, other);
      this.trace.note("connect", (a.replica << 4) | b, 0);
      a.openWith(connection);
      other.openWith(connection);
    });
  }

  #isReachable(a: SimulatedTransport, b: SimulatedTransport): boolean {
    const listening = a.isListening && b.isListening && a.gate.isOpen && b.gate.isOpen;
    return listening && !this.#cuts.has(pair(a.replica, b.replica)) && !this.#cuts.has(pair(b.replica, a.replica));
  }

  /** Sends a frame. False: the sender's outbox is full, because the other side does not read. */
  carry(connection: TransportConnection, from: SimulatedTransport, payload: Uint8Array): boolean {
    const direction = connection.directionFrom(from);
    const to = connection.otherEnd(from);
    // A frame above the bound would never fit, so it counts only against later ones.
    if (connection.queuedBytes[direction] + (payload.length > OUTBOX_BYTES ? 0 : payload.length) > OUTBOX_BYTES) {
      this.framesLost++;
      return false;
    }
    this.trace.noteBytes("send", (from.replica << 4) | to.replica, payload);
    this.#log(from.replica, "->", to.replica, payload);
    const frames = this.#tamper?.onFrame?.(this, from.replica, to.replica, payload) ?? [payload];
    for (const frame of frames) this.#launch(connection, direction, frame);
    return true;
  }

  #log(from: ReplicaId, arrow: string, to: ReplicaId, payload: Uint8Array): void {
    const { renderer } = this.trace;
    if (renderer === null) return;
    for (const text of renderer.frame(payload, this.#ends.length)) {
      this.trace.log(`n${from + 1} ${arrow} n${to + 1}: ${text}`);
    }
  }

  /** Delivers a frame as if `from` had sent it, for mutants. */
  forge(from: ReplicaId, to: ReplicaId, payload: Uint8Array): void {
    const end = this.#ends[from];
    const connection = end?.connectionWith(to) ?? null;
    if (end === null || end === undefined || connection === null) return;
    this.#launch(connection, connection.directionFrom(end), payload);
  }

  #launch(connection: TransportConnection, direction: Direction, payload: Uint8Array): void {
    const { faults, hits } = this;
    this.frames++;
    const aboutKeys = payload[0] === KEY_FRAME;
    let delayUs = this.delayUs() + (this.#lagsUs[connection.ends[direction === 0 ? 1 : 0].replica] ?? 0);
    if (faults.delay > 0 && this.#random.chance(faults.delay)) {
      delayUs += this.#random.below(faults.delayUs);
      hits.hit("delay");
    }
    if (aboutKeys && faults.drop > 0 && this.#random.chance(faults.drop)) {
      hits.hit("drop");
      this.#lose(connection, direction, payload);
      return;
    }
    const corrupt = faults.corrupt > 0 && this.#random.chance(faults.corrupt);
    const overtaken = aboutKeys && faults.reorder > 0 && this.#random.chance(faults.reorder);
    const flight = connection.newFlight(direction, payload, corrupt);
    if (overtaken) this.#after(delayUs + this.#random.below(faults.delayUs), flight);
    else {
      const atUs = Math.max(connection.lastUs[direction], this.time.nowUs + delayUs);
      connection.lastUs[direction] = atUs;
      this.#after(atUs - this.time.nowUs, flight);
    }
    if (aboutKeys && faults.duplicate > 0 && this.#random.chance(faults.duplicate)) {
      hits.hit("duplicate");
      this.#after(delayUs + this.#random.below(faults.delayUs), connection.newFlight(direction, payload, false));
    }
  }

  #after(delayUs: number, flight: Flight<SimulatedTransport>): void {
    this.time.after(delayUs, () => this.#arrive(flight));
  }

  #lose(connection: TransportConnection, direction: Direction, payload: Uint8Array): void {
    this.framesLost++;
    const [from, to] = connection.pair(direction);
    this.#log(from.replica, "-x", to.replica, payload);
    this.trace.note("lose", (from.replica << 4) | to.replica, this.framesLost);
  }

  #arrive(flight: Flight<SimulatedTransport>): void {
    const { connection, direction } = flight;
    const [from, to] = connection.pair(direction);
    const cut = this.#cutBetween(from.replica, to.replica);
    if (cut !== undefined) {
      this.hits.hit(cut.kind);
      if (cut.mode === "stalled") {
        connection.held[direction].push(flight);
        return;
      }
      connection.broken[direction] = true;
      connection.queuedBytes[direction] -= flight.payload.length;
      this.#lose(connection, direction, flight.payload);
      return;
    }
    const waitUs = to.reserveReadUs();
    if (waitUs > 0) {
      this.hits.hit("slow-reader");
      this.time.after(waitUs, () => this.#enter(flight));
    } else this.#enter(flight);
  }

  /** Delivers the frame to the process, through its gate. */
  #enter(flight: Flight<SimulatedTransport>): void {
    const { connection, direction } = flight;
    const to = connection.pair(direction)[1];
    to.gate.enter(() => {
      connection.queuedBytes[direction] -= flight.payload.length;
      if (to.connectionWith(connection.otherEnd(to).replica) !== connection) {
        this.#lose(connection, direction, flight.payload);
        return;
      }
      if (flight.sequence < connection.seen[direction]) this.hits.hit("reorder");
      else connection.seen[direction] = flight.sequence;
      const trusts = this.#tamper?.trustsBytes ?? false;
      const payload = flight.corrupt ? flipAndParse(flight.payload, this.#random, trusts) : flight.payload;
      if (payload === null) {
        this.hits.hit("corrupt-frame");
        this.disconnect(to, connection, "checksum of a frame does not match");
        return;
      }
      const from = connection.otherEnd(to).replica;
      this.trace.note("deliver", (from << 4) | to.replica, flight.sequence);
      this.#log(from, "=>", to.replica, payload);
      to.deliver(from, payload);
    });
  }

  ends(): readonly (SimulatedTransport | null)[] {
    return this.#ends;
  }
}

function pair(from: ReplicaId, to: ReplicaId): number {
  return (from << 8) | to;
}

/** Null, or the reason why two nodes refuse each other. These are the checks of the real transport. */
function refusalOf(one: SimulatedTransport, other: SimulatedTransport): string | null {
  const [a, b] = [one.hello, other.hello];
  if (a === null || b === null) return "not started";
  if (!other.expects(one.replica)) return "not a node of this configuration";
  const [lower, higher] = a.replica < b.replica ? [a, b] : [b, a];
  const nodes = [lower, higher].map(({ replica, nodeId }) => ({ replica, nodeId, host: "", port: 0 }));
  return (
    judgeHello(higher, lower, nodes, null) ??
    judgeVersion(a, other.requiredVersion) ??
    judgeVersion(b, one.requiredVersion)
  );
}
