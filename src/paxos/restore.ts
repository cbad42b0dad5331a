/**
 * How a learner gets its vote for a key back (P31, stage 3). The node has already polled all peers: it has asked which
 * positions of the key they hold. This file writes the record that gives the vote back, and the replica does not vote
 * before that record is durable.
 */
import { isUntouched } from "./acceptor.ts";
import type { ReplicaId } from "./ballot.ts";
import type { Context } from "./context.ts";
import type { Effects } from "./effects.ts";
import { isAbsent } from "./entry.ts";
import type { KeyInstance } from "./key-instance.ts";
import { fetchFrom, hasSpaceToPromise, persistChosen, persistPosition } from "./learner.ts";
import { mustRead, sizeOf } from "./outline.ts";

/** Retry timeouts to wait for the entry that is fetched. */
const FETCH_RETRY_TIMEOUTS = 8;

/** No peer was polled. The damaged records are only replaced by a readable one that says "learner" (P30). */
export const NOT_POLLED = -1;

/** The result of a poll. `votesFrom` is above every position that any peer holds as chosen, accepted or promised. */
export interface RestoreInput {
  readonly type: "restore";
  /** This replica's loss number at the time when it polled all peers, or NOT_POLLED. */
  readonly loss: number;
  readonly votesFrom: number;
  /** Position of the newest chosen entry that a peer reported, 0 = none. */
  readonly position: number;
  /** That peer; or this replica, if the host brings the entry itself. */
  readonly from: ReplicaId;
}

export function onRestore(context: Context, instance: KeyInstance, input: RestoreInput, effects: Effects): void {
  const { plog } = instance;
  const { loss, votesFrom, position } = input;
  if (!plog.learner || instance.quarantined || instance.restore !== null) return;
  if (loss < plog.loss) {
    // The damage is more recent than the poll. Write only that this replica is a learner (P30).
    if (instance.damaged && plog.chosen.position >= position && hasSpaceToPromise(context, instance))
      persistPosition(instance, effects);
    return;
  }
  const untilTick = context.tick + context.retryTimeoutTicks * FETCH_RETRY_TIMEOUTS;
  instance.restore = { loss, votesFrom, position, untilTick, sequence: 0 };
  // driveRestore writes the record.
  if (plog.chosen.position >= position) return;
  instance.fetchedTick = 0;
  fetchFrom(context, instance, input.from, position, effects);
}

/**
 * Writes the record that gives the vote back, once the fetched entry is here. Gives up if the entry does not arrive in
 * time.
 */
export function driveRestore(context: Context, instance: KeyInstance, effects: Effects): void {
  const { plog, restore } = instance;
  if (restore === null || restore.sequence > 0) return;
  const isTooLarge = sizeOf(plog.chosen) > context.maxEntryBytes;
  const lacksSpace = context.space.lacksMemory ? !hasSpaceToPromise(context, instance) : context.space.lacksDisk;
  if (plog.chosen.position < restore.position || isTooLarge || lacksSpace || !context.storeWorks) {
    if (context.tick >= restore.untilTick) instance.restore = null;
    return;
  }
  if (mustRead(plog.chosen, effects) || mustRead(plog.acceptedEntry, effects)) {
    if (context.tick >= restore.untilTick) instance.restore = null;
    return;
  }
  restore.sequence = instance.writes + 1; // records from here on say that this replica votes
  // Promises and accepts from before the loss can stay: they are below `votesFrom`, or no peer counts them any more.
  const isHeld = !isAbsent(plog.chosen);
  if (isHeld) instance.baseUnsaved = true;
  if (isUntouched(instance) && isHeld) persistChosen(instance, plog.chosen, effects);
  else persistPosition(instance, effects);
  restore.sequence = instance.writes;
}
