/** What a change did to a key besides its value, as bits. They are also sent to other nodes. */
import { type Entry, requestsOf } from "../../paxos/entry.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import { isOutline, roundedExpiry } from "../../paxos/outline.ts";
import { shownKind } from "../../values/content.ts";

export const CREATED = 1;
/** The key has a new expiry time. */
export const EXPIRY_SET = 2;
/** The key has lost its expiry time, and may have kept its value. */
export const EXPIRY_DROPPED = 4;
/** The new value is a structure. */
export const STRUCTURE = 8;

/** `before`: null if the key had no value, or an expired one. */
export function changeDetails(before: Entry | null, after: Entry): number {
  if (after.tombstone) return 0;
  return lifetimeDetails(before, after) | (shownKind(after.kind) === "string" ? 0 : STRUCTURE);
}

function lifetimeDetails(before: Entry | null, after: Entry): number {
  if (before === null) return after.expiryMs === NO_EXPIRY ? CREATED : CREATED | EXPIRY_SET;
  const isVague = isOutline(before) || isOutline(after);
  if (isVague ? roundedExpiry(after.expiryMs) === roundedExpiry(before.expiryMs) : after.expiryMs === before.expiryMs)
    return 0;
  if (after.expiryMs !== NO_EXPIRY) return EXPIRY_SET;
  // Without the old bytes, the result tells PERSIST from SET.
  const hasKeptValue = isVague
    ? !isOutline(after) && requestsOf(after).at(-1)?.result === 1
    : Buffer.compare(before.value, after.value) === 0;
  return hasKeptValue ? EXPIRY_DROPPED : 0;
}
