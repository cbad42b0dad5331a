/** Commits the last run of an attempt: its pages, and then its keys on condition of their stamps (C9, C16). */
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { KeyState } from "../values/content.ts";
import { ageOf } from "./attempt-claims.ts";
import { isGathered } from "./batch-queue.ts";
import { STALLED, UNDECIDED } from "./call.ts";
import type { Steps } from "./deadlines.ts";
import { hasPages } from "./guesses.ts";
import { type Guest, Offers } from "./hosts/guest.ts";
import { areUnrelated, type Job } from "./job.ts";
import { runTask } from "../base/task.ts";
import type { CommitGuard } from "./lists/list-guard.ts";
import { Latch } from "./latch.ts";
import type { Loads, PageStore } from "./loads.ts";
import { changesOf, purposeOfRun, type RunResult } from "./run.ts";
import type { Branch, Choice, CommitOutcome, Commits, Terms } from "./transactions/commits.ts";
import { intentBytesOf, sumOf } from "./transactions/limits.ts";
import { bytesOfPages, hasPagesBeside, isJoint } from "./transactions/way.ts";
import { FRESH_MS } from "./tuning.ts";
import type { PageRefusal } from "./pages/pages.ts";

export interface CommitParts {
  readonly commits: Commits;
  readonly pages: PageStore;
  readonly clock: Clock;
  readonly requestTicks: number;
  readonly wallMs: () => number;
}

export interface FinalRun {
  readonly run: RunResult;
  /** The time that it has seen. */
  readonly nowMs: number;
  readonly jobs: readonly Job[];
  readonly claimed: readonly Key[];
  /** If a call lists keys, or flushes a database. */
  readonly guard: CommitGuard | undefined;
  /** After a commit, it has the new states. */
  readonly loads: Loads;
  readonly steps: Steps;
  /** Called just before the keys are committed. */
  readonly onBegin: () => void;
  readonly done: (outcome: CommitOutcome) => void;
}

export class AttemptCommit {
  readonly #parts: CommitParts;
  readonly #final: FinalRun;
  readonly #branches: readonly Branch[];

  constructor(parts: CommitParts, final: FinalRun) {
    assert(final.run.spoilers.length === 0, "no call of a committed run has failed after a change (C6)");
    this.#parts = parts;
    this.#final = final;
    this.#branches = branchesOf(final);
  }

  begin(isDeclined = false): void {
    const { run, jobs, guard, steps } = this.#final;
    const commit = {
      branches: this.#branches,
      pages: run.pages,
      hasLists: guard !== undefined,
      allowsChecks: guard?.allowsChecks === true,
      hasGuests: jobs.some((job, at) => guestToAsk(job, run, at) !== null),
      isGathered: jobs.every(isGathered),
      isDeclined,
    };
    const choice = this.#parts.commits.chooseWay(commit);
    if (isJoint(choice) || run.pages.length === 0 || hasPagesBeside(commit)) {
      this.#commit(choice, isJoint(choice) ? [] : run.pages);
      return;
    }
    steps.begin(STALLED, run.pages.length, bytesOfPages(run.pages));
    const onWritten = (refusal: PageRefusal | null): void => {
      if (refusal !== null) this.#end({ status: "not-applied", code: refusal.code, message: refusal.message });
      else {
        steps.onAnswer("majority");
        this.#commit(choice, []);
      }
    };
    this.#parts.pages.write(run.pages, onWritten, purposeOfRun(run));
  }

  /** `unwritten`: the pages that are written beside the intents. The decision waits for them (C16). */
  #commit(choice: Choice, unwritten: RunResult["pages"]): void {
    const { commits, pages, clock, requestTicks } = this.#parts;
    const { run, jobs, steps, onBegin, guard } = this.#final;
    const branches = this.#branches;
    const meter = jobs[0]?.call.meter;
    const bytes =
      sumOf(branches, intentBytesOf) + (unwritten.length > 0 || isJoint(choice) ? bytesOfPages(run.pages) : 0);
    const written = new Latch();
    let refusal: CommitOutcome | null = null;
    const onOutcome = (outcome: CommitOutcome): void => {
      meter?.end();
      if (isJoint(choice)) this.#endJointly(outcome);
      // Pages that are still on their way cannot be discarded.
      else written.whenOpen(() => this.#end(refusal ?? outcome));
    };
    const offers = this.offersOf(run);
    const whenOffered = (then: () => void): void =>
      written.whenOpen(offers === undefined ? then : () => offers.whenAnswered(then));
    const terms: Terms = {
      choice,
      pages: run.pages,
      passesHolds: guard?.holdsWriters === true,
      receipt: offers,
      purpose: purposeOfRun(run),
      awaitsIntents: !areUnrelated(jobs),
      onAnswer: () => steps.onAnswer("majority"),
      whenReady: (then) => {
        if (guard === undefined) whenOffered(then);
        else {
          runTask(clock, guard.check(run), (problem) => {
            refusal ??= problem;
            whenOffered(then);
          });
        }
      },
      mayDecide: () => {
        if (refusal !== null || !this.mayDecide()) return false;
        steps.begin(UNDECIDED, branches.length, bytes);
        return true;
      },
    };
    onBegin();
    meter?.begin();
    if (unwritten.length === 0) written.open();
    steps.begin(STALLED, branches.length, bytes);
    const tick = clock.tick();
    commits.commit(branches, ageOf(jobs, tick), Math.max(tick, steps.expectedEndTick) + requestTicks, onOutcome, terms);
    if (unwritten.length === 0) return;
    const onWritten = (problem: PageRefusal | null): void => {
      refusal ??= problem && { status: "not-applied", code: problem.code, message: problem.message };
      written.open();
    };
    pages.write(unwritten, onWritten, terms.purpose);
  }

  offersOf(run: RunResult): Offers | undefined {
    const { jobs, loads } = this.#final;
    let offers: Offers | undefined;
    for (const [at, job] of jobs.entries()) {
      const guest = guestToAsk(job, run, at);
      if (guest === null) continue;
      (offers ??= new Offers()).add(
        guest,
        changesOf(run, at, (key) => (loads.states.get(key)?.stamp ?? 0) + 1),
      );
    }
    return offers;
  }

  mayDecide(): boolean {
    return mayDecide(this.#final.jobs, this.#branches, this.#final.nowMs, this.#parts.wallMs());
  }

  /** Its pages were written with its keys, or not at all. */
  #endJointly(outcome: CommitOutcome): void {
    const { run, done } = this.#final;
    if (outcome.status === "declined") this.begin(true);
    else if (outcome.status !== "ok") done(outcome);
    else {
      for (const page of run.pages) this.#parts.pages.onWritten(page);
      this.#end(outcome);
    }
  }

  #end(outcome: CommitOutcome): void {
    const { pages } = this.#parts;
    const branches = this.#branches;
    const { run, loads, done } = this.#final;
    if (outcome.status === "ok") {
      assert(outcome.states.length === branches.length, "a commit returns the state of each key");
      if (run.garbage.length > 0) pages.free(run.garbage);
      branches.forEach(({ key, base }, at) => {
        if (outcome.states[at] !== base) loads.put(key, outcome.states[at] ?? base);
      });
    }
    // After an unknown outcome either root may be the current one, so all pages stay (C19).
    else if (outcome.status !== "unknown" && run.pages.length > 0) pages.discard(run.pages);
    done(outcome);
  }
}

/**
 * A call that was refused at its deadline, or withdrawn, must not commit (C31, C32). A run whose values have expired meanwhile is repeated
 * with a new time, but only once: their lives may be shorter than any commit (C30).
 */
export function mayDecide(jobs: readonly Job[], branches: readonly Branch[], ranMs: number, nowMs: number): boolean {
  if (jobs.some(({ isOver, isWithdrawn }) => isOver || isWithdrawn)) return false;
  if (nowMs - ranMs < FRESH_MS || jobs.some(({ wasOutdated }) => wasOutdated)) return true;
  const isOutdated = branches.some(
    ({ next }) => next !== null && next !== "unchanged" && next.expiryMs > ranMs && next.expiryMs <= nowMs,
  );
  for (const job of jobs) job.wasOutdated = isOutdated;
  return !isOutdated;
}

function branchesOf({ run, claimed, loads }: FinalRun): Branch[] {
  const claims = claimed.length === 0 ? null : new Set(claimed);
  return run.usedKeys.map((key): Branch => {
    const base = loads.states.get(key);
    assert(base !== undefined, "all keys of a run are loaded before its commit");
    const change = run.changes.get(key);
    const next = change === undefined ? "unchanged" : change.next;
    const needsOnlyAbsence =
      base.content === null && !run.usesStamps && (run.pages.length === 0 || !needsItsStamp(next));
    const isClaimed = claims?.has(key) === true;
    // A contended key gets an intent, which also ends its claim.
    const isLook = !isClaimed && run.looks?.has(key) === true;
    return { key, base, next, isClaimed, needsOnlyAbsence, isLook, isBlind: isBlind(run, key, base) };
  });
}

/** The calls of other nodes that change something need a confirmation (H3, H6). One that has ended prevents the decision. */
function guestToAsk({ guest, isOver }: Job, run: RunResult, at: number): Guest | null {
  return isOver || guest?.call.way === "direct" || run.calls[at]?.isChange !== true ? null : guest;
}

/** Pages name the stamp of their attempt, so their root may be committed only on that stamp (C15). */
function needsItsStamp(next: Branch["next"]): boolean {
  return next !== null && next !== "unchanged" && hasPages(next);
}

/** Only strings qualify, because the pages of a run and its garbage depend on the base. So do its lists of keys. */
function isBlind({ changes, usesStamps, missedLists }: RunResult, key: Key, { content }: KeyState): boolean {
  const change = changes.get(key);
  if (change?.isOverwritten !== true || usesStamps || missedLists !== undefined) return false;
  return change.next?.kind === "string" && (content === null || content.kind === "string");
}
