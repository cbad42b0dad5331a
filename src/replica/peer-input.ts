/**
 * Receives everything from the peers. It decodes their frames and passes each message to the part of the node that
 * handles it, if this node may act on it.
 */
import type { Clock } from "../base/clock.ts";
import { type FrameVisitor, readFrame } from "../codec/frame.ts";
import type { Hello, Transport, TransportSink } from "../net/transport.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import type { Context } from "../paxos/context.ts";
import type { Message } from "../paxos/message.ts";
import type { Collection } from "./collection/collection.ts";
import type { Counters } from "./common/counters.ts";
import type { FlushReminders } from "./flush/reminders.ts";
import type { Inspections } from "./inspect.ts";
import type { Pulse } from "./loop/pulse.ts";
import type { TurnLoop } from "./loop/turn.ts";
import type { PeerSessions } from "./peers/peer-sessions.ts";
import type { Repair } from "./repair/repair.ts";

interface PeerInputHost {
  readonly context: Context;
  readonly clock: Clock;
  readonly pulse: Pulse;
  readonly transport: Transport;
  readonly sessions: PeerSessions;
  readonly turns: TurnLoop;
  readonly repair: Repair;
  readonly inspections: Inspections;
  readonly collection: Collection;
  readonly reminders: FlushReminders;
  readonly counters: Counters;
  isServing(): boolean;
  /** For the log. */
  onPeer(text: string): void;
}

export class PeerInput implements TransportSink {
  readonly #host: PeerInputHost;
  /** One for each peer, reused for every frame. */
  readonly #visitors: FrameVisitor[] = [];

  constructor(host: PeerInputHost) {
    this.#host = host;
  }

  onConnected(peer: ReplicaId, hello: Hello): void {
    this.#host.onPeer(`connected to ${hello.nodeId}`);
    this.#host.sessions.onConnected(peer, hello);
  }

  onClosed(peer: ReplicaId, reason: string): void {
    const { sessions, repair } = this.#host;
    this.#host.onPeer(`connection with ${sessions.peer(peer).nodeId} ended: ${reason}`);
    sessions.onClosed(peer);
    repair.antiEntropy.onGone(peer);
  }

  onRefused(peer: ReplicaId | -1, reason: string): void {
    const { sessions } = this.#host;
    const who = peer === -1 ? "an unauthenticated client" : sessions.peer(peer).nodeId;
    if (peer !== -1) sessions.peer(peer).refused = reason;
    this.#host.onPeer(`refused connection with ${who}: ${reason}`);
  }

  distrusts(peer: ReplicaId): boolean {
    return this.#host.sessions.peer(peer).refused !== "";
  }

  onFrame(peer: ReplicaId, payload: Uint8Array): void {
    const { context, clock, pulse, sessions } = this.#host;
    sessions.onFrame(peer);
    readFrame(payload, context.replicas, (this.#visitors[peer] ??= this.#visitorFor(peer)));
    // Only a beat ends a suspicion (P10).
    if (context.suspected[peer] === true) pulse.beatSoon(clock.tick());
    else pulse.onAnswer();
  }

  #visitorFor(peer: ReplicaId): FrameVisitor {
    const { sessions, repair, collection, transport, turns } = this.#host;
    return {
      onWatermark: (watermark) => sessions.onWatermark(peer, watermark),
      takeMessage: (reader) => this.#isForTurns(peer) && turns.readMessage(reader, peer),
      onMessage: (message) => this.#onMessage(peer, message),
      onControl: (message) => {
        if (message.type !== "positions-query" && message.type !== "positions-reply") sessions.onControl(peer, message);
        else if (this.#mayAnswer(peer)) turns.confirmations.receive(peer, message);
      },
      onAntiEntropy: (message) => {
        if (this.#mayAnswer(peer)) repair.onMessage(peer, message);
      },
      onCollection: (message) => {
        if (!this.#mayAnswer(peer)) return;
        if (message.type === "flushes") this.#host.reminders.onMessage(peer, message);
        else collection.onMessage(peer, message);
      },
      onJoint: (message) => {
        if (sessions.mayAct(peer) && this.#host.isServing()) turns.enqueueJoint(peer, message);
      },
      onBad: (reason) => transport.disconnect(peer, `unreadable frame: ${reason}`),
    };
  }

  /** Called for messages that are answered outside of a turn. */
  #mayAnswer(peer: ReplicaId): boolean {
    const { context, clock, pulse, sessions } = this.#host;
    if (!sessions.mayAct(peer) || !this.#host.isServing()) return false;
    context.tick = clock.tick();
    pulse.beatSoon(context.tick);
    return true;
  }

  /** True if `#onMessage` would do nothing but queue a usual message. */
  #isForTurns(from: ReplicaId): boolean {
    const { sessions, inspections } = this.#host;
    return sessions.mayAct(from) && inspections.isEmpty && this.#host.isServing();
  }

  #onMessage(from: ReplicaId, message: Message): void {
    const { sessions, turns, inspections, counters } = this.#host;
    if (!sessions.mayAct(from)) return;
    if (message.type === "state-reply" && inspections.onReply(from, message)) return;
    // A node must not act on keys before its bootstrap, nor on a disk that lost state (P29).
    if (!this.#host.isServing()) return;
    if (message.type === "fetch") counters.catchUps++;
    else if (message.type === "learn") counters.countLearned(message.entry);
    turns.enqueueMessage(from, message);
  }
}
