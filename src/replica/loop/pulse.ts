/**
 * A beat is the periodic callback of a node. It sends heartbeats, decides which peers are suspected, and drives
 * background work. A beat every few milliseconds costs more than everything else that a node with few clients does. So
 * a node without work rests: it beats when a heartbeat is due, and at least twice a second. The first input ends the rest.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { HEARTBEAT } from "../peers/heartbeats.ts";
import { MIN_SILENCE_TICKS } from "../peers/peers.ts";
import type { EventLoopStall } from "./event-loop-stall.ts";

/** A beat that comes later than this follows a stall of the event loop. */
export const LATE_TICKS = 8;
/** Interval while there is work. */
const BEAT_TICKS = 4;
/** Interval at rest while a peer has not answered, so that a silent peer is suspected in time (P10). */
const JUDGE_TICKS = MIN_SILENCE_TICKS + 1;
/** A node rests when it had no input about keys for this long, and is not active. */
const REST_AFTER_TICKS = 50;
/** After this time without such input, the node rests even if it is active, and beats less often. */
const LONG_REST_AFTER_TICKS = 2000;

export interface PulseHost {
  readonly clock: Clock;
  readonly stall: EventLoopStall;
  /** `lateTicks`: how late the beat comes, which is how long the event loop was blocked. */
  readonly beat: (lateTicks: number) => void;
  /** True if there is work that needs beats to continue. */
  readonly hasWork: () => boolean;
  /** True while keys are in flight, or a background walk is under way. Such work delays the rest by 2 s at most. */
  readonly isActive: () => boolean;
  /** True while a peer has not answered. */
  readonly isAwaiting: () => boolean;
  /** When the next heartbeat is due. */
  readonly heartbeatTick: () => number;
}

/** "judgement": the node rests, but its next beat comes early, because a peer has not answered yet. */
type Mode = "work" | "rest" | "judgement";

export class Pulse {
  readonly #host: PulseHost;
  #timer: TimerHandle | null = null;
  #mode: Mode = "work";
  #isStopped = false;
  #dueTick = 0;
  /** When the last input came. */
  #inputTick = 0;

  constructor(host: PulseHost) {
    this.#host = host;
  }

  start(): void {
    this.#inputTick = this.#dueTick = this.#host.clock.tick();
    this.#run();
  }

  /** May be called during a beat: a callback of that beat can close the node. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Called when a turn has input about keys. */
  onInput(tick: number): void {
    this.#inputTick = tick;
    this.beatSoon(tick);
  }

  /**
   * Called when this node sends a message to a peer. Without a heartbeat soon after, the peer's silence would look like
   * a failure at the next beat.
   */
  beatSoon(tick: number): void {
    if (this.#mode === "work" || this.#timer === null) return;
    this.#host.stall.wake(tick);
    if (this.#dueTick <= tick) return; // the late beat has to report how late it is
    this.#timer.cancel();
    this.#beatAfter("work", BEAT_TICKS, tick);
  }

  /** Called when a peer has sent something. */
  onAnswer(): void {
    if (this.#mode !== "judgement" || this.#timer === null || this.#host.isAwaiting()) return;
    const tick = this.#host.clock.tick();
    if (this.#dueTick <= tick) return; // a new rest would hide the stall that has delayed the beat (P12)
    this.#timer.cancel();
    this.#rest(tick);
  }

  readonly #run = (): void => {
    const { clock, stall, beat, hasWork, isActive } = this.#host;
    const tick = clock.tick();
    this.#timer = null;
    beat(Math.max(0, tick - this.#dueTick));
    if (this.#isStopped) return;
    const restTick = this.#inputTick + (isActive() ? LONG_REST_AFTER_TICKS : REST_AFTER_TICKS);
    if (tick > restTick && !stall.isRecent && !hasWork()) this.#rest(tick);
    else this.#beatAfter("work", BEAT_TICKS, tick);
  };

  #rest(tick: number): void {
    const isJudging = this.#host.isAwaiting();
    const ticks = isJudging ? JUDGE_TICKS : this.#untilHeartbeat(tick);
    this.#host.stall.sleepUntil(tick + ticks);
    this.#beatAfter(isJudging ? "judgement" : "rest", ticks, tick);
  }

  #untilHeartbeat(tick: number): number {
    if (tick > this.#inputTick + LONG_REST_AFTER_TICKS) return HEARTBEAT.rest;
    return Math.min(HEARTBEAT.idle, Math.max(BEAT_TICKS, this.#host.heartbeatTick() - tick));
  }

  #beatAfter(mode: Mode, ticks: number, tick: number): void {
    this.#mode = mode;
    this.#dueTick = tick + ticks;
    this.#timer = this.#host.clock.after(ticks, this.#run);
  }
}
