/**
 * Plain writes that wait in their key instance, because the chosen entry has an intent or a claim (T8). They keep their
 * order. The operations of transactions pass them, because only those can end the wait.
 */
import { isPlainWrite } from "../values/operation.ts";
import { blocksWrites, NO_FIELDS } from "../values/transaction-fields.ts";
import type { Context } from "./context.ts";
import type { Effects } from "./effects.ts";
import { isExpired } from "./entry.ts";
import type { KeyInstance, PendingOperation } from "./key-instance.ts";
import { askWhetherDecided } from "./reader.ts";

function isPlain({ operation }: PendingOperation): boolean {
  return isPlainWrite(operation);
}

export function hasBlockedWrites({ wallMs }: Context, { plog: { chosen }, operations }: KeyInstance): boolean {
  if (chosen.transactions === NO_FIELDS || isExpired(chosen, wallMs)) return false;
  return blocksWrites(chosen.transactions, wallMs) && operations.some(isPlain);
}

/** Removes the blocked writes from the queue. The caller puts them back in front within the same step. */
export function takeBlockedWrites(instance: KeyInstance): PendingOperation[] {
  const blocked = instance.operations.filter(isPlain);
  instance.operations = instance.operations.filter((pending) => !isPlain(pending));
  // They have not competed for these positions, so they have not lost them (P16).
  for (const pending of blocked) pending.waitsSince = instance.plog.chosen.position;
  return blocked;
}

/** Asks the host for help while the oldest write waits. Returns the tick at which to look again. */
export function watchBlockedWrites(context: Context, instance: KeyInstance, effects: Effects): number {
  const oldest = instance.operations.find(isPlain);
  const nextTick = context.tick + Math.max(1, context.retryTimeoutTicks >> 1);
  if (oldest === undefined) return nextTick;
  if (oldest.helpTick > context.tick) return oldest.helpTick;
  if (oldest.helpTick > 0) {
    effects.isBlocked = true;
    askWhetherDecided(context, instance, effects); // this replica may have missed the end of the intent
  }
  oldest.helpTick = nextTick;
  return nextTick;
}
