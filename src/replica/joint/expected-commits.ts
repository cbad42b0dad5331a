/**
 * The commits of peers that will soon need their keys here: those that wait for one of them, and blind ones that wait at their
 * coordinators or have lost a conflict. Younger requests of this node wait for them, because they would only lose (J8). Safety does
 * not depend on this.
 */
import type { Key } from "../../base/key.ts";
import { type Commit, type CommitId, isSame } from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import type { JointRequest } from "../../values/joint-request.ts";

/** Beyond this number, the first ones are dropped. */
const MOST_EXPECTED = 16;
/** A request waits for its keys for so many retry timeouts. Then its batch claims them (C11). */
export const PATIENCE_RETRY_TIMEOUTS = 8;

interface Expected {
  readonly coordinator: ReplicaId;
  /** Null if it has not begun. */
  readonly id: CommitId | null;
  /** With the coordinator, this names the request in all its tries. */
  readonly sinceMs: number;
  readonly keys: ReadonlySet<Key>;
  untilTick: number;
  /** Until then, the end of a share renews it. */
  readonly lastTick: number;
}

export class ExpectedCommits {
  readonly #context: Context;
  #expected: Expected[] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  /** The commit waits here for another key. */
  onWaiting(commit: Commit): void {
    if (!this.#expected.some((one) => isOf(one, commit.id))) this.#expectCommit(commit);
  }

  /** This replica has refused the commit for a conflict, or it was aborted. Only a blind one is likely to come again. */
  onLost(commit: Commit): void {
    if (commit.isBlind && commit.id.coordinator !== this.#context.self) this.#expectCommit(commit);
    else this.forget(commit);
  }

  /** A request waits at its coordinator. Without this, all that wait for one commit would begin at the same moment. */
  onAnnounced(coordinator: ReplicaId, sinceMs: number, keys: readonly Key[]): void {
    if (keys.length === 0) this.#forget(coordinator, sinceMs);
    else this.#expect(coordinator, null, sinceMs, keys);
  }

  #expectCommit({ id, sinceMs, parts }: Commit): void {
    this.#expect(
      id.coordinator,
      id,
      sinceMs,
      parts.map(({ key }) => key),
    );
  }

  #expect(coordinator: ReplicaId, id: CommitId | null, sinceMs: number, keys: readonly Key[]): void {
    const { tick, retryTimeoutTicks } = this.#context;
    this.#forget(coordinator, sinceMs);
    const [untilTick, lastTick] = [tick + retryTimeoutTicks, tick + PATIENCE_RETRY_TIMEOUTS * retryTimeoutTicks];
    this.#expected.push({ coordinator, id, sinceMs, keys: new Set(keys), untilTick, lastTick });
    if (this.#expected.length > MOST_EXPECTED) this.#expected.shift();
  }

  forget({ id, sinceMs }: Commit): void {
    this.#forget(id.coordinator, sinceMs);
  }

  #forget(coordinator: ReplicaId, sinceMs: number): void {
    this.#drop((one) => one.sinceMs === sinceMs && one.coordinator === coordinator);
  }

  /** A majority has held the commit without this replica. */
  onCommitted(id: CommitId): void {
    this.#drop((one) => isOf(one, id));
  }

  /** A share holds its keys for several rounds. Those that have waited for it are about to begin only now. */
  onShareEnded({ parts }: Commit): void {
    const { tick, retryTimeoutTicks } = this.#context;
    for (const one of this.#expected)
      if (parts.some(({ key }) => one.keys.has(key))) one.untilTick = tick + retryTimeoutTicks;
  }

  /** A key of the request that an older commit is about to need; null if there is none. */
  keyInTheWay({ branches, writer }: JointRequest): Key | null {
    const { self, tick } = this.#context;
    this.#drop(({ lastTick }) => tick >= lastTick);
    for (const { coordinator, sinceMs, keys, untilTick } of this.#expected) {
      const isOlder = (sinceMs - writer.sinceMs || coordinator - self) < 0;
      const shared = isOlder && tick < untilTick ? branches.find(({ key }) => keys.has(key)) : undefined;
      if (shared !== undefined) return shared.key;
    }
    return null;
  }

  #drop(isOver: (one: Expected) => boolean): void {
    if (this.#expected.length > 0) this.#expected = this.#expected.filter((one) => !isOver(one));
  }
}

function isOf({ id }: Expected, other: CommitId): boolean {
  return id !== null && isSame(id, other);
}
