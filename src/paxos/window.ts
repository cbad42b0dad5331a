/** The list of recent requests in an entry, which makes retries safe (P14). */
import { carriedBytes, type Entry, type EntryFields, hasRequests, makeEntry, requestsOf } from "./entry.ts";
import { type AppliedRequest, requestBytes, type RequestId, sameRequest } from "./request-list.ts";
import type { WriteOutcome } from "../values/operation.ts";
import { isOutline } from "./outline.ts";

/** The list covers at most this many positions. Those before the entry's own take at most this many bytes (P14). */
export const WINDOW_POSITIONS = 8;
export const WINDOW_BYTES = 512;

/**
 * The requests that the entry at base.position + 1 copies from the list of `base`, and the lowest position for which the
 * copied list is complete.
 */
export interface CarriedWindow {
  readonly requests: readonly AppliedRequest[];
  readonly coveredFrom: number;
}

const NO_REQUESTS: readonly AppliedRequest[] = [];

function lowestCovered(base: Entry): number {
  return Math.max(base.coveredFrom, base.position + 2 - WINDOW_POSITIONS, 1);
}

/** Usually the whole list of the base fits. Then nothing has to be measured. */
function fitsWhole(base: Entry): boolean {
  return base.bytes.length - base.value.length <= WINDOW_BYTES;
}

/** The entry above `base` with one new request. It sets `coveredFrom` in `fields`. */
export function entryAbove(
  base: Entry,
  fields: EntryFields & { coveredFrom: number },
  request: AppliedRequest,
  restedPosition = 0,
): Entry {
  fields.coveredFrom = lowestCovered(base);
  const carried = base.position !== restedPosition && fitsWhole(base) ? carriedBytes(base, fields.coveredFrom) : null;
  if (carried !== null) return makeEntry(fields, [request, carried.first], carried.older);
  const { requests, coveredFrom } = carryWindow(base, restedPosition);
  fields.coveredFrom = coveredFrom;
  return makeEntry(fields, [request, ...requests]);
}

/** Nothing is carried on from the entry at `restedPosition`. */
export function carryWindow(base: Entry, restedPosition = 0): CarriedWindow {
  const position = base.position + 1;
  if (isOutline(base) || base.position === restedPosition) return { requests: NO_REQUESTS, coveredFrom: position }; // a shorter list is safe
  let coveredFrom = lowestCovered(base);
  if (!hasRequests(base)) return { requests: NO_REQUESTS, coveredFrom };
  const requests: AppliedRequest[] = [];
  let bytes = 0;
  let newer: AppliedRequest | null = null;
  const fits = fitsWhole(base);
  for (const request of requestsOf(base)) {
    if (request.position < coveredFrom) break; // the newest position comes first
    if (!fits) bytes += requestBytes(request, position, newer);
    if (bytes > WINDOW_BYTES) {
      coveredFrom = request.position + 1;
      break;
    }
    requests.push(request);
    newer = request;
  }
  // If only some requests of the oldest position fit, drop those too: the list covers whole positions only.
  while (requests.length > 0 && (requests[requests.length - 1]?.position ?? 0) < coveredFrom) requests.pop();
  return { requests, coveredFrom };
}

export type WindowVerdict =
  /** The list has the request, with this outcome. */
  | { readonly kind: "decided"; readonly outcome: WriteOutcome }
  /** The request may have been applied at a position that the list does not cover. */
  | { readonly kind: "unknown" }
  /** The request was not applied at or below the entry's position. */
  | { readonly kind: "open" };

const OPEN: WindowVerdict = { kind: "open" };
const UNKNOWN: WindowVerdict = { kind: "unknown" };

/** Looks a request up in the list of `entry`, before each proposal and after each new chosen entry (P14). */
export function testRequest(
  entry: Entry,
  requests: readonly AppliedRequest[],
  id: RequestId,
  since: number,
): WindowVerdict {
  if (since === 0 || since > entry.position) return OPEN;
  for (const request of requests) {
    if (sameRequest(request.id, id)) return { kind: "decided", outcome: outcomeOf(request) };
  }
  return entry.coveredFrom > since ? UNKNOWN : OPEN;
}

function outcomeOf(request: AppliedRequest): WriteOutcome {
  if (request.result === "large") {
    return {
      status: "unknown",
      message: "the write was decided, but its result was too large to keep; read the key to find out",
    };
  }
  const { refusal, version, result } = request;
  if (refusal === null) return { status: "ok", position: request.position, version, result };
  return { status: "failed", reason: refusal, version, result };
}
