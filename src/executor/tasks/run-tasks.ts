/** The long jobs of one run: which tasks it has used, which one it lacks, and how much it has computed (C41, C43). */
import { isDeepStrictEqual } from "node:util";
import type { Key } from "../../base/key.ts";
import type { DoneTask, TaskOrder } from "../../values/tasks/task.ts";
import type { Purpose } from "../../values/purpose.ts";

/** Each task repeats the run. Further jobs run in place, within the limits of a call. */
const MAX_TASKS = 256;
const MAX_SHORT_TASKS = 8;

/** Plain data, like the report. */
export interface TaskInput {
  /** In the order in which earlier runs have asked for them. */
  readonly done: readonly DoneTask[];
  /** A job on more elements is a task. */
  readonly longElements: number;
  /** The first jobs are tasks even if they are short. */
  readonly prefersTasks?: boolean;
  /** A command or transaction that computes more ends the run. */
  readonly maxWork: number;
}

export interface TaskReport {
  /** The run has used the first so many of the done tasks. */
  used: number;
  /** The task after these, with its sources and its target. */
  missed: { readonly order: TaskOrder; readonly keys: readonly Key[]; readonly purpose: Purpose } | null;
  /** A job ran here that could have been a task. */
  hasShortJobs: boolean;
  isOverworked: boolean;
}

export class RunTasks {
  /** Null while there is nothing to report. */
  report: TaskReport | null = null;
  /** Of the present command or transaction. */
  work = 0;
  readonly #input: TaskInput | undefined;

  /** Without an input, all jobs run in place. */
  constructor(input: TaskInput | undefined) {
    this.#input = input;
  }

  isLong(elements: number): boolean {
    const used = this.report?.used ?? 0;
    if (this.#input === undefined || elements <= 0 || used >= MAX_TASKS) return false;
    if (elements > this.#input.longElements || (this.#input.prefersTasks === true && used < MAX_SHORT_TASKS))
      return true;
    this.#report().hasShortJobs = true;
    return false;
  }

  /** False: the run must end. */
  spend(work: number): boolean {
    this.work += work;
    if (this.work <= (this.#input?.maxWork ?? Infinity)) return true;
    this.#report().isOverworked = true;
    return false;
  }

  /** A result is used once, so no two trees share its pages (C16). Null: it is missing. */
  take(order: TaskOrder, keys: readonly Key[], purpose: Purpose): DoneTask | null {
    const report = this.#report();
    const done = this.#input?.done[report.used];
    // Equal images name the same pages, which never change.
    if (done !== undefined && isDeepStrictEqual(done.order, order)) {
      report.used++;
      return done;
    }
    report.missed = { order, keys, purpose };
    return null;
  }

  #report(): TaskReport {
    return (this.report ??= { used: 0, missed: null, hasShortJobs: false, isOverworked: false });
  }
}
