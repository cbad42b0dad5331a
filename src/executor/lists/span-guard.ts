/** Lets a transaction of the library commit only if the spans that it has read have no keys besides those that it has listed (L12). */
import type { Key } from "../../base/key.ts";
import type { Task } from "../../base/task.ts";
import type { CommitOutcome } from "../transactions/commits.ts";
import type { CommitGuard } from "./list-guard.ts";
import type { Lister } from "./list-loads.ts";

const CHANGED: CommitOutcome = {
  status: "not-applied",
  code: "BUSY",
  message: "a key within a range of the transaction may have changed; nothing was changed",
};

export interface NotedSpans {
  /** The members that have listed the spans note their changes under this name. */
  readonly notedFor: string;
  readonly spans: readonly { readonly low: string; readonly high: string }[];
  /** True if a listed key may have expired, which needs no record. */
  hasExpired(): boolean;
}

export class SpanGuard {
  /** The spans must be listed again. Notes are given only once, so a failure is final. */
  hasFailed = false;
  readonly #noted: NotedSpans;

  constructor(noted: NotedSpans) {
    this.#noted = noted;
  }

  /** True if the lists were right from their end until this call began, except perhaps for the keys that the caller checks itself. */
  *holds(lister: Lister | null, checkedKeys: readonly Key[]): Task<boolean> {
    const { notedFor, spans } = this.#noted;
    const noted = lister === null ? null : yield* lister.takeNotes(notedFor);
    const checked = new Set(checkedKeys);
    const isPhantom = (key: Key): boolean =>
      !checked.has(key) && spans.some(({ low, high }) => low <= key && key < high);
    this.hasFailed ||= noted === null || noted.some(isPhantom) || this.#noted.hasExpired();
    return !this.hasFailed;
  }

  forCommit(lister: Lister | null): CommitGuard {
    return { holdsWriters: false, allowsChecks: true, check: ({ usedKeys }) => this.#check(lister, usedKeys) };
  }

  *#check(lister: Lister | null, usedKeys: readonly Key[]): Task<CommitOutcome | null> {
    return (yield* this.holds(lister, usedKeys)) ? null : CHANGED;
  }
}
