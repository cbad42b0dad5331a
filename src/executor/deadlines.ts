/**
 * Owns the time of calls (C31). Other files report two events: a call *makes progress*, or it *waits for others* who do.
 *
 * A call is overdue after `timeouts.requestMs` without either event. It begins no further attempt when it has had
 * MOST_TIMEOUTS times that limit, not counting its waits.
 */
import type { Clock } from "../base/clock.ts";
import { TransientMap } from "../base/transient-map.ts";
import { type CallFailure, STALLED, UNDECIDED } from "./call.ts";
import { LONG_WORK_SHARE, MOST_TIMEOUTS, SHARE_FOR_WRITE, STEP_BYTES_PER_MS, STEP_MS_PER_KEY } from "./tuning.ts";

/** Checks in the time of one request. A job is overdue one check late, so that the more exact error of a replica wins. */
const CHECKS = 30;
const MAX_PAUSE_TICKS = 100;

export class JobClock {
  #sinceTick: number;
  #eventTick: number;

  /** `tick`: when the call arrived, or was woken. */
  constructor(tick: number) {
    this.#sinceTick = this.#eventTick = tick;
  }

  onProgress(tick: number): void {
    this.#eventTick = Math.max(this.#eventTick, tick);
  }

  /** The call has waited for work that its limit is not meant for, usually that of other calls. */
  onWait(untilTick: number, fromTick = this.#eventTick): void {
    this.#sinceTick += Math.max(0, untilTick - Math.max(fromTick, this.#sinceTick));
    this.onProgress(untilTick);
  }

  /** Without its waits. */
  ageAt(tick: number): number {
    return Math.max(0, tick - this.#sinceTick);
  }

  silenceAt(tick: number): number {
    return Math.max(0, tick - this.#eventTick);
  }

  /** True if the call must not begin an attempt. */
  isSpent(tick: number, requestTicks: number): boolean {
    return this.silenceAt(tick) > requestTicks || this.ageAt(tick) > MOST_TIMEOUTS * requestTicks;
  }
}

/** Judges whether an attempt makes progress. Quick local work proves nothing: it also succeeds without a majority. */
export class Steps {
  readonly #clock: Clock;
  readonly #requestTicks: number;
  #progressTick = -Infinity;
  #beganTick = 0;
  /** Until this tick, the present step counts as work. */
  #worksUntilTick = 0;
  #stalledAs: CallFailure | null = STALLED;

  constructor(clock: Clock, requestTicks: number) {
    this.#clock = clock;
    this.#requestTicks = requestTicks;
  }

  /** Begins a step that needs the replicas. Calls get `stalledAs` if they become overdue in it. */
  begin(stalledAs: CallFailure, keys = 0, bytes = 0): void {
    // The limit of a request covers the first part of that time.
    this.#begin(stalledAs, keys * STEP_MS_PER_KEY + bytes / STEP_BYTES_PER_MS - this.#requestTicks / 2);
  }

  /** Begins a step that has limits of its own, such as a script. */
  beginWork(): void {
    this.#begin(null, Infinity);
  }

  #begin(stalledAs: CallFailure | null, expectedTicks: number): void {
    const tick = this.#clock.tick();
    if (this.#stalledAs === null) this.#progressTick = this.progressTickAt(tick);
    this.#beganTick = tick;
    this.#worksUntilTick = tick + expectedTicks;
    this.#stalledAs = stalledAs;
  }

  /** The present step, or a part of it, has got its answer. */
  onAnswer(from: "majority" | "anywhere"): void {
    const tick = this.#clock.tick();
    if (from === "majority" || this.isLong(tick - this.#beganTick)) this.#progressTick = tick;
  }

  isLong(ticks: number): boolean {
    return ticks > this.#requestTicks * LONG_WORK_SHARE;
  }

  /** When the attempt last made progress. */
  progressTickAt(tick: number): number {
    const workedUntilTick = Math.min(tick, this.#worksUntilTick);
    return Math.max(this.#progressTick, this.isLong(workedUntilTick - this.#beganTick) ? workedUntilTick : -Infinity);
  }

  get expectedEndTick(): number {
    return this.#worksUntilTick;
  }

  /**
   * Null: the step must not be interrupted. A commit that has begun late gets the time in which a replica, also of another
   * group, refuses a write for lack of space (D12).
   */
  outcomeAt(tick: number): CallFailure | null {
    const mayBeRefused = this.#stalledAs === UNDECIDED && tick < this.#beganTick + this.#requestTicks * SHARE_FOR_WRITE;
    return mayBeRefused ? null : this.#stalledAs;
  }
}

interface Timed {
  readonly number: number;
  readonly clock: JobClock;
}

/** Looks at the jobs that are queued or in an attempt. */
export class Deadlines<Job extends Timed> {
  readonly #clock: Clock;
  readonly #silenceTicks: number;
  readonly #pauseTicks: number;
  readonly #owner: DeadlineOwner<Job>;
  readonly #jobs = new TransientMap<number, Job>();
  #isScheduled = false;

  constructor(clock: Clock, requestTicks: number, owner: DeadlineOwner<Job>) {
    this.#clock = clock;
    this.#pauseTicks = Math.min(Math.ceil(requestTicks / CHECKS), MAX_PAUSE_TICKS);
    this.#silenceTicks = requestTicks + this.#pauseTicks;
    this.#owner = owner;
  }

  add(job: Job): void {
    this.#jobs.set(job.number, job);
    this.#schedule();
  }

  remove(job: Job): void {
    this.#jobs.delete(job.number);
  }

  /** The check follows the input of its turn. After a stall of this process, that input may have the answers. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.after(this.#pauseTicks, () => this.#clock.defer(this.#check));
  }

  readonly #check = (): void => {
    const tick = this.#clock.tick();
    const isOverdue = ({ clock }: Job): boolean => clock.silenceAt(tick) > this.#silenceTicks;
    this.#isScheduled = false;
    for (const job of [...this.#jobs.values()].filter(isOverdue)) {
      this.#owner.reportEvents(job, tick);
      if (isOverdue(job)) this.#owner.onOverdue(job, tick);
    }
    if (this.#jobs.size > 0) this.#schedule();
  };
}

export interface DeadlineOwner<Job> {
  /** Gives the job's clock the events that it has not got yet. */
  reportEvents(job: Job, tick: number): void;
  /** Called at each check, until the job is removed. */
  onOverdue(job: Job, tick: number): void;
}
