/** Makes sure that an attempt whose calls flush databases removes all their keys (E9). */
import type { Task } from "../../base/task.js";
import type { RunResult } from "../run.js";
import type { CommitOutcome } from "../transactions/commits.js";
import type { Lister, MissedList, WriteHold } from "./list-loads.js";

/** A slow replica may still store the intents of the attempt during a look. */
const MOST_LOOKS = 4;

export class FlushGuard {
  readonly #lister: Lister;
  readonly #databases = new Set<number>();
  #hold: WriteHold | null = null;

  constructor(lister: Lister) {
    this.#lister = lister;
  }

  /** Before the lists are loaded. Under steady writers, no list would stay true until the commit. */
  *hold(missed: readonly MissedList[]): Task<void> {
    const before = this.#databases.size;
    for (const { filter } of missed) if (filter.isForFlush === true) this.#databases.add(filter.database);
    if (this.#databases.size === before) return;
    const wider = yield* this.#lister.hold([...this.#databases]);
    this.release();
    this.#hold = wider;
  }

  /** Null: at one moment, the flushed databases had no key besides those of the run. */
  *check({ flushed = [], usedKeys }: RunResult): Task<CommitOutcome | null> {
    const known = new Set(usedKeys);
    for (let looks = 0; looks < MOST_LOOKS && this.#hold !== null; looks++) {
      const found = yield* this.#hold.whileUnchanged(this.#lister.hasOthers(flushed, known));
      if (found === false) return null;
      if (found === true) break;
      if (found !== null)
        return { status: "not-applied", code: found.code === "ERR" ? "FAILED" : found.code, message: found.message };
    }
    return { status: "lost", keys: [] };
  }

  release(): void {
    this.#hold?.release();
    this.#hold = null;
  }
}
