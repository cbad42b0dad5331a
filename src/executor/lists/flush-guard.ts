/** Makes sure that an attempt whose calls flush databases removes all their keys (E9). */
import type { Key } from "../../base/key.js";
import type { Task } from "../../base/task.js";
import type { CommitOutcome } from "../transactions/commits.js";
import type { Lister, MissedList } from "./list-loads.js";

export class FlushGuard {
  readonly #lister: Lister;
  readonly #databases = new Set<number>();
  readonly #releases: (() => void)[] = [];

  constructor(lister: Lister) {
    this.#lister = lister;
  }

  /** Before the lists are loaded. Under steady writers, no list would stay true until the commit. */
  *hold(missed: readonly MissedList[]): Task<void> {
    const wanted = missed.flatMap(({ filter }) => (filter.isForFlush === true ? filter.database : []));
    const further = wanted.filter((database) => !this.#databases.has(database));
    for (const database of further) this.#databases.add(database);
    if (further.length > 0) this.#releases.push(yield* this.#lister.hold(further));
  }

  /** While the commit holds its keys. Null: it may be decided. */
  *check(held: readonly Key[]): Task<CommitOutcome | null> {
    const known = new Set(held);
    for (const database of this.#databases) {
      const others = yield* this.#lister.findOthers(database, known);
      if ("code" in others)
        return { status: "not-applied", code: others.code === "ERR" ? "FAILED" : others.code, message: others.message };
      if (others.length > 0) return { status: "lost", keys: [] };
    }
    return null;
  }

  release(): void {
    for (const release of this.#releases.splice(0)) release();
  }
}
