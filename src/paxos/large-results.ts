/**
 * Results that are too large for an entry's list of requests (P14). Only a proposer of the entry has them. It keeps them
 * beyond its round, because it may learn from a later entry that its own was chosen.
 */
import type { WriteOutcome } from "../values/operation.ts";
import { type AppliedRequest, isLarge, sameRequest } from "./request-list.ts";
import type { Folded, PendingOperation } from "./key-instance.ts";

/** Call it for each request of a proposed entry. */
export function noteLargeResult(
  pending: PendingOperation,
  outcome: WriteOutcome,
  folded: readonly Folded[],
  position: number,
): void {
  if (!("result" in outcome) || !isLarge(outcome.result)) return;
  const requests = folded.slice(0, 1 + folded.findIndex((one) => one.pending === pending)).map((one) => ({
    id: one.pending.request,
    refusal: one.outcome.status === "failed" ? one.outcome.reason : null,
    version: "version" in one.outcome ? one.outcome.version : 0,
  }));
  // Each earlier position at which it was proposed is decided without it.
  const before = pending.largeResults?.filter((one) => one.position === position) ?? [];
  pending.largeResults = [...before, { position, requests, outcome }];
}

/**
 * The outcome of a listed request, if this key instance has evaluated it at that position after the same requests, and
 * with the same effects. `all` has the requests of each position in their order.
 */
export function keptOutcome({ largeResults }: PendingOperation, all: readonly AppliedRequest[]): WriteOutcome | null {
  const kept = largeResults?.find(({ position, requests }) => {
    const listed = all.filter((request) => request.position === position);
    return requests.every(({ id, refusal, version }, at) => {
      const found = listed[at];
      return found !== undefined && sameRequest(found.id, id) && found.refusal === refusal && found.version === version;
    });
  });
  return kept?.outcome ?? null;
}
