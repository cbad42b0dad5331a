/** What one replica has chosen, promised and accepted of one key, by its highest record. None of it may ever fall (P1). */
import type { Head } from "../../../src/codec/record.ts";
import { type Ballot, compareBallots, NO_BALLOT } from "../../../src/paxos/ballot.ts";
import { renderBallot } from "./render.ts";

export interface Standing {
  readonly chosenPosition: number;
  /** The state of the position chosenPosition + 1. */
  readonly promised: Ballot;
  readonly accepted: Ballot;
  /** Number of the loss after which the key was restored (P31). */
  readonly loss: number;
}

export const NOTHING: Standing = { chosenPosition: 0, promised: NO_BALLOT, accepted: NO_BALLOT, loss: 0 };

export function standingOf(position: number, head: Head): Standing {
  const { promised, accepted, loss } = head;
  if (head.chosen) return { chosenPosition: position, promised: NO_BALLOT, accepted: NO_BALLOT, loss };
  return { chosenPosition: position - 1, promised, accepted, loss };
}

export function isAtLeast(after: Standing, before: Standing): boolean {
  if (after.chosenPosition !== before.chosenPosition) return after.chosenPosition > before.chosenPosition;
  return compareBallots(after.promised, before.promised) >= 0 && compareBallots(after.accepted, before.accepted) >= 0;
}

export function describe({ chosenPosition, promised, accepted }: Standing): string {
  return `chosen ${chosenPosition}, promised ${renderBallot(promised)}, accepted ${renderBallot(accepted)}`;
}
