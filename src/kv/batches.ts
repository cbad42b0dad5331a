/**
 * Makes the batches of callers atomic and isolated. Within one volume, the engine does the first (D6), and readers wait
 * for the batch's keys. A batch on several volumes is written like a commit, in its place among the other writes.
 */
import { writeIsolated } from "./commits.ts";
import { timedNow } from "./expiry.ts";
import { spansVolumes } from "./journal.ts";
import type { Write } from "./values.ts";
import type { PresentView } from "./views.ts";
import { copyOf, costOf } from "./writer.ts";

/** Writes that share a journal. */
interface Group {
  readonly writes: Write[];
  bytes: number;
  /** Each gets the outcome. */
  readonly releases: ((outcome: Promise<void>) => void)[];
  readonly pass: () => Promise<void>;
}

export class Batches {
  readonly #present: PresentView;
  #last: Group | null = null;

  constructor(present: PresentView) {
    this.#present = present;
  }

  /** Takes every put, deletion and batch. `maxBytes`: the limit of a batch. */
  write(writes: readonly Write[], maxBytes?: number): Promise<void> {
    const { writer } = this.#present;
    const spans = writes.length > 1 && spansVolumes(writer.store, writes);
    if (!spans && this.#last === null) return writer.write(writes, maxBytes);
    const bytes = costOf(writes);
    // Other writes join a waiting group too. Behind it, each would force the next batch into a journal of its own.
    const joined = this.#joinable(bytes);
    if (!spans && joined === null) return writer.write(writes, maxBytes);
    const refused = writer.refusal(writes, bytes, maxBytes);
    if (refused !== null) return Promise.reject(refused);
    const group = joined ?? this.#newGroup();
    const { done, release } = writer.turn.hold(bytes);
    for (const write of writes) group.writes.push(copyOf(write));
    group.bytes += bytes;
    group.releases.push(release);
    return done;
  }

  /** In a full store, deletions must not fail together with the values of others. */
  #joinable(bytes: number): Group | null {
    const { gate, bounds, store } = this.#present.writer;
    const last = this.#last;
    if (last === null || !gate.isLastHeld(last.pass)) return null;
    return last.bytes + bytes <= bounds.maxBatchBytes && !store.isOutOfSpace() ? last : null;
  }

  #newGroup(): Group {
    const group: Group = { writes: [], bytes: 0, releases: [], pass: () => this.#pass(group) };
    this.#last = group;
    this.#present.writer.gate.hold(group.pass);
    return group;
  }

  async #pass(group: Group): Promise<void> {
    if (this.#last === group) this.#last = null;
    const outcome = this.#writeAlone(group.writes);
    await Promise.allSettled([outcome]);
    for (const release of group.releases) release(outcome);
  }

  async #writeAlone(writes: readonly Write[]): Promise<void> {
    const present = this.#present;
    await present.writer.turn.settled();
    await present.committing?.done;
    await writeIsolated(present, writes.map(timedNow));
  }
}
