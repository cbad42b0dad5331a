/** Looks at the jobs that are queued or in an attempt, when their time is over (C31). */
import type { Clock } from "../base/clock.js";
import { TransientMap } from "../base/transient-map.js";
import type { Job } from "./job.js";

/** Checks in the time of one request. A job is overdue one check late, so that the more exact error of a replica wins. */
const CHECKS = 30;
const MAX_PAUSE_TICKS = 100;

export class Deadlines {
  readonly #clock: Clock;
  readonly #requestTicks: number;
  readonly #pauseTicks: number;
  readonly #onOverdue: (job: Job, tick: number) => void;
  readonly #jobs = new TransientMap<number, Job>();
  #isScheduled = false;

  /** `onOverdue` is called at each check, until the job is removed. */
  constructor(clock: Clock, requestTicks: number, onOverdue: (job: Job, tick: number) => void) {
    this.#clock = clock;
    this.#requestTicks = requestTicks;
    this.#pauseTicks = Math.min(Math.ceil(requestTicks / CHECKS), MAX_PAUSE_TICKS);
    this.#onOverdue = onOverdue;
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
    const oldestTick = tick - this.#requestTicks - this.#pauseTicks;
    this.#isScheduled = false;
    for (const job of [...this.#jobs.values()])
      if (job.sinceTick + job.answeredTicks < oldestTick) this.#onOverdue(job, tick);
    if (this.#jobs.size > 0) this.#schedule();
  };
}
