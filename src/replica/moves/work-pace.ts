/**
 * Limits how much a replica does for moves at a time. All groups of a node share its event loop, so clients of all
 * groups wait for this work.
 */
import type { Clock } from "../../base/clock.js";
import { Pace, type PaceOptions } from "../common/pace.js";

/** Limits for the number of keys in one step, and for the time that a step takes. */
const LEAST_KEYS = 128;
const MOST_KEYS = 1024;
const STEP_US = 1000;
const LATE_STEP_US = 300;
/** While the old group serves, the pause after each part of a copy is this multiple of the time that the part took. */
const REST_FACTOR = 4;

export class WorkPace {
  /** Limits the rate at which keys are copied. */
  readonly #copies: Pace;
  readonly #clock: Clock;
  #isLate = false;
  #keys = LEAST_KEYS;
  #restUntilUs = 0;

  constructor(options: PaceOptions, clock: Clock) {
    this.#copies = new Pace(options, clock.tick());
    this.#copies.begin(); // start slowly, because V8 has not optimised the code yet
    this.#clock = clock;
  }

  /** `isLate`: clients wait for the event loop. */
  beat(tick: number, isLate: boolean): void {
    this.#isLate = isLate;
    this.#copies.advance(tick);
    if (isLate) this.#copies.slowDown();
  }

  /** Runs one step of a long task. `step` gets the number of keys that it may process. */
  run(step: (keys: number) => void): void {
    const beganUs = this.#clock.microseconds();
    step(this.#keys);
    const us = this.#clock.microseconds() - beganUs;
    const mostUs = this.#isLate ? LATE_STEP_US : STEP_US;
    if (us > mostUs) this.#keys = Math.max(LEAST_KEYS, this.#keys >> 1);
    else if (us < mostUs / 2) this.#keys = Math.min(MOST_KEYS, this.#keys * 2);
  }

  /** Works on what another replica has sent for a copy. */
  copy(work: () => void): void {
    const beganUs = this.#clock.microseconds();
    work();
    const nowUs = this.#clock.microseconds();
    this.#restUntilUs = nowUs + REST_FACTOR * (nowUs - beganUs);
  }

  get mayCopy(): boolean {
    return this.#copies.mayTake && this.#clock.microseconds() >= this.#restUntilUs;
  }

  noteCopied(bytes: number): void {
    this.#copies.takeKey();
    this.#copies.takeBytes(bytes);
  }
}
