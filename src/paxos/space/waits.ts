/**
 * Whether a write may be proposed, waits for space, or is refused (D12 in engine.md). A value that no majority can store
 * stays undecided, and can hide its key from reads. So new writes stop while the stores still have a margin, and a window
 * keeps the values under way within that margin. A lack of memory is a lack of space too (D37).
 * Writes with a purpose continue while the reserves of a majority have space for it.
 */
import { addsData, mayEnlarge, purposeOf, valueBytes, type WriteOutcome } from "../../values/operation.ts";
import type { Context } from "../context.ts";
import type { Effects } from "../effects.ts";
import type { Entry } from "../entry.ts";
import type { KeyInstance, PendingOperation } from "../key-instance.ts";
import { isSmallOfCluster, MAX_SMALL_BYTES } from "../learner.ts";
import { finish, isOnlyHere, OUT_OF_SPACE, refusal } from "../outcome.ts";
import { isOutline, sizeOf } from "../outline.ts";
import { PURPOSE } from "../../values/purpose.ts";
import type { Lack, Shortage } from "./space.ts";

/**
 * The share of its remaining time for which a write waits until merge has freed space. It must exceed one half:
 * only then does `Pipeline.#refuseIfSlow` see that the refused write has waited.
 */
export const SHARE_FOR_MERGE = 2 / 3;

const NO_SPACE = refusal(
  "DISKFULL",
  "the volumes of this node are full; the write was not applied and never will be; delete keys",
);
const NO_SPACE_AT_PEERS = refusal(
  "DISKFULL",
  "the volumes of other nodes that hold the key are full; the write was not applied and never will be; delete keys",
);
/** Some clients recognise a lack of memory by the first words of this text. */
export const NO_MEMORY = {
  status: "not-applied",
  code: "OOM",
  message:
    "command not allowed when used memory > 'maxmemory': keys fill the memory of this node; " +
    "the write was not applied and never will be; delete keys or add memory",
} as const satisfies WriteOutcome;
const NO_MEMORY_AT_PEERS = refusal("OOM", NO_MEMORY.message.replace("this node", "other nodes that hold the key"));
const NO_RESERVE = refusal("OOM", NO_MEMORY.message.replace("of this node", "and its reserve"));
const NO_TURN = refusal(
  "BUSY",
  "the disks are busy with earlier writes; the write was not applied and never will be; repeat it",
);

const REFUSALS: Readonly<Record<Shortage, WriteOutcome>> = {
  "own-disk": NO_SPACE,
  "peers-disk": NO_SPACE_AT_PEERS,
  "own-memory": NO_MEMORY,
  "peers-memory": NO_MEMORY_AT_PEERS,
};

/** Refuses the new writes if merge cannot make space for them. */
export function refuseIfFull(context: Context, instance: KeyInstance, effects: Effects): void {
  const { shortage } = context.space;
  if (shortage === null || isReserved(instance)) return;
  for (const pending of instance.operations.filter(isProducer)) {
    const { operation } = pending;
    if (!isOfDisk(shortage) && !mayEnlarge(operation, heldBytes(instance.plog.chosen))) continue;
    finish(context, instance, pending, REFUSALS[shortage], effects);
  }
  instance.operations = instance.operations.filter(({ done }) => !done);
}

function isOfDisk(shortage: Shortage | null): boolean {
  return shortage === "own-disk" || shortage === "peers-disk";
}

/** A full peer gives no promise for a key that it cannot store. Nothing was proposed then, so the key stays readable. */
export function refuseUnpromised(context: Context, instance: KeyInstance, effects: Effects): void {
  if (instance.round?.phase !== "prepare") return;
  const outcome = context.space.groupLevel === "no-memory" ? NO_MEMORY_AT_PEERS : NO_SPACE_AT_PEERS;
  refuseWaited(context, instance, outcome, effects);
}

/** This replica cannot store a promise for the key. If it could just before a write's deadline, that would end as UNKNOWN. */
export function refuseWithoutPromise(context: Context, instance: KeyInstance, effects: Effects): void {
  if (context.space.hasEnough) return; // the entry is too large for this store
  refuseWaited(context, instance, context.space.lacksMemory ? NO_MEMORY : NO_SPACE, effects);
}

function refuseWaited(context: Context, instance: KeyInstance, outcome: WriteOutcome, effects: Effects): void {
  for (const pending of instance.operations) {
    if (isOnlyHere(instance, pending) && hasWaited(context, pending))
      finish(context, instance, pending, outcome, effects);
  }
  instance.operations = instance.operations.filter(({ done }) => !done);
}

/** For an outline, a little more than the length of its value. */
function heldBytes(entry: Entry): number | null {
  if (entry.tombstone) return null;
  return isOutline(entry) ? entry.size : entry.value.length;
}

export function mustAwaitSpace(context: Context, instance: KeyInstance): boolean {
  const { space } = context;
  if ((space.isWindowOpen && space.mayPropose) || isReserved(instance)) return false;
  if (instance.operations.some((pending) => lackOf(context, instance, pending) !== null)) return true;
  return !space.isWindowOpen && !space.mayLeaveToPeers && isLargeCleanup(instance);
}

function lackOf({ space, replicas }: Context, instance: KeyInstance, pending: PendingOperation): Lack | null {
  if (!needsSpace(pending)) return null;
  const { operation } = pending;
  const purpose = purposeOf(operation);
  if (purpose === PURPOSE.adds) return space.delaysWrites || !space.isWindowOpen ? "window" : null;
  const isNewKey = instance.plog.chosen.tombstone && operation.purpose !== undefined;
  return space.lackInReserve(purpose, isNewKey ? "new" : "held", replicas);
}

/** True if the operations only clean up after transactions, and write a large value again for that. */
function isLargeCleanup({ plog: { chosen }, operations }: KeyInstance): boolean {
  if (sizeOf(chosen) <= MAX_SMALL_BYTES) return false;
  return operations.every(
    ({ operation }) =>
      operation.kind === "drop-records" ||
      (operation.kind === "resolve" && (operation.isCommitted || !chosen.tombstone)),
  );
}

/**
 * The operations behind a waiting write wait too, so that the order stays. A write that is proposed just before its
 * deadline ends as UNKNOWN, so it is refused while it still has time.
 */
export function awaitSpace(context: Context, instance: KeyInstance, effects: Effects): void {
  const { tick, space } = context;
  // A store that is nearly full has a narrow window, also in the moments in which it has space.
  const lacksSpace = space.delaysWrites || space.windowBytes < context.maxEntryBytes;
  const isFull = isOfDisk(space.shortage);
  for (const pending of instance.operations) {
    const lack = lackOf(context, instance, pending);
    if (lack === "memory" || space.delaysWrites) space.onAwaited(tick);
    if (lack === null) continue;
    const { operation } = pending;
    pending.hasLackedSpace ||= lacksSpace;
    // Removals may be waiting behind these. A claim only brings fairness (T8).
    const yields =
      operation.kind === "claim"
        ? lacksSpace
        : purposeOf(operation) === PURPOSE.tolerated && (lack === "memory" || (lack === "disk" && isFull));
    if (!yields && !hasWaited(context, pending)) continue;
    const late = pending.hasLackedSpace ? OUT_OF_SPACE : NO_TURN;
    finish(context, instance, pending, lack === "memory" ? NO_RESERVE : late, effects);
  }
  instance.operations = instance.operations.filter(({ done }) => !done);
  if (!mustAwaitSpace(context, instance)) instance.retryTick = tick + 1;
}

/** True if the write has waited for space as long as it may. */
function hasWaited({ tick }: Context, pending: PendingOperation): boolean {
  pending.spaceUntilTick ||= tick + Math.ceil((pending.deadlineTick - tick) * SHARE_FOR_MERGE);
  return tick >= pending.spaceUntilTick;
}

/**
 * True for a write that needs free space and was never proposed (D12 in engine.md). A write that was proposed waits
 * until its position is decided.
 */
function needsSpace(pending: PendingOperation): boolean {
  return addsData(pending.operation) && isNew(pending);
}

function isNew({ lastProposed, forwardedTo }: PendingOperation): boolean {
  return lastProposed === 0 && forwardedTo === -1;
}

function isProducer(pending: PendingOperation): boolean {
  return needsSpace(pending) && purposeOf(pending.operation) === PURPOSE.adds;
}

/**
 * True if the waiting operations may use reserved space: they write small values to one of the cluster's own keys, or
 * decide a staged transaction, for which reads wait (T16).
 */
function isReserved({ key, operations, plog }: KeyInstance): boolean {
  if (plog.chosen.transactions.intents[0]?.roster !== undefined)
    return operations.every(({ operation }) => operation.kind === "commit" || !addsData(operation));
  return operations.every(({ operation }) => isSmallOfCluster(key, valueBytes(operation)));
}
