/**
 * The blind commits of peers that have lost a conflict. Their coordinators try them again, and then they are older than new
 * requests of this node. So those wait, and need not lose in their turn (J8). Safety does not depend on this.
 */
import type { Key } from "../../base/key.js";
import { type Commit, type CommitId, isSame } from "../../codec/joint.js";
import type { Context } from "../../paxos/context.js";
import type { JointRequest } from "../../values/joint-request.js";

/** With more losers than this, the oldest entries are dropped. */
const MOST_EXPECTED = 16;

interface Expected {
  readonly id: CommitId;
  /** With the coordinator, this names the request in all its tries. */
  readonly sinceMs: number;
  readonly keys: ReadonlySet<Key>;
  readonly untilTick: number;
}

export class Retries {
  readonly #context: Context;
  #expected: Expected[] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  /** This replica has refused the commit for a conflict, or it was aborted. */
  onLost(commit: Commit): void {
    const { id, sinceMs, parts, isBlind } = commit;
    const { self, tick, retryTimeoutTicks } = this.#context;
    if (!isBlind || id.coordinator === self) return;
    this.onHeld(commit);
    const keys = new Set(parts.map(({ key }) => key));
    this.#expected.push({ id, sinceMs, keys, untilTick: tick + retryTimeoutTicks });
    if (this.#expected.length > MOST_EXPECTED) this.#expected.shift();
  }

  onHeld({ id, sinceMs }: Commit): void {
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
