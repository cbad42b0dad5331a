/**
 * The commits of peers that will soon need their keys here: those that wait for one of them, and blind ones that have lost a
 * conflict, which are tried again. Younger requests of this node wait for them, because they would only lose (J8). Safety does
 * not depend on this.
 */
import type { Key } from "../../base/key.js";
import { type Commit, type CommitId, isSame } from "../../codec/joint.js";
import type { Context } from "../../paxos/context.js";
import type { JointRequest } from "../../values/joint-request.js";

/** Beyond this number, the first ones are dropped. */
const MOST_EXPECTED = 16;

interface Expected {
  readonly id: CommitId;
  /** With the coordinator, this names the request in all its tries. */
  readonly sinceMs: number;
  readonly keys: ReadonlySet<Key>;
  readonly untilTick: number;
}

export class ExpectedCommits {
  readonly #context: Context;
  #expected: Expected[] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  /** The commit waits here for another key. */
  onWaiting(commit: Commit): void {
    if (!this.#expected.some((one) => isSame(one.id, commit.id))) this.#expect(commit);
  }

  /** This replica has refused the commit for a conflict, or it was aborted. Only a blind one is likely to come again. */
  onLost(commit: Commit): void {
    if (commit.isBlind && commit.id.coordinator !== this.#context.self) this.#expect(commit);
    else this.forget(commit);
  }

  #expect(commit: Commit): void {
    const { id, sinceMs, parts } = commit;
    const { tick, retryTimeoutTicks } = this.#context;
    this.forget(commit);
    const keys = new Set(parts.map(({ key }) => key));
    this.#expected.push({ id, sinceMs, keys, untilTick: tick + retryTimeoutTicks });
    if (this.#expected.length > MOST_EXPECTED) this.#expected.shift();
  }

  forget({ id, sinceMs }: Commit): void {
    this.#drop((one) => one.sinceMs === sinceMs && one.id.coordinator === id.coordinator);
  }

  /** A majority has held the commit without this replica. */
  onCommitted(id: CommitId): void {
    this.#drop((one) => isSame(one.id, id));
  }

  /** A key of the request that an older commit is about to need; null if there is none. */
  keyInTheWay({ branches, writer }: JointRequest): Key | null {
    const { self, tick } = this.#context;
    this.#drop(({ untilTick }) => tick >= untilTick);
    for (const { id, sinceMs, keys } of this.#expected) {
      const isOlder = (sinceMs - writer.sinceMs || id.coordinator - self) < 0;
      const shared = isOlder ? branches.find(({ key }) => keys.has(key)) : undefined;
      if (shared !== undefined) return shared.key;
    }
    return null;
  }

  #drop(isOver: (one: Expected) => boolean): void {
    if (this.#expected.length > 0) this.#expected = this.#expected.filter((one) => !isOver(one));
  }
}
