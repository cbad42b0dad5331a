/**
 * Proposes the tombstone of an expired value (P25). The proposer is the replica that first reads the value, or first
 * finds the passed expiry time in its store.
 */
import { isBallot } from "./ballot.ts";
import type { Context } from "./context.ts";
import type { Effects } from "./effects.ts";
import { type Entry, isExpired, requestsOf } from "./entry.ts";
import { type KeyInstance, newPending, type PendingRead } from "./key-instance.ts";
import { hasSpaceToPromise, persistChosen, persistPosition } from "./learner.ts";
import { NO_EXPIRY, type ReadOutcome, type WriteOutcome } from "../values/operation.ts";
import { addOperation, refusal } from "./outcome.ts";
import { isBlind, isOutline } from "./outline.ts";

const NOTHING_DUE: WriteOutcome = { status: "failed", reason: "not-due", version: 0, result: null };
const LATER = refusal("BUSY", "other writes to the key are under way, or the store is low on space");
export const NOT_REMOVED = {
  status: "refused",
  code: "NOQUORUM",
  message: "the key has expired, but no majority has space to store that; start the missing nodes, or delete keys",
} as const satisfies ReadOutcome;

/**
 * Answers the operation "expire-due" if there is no tombstone to propose now, else returns null. The node also issues
 * "expire-due" for each record whose header has no field for an expiry time. If the value of such a record has an
 * expiry time, this function writes the record again, with the expiry time in its header.
 */
export function answerNothingDue(context: Context, instance: KeyInstance, effects: Effects): WriteOutcome | null {
  const { operations, forwarded, plog } = instance;
  if (instance.quarantined) return null; // `drive` refuses every operation of such a key
  if (operations.length > 0 || forwarded.length > 0 || context.space.needsLackingPeer) return LATER;
  if (isExpired(plog.chosen, context.wallMs)) return null;
  const newest = plog.acceptedEntry ?? plog.chosen;
  if (newest.expiryMs === NO_EXPIRY) return NOTHING_DUE;
  if (!context.space.hasEnough || isExpired(newest, context.wallMs)) return LATER;
  if (isOutline(newest)) return NOTHING_DUE; // its header names the expiry time
  if (isBallot(plog.promised)) persistPosition(instance, effects);
  else persistChosen(instance, plog.chosen, effects);
  return NOTHING_DUE;
}

/** Proposes a tombstone if reads have found the expired value. These reads wait for the tombstone. */
export function proposeTombstone(context: Context, instance: KeyInstance): void {
  const first = instance.expiredReads[0];
  if (first === undefined || instance.operations.length > 0 || !isExpired(instance.plog.chosen, context.wallMs)) return;
  context.lastRequest++;
  const { self, incarnation, lastRequest: counter } = context;
  const request = { replica: self, incarnation, counter };
  addOperation(instance, newPending(-1, self, request, { kind: "expire-due" }, first.deadlineTick));
}

/** The reads have found an expired value. They wait for its tombstone. */
export function awaitTombstone(context: Context, instance: KeyInstance, reads: readonly PendingRead[]): void {
  const { tick, recoverTicks } = context;
  // Each new attempt gets its time, because space may have returned.
  if (instance.expiredReads.length + instance.operations.length + instance.forwarded.length === 0)
    instance.expiredUntilTick = 0;
  for (const read of reads) {
    instance.expiredReads.push(read);
    const untilTick = tick + Math.ceil(Math.min(recoverTicks, read.deadlineTick - tick) / 2);
    instance.expiredUntilTick = Math.min(instance.expiredUntilTick || Infinity, untilTick);
  }
}

/** True also while the clocks leave it in doubt. Then nothing may depend on the value, and it must not be deleted either. */
export function mayHaveExpired({ wallMs, doubtMs }: Context, entry: Entry): boolean {
  return isExpired(entry, wallMs + doubtMs);
}

export function isExpiryInDoubt(context: Context, entry: Entry): boolean {
  return context.doubtMs > 0 && mayHaveExpired(context, entry) && !isExpired(entry, context.wallMs);
}

/** True if a waiting operation depends on a value whose expiry is in doubt. */
export function mustAwaitTime(context: Context, { plog, operations }: KeyInstance): boolean {
  return isExpiryInDoubt(context, plog.chosen) && !operations.every(({ operation }) => isBlind(operation));
}

/**
 * Null while the reads of an expired value may wait for its tombstone. They fail if it needs a replica without space, and
 * was not begun in time. They cannot report the key as absent: a replica whose clock is behind could still renew it.
 */
export function refusalOfExpired(context: Context, instance: KeyInstance): ReadOutcome | null {
  const { space, tick, wallMs } = context;
  const { chosen, accepted } = instance.plog;
  if (!isExpired(chosen, wallMs) || tick < instance.expiredUntilTick || isBallot(accepted)) return null;
  const lacksSpace = space.isNeeded && !space.awaitsMerge && !hasSpaceToPromise(context, instance);
  return space.needsLackingPeer || lacksSpace ? NOT_REMOVED : null;
}

/**
 * True if `entry` would keep a value that has expired by the last full second. No fast ballot is granted to such an
 * entry, because a list may have left the key out (L10).
 */
export function revivesValue({ wallMs }: Context, base: Entry, entry: Entry): boolean {
  if (base.expiryMs === NO_EXPIRY || entry.tombstone) return false;
  return isExpired(base, wallMs - (wallMs % 1000)) && !hasExpired(base, entry);
}

/**
 * True if the value of `before` had expired when `after` replaced it. No clock is needed: each change raises
 * the version by one, and so does the expiry of the previous value. So an extra version shows the expiry. If this
 * replica missed entries between the two, only a tombstone without any applied request shows it.
 */
export function hasExpired(before: Entry, after: Entry): boolean {
  if (before.tombstone || before.expiryMs === NO_EXPIRY) return false;
  const isNext = after.position === before.position + 1;
  const isOneWrite = !after.tombstone && after.version === before.version + 1;
  if (isNext && isOneWrite) return false; // the usual case
  if (isOutline(after)) return false; // a change from before the restart
  const applied = requestsOf(after).filter(({ position, refusal }) => position === after.position && refusal === null);
  if (!isNext) return after.tombstone && applied.length === 0;
  return after.version - before.version > applied.filter(({ version }) => version > 0).length;
}
