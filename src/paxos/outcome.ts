/**
 * How writes end. Each one is answered once: OK, condition failed, NOT APPLIED or UNKNOWN. The answer goes to a client
 * of this replica, or to the replica that forwarded the write (P16).
 */
import { assert } from "../base/assert.ts";
import type { Context } from "./context.ts";
import type { Effects } from "./effects.ts";
import { requestsOf } from "./entry.ts";
import type { KeyInstance, PendingOperation } from "./key-instance.ts";
import { sendChosenEntry } from "./learner.ts";
import { isPlainWrite, type RefuseCode, type WriteOutcome } from "../values/operation.ts";
import { testRequest } from "./window.ts";
import { keptOutcome } from "./large-results.ts";
import { mustRead } from "./outline.ts";

const UNKNOWN_LOST: WriteOutcome = {
  status: "unknown",
  message:
    "the write may be applied, but the key no longer lists requests that old; read the key before you repeat the write",
};

export const UNKNOWN_TIME: WriteOutcome = {
  status: "unknown",
  message: "the write was not decided in time and may still be applied; read the key before you repeat the write",
};

export const WRITE_NOT_DECIDED: WriteOutcome = {
  status: "not-applied",
  code: "NOQUORUM",
  message: "no majority of the key's replicas answered in time; the write was not applied and never will be; repeat it",
};

/**
 * The target of a Forward returns the operation with this code if the key changes too fast: the sender was behind, or
 * the operation has waited there for many positions. The sender tries again (P16).
 */
export const BEHIND_CODE = "LOADING";

export const ORIGIN_BEHIND: WriteOutcome = {
  status: "not-applied",
  code: BEHIND_CODE,
  message: "the key has changed too often meanwhile; the sender may try again",
};

export function refusal(code: RefuseCode, message: string): WriteOutcome {
  return { status: "not-applied", code, message };
}

/** The refusal of a write when the key instance already holds MAX_INSTANCE_OPERATIONS operations. */
export const TOO_MANY_WRITES = refusal(
  "BUSY",
  "too many writes wait for this key; this one was not applied and never will be; repeat it later",
);

const OVERTAKEN = refusal(
  "BUSY",
  "a later write of the key took effect first; this one was not applied and never will be; " +
    "repeat it only if it may follow that write",
);

/**
 * True if the operation was not applied, and cannot be unless this key instance proposes or forwards it again. The
 * look-up in the list of the chosen entry raises `since` above that entry if the request was not applied (P14).
 */
export function isOnlyHere({ plog }: KeyInstance, { forwardedTo, lastProposed, since }: PendingOperation): boolean {
  const { position } = plog.chosen;
  return forwardedTo === -1 && lastProposed <= position && (since === 0 || since > position);
}

/** Answers an operation. The caller removes it from its list. */
export function finish(
  context: Context,
  instance: KeyInstance,
  pending: PendingOperation,
  outcome: WriteOutcome,
  effects: Effects,
): void {
  assert(!pending.done, "an operation is answered once");
  pending.done = true;
  if (pending.origin !== context.self) {
    effects.send.push({
      to: pending.origin,
      message: {
        type: "forward-reply",
        key: instance.key,
        request: pending.request,
        outcome,
        position: instance.plog.chosen.position,
        sequence: pending.forwardSequence,
      },
    });
  } else if (pending.client >= 0) {
    effects.writeReplies.push({ client: pending.client, outcome });
  }
}

/**
 * Looks up all waiting operations in the list of requests of a new chosen entry (P14), and answers the operations whose
 * outcome follows from that list.
 */
export function testWaiting(context: Context, instance: KeyInstance, effects: Effects): void {
  const { position } = instance.plog.chosen;
  const mayBeListed = isAnyListed(instance.operations, position) || isAnyListed(instance.forwarded, position);
  if (mayBeListed && mustRead(instance.plog.chosen, effects)) return; // nothing is proposed meanwhile
  instance.testedPosition = position;
  if (mayBeListed) testAll(context, instance, effects);
  if (instance.operations.some(isOvertaken)) endOvertaken(context, instance, effects);
}

/**
 * `later` was decided. Marks the earlier writes of this replica that have not ended, for example because their Forward
 * was lost or refused. Returns true if there are any.
 */
export function noteOvertaken(instance: KeyInstance, later: PendingOperation): boolean {
  if (!isOrdered(later)) return false;
  let found = false;
  for (const list of [instance.operations, instance.forwarded]) {
    for (const pending of list) {
      if (!isOrdered(pending) || pending.done || pending.awaitsResult) continue;
      if (pending.request.counter >= later.request.counter) break;
      pending.isOvertaken = true;
      found = true;
    }
  }
  return found;
}

/** True for the writes of this replica's own clients. */
function isOrdered({ client, operation }: PendingOperation): boolean {
  return client >= 0 && isPlainWrite(operation);
}

function isOvertaken(pending: PendingOperation): boolean {
  return pending.isOvertaken;
}

/** Ends the writes that could only be applied after a later one (P15). */
function endOvertaken(context: Context, instance: KeyInstance, effects: Effects): void {
  instance.operations = instance.operations.filter((pending) => {
    if (!pending.isOvertaken) return true;
    finish(context, instance, pending, isOnlyHere(instance, pending) ? OVERTAKEN : UNKNOWN_TIME, effects);
    return false;
  });
}

/**
 * False if none of the requests can be in the list of the entry at `position`: no replica has proposed them at or below
 * that position.
 */
function isAnyListed(pendings: readonly PendingOperation[], position: number): boolean {
  for (const { since } of pendings) if (since > 0 && since <= position) return true;
  return false;
}

function testAll(context: Context, instance: KeyInstance, effects: Effects): void {
  const { chosen } = instance.plog;
  const requests = requestsOf(chosen);
  const test = (pending: PendingOperation): boolean => {
    const verdict = testRequest(chosen, requests, pending.request, pending.since);
    if (verdict.kind === "open") {
      // The request was not applied up to here, so later tests need the list only from the next position on.
      if (pending.since > 0) pending.since = Math.max(pending.since, chosen.position + 1);
      return true;
    }
    if (verdict.kind === "unknown" && pending.origin !== context.self && pending.lastProposed === 0) {
      // This replica never proposed the request, and the list of requests does not reach back far enough to look it up.
      // So send the newest entry to the request's origin, and return the operation (P16).
      sendChosenEntry(instance, pending.origin, effects);
      finish(context, instance, pending, ORIGIN_BEHIND, effects);
      return false;
    }
    if (verdict.kind === "decided") noteOvertaken(instance, pending);
    const listed = verdict.kind === "decided" ? verdict.outcome : UNKNOWN_LOST;
    const outcome = listed.status === "unknown" ? (keptOutcome(pending, requests) ?? listed) : listed;
    pending.awaitsResult = verdict.kind === "decided" && outcome.status === "unknown" && pending.forwardedTo !== -1;
    if (!pending.awaitsResult) finish(context, instance, pending, outcome, effects);
    return pending.awaitsResult;
  };
  if (instance.operations.length > 0) instance.operations = instance.operations.filter(test);
  // A forwarded operation waits for its target's answer before it ends as UNKNOWN. It is tested again when it is taken
  // back.
  const testForwarded = (pending: PendingOperation): boolean =>
    pending.awaitsResult ||
    testRequest(chosen, requests, pending.request, pending.since).kind === "unknown" ||
    test(pending);
  if (instance.forwarded.length > 0) instance.forwarded = instance.forwarded.filter(testForwarded);
  if (!instance.operations.some(awaitsResult)) return;
  instance.forwarded = [...instance.operations.filter(awaitsResult), ...instance.forwarded];
  instance.operations = instance.operations.filter((pending) => !pending.awaitsResult);
}

function awaitsResult(pending: PendingOperation): boolean {
  return pending.awaitsResult;
}

const STILL_BLOCKED = refusal(
  "BUSY",
  "a transaction has not released the key in time; the write was not applied and never will be; repeat it",
);

/** For a write that waited for free space. */
export const OUT_OF_SPACE: WriteOutcome = {
  status: "not-applied",
  code: "DISKFULL",
  message:
    "merge did not free space in time; the write was not applied and never will be; delete keys or enlarge the store",
};

/**
 * Answers all operations whose deadline has passed; none of them is proposed any more (P12). NOT APPLIED requires that
 * no other replica can still propose the operation, and that every position at which it was proposed is decided without
 * it.
 */
export function endOverdue(context: Context, instance: KeyInstance, effects: Effects): void {
  const due = (pending: PendingOperation): boolean => {
    if (context.tick < pending.deadlineTick) return true;
    const late = pending.helpTick > 0 && !context.doubtsMajority ? STILL_BLOCKED : WRITE_NOT_DECIDED;
    const refused = context.space.delaysWrites && pending.lastProposed === 0 ? OUT_OF_SPACE : late;
    finish(context, instance, pending, isOnlyHere(instance, pending) ? refused : UNKNOWN_TIME, effects);
    return false;
  };
  if (instance.operations.length > 0) instance.operations = instance.operations.filter(due);
  if (instance.forwarded.length > 0) instance.forwarded = instance.forwarded.filter(due);
  let next = Number.MAX_SAFE_INTEGER;
  for (const { deadlineTick } of instance.operations) next = Math.min(next, deadlineTick);
  for (const { deadlineTick } of instance.forwarded) next = Math.min(next, deadlineTick);
  instance.nextDeadlineTick = next;
}

/** Adds an operation and takes note of its deadline. */
export function addOperation(instance: KeyInstance, pending: PendingOperation, list = instance.operations): void {
  list.push(pending);
  pending.waitsSince = instance.plog.chosen.position;
  instance.nextDeadlineTick = Math.min(instance.nextDeadlineTick, pending.deadlineTick);
}
