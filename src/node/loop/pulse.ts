/**
 * A beat is the periodic callback of a node. It sends heartbeats, decides which peers are suspected, and drives
 * background work. A beat every few milliseconds costs more than everything else that a node without clients does. So
 * such a node is "at rest": its beats are far apart. The first input ends the rest.
 */
import type { Clock, TimerHandle } from "../clock.js";
import { HEARTBEAT, MIN_SILENCE_TICKS } from "../peers/peers.js";
import type { EventLoopStall } from "./event-loop-stall.js";

/** A beat that comes later than this follows a stall of the event loop. */
export const LATE_TICKS = 8;
/** Interval while there is work. */
const BEAT_TICKS = 4;
/** Interval at rest. It equals the heartbeat interval at rest. */
const REST_TICKS = HEARTBEAT.rest;
/** Interval at rest while a peer has not answered, so that a silent peer is suspected in time (P10). */
const JUDGE_TICKS = MIN_SILENCE_TICKS + 1;
/** A node without input about keys for this long is at rest. */
const REST_AFTER_TICKS = 2000;

export interface PulseHost {
  readonly clock: Clock;
  readonly stall: EventLoopStall;
  /** `lateTicks`: how late the beat comes, which is how long the event loop was blocked. */
  readonly beat: (lateTicks: number) => void;
  /** True if there is work that needs beats to continue. */
  readonly hasWork: () => boolean;
  /** True while a peer has not answered. */
  readonly isAwaiting: () => boolean;
}

export class Pulse {
  readonly #host: PulseHost;
  #timer: TimerHandle | null = null;
  #isResting = false;
  /** The next beat comes early, because a peer has not answered yet. */
  #isJudging = false;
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
    if (!this.#isResting || this.#timer === null) return;
    this.#timer.cancel();
    this.#beatAfter(BEAT_TICKS, tick);
  }

  /** Called when a peer has sent something. */
  onAnswer(): void {
    if (!this.#isJudging || this.#timer === null || this.#host.isAwaiting()) return;
    this.#timer.cancel();
    this.#rest(REST_TICKS, this.#host.clock.tick());
  }

  readonly #run = (): void => {
    const { clock, beat, hasWork, isAwaiting } = this.#host;
    const tick = clock.tick();
    this.#timer = null;
    beat(Math.max(0, tick - this.#dueTick));
    if (this.#isStopped) return;
    const mayRest = tick > this.#inputTick + REST_AFTER_TICKS && !hasWork();
    if (mayRest) this.#rest(isAwaiting() ? JUDGE_TICKS : REST_TICKS, tick);
    else this.#beatAfter(BEAT_TICKS, tick);
  };

  #rest(ticks: number, tick: number): void {
    this.#host.stall.sleepUntil(tick + ticks);
    this.#beatAfter(ticks, tick);
  }

  #beatAfter(ticks: number, tick: number): void {
    this.#isResting = ticks !== BEAT_TICKS;
    this.#isJudging = ticks === JUDGE_TICKS;
    this.#dueTick = tick + ticks;
    this.#timer = this.#host.clock.after(ticks, this.#run);
  }
}
