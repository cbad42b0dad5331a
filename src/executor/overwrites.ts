/**
 * Commits a batch whose calls only overwrite keys, without a load and without a run (C54). Their results depend on no old
 * state, so the replica takes whatever string each key has as its base (T22).
 */
import type { Key } from "../base/key.js";
import type { SeenKey } from "../codec/call-message.js";
import type { KeyState } from "../values/content.js";
import { evaluate } from "../values/evaluate.js";
import { type LiveValue, NO_EXPIRY, type SetOperation } from "../values/operation.js";
import { ageOf } from "./attempt-claims.js";
import { type CommitParts, mayDecide } from "./attempt-commit.js";
import { type Overwrites, STALLED, UNDECIDED } from "./call.js";
import type { Steps } from "./deadlines.js";
import { NO_BYTES } from "./draft.js";
import type { Job } from "./job.js";
import type { Branch, CommitOutcome, Terms } from "./transactions/commits.js";
import { newBytesOf, sumOf } from "./transactions/limits.js";
import { MAX_KEY_BYTES } from "./workspace.js";

const ABSENT: LiveValue = { exists: false, kind: "string", value: NO_BYTES, version: 0, expiryMs: NO_EXPIRY };
/** The replica replaces it by the key's newest entry. */
const ANY_STRING: KeyState = { content: null, stamp: 0, position: 0 };
const WITHOUT_PAGES: Terms["joint"] = { pages: [] };

export class OverwriteCommit {
  readonly #parts: CommitParts;
  readonly #jobs: readonly Job[];
  readonly #nowMs: number;
  /** For each job. */
  readonly results: unknown[] = [];
  #branches: Branch[] = [];
  #states: readonly KeyState[] = [];
  /** By key, its new stamp, or 0 if several jobs have written it. Null until somebody asks. */
  #stamps: Map<Key, number> | null = null;

  constructor(parts: CommitParts, jobs: readonly Job[]) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#nowMs = parts.wallMs();
  }

  /** False if the batch needs a run. `keyCount`: the number of its different keys. */
  prepare(keyCount: number): boolean {
    for (const { call } of this.#jobs) if (call.overwrites === undefined || !this.#add(call.overwrites())) return false;
    if (this.#branches.length > keyCount) this.#branches = lastOfEachKey(this.#branches);
    return keyCount > 1 && this.#parts.commits.mayBeJoint(this.#branches, false);
  }

  #add({ keys, steps, result }: Overwrites): boolean {
    this.results.push(result);
    for (let at = 0; at < keys.length; at++) {
      const key = keys[at] as Key;
      const evaluation = evaluate(steps[at] as SetOperation, ABSENT, this.#nowMs);
      // A time in the past deletes the key, if it exists.
      if (!evaluation.applied || !evaluation.next.exists || key.length - 1 > MAX_KEY_BYTES) return false;
      this.#branches.push({ key, base: ANY_STRING, next: evaluation.next, isBlind: true });
    }
    return true;
  }

  commit(steps: Steps, done: (outcome: CommitOutcome) => void): void {
    const { commits, clock, requestTicks, wallMs } = this.#parts;
    const [jobs, branches] = [this.#jobs, this.#branches];
    const bytes = sumOf(branches, newBytesOf);
    const terms: Terms = {
      joint: WITHOUT_PAGES,
      whenReady: (then) => then(),
      mayDecide: () => {
        if (!mayDecide(jobs, branches, this.#nowMs, wallMs())) return false;
        steps.begin(UNDECIDED, branches.length, bytes);
        return true;
      },
    };
    const onOutcome = (outcome: CommitOutcome): void => {
      if (outcome.status === "ok") this.#states = outcome.states;
      done(outcome);
    };
    steps.begin(STALLED, branches.length, bytes);
    const tick = clock.tick();
    commits.commit(branches, ageOf(jobs, tick), Math.max(tick, steps.expectedEndTick) + requestTicks, onOutcome, terms);
  }

  /** See `changesOf` of a run. */
  changesOf(index: number): SeenKey[] {
    const states = this.#states;
    if (this.#jobs.length === 1) return this.#branches.map(({ key }, at) => seenKey(key, states[at]?.stamp ?? 0));
    const stamps = (this.#stamps ??= this.#ownStamps());
    return (this.#jobs[index]?.keys ?? []).map((key) => seenKey(key, stamps.get(key) ?? 0));
  }

  #ownStamps(): Map<Key, number> {
    const stamps = new Map<Key, number>();
    for (const { keys } of this.#jobs) for (const key of keys) stamps.set(key, stamps.has(key) ? 0 : -1);
    this.#branches.forEach(({ key }, at) => {
      if (stamps.get(key) !== 0) stamps.set(key, this.#states[at]?.stamp ?? 0);
    });
    return stamps;
  }
}

function seenKey(key: Key, stamp: number): SeenKey {
  return { key, stamp, exists: true };
}

function lastOfEachKey(branches: readonly Branch[]): Branch[] {
  const last = new Map<Key, Branch>();
  for (const branch of branches) last.set(branch.key, branch);
  return [...last.values()];
}
