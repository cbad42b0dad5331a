/**
 * Builds the entries that are proposed. Either all waiting operations are evaluated in order on the newest chosen entry
 * and folded into one entry (P15), or the entry is a no-op that copies the chosen one (P20).
 */
import { assert } from "../base/assert.ts";
import type { Context } from "./context.ts";
import { type Entry, isExpired, liveValueOf, makeEntry } from "./entry.ts";
import type { AppliedRequest } from "./request-list.ts";
import { EntryDraft } from "../values/draft.ts";
import { type Folded, type KeyInstance, MAX_FOLD } from "./key-instance.ts";
import { isPlainWrite, type LiveValue, type WriteOutcome } from "../values/operation.ts";
import { carryWindow } from "./window.ts";
import { EXPIRY_STEP_MS, isBlind, isOutline } from "./outline.ts";

export interface Fold {
  /** Null if no operation would change the value. A strong read then confirms the failed conditions (P21). */
  readonly entry: Entry | null;
  readonly folded: readonly Folded[];
}

/** Stands for the value of an outline. */
const UNREAD = new Uint8Array(0);

/** Null if an outline is not enough: it may have expired a moment ago, or has pages that must be freed (C19). */
export function valueBelow(base: Entry, wallMs: number): LiveValue | null {
  if (!isOutline(base) || base.tombstone) return liveValueOf(base, wallMs);
  if (base.kind !== "string") return null;
  if (isExpired(base, wallMs)) return liveValueOf(base, wallMs);
  const { version, expiryMs, kind } = base;
  return isExpired(base, wallMs + EXPIRY_STEP_MS) ? null : { exists: true, value: UNREAD, version, expiryMs, kind };
}

/** Null: the chosen entry is an outline, and the fold depends on its bytes (P36). */
export function buildFold(context: Context, instance: KeyInstance): Fold | null {
  const base = instance.plog.chosen;
  const position = base.position + 1;
  assert(instance.testedPosition === base.position, "waiting operations were looked up in the list of the entry below");
  const below = valueBelow(base, context.wallMs);
  if (below === null) return null;
  const draft = new EntryDraft(below, base.transactions, context.wallMs);
  let changed = isExpired(base, context.wallMs);
  if (changed) draft.expire();
  let isBlocked = false;
  const folded: Folded[] = [];
  const requests: AppliedRequest[] = [];
  for (const pending of instance.operations) {
    // An expiry is always the first change of an entry (F17).
    if (folded.length >= MAX_FOLD || draft.isExpired()) break;
    if ((isBlocked || draft.blocksWrites()) && isPlainWrite(pending.operation)) {
      isBlocked = true; // later writes must not pass this one
      continue;
    }
    const { live } = draft;
    if (live.value === UNREAD && !isBlind(pending.operation)) return null;
    const result = draft.apply(pending.operation);
    let outcome: WriteOutcome;
    if (result.applied) {
      changed = true;
      outcome = {
        status: "ok",
        position,
        version: draft.live === live ? 0 : draft.live.version,
        result: result.result,
      };
    } else {
      outcome = {
        status: "failed",
        reason: result.reason,
        version: live.exists ? live.version : 0,
        result: result.result,
      };
    }
    // The target of its Forward could still apply it. Only an entry that lists the failure prevents that (P16).
    changed ||= pending.forwardedTo !== -1;
    folded.push({ pending, outcome });
    requests.push({
      id: pending.request,
      position,
      refusal: result.applied ? null : result.reason,
      result: result.result,
      version: outcome.version,
    });
  }
  if (!changed) return { entry: null, folded };
  const { live } = draft;
  if (live.value === UNREAD) return null;
  const window = carryWindow(base, instance.restedPosition);
  const entry = makeEntry(
    {
      position,
      tombstone: !live.exists,
      version: live.version,
      expiryMs: live.expiryMs,
      leader: context.nextLeader,
      coveredFrom: window.coveredFrom,
      value: live.value,
      kind: live.kind,
      transactions: draft.lastingFields(),
    },
    [...requests, ...window.requests],
  );
  return { entry, folded };
}

/**
 * A copy of the newest chosen entry, one position higher. It keeps value and version and carries the list of requests
 * on (P14).
 */
export function buildNoop(context: Context, instance: KeyInstance): Entry {
  const base = instance.plog.chosen;
  const window = carryWindow(base, instance.restedPosition);
  return makeEntry(
    {
      position: base.position + 1,
      tombstone: base.tombstone,
      version: base.version,
      expiryMs: base.expiryMs,
      leader: context.nextLeader,
      coveredFrom: window.coveredFrom,
      value: base.value,
      kind: base.kind,
      transactions: base.transactions,
    },
    window.requests,
  );
}
