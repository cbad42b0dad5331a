/**
 * Removes a key instance from memory while its hash range is frozen (F4) or its slot moves. This is possible only if
 * the instance has nothing in flight except requests that were never proposed. A new instance gets these requests
 * later.
 */
import { isBallot } from "./ballot.ts";
import type { KeyInstance, PendingOperation } from "./key-instance.ts";
import type { Input } from "./step.ts";

/** The inputs that brought the waiting requests, or null if something else is in flight. */
export function waitingInputs(instance: KeyInstance): Input[] | null {
  const { operations, nextReads, expiredReads, read } = instance;
  if (!isAtRest(instance) || !operations.every(isUnproposed)) return null;
  const inputs: Input[] = [];
  for (const { client, request, operation, deadlineTick } of operations) {
    // An operation without a client proposes the tombstone of an expired value. A read that meets the value again
    // proposes another one.
    if (client >= 0) inputs.push({ type: "write", client, request, operation, deadlineTick });
  }
  for (const reader of [...nextReads, ...expiredReads, ...(read?.readers ?? [])]) {
    inputs.push({ type: "read", ...reader });
  }
  return inputs;
}

/** The requests of a key instance that ends for good, because another group has the key. */
export interface CutRequests {
  /** Inputs of requests that were never proposed. Another group can decide them. */
  readonly unproposed: readonly Input[];
  /** Clients of writes that may have been decided. */
  readonly undecided: readonly number[];
}

export function cutRequests(instance: KeyInstance): CutRequests {
  const { operations, forwarded, nextReads, expiredReads, read } = instance;
  const unproposed: Input[] = [];
  const undecided: number[] = [];
  for (const pending of [...operations, ...forwarded]) {
    const { client, request, operation, deadlineTick } = pending;
    if (client < 0 || pending.done) continue;
    if (isUnproposed(pending)) unproposed.push({ type: "write", client, request, operation, deadlineTick });
    else undecided.push(client);
  }
  for (const reader of [...nextReads, ...expiredReads, ...(read?.readers ?? [])]) {
    unproposed.push({ type: "read", ...reader });
  }
  return { unproposed, undecided };
}

/** No record is being written, no position is undecided, and no operation is forwarded to another replica. */
function isAtRest(instance: KeyInstance): boolean {
  return (
    instance.durable === instance.writes &&
    !instance.baseUnsaved &&
    !instance.quarantined &&
    instance.restore === null &&
    instance.round === null &&
    instance.forwarded.length === 0 &&
    !isBallot(instance.plog.accepted)
  );
}

function isUnproposed(pending: PendingOperation): boolean {
  const { client, operation, since, lastProposed, forwardedTo } = pending;
  if (pending.isOvertaken) return false; // it must not begin again (P15)
  const isOwn = client >= 0 || operation.kind === "expire-due";
  return isOwn && since === 0 && lastProposed === 0 && forwardedTo === -1;
}
