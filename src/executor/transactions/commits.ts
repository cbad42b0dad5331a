/**
 * What the executor needs of the layers below it: states of keys, and an atomic change on condition that they are still
 * current. docs/internals/transactions.md has the rules.
 */
import type { Key } from "../../base/key.js";
import type { Content, KeyState } from "../../values/content.js";
import type { RefuseCode } from "../../values/operation.js";

/** The part of a commit on one key (T1). */
export interface Branch {
  readonly key: Key;
  readonly base: KeyState;
  /** Null deletes the key. "unchanged" only checks its stamp. */
  readonly next: Content | null | "unchanged";
  /** Others compete for the key, so the attempt is most likely to lose there. */
  readonly isClaimed?: boolean;
  /** `base` is absent, and any other absent state of the key would have given the same run. */
  readonly needsOnlyAbsence?: boolean;
  /** "look": a check can replace its intent, if the primary key is the one with "last", which changes after all looks (T17). */
  readonly role?: "look" | "last" | undefined;
}

export type Loaded =
  /** `isStrong`: the key had this state at some moment after the load began. */
  | ({ readonly status: "ok"; readonly isStrong: boolean } & KeyState)
  | { readonly status: "refused"; readonly code: RefuseCode; readonly message: string };

export type CommitOutcome =
  /** One state per branch. It may be the base of the next commit at once. A changed key has the next stamp. */
  | { readonly status: "ok"; readonly states: readonly KeyState[] }
  /** Certainly not applied. `keys` had other stamps, or other writers were at work there. Load them by `claim`. */
  | { readonly status: "lost"; readonly keys: readonly Key[] }
  /** The commit is past a limit. Nothing was sent. */
  | { readonly status: "too-large"; readonly message: string }
  | { readonly status: "not-applied"; readonly code: RefuseCode; readonly message: string }
  | { readonly status: "unknown"; readonly message: string };

export const WITHDRAWN: CommitOutcome = { status: "lost", keys: [] };

/** No callback runs during the call that brought it. The keys of one call differ from each other. */
export interface Commits {
  /**
   * False while a node of the cluster may run an older release. Then an absent key has the stamp 0, `claim` is a strong
   * load, and `commit` takes only one branch, with a string.
   */
  readonly isEnabled: boolean;
  /** "past" allows any state that a key once had, which usually needs no message (C7). */
  load(keys: readonly Key[], how: "past" | "strong", done: (all: readonly Loaded[]) => void): void;
  /** A strong load that also asks younger writers at other nodes to wait (C4). */
  claim(keys: readonly Key[], ageMs: number, durationMs: number, done: (all: readonly Loaded[]) => void): void;
  /** Ends claims. A commit that succeeds ends those on all its branches by itself. */
  release(keys: readonly Key[]): void;
  /**
   * One attempt, which changes at least one key. `ageMs`: the time since the oldest call arrived (T13). `mayDecide` is
   * asked just before the one write that can commit. If it returns false, the attempt has lost on no key.
   */
  commit(
    branches: readonly Branch[],
    ageMs: number,
    deadlineTick: number,
    done: (outcome: CommitOutcome) => void,
    mayDecide?: () => boolean,
  ): void;
}
