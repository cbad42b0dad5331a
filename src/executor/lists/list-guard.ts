/** Makes sure that the lists of an attempt are true at the moment at which it takes effect: those of flushes (E9), and all others (L11). */
import type { Key } from "../../base/key.ts";
import type { Task } from "../../base/task.ts";
import type { RunResult } from "../run.ts";
import type { CommitOutcome } from "../transactions/commits.ts";
import type { Lister, ListProblem, ListsWatch, MissedList, WriteHold } from "./list-loads.ts";

/** A slow replica may still store the intents of the attempt during a look. */
const MOST_LOOKS = 4;

/** What a commit needs of the lists of its calls. */
export interface CommitGuard {
  readonly holdsWriters: boolean;
  /** The lists stay true from before the intents until `check`, so checks can confirm the keys that were only read (T18). */
  readonly allowsChecks?: boolean;
  check(run: RunResult): Task<CommitOutcome | null>;
}

export class ListGuard implements CommitGuard {
  /** The keys of a list have changed, so the next attempt should let the writers wait. */
  hasLost = false;
  readonly #lister: Lister;
  readonly #flushed = new Set<number>();
  readonly #paused = new Set<number>();
  readonly #resumes: (() => void)[] = [];
  #hold: WriteHold | null = null;
  #watch: ListsWatch | null = null;

  constructor(lister: Lister) {
    this.#lister = lister;
  }

  /** The commit must pass the holds of other attempts too, or each would wait for the other. */
  get holdsWriters(): boolean {
    return this.#hold !== null || this.#paused.size > 0;
  }

  /** Before the lists are loaded. Under steady writers, no list would stay true until the commit. Returns their `notedFor`. */
  *prepare(missed: readonly MissedList[], wantsPause: boolean): Task<string | undefined> {
    const before = this.#flushed.size;
    for (const { filter } of missed) if (filter.isForFlush === true) this.#flushed.add(filter.database);
    if (this.#flushed.size > before) {
      const wider = yield* this.#lister.hold([...this.#flushed]);
      this.#hold?.release();
      this.#hold = wider;
    }
    const listed = missed.flatMap(({ filter }) => (filter.isForFlush === true ? [] : filter.database));
    const free = [...new Set(listed)].filter((one) => !this.#paused.has(one) && !this.#flushed.has(one));
    const resume = wantsPause && free.length > 0 ? yield* this.#lister.pause(free) : null;
    if (resume !== null) {
      this.#resumes.push(resume);
      for (const database of free) this.#paused.add(database);
    }
    if (listed.length > 0) this.#watch ??= this.#lister.watch();
    return this.#watch?.name;
  }

  /** Null: at one moment of this call, the lists were true, and the flushed databases had no key besides those of the run. */
  *check({ flushed, usedKeys, calls }: RunResult): Task<CommitOutcome | null> {
    const known = new Set(usedKeys);
    const flushes = flushed !== undefined && !calls.every(({ isThrown }) => isThrown);
    let isTrue = flushes ? yield* this.#areEmpty(flushed, known) : true;
    if (isTrue === true && this.#watch !== null) {
      isTrue = yield* this.#watch.isUnchanged(known);
      this.hasLost = isTrue === false;
    }
    if (typeof isTrue === "boolean") return isTrue ? null : { status: "lost", keys: [] };
    return { status: "not-applied", code: isTrue.code === "ERR" ? "FAILED" : isTrue.code, message: isTrue.message };
  }

  *#areEmpty(databases: readonly number[], known: ReadonlySet<Key>): Task<boolean | ListProblem> {
    for (let looks = 0; looks < MOST_LOOKS && this.#hold !== null; looks++) {
      const found = yield* this.#hold.whileUnchanged(this.#lister.hasOthers(databases, known));
      if (found !== null) return typeof found === "boolean" ? !found : found;
    }
    return false;
  }

  /** The lists will be loaded again. */
  forgetLists(): void {
    if (this.#watch !== null) this.#lister.unwatch(this.#watch);
    this.#watch = null;
  }

  release(): void {
    this.forgetLists();
    this.#hold?.release();
    this.#hold = null;
    for (const resume of this.#resumes.splice(0)) resume();
  }
}
