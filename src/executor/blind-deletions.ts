/**
 * Deletes strings of one group in one joint commit, without a load of their values (T26). It handles only the plain case.
 * Otherwise it changes nothing, and the caller submits a call.
 */
import type { Key } from "../base/key.ts";
import type { Content, KeyState } from "../values/content.ts";
import { type Branch, type CommitOutcome, type Commits, NO_TERMS } from "./transactions/commits.ts";
import { isJoint } from "./transactions/way.ts";

/** The replica replaces it by the key's newest entry. */
const ANY_STATE: KeyState = { content: null, stamp: 0, position: 0 };
const PLAIN = { pages: [], hasLists: false, hasGuests: false, isDeclined: false, needsShares: true } as const;

/** The deletion takes effect only while this key has a value that `holds` accepts. It is none of the deleted keys. */
export interface Condition {
  readonly key: Key;
  holds(content: Content | null): boolean;
}

export type BlindDeletion =
  /** `structures`: these keys stay, because only a run frees their pages. */
  | { readonly status: "ok"; readonly deleted: number; readonly structures: readonly Key[] }
  /** Nothing was changed. "hindered": other work was in the way, or a group was not fit. "declined": it was not tried. */
  | { readonly status: "hindered" | "declined" }
  | { readonly status: "unknown"; readonly message: string };

const HINDERED: BlindDeletion = { status: "hindered" };
const DECLINED: BlindDeletion = { status: "declined" };
const UNCOUNTED: BlindDeletion = { status: "unknown", message: "the keys are deleted, but their number was lost" };

export interface DeletionRequest {
  /** They differ from each other. */
  readonly keys: readonly Key[];
  readonly condition: Condition | null;
  readonly deadlineTick: number;
}

/** It can decline during this call. */
export function deleteBlindly(commits: Commits, request: DeletionRequest, done: (result: BlindDeletion) => void): void {
  const { keys, condition, deadlineTick } = request;
  const commit = (checked: readonly Branch[]): void => {
    const branches = [...keys.map((key): Branch => ({ key, base: ANY_STATE, next: null, isBlind: true })), ...checked];
    const choice = commits.chooseWay({ ...PLAIN, branches });
    if (!isJoint(choice)) done(DECLINED);
    else commits.commit(branches, 0, deadlineTick, (outcome) => done(resultOf(outcome)), { ...NO_TERMS, choice });
  };
  if (!commits.allowsBlindDeletions()) done(DECLINED);
  else if (condition === null) commit([]);
  else {
    commits.load([condition.key], "strong", ([base]) => {
      if (base?.status === "ok" && condition.holds(base.content))
        commit([{ key: condition.key, base, next: "unchanged" }]);
      else done(DECLINED);
    });
  }
}

function resultOf(outcome: CommitOutcome): BlindDeletion {
  if (outcome.status === "unknown") return outcome;
  if (outcome.status !== "ok") return HINDERED;
  const { seen = [], staleKeys = [] } = outcome;
  if (staleKeys.length > 0) return UNCOUNTED;
  const found = seen.filter(({ content }) => content !== null);
  const structures = found.filter(({ content }) => content?.kind !== "string").map(({ key }) => key);
  return { status: "ok", deleted: found.length - structures.length, structures };
}
