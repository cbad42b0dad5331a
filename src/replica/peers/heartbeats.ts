/** Decides when a node sends heartbeats, and to which peers (P10). The longer it has had no work, the fewer it sends. */
import { isSilent, type Peer, SILENCE_CHECK_TICKS } from "./peers.ts";

/** Intervals in ticks. `busy` applies only to a silent peer. */
export const HEARTBEAT = { busy: SILENCE_CHECK_TICKS, idle: 100, rest: 500 } as const;

const IDLE_AFTER_TICKS = 1000;
const SLOW_AFTER_TICKS = 2000;

const NOBODY: readonly Peer[] = [];

function intervalAfter(ticksWithoutWork: number): number {
  if (ticksWithoutWork < IDLE_AFTER_TICKS) return HEARTBEAT.busy;
  return ticksWithoutWork < SLOW_AFTER_TICKS ? HEARTBEAT.idle : HEARTBEAT.rest;
}

export class Heartbeats {
  /** When the node last sent a message other than a control message. */
  lastWorkTick = 0;
  #nextTick = 0;

  onWork(tick: number): void {
    this.lastWorkTick = tick;
    // An answer can be late or go to another replica. A heartbeat then shows that the peer is running.
    this.#nextTick = Math.min(this.#nextTick, tick + HEARTBEAT.busy);
  }

  /** Returns the peers that get a heartbeat now. Even a peer that is not ready gets one: the reply names its map. */
  takeDue(peers: readonly Peer[], tick: number): readonly Peer[] {
    if (tick < this.#nextTick) return NOBODY;
    const interval = intervalAfter(tick - this.lastWorkTick);
    this.#nextTick = tick + interval;
    // A peer that answers other messages needs no heartbeat, except for a periodic measurement.
    const isDue = (peer: Peer): boolean =>
      interval !== HEARTBEAT.busy ||
      isSilent(peer, tick) ||
      peer.answerTimes.wantsHeartbeat ||
      tick >= peer.lastBeatTick + HEARTBEAT.idle;
    return peers.filter((peer) => peer.connected && isDue(peer));
  }

  /** When the next heartbeat is due, unless a peer becomes silent. */
  dueTick(peers: readonly Peer[]): number {
    let last = Number.POSITIVE_INFINITY;
    for (const { connected, lastBeatTick } of peers) if (connected) last = Math.min(last, lastBeatTick);
    return Math.max(this.#nextTick, last + HEARTBEAT.idle);
  }
}
