/** Validates transactions, and makes their writes durable. Transactions that are ready together share their flushes. */
import type { Key } from "../base/key.ts";
import { type Expiry, timedNow } from "./expiry.ts";
import { writeAtomically } from "./journal.ts";
import { storedExpiries } from "./stored-expiries.ts";
import type { Write } from "./values.ts";
import type { PresentView } from "./views.ts";
import { costOf } from "./writer.ts";

export interface Commit {
  readonly writes: readonly Write[];
  hasConflict(): boolean;
}

interface Group {
  readonly commits: Commit[];
  bytes: number;
  /** Of the gate, when the group began. */
  readonly epoch: number;
  /** Resolves with the commits that had no conflict. */
  readonly done: Promise<ReadonlySet<Commit>>;
}

export class Commits {
  readonly #present: PresentView;
  /** The group that still takes commits. */
  #open: Group | null = null;

  constructor(present: PresentView) {
    this.#present = present;
  }

  /** Resolves with true when the writes are durable, and with false after a conflict. */
  async add(commit: Commit): Promise<boolean> {
    const { bounds, store, gate } = this.#present.writer;
    const bytes = costOf(commit.writes);
    // In a full store, deletions must not fail together with the values of other transactions.
    if ((this.#open?.bytes ?? 0) + bytes > bounds.maxBatchBytes || store.isOutOfSpace()) this.#open = null;
    // A commit must follow the writes that were called before it.
    if (this.#open?.epoch !== gate.epoch) this.#open = null;
    const group = (this.#open ??= this.#newGroup());
    group.commits.push(commit);
    group.bytes += bytes;
    return (await group.done).has(commit);
  }

  /** Like `add`, for a caller that has the gate. */
  async alone(commit: Commit): Promise<boolean> {
    return (await this.#commit([commit])).has(commit);
  }

  #newGroup(): Group {
    const commits: Commit[] = [];
    const { gate } = this.#present.writer;
    const done = gate.exclusive(() => {
      if (this.#open?.commits === commits) this.#open = null;
      return this.#commit(commits);
    });
    return { commits, bytes: 0, epoch: gate.epoch, done };
  }

  async #commit(commits: readonly Commit[]): Promise<ReadonlySet<Commit>> {
    const present = this.#present;
    const { turn, history } = present.writer;
    await turn.settled();
    await present.committing?.done;
    const valid = new Set<Commit>();
    const writes: Write[] = [];
    for (const commit of commits) {
      if (commit.hasConflict()) continue;
      valid.add(commit);
      for (const write of commit.writes) {
        history.keep(write.key); // the following commits of this group see the key as written
        writes.push(timedNow(write));
      }
    }
    if (writes.length > 0) await writeIsolated(present, writes);
    return valid;
  }
}

/** Reads see all of the writes or none. The caller has the gate, and no write is under way. */
export async function writeIsolated(present: PresentView, writes: readonly Write[]): Promise<void> {
  let [isApplied, isTorn] = [false, false];
  const keys = new Map<Key, Expiry>();
  storedExpiries(
    present.writer.store,
    writes.map(({ key }) => key),
    (key, expiry) => keys.set(key, expiry),
  );
  const writing = writeAtomically(present.writer, writes, {
    onApplied: () => (isApplied = true),
    onTorn: () => (isTorn = true),
  });
  const end = (error?: unknown): void => {
    if (isTorn) throw error; // reads that could see a part fail, until the next opening has completed the commit
    present.committing = null;
  };
  const done = writing.then(end, end);
  present.committing = { keys, isApplied: () => isApplied, done };
  await done;
  await writing;
}
