/** The tasks of one attempt: it keeps their keys claimed, and owns their pages until the commit (C41, C42). */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { DoneTask } from "../../values/tasks/task.ts";
import { MAX_CLAIM_MS } from "../../values/transaction-fields.ts";
import type { CallFailure } from "../call.ts";
import type { Loads, PageStore } from "../loads.ts";
import type { Commits } from "../transactions/commits.ts";
import type { TaskReport } from "./run-tasks.ts";
import { type TaskOutcome, TaskRunner } from "./task-runner.ts";
import type { TaskSlots } from "./task-slots.ts";

/** Further keys are not claimed, because each renewal writes all of them. */
const MAX_CLAIMED = 128;
/** The runs of an attempt may ask for other tasks than before so often. */
const MAX_REPEATS = 2;

type Missed = NonNullable<TaskReport["missed"]>;

export interface TaskParts {
  readonly commits: Commits;
  readonly pages: PageStore;
  readonly clock: Clock;
  /** Reads do not wait for the longer tasks of writes. */
  readonly taskSlots: Readonly<Record<"read" | "write", TaskSlots>>;
}

export interface TaskOwner {
  readonly loads: Loads;
  readonly claims: boolean;
  ageMs(): number;
  runAgain(): void;
  onLost(keys: readonly Key[]): void;
  onDamaged(key: Key): void;
  onFailed(failure: CallFailure): void;
}

export class AttemptTasks {
  readonly done: DoneTask[] = [];
  /** The time for all further runs, once an order has turned out to depend on the time. */
  fixedNowMs: number | null = null;
  readonly #parts: TaskParts;
  readonly #owner: TaskOwner;
  readonly #slots: TaskSlots;
  /** For each done task the owner of its pages, and the time of the run that ordered it. */
  readonly #held: { runner: TaskRunner | null; readonly nowMs: number }[] = [];
  readonly #claimed = new Set<Key>();
  #endAnnouncement: (() => void) | null = null;
  #hasSlot = false;
  #repeats = 0;

  constructor(parts: TaskParts, owner: TaskOwner) {
    this.#parts = parts;
    this.#owner = owner;
    this.#slots = parts.taskSlots[owner.claims ? "write" : "read"];
  }

  /** Takes the next step towards the task that a run has missed after `used` others. */
  perform(missed: Missed, used: number, usedKeys: readonly Key[], nowMs: number): void {
    const owner = this.#owner;
    const wanted = owner.claims ? [...new Set([...missed.keys, ...usedKeys.slice(0, MAX_CLAIMED)])] : [];
    const unclaimed = wanted.filter((key) => !this.#claimed.has(key)).slice(0, MAX_CLAIMED - this.#claimed.size);
    const unfit = this.#held[used];
    if (!this.#hasSlot) {
      this.#hasSlot = true;
      this.#slots.take(() => this.perform(missed, used, usedKeys, nowMs));
    } else if (unclaimed.length > 0) this.#claim(unclaimed);
    else if (unfit !== undefined && this.fixedNowMs === null) {
      this.fixedNowMs = unfit.nowMs;
      owner.runAgain();
    } else if (unfit !== undefined && ++this.#repeats > MAX_REPEATS) owner.onLost(missed.keys);
    else {
      this.#discardFrom(used);
      const runner: TaskRunner = new TaskRunner(
        this.#parts.pages,
        this.#parts.clock,
        missed.order,
        (outcome) => {
          this.#held.push({ runner, nowMs });
          this.#onOutcome(outcome, missed.keys);
        },
        missed.purpose,
      );
    }
  }

  /** Called before the commit, so that no renewal follows it. */
  endRenewals(): void {
    this.#endAnnouncement?.();
  }

  /** The commit has succeeded, or may have. So roots may reach the pages of the first `used` tasks (C19). */
  keep(used: number): void {
    for (const held of this.#held.slice(0, used)) held.runner = null;
  }

  end(): void {
    this.endRenewals();
    this.#discardFrom(0);
    if (this.#claimed.size > 0) this.#parts.commits.release([...this.#claimed]);
    this.#slots.release();
  }

  #onOutcome(outcome: TaskOutcome, keys: readonly Key[]): void {
    const owner = this.#owner;
    if (outcome === "incomplete") {
      // A page is absent if its owner has changed, or if the structure is damaged (C17).
      owner.loads.loadKeys(keys, "strong", (changed) => {
        if (changed.length > 0) owner.onLost(changed);
        else {
          if (keys[0] !== undefined && !keys.some((key) => owner.loads.refused.has(key))) owner.onDamaged(keys[0]);
          owner.runAgain();
        }
      });
    } else if ("status" in outcome) owner.onFailed(outcome);
    else {
      this.done.push(outcome);
      owner.runAgain();
    }
  }

  #discardFrom(index: number): void {
    this.done.splice(index);
    for (const { runner } of this.#held.splice(index)) runner?.discard();
  }

  #claim(keys: readonly Key[]): void {
    const owner = this.#owner;
    owner.loads.loadKeys(keys, { ageMs: owner.ageMs(), claimMs: MAX_CLAIM_MS }, () => {
      for (const key of keys) this.#claimed.add(key);
      // This also pauses collections, which would raise the stamp of an absent target (C1).
      this.#endAnnouncement ??= this.#parts.commits.announce(() => [...this.#claimed], owner.ageMs());
      owner.runAgain();
    });
  }
}
