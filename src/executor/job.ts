/** A call inside the executor, with what its earlier attempts have shown. */
import type { TimerHandle } from "../base/clock.js";
import type { Key } from "../base/key.js";
import type { Call, CallHandle, CallOutcome } from "./call.js";
import type { Guest } from "./hosts/guest.js";

const NO_KEYS: readonly Key[] = [];

export class Job implements CallHandle {
  readonly call: Call;
  readonly done: (outcome: CallOutcome) => void;
  /** Rises in the order of arrival. */
  readonly number: number;
  /** When it arrived or was woken, plus the time that it has waited for the work of others. */
  sinceTick: number;
  /** The keys to load: the declared ones, and those that its last run used. */
  keys: readonly Key[] = NO_KEYS;
  /** The index of the queue that held it back last. */
  heldAt = 0;
  /** The keys on which it has lost, which the next attempt claims (C11). */
  contested: readonly Key[] = NO_KEYS;
  losses = 0;
  /** The time of its steps that got their answers. It does not count against the deadline (C31). */
  answeredTicks = 0;
  /** A batch with this job failed as a whole. */
  isAlone = false;
  stopsAtMiss = false;
  /** It has met a limit of runs, so even its short jobs become tasks (C41). */
  prefersTasks = false;
  /** How often it has got its whole time again, after an attempt with long jobs. */
  restarts = 0;
  /** The last result, if it was not final. */
  provisional: CallOutcome | null = null;
  timer: TimerHandle | null = null;
  isCancelled = false;
  /** It has its outcome. If that came from its deadline, a queue or an attempt may still hold the job. */
  isOver = false;
  /** An attempt took so long that a value which it wrote would have expired before its commit (C30). */
  wasOutdated = false;
  /** Set if the call is that of another node. */
  guest: Guest | null = null;
  /** Others use its keys too. So it queues with them, even if it only reads. */
  isHot = false;
  /** Its present attempt, or its trip to a host. */
  attempt: { outcomeAtDeadline(tick: number): CallOutcome | null } | null = null;
  readonly #onCancel: (job: Job) => void;

  constructor(call: Call, done: Job["done"], number: number, tick: number, onCancel: (job: Job) => void) {
    this.call = call;
    this.done = done;
    this.number = number;
    this.sinceTick = tick;
    this.#onCancel = onCancel;
    this.expect(NO_KEYS);
  }

  get isWaiting(): boolean {
    return this.provisional !== null;
  }

  cancel(): void {
    this.isCancelled = true;
    this.#onCancel(this);
  }

  /** The next run will probably use these keys. The job must not be in a queue. */
  expect(used: readonly Key[]): void {
    const { keys } = this.call;
    this.keys = keys.length <= 1 && used.length === 0 ? keys : [...new Set(keys.concat(used))];
    this.heldAt = 0;
  }
}
