/** Which keys of a commit get intents, and which are only checked (T18, T23). */
import type { Branch, Choice } from "../commits.ts";
import { isChange } from "../limits.ts";

export interface Checks {
  readonly isChecked: (branch: Branch) => boolean;
  /** The primary key gets an intent too (T18, T23). */
  readonly holdsPrimary: boolean;
}

export const NOTHING: Checks = { isChecked: () => false, holdsPrimary: false };
const ALL_HELD: Checks = { isChecked: () => false, holdsPrimary: true };
/** A contended key gets an intent, which also ends its claim. */
export const ALL_READS: Checks = { isChecked: (one) => !isChange(one) && one.isClaimed !== true, holdsPrimary: true };
export const STAGING: Checks = { isChecked: ({ isLook }) => isLook === true, holdsPrimary: true };

export function checksOf({ way, reason }: Choice): Checks {
  if (way === "staged") return STAGING;
  if (way === "checked") return ALL_READS;
  return reason === "lists" ? ALL_HELD : NOTHING;
}
