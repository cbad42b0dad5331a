/**
 * One attempt to commit a batch: load, run, load what the run missed, then confirm or commit (C7 to C9, C16, C17). It
 * decides for each job whether the job ends or runs again.
 */
import { assert } from "../base/assert.js";
import type { Clock } from "../base/clock.js";
import type { Key } from "../base/key.js";
import type { Random } from "../base/random.js";
import type { KeyState } from "../values/content.js";
import { LimitError } from "../values/errors.js";
import { MAX_CLAIM_MS } from "../values/transaction-fields.js";
import { type CallFailure, type CallOutcome, NeedsUpgrade, STALLED, type ThreadAnswer, UNDECIDED } from "./call.js";
import type { Contention } from "./contention.js";
import { hasGuessedRight, hasPages } from "./guesses.js";
import { Offers } from "./hosts/guest.js";
import type { Job } from "./job.js";
import { Latch } from "./latch.js";
import { MAX_RUN_KEYS, tooManyBytes } from "./limits.js";
import { Loads, type PageStore, type Refusal } from "./loads.js";
import { changesOf, type RunResult, runCalls, stoppedRun } from "./run.js";
import { type Branch, type CommitOutcome, type Commits, type Terms, WITHDRAWN } from "./transactions/commits.js";
import { intentBytesOf, sumOf } from "./transactions/limits.js";
import type { RunInput } from "./workspace.js";
import { runTask } from "../base/task.js";
import { type Lister, ListLoads } from "./lists/list-loads.js";
import { AttemptTasks, type TaskParts } from "./tasks/attempt-tasks.js";
import type { TaskInput } from "./tasks/run-tasks.js";

/** A call claims all its keys after it has lost, or has failed to confirm its reads, this often. */
const MAX_LOSSES = 3;
/** From this run on, missed pages are loaded with their neighbours. Earlier runs descend the tree. */
const READ_AHEAD_RUN = 8;
/** An attempt that keeps finding misses may take this many request timeouts. */
const LOADING_TIMEOUTS = 4;
/** A batch of this many calls that has lost its only key leaves it to the winner for this time (C11). */
const MIN_SLICE_CALLS = 4;
const SLICE_MS = 24;

/** An attempt whose calls are overdue may finish a step within this part of the request timeout, and a large step later. */
const STEP_SHARE = 1 / 10;
/** A call whose steps all get answers ends after this many further request timeouts. */
const ANSWERED_TIMEOUTS = 3;
const STEP_MS_PER_KEY = 1;
const STEP_BYTES_PER_MS = 4096;
/** A run that is younger than this is not repeated for the sake of its expiry times. */
const FRESH_MS = 50;

/** Pages up to this size are written beside the intents. More would keep other writers waiting (C16). */
const PAGE_BYTES_BESIDE = 1 << 20;
/** A large attempt claims at most this many keys, because it has to renew each claim (T21). */
const MAX_LARGE_CLAIMS = 256;
/** A run on the event loop may compute as long as the reading of this many elements takes (C43). */
const MAX_WORK = 2 ** 16;
/** Longer runs may keep finding misses for this many times as long. */
const LONG_RUN_PATIENCE = 10;

export const LATE: Refusal = {
  status: "not-applied",
  code: "BUSY",
  message: "the call was not done in time, because of other calls or changes of its keys; nothing was changed",
};

const DAMAGED: Refusal = {
  status: "not-applied",
  code: "CORRUPT",
  message: "a part of the structure is lost; nothing was changed. Restore the key from a backup, or delete it",
};

export interface AttemptParts {
  readonly commits: Commits;
  readonly pages: PageStore;
  readonly contention: Contention;
  readonly taskSlots: TaskParts["taskSlots"];
  readonly clock: Clock;
  readonly random: Random;
  readonly requestTicks: number;
  /** The settings of a run that begins now. */
  settings(): Pick<RunInput, "nowMs" | "maxValueBytes" | "recordsEvents">;
  /** A past state that needs no load. */
  recent(key: Key): KeyState | undefined;
  lister(): Lister | null;
  onDamaged(key: Key): void;
}

export interface Ending {
  /** For each job its outcome, or null if it must run again. */
  readonly outcomes: readonly (CallOutcome | null)[];
  /** The last run. */
  readonly run: RunResult | null;
  /** The states after the attempt, if that run is confirmed. */
  readonly states: ReadonlyMap<Key, KeyState> | null;
}

export interface AttemptOwner {
  /** The batch also needs this key. */
  onMissed(key: Key): void;
  /** Adds the calls that have arrived for the keys of the batch. Returns all its jobs. */
  extend(): readonly Job[];
  onEnded(ending: Ending): void;
}

export class Attempt {
  readonly #parts: AttemptParts;
  #jobs: readonly Job[];
  readonly #owner: AttemptOwner;
  readonly #loads: Loads;
  readonly #seed: number;
  #sinceTick: number;
  #claimed: readonly Key[] = [];
  #run: RunResult | null = null;
  #lists: ListLoads | undefined;
  #tasks: AttemptTasks | null = null;
  #isOverworked = false;
  #ranTick = 0;
  #runs = 0;
  #runsPastLimit = 0;
  #confirmations = 0;
  #hasEnded = false;
  /** Null unless the attempt is large (T21). */
  #endAnnouncement: (() => void) | null = null;
  /** The time of the last run. */
  #nowMs = 0;
  /** From this tick on, the present step counts as stalled. Runs and loads of pages have limits of their own. */
  #stalledTick = Infinity;
  #stalledAs: CallFailure = STALLED;
  #stepTick = Infinity;

  constructor(parts: AttemptParts, jobs: readonly Job[], owner: AttemptOwner) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#owner = owner;
    this.#loads = new Loads(parts.commits, parts.pages, jobs[0]?.call.meter);
    this.#seed = parts.random.next32();
    this.#sinceTick = parts.clock.tick();
  }

  /** What a call gets whose time is over. Null while the attempt makes progress (C31). */
  outcomeAtDeadline(tick: number): CallFailure | null {
    return tick < this.#stalledTick ? null : this.#stalledAs;
  }

  #beginStep(keys: number, bytes: number, stalledAs: CallFailure = STALLED): void {
    const { clock, requestTicks } = this.#parts;
    this.#stepTick = clock.tick();
    this.#stalledTick = this.#stepTick + requestTicks * STEP_SHARE + keys * STEP_MS_PER_KEY + bytes / STEP_BYTES_PER_MS;
    this.#stalledAs = stalledAs;
  }

  /** The replicas have answered the present step. If that took long, the cluster is busy and not broken (C31). */
  #onAnswered(tick: number): void {
    const [tookTicks, mostTicks] = [tick - this.#stepTick, ANSWERED_TIMEOUTS * this.#parts.requestTicks];
    this.#stepTick = Infinity;
    if (tookTicks <= 0 || this.#loads.refused.size > 0) return;
    for (const job of this.#jobs) job.answeredTicks = Math.min(job.answeredTicks + tookTicks, mostTicks);
  }

  begin(): void {
    const jobs = this.#jobs;
    const { contention, clock } = this.#parts;
    const all = keysOf(jobs);
    // A loss costs a large batch on one key less than a claim. Its node keeps the key until another one claims it.
    const takesSlices = all.length === 1 && jobs.length >= MIN_SLICE_CALLS;
    const contended =
      !takesSlices && jobs.some(({ call }) => call.access === "write" && call.hasClaims !== true)
        ? contention.among(all, this.#sinceTick)
        : [];
    if (contended.length === 0 && jobs.every(({ contested }) => contested.length === 0)) {
      this.#load(all);
      return;
    }
    this.#claimed = [...new Set(jobs.flatMap(({ contested }) => contested).concat(contended))];
    if (takesSlices && !this.#keepsLosing()) clock.after(SLICE_MS, () => this.#claim());
    else this.#claim();
  }

  #claim(): void {
    const { contention, clock } = this.#parts;
    this.#beginStep(this.#claimed.length, 0, LATE);
    this.#loads.loadKeys(this.#claimed, { ageMs: this.#ageMs(), claimMs: contention.claimMs(this.#claimed) }, () => {
      this.#sinceTick = clock.tick();
      this.#onAnswered(this.#sinceTick);
      if (!this.#keepsLosing() && this.#loads.refused.size === 0) this.#extend();
      this.#load(keysOf(this.#jobs));
    });
  }

  /** The calls that arrived during the wait for the claims share this turn of the node (C11). */
  #extend(): void {
    const jobs = this.#owner.extend();
    // A read that began before a call arrived confirms nothing for that call (C9).
    if (jobs.length > this.#jobs.length) this.#loads.strong.clear();
    this.#jobs = jobs;
  }

  #keepsLosing(): boolean {
    return this.#jobs.some(({ losses }) => losses > 1);
  }

  /** After a loss, the local replica may be behind. */
  #needsStrongLoads(): boolean {
    return this.#claimed.length > 0 && this.#jobs.some(({ losses }) => losses > 0);
  }

  #ageMs(): number {
    const tick = this.#parts.clock.tick();
    return this.#jobs.reduce((age, { sinceTick }) => Math.max(age, tick - sinceTick), 0);
  }

  #load(all: readonly Key[]): void {
    const jobs = this.#jobs;
    const { states, refused } = this.#loads;
    const keys = this.#claimed.length === 0 ? all : all.filter((key) => !states.has(key) && !refused.has(key));
    // One strong read both loads and confirms a batch that reads one key.
    const readsOne = all.length === 1 && jobs.every(({ call }) => call.access === "read");
    this.#beginStep(keys.length, 0);
    this.#becomesLarge(all.length);
    if (readsOne || this.#needsStrongLoads()) this.#loads.loadKeys(keys, "strong", () => this.#runCalls());
    else this.#loadPast(keys, () => this.#runCalls());
  }

  /** True once, when the attempt turns out to be large. */
  #becomesLarge(keys: number): boolean {
    const { commits } = this.#parts;
    if (keys < commits.options.largeKeys || this.#endAnnouncement !== null || !commits.isEnabled) return false;
    this.#endAnnouncement = commits.announce(() => this.#claimed.slice(0, MAX_LARGE_CLAIMS), this.#ageMs());
    return true;
  }

  /** Others use the declared keys of a script most, and a loss there would be costly. `done`: true if one has changed. */
  #claimDeclared(done: (hasChanged: boolean) => void): void {
    const declared = this.#jobs.flatMap(({ call }) =>
      call.access === "write" && call.hasClaims !== true ? call.keys : [],
    );
    const keys = [...new Set(declared.slice(0, MAX_LARGE_CLAIMS))].filter((key) => !this.#claimed.includes(key));
    this.#claimed = this.#claimed.concat(keys);
    this.#loads.loadKeys(keys, { ageMs: this.#ageMs(), claimMs: MAX_CLAIM_MS }, (changed) => {
      done(changed.length > 0 || this.#loads.refused.size > 0);
    });
  }

  #loadPast(keys: readonly Key[], done: () => void): void {
    const unknown = keys.filter((key) => {
      const state = this.#parts.recent(key);
      if (state !== undefined) this.#loads.put(key, state);
      return state === undefined;
    });
    this.#loads.loadKeys(unknown, "past", done);
  }

  #runCalls(): void {
    if (this.#hasFailed()) return;
    const { pages } = this.#parts;
    const jobs = this.#jobs;
    const { nowMs: presentMs, maxValueBytes, recordsEvents } = this.#parts.settings();
    const nowMs = this.#tasks?.fixedNowMs ?? presentMs;
    const spare = jobs[0]?.call.thread?.forLongRuns;
    const thread =
      jobs.find(({ call }) => call.needsThread === true)?.call.thread ?? (this.#isOverworked ? spare : undefined);
    const tasks: TaskInput = {
      done: this.#tasks?.done ?? [],
      longElements: pages.limits.longElements,
      prefersTasks: jobs.some((job) => job.prefersTasks),
      maxWork: thread === undefined && spare !== undefined ? MAX_WORK : Infinity,
    };
    const stopsAtMiss = jobs.some((job) => job.stopsAtMiss);
    const callLimits = this.#parts.commits.options.limits;
    const input = {
      states: this.#loads.states,
      nowMs,
      maxValueBytes,
      callLimits,
      recordsEvents,
      stopsAtMiss,
      seed: this.#seed,
      lists: this.#lists,
      tasks,
    };
    this.#runs++;
    this.#ranTick = this.#parts.clock.tick();
    this.#onAnswered(this.#ranTick);
    this.#nowMs = nowMs;
    this.#stalledTick = Infinity;
    if (thread === undefined) {
      const parts = { pages: this.#loads, names: pages.names, limits: pages.limits };
      this.#onRun(runCalls(input, parts, jobs.length, (at, keyspace) => jobs[at]?.call.run(keyspace)));
      return;
    }
    const calls = jobs.map(({ call }) => call.portable?.());
    const bytes = jobs.reduce((sum, { call }) => sum + (call.bytes ?? 0), this.#loads.bytes);
    thread.run({ input, limits: pages.limits, pages: this.#loads.pages, bytes }, calls, (answer) =>
      this.#onAnswer(answer),
    );
  }

  #onAnswer(answer: ThreadAnswer): void {
    const [job] = this.#jobs;
    if (answer.status === "ran") {
      this.#discount(answer.waitedMs ?? 0);
      this.#onRun(answer.result);
    } else if (answer.status === "late") this.#end(() => LATE);
    else if (this.#jobs.length > 1 || job === undefined) this.#failAlone(LATE);
    else if (answer.hasMissed && !job.stopsAtMiss) {
      job.stopsAtMiss = true;
      this.#discount(this.#parts.clock.tick() - this.#ranTick); // a wrong guess has made the script loop
      this.#runCalls();
    } else {
      // States that never existed together can make a correct script loop, so the error needs a confirmation too (C9).
      this.#run = stoppedRun([...this.#loads.states.keys()], answer.error);
      this.#confirm(this.#run);
    }
  }

  /** This time does not count towards the limits of the calls (C31). */
  #discount(ticks: number): void {
    this.#sinceTick += ticks;
    this.#ranTick += ticks;
    for (const job of this.#jobs) job.sinceTick += ticks;
  }

  #onRun(run: RunResult): void {
    this.#run = run;
    if (this.#hasFailed()) return;
    for (const [at, call] of run.calls.entries()) this.#jobs[at]?.guest?.onRun(call);
    if (this.#jobs.some(({ guest, isOver }) => guest !== null && isOver)) {
      // The others have waited for the run of that call, which may have been long.
      for (const job of this.#jobs) job.sinceTick += this.#parts.clock.tick() - this.#ranTick;
      this.#end(() => null);
      return;
    }
    const { clock, requestTicks } = this.#parts;
    this.#isOverworked ||= run.tasks?.isOverworked === true;
    const timeouts = LOADING_TIMEOUTS * (this.#isOverworked ? LONG_RUN_PATIENCE : 1);
    const loadingTicks = timeouts * requestTicks + run.usedKeys.length * STEP_MS_PER_KEY;
    if (run.hasTooManyKeys === true && ++this.#runsPastLimit > 1)
      this.#failAlone({ status: "thrown", error: run.calls[0]?.value });
    else if (
      !run.isVoid &&
      (run.missedKeys.length === 0 || (run.spoilers.length > 0 && run.usedKeys.length > MAX_RUN_KEYS))
    )
      this.#decide(run);
    else if (run.tasks?.missed) this.#openTasks().perform(run.tasks.missed, run.tasks.used, run.usedKeys, this.#nowMs);
    else if (this.#runs > 1 && clock.tick() - this.#sinceTick > loadingTicks) this.#end(() => LATE);
    else if (!this.#becomesLarge(run.usedKeys.length)) this.#loadMisses(run);
    else this.#claimDeclared((hasChanged) => this.#loadMisses(hasChanged ? { ...run, isVoid: true } : run));
  }

  #openTasks(): AttemptTasks {
    return (this.#tasks ??= new AttemptTasks(this.#parts, {
      loads: this.#loads,
      claims: this.#jobs.some(({ call, losses }) => call.access === "write" || losses > 0),
      ageMs: () => this.#ageMs(),
      runAgain: () => {
        this.#sinceTick = this.#parts.clock.tick();
        this.#runCalls();
      },
      onLost: (keys) => this.#lose(this.#run ?? stoppedRun(keys, null), keys),
      onDamaged: (key) => this.#onDamaged(key),
      onFailed: (failure) => this.#failAlone(failure),
    }));
  }

  #onDamaged(key: Key): void {
    this.#loads.refused.set(key, DAMAGED);
    this.#parts.onDamaged(key);
  }

  #loadMisses(run: RunResult): void {
    const loads = this.#loads;
    const { missedKeys, missedPages } = run;
    for (const key of missedKeys) this.#owner.onMissed(key);
    if (this.#runs === 1) this.#beginStep(missedKeys.length, 0);
    // These loads are never synchronous, so a long chain of dependent misses does not grow the stack.
    loads.loadKeys(missedKeys, this.#needsStrongLoads() ? "strong" : "past", () => {
      if (!run.isVoid && hasGuessedRight(run, loads.states)) {
        this.#decide(run);
        return;
      }
      this.#stalledTick = Infinity;
      loads.loadPages(missedPages, this.#runs >= READ_AHEAD_RUN, (incomplete) => this.#explain(incomplete));
    });
  }

  /** A page is absent if the owner has changed since, or if the structure is damaged (C17). */
  #explain(incomplete: readonly Key[]): void {
    const loads = this.#loads;
    loads.loadKeys(incomplete, "strong", (changed) => {
      for (const key of incomplete) {
        if (changed.includes(key) || loads.refused.has(key) || loads.isTooLarge) continue;
        this.#onDamaged(key);
      }
      this.#loadLists(changed.length > 0);
    });
  }

  /** A count must be younger than all states, because the run corrects it by them (L6). */
  #loadLists(hasNewStates: boolean): void {
    const { missedLists = [], missedKeys = [] } = this.#run ?? {};
    if (hasNewStates || missedKeys.length > 0) this.#lists?.counts.clear();
    if (missedLists.length === 0) {
      this.#runCalls();
      return;
    }
    this.#lists ??= new ListLoads();
    runTask(this.#parts.clock, this.#lists.load(this.#parts.lister(), missedLists), (failure) => {
      if (failure === null) this.#runCalls();
      else this.#failAlone(failure);
    });
  }

  /** Ends the attempt if a load has failed that a call needs. The other calls run again. */
  #hasFailed(): boolean {
    const { refused, isTooLarge } = this.#loads;
    const run = this.#run;
    if (isTooLarge) this.#failAlone({ status: "thrown", error: tooManyBytes(this.#parts.commits.options.limits) });
    else if (refused.size > 0 && run?.usedKeys.some((key) => refused.has(key)) === true) {
      this.#end((at) => run.calls[at]?.keys.map((key) => refused.get(key)).find(Boolean) ?? null);
    } else return false;
    return true;
  }

  #decide(run: RunResult): void {
    assert(!run.isVoid, "nothing follows from a void run (C8)");
    if (run.spoilers.length > 0) {
      for (const [at, job] of this.#jobs.entries()) job.isAlone ||= run.spoilers.includes(at);
      this.#end(() => null);
    } else if (!this.#parts.commits.isEnabled && needsUpgrade(run)) {
      this.#failAlone({ status: "thrown", error: new NeedsUpgrade() });
    } else if (run.changes.size === 0) this.#confirm(run);
    else if (run.pages.length === 0 || (run.usedKeys.length > 1 && bytesOfPages(run) <= PAGE_BYTES_BESIDE))
      this.#commit(run, run.pages);
    else {
      this.#beginStep(run.pages.length, bytesOfPages(run));
      this.#parts.pages.write(run.pages, (refusal) => {
        if (refusal === null) this.#commit(run, []);
        else this.#onCommitted(run, [], { status: "not-applied", code: refusal.code, message: refusal.message });
      });
    }
  }

  /**
   * Each state was current at some time before this read begins. If no stamp has changed, all were current together at its
   * beginning (T12).
   */
  #confirm(run: RunResult): void {
    assert(run.changes.size === 0, "reads confirm only a run without changes (C9)");
    const { usedKeys } = run;
    if (usedKeys.length <= 1 && usedKeys.every((key) => this.#loads.strong.has(key))) {
      this.#succeed(run);
      return;
    }
    this.#beginStep(usedKeys.length, this.#loads.bytes);
    this.#loads.loadKeys(usedKeys, "strong", (changed) => {
      if (this.#hasFailed()) return;
      this.#lists = undefined;
      if (changed.length === 0) this.#succeed(run);
      else if (++this.#confirmations < MAX_LOSSES) this.#runCalls();
      else this.#lose(run, changed);
    });
  }

  /** `unwritten`: the pages that are written beside the intents. The decision waits for them (C16). */
  #commit(run: RunResult, unwritten: RunResult["pages"]): void {
    assert(!this.#hasEnded, "an attempt that has ended commits nothing");
    assert(run === this.#run, "only the last run of an attempt commits");
    assert(run.spoilers.length === 0, "no call of a committed run has failed after a change (C6)");
    const { commits, clock, requestTicks } = this.#parts;
    this.#tasks?.endRenewals();
    const claimed = this.#claimed.length === 0 ? null : new Set(this.#claimed);
    const branches = run.usedKeys.map((key): Branch => {
      const base = this.#loads.states.get(key);
      assert(base !== undefined, "all keys of a run are loaded before its commit");
      const change = run.changes.get(key);
      const next = change === undefined ? "unchanged" : change.next;
      const needsOnlyAbsence =
        base.content === null && !run.usesStamps && (run.pages.length === 0 || !needsItsStamp(next));
      const isClaimed = claimed?.has(key) === true;
      // A contended key gets an intent, which also ends its claim.
      const role =
        key === run.looks?.primary ? "last" : !isClaimed && run.looks?.keys.has(key) === true ? "look" : undefined;
      return { key, base, next, isClaimed, needsOnlyAbsence, role, isBlind: isBlind(run, key, base) };
    });
    const meter = this.#jobs[0]?.call.meter;
    meter?.begin();
    const bytes = sumOf(branches, intentBytesOf) + (unwritten.length > 0 ? bytesOfPages(run) : 0);
    const written = new Latch();
    let refusal: Refusal | null = null;
    const onOutcome = (outcome: CommitOutcome): void => {
      meter?.end();
      // Pages that are still on their way cannot be discarded.
      written.whenOpen(() => this.#onCommitted(run, branches, refusal ?? outcome));
    };
    const offers = this.offersOf(run);
    const terms: Terms = {
      receipt: offers,
      whenReady: (then) => written.whenOpen(offers === undefined ? then : () => offers.whenAnswered(then)),
      mayDecide: () => {
        if (refusal !== null || !this.mayDecide(run)) return false;
        this.#onAnswered(clock.tick());
        this.#beginStep(branches.length, bytes, UNDECIDED);
        return true;
      },
    };
    if (unwritten.length === 0) written.open();
    this.#beginStep(branches.length, bytes);
    commits.commit(branches, this.#ageMs(), Math.max(clock.tick() + requestTicks, this.#stalledTick), onOutcome, terms);
    if (unwritten.length === 0) return;
    this.#parts.pages.write(unwritten, (problem) => {
      refusal = problem && { status: "not-applied", code: problem.code, message: problem.message };
      written.open();
    });
  }

  /** The calls of other nodes that change something need a confirmation (H3). One that has ended prevents the decision. */
  offersOf(run: RunResult): Offers | undefined {
    let offers: Offers | undefined;
    for (const [at, { guest, isOver }] of this.#jobs.entries()) {
      if (guest === null || isOver || guest.call.way === "direct" || run.calls[at]?.isChange !== true) continue;
      (offers ??= new Offers()).add(
        guest,
        changesOf(run, at, (key) => (this.#loads.states.get(key)?.stamp ?? 0) + 1),
      );
    }
    return offers;
  }

  /**
   * A call that was refused at its deadline must not commit (C31). A run whose values have expired meanwhile is repeated
   * with a new time, but only once: their lives may be shorter than any commit (C30).
   */
  mayDecide({ changes }: RunResult): boolean {
    const jobs = this.#jobs;
    if (jobs.some(({ isOver }) => isOver)) return false;
    const { nowMs } = this.#parts.settings();
    if (nowMs - this.#nowMs < FRESH_MS || jobs.some(({ wasOutdated }) => wasOutdated)) return true;
    const isOutdated = [...changes.values()].some(
      ({ next }) => next !== null && next.expiryMs > this.#nowMs && next.expiryMs <= nowMs,
    );
    for (const job of jobs) job.wasOutdated = isOutdated;
    return !isOutdated;
  }

  #onCommitted(run: RunResult, branches: readonly Branch[], outcome: CommitOutcome): void {
    const { pages } = this.#parts;
    if (outcome.status === "ok" || outcome.status === "unknown") this.#tasks?.keep(run.tasks?.used ?? 0);
    if (outcome.status === "ok") {
      assert(outcome.states.length === branches.length, "a commit returns the state of each key");
      if (run.garbage.length > 0) pages.free(run.garbage);
      for (const [at, { key, base }] of branches.entries())
        if (outcome.states[at] !== base) this.#loads.put(key, outcome.states[at] ?? base);
      this.#succeed(run);
      return;
    }
    // After an unknown outcome either root may be the current one, so all pages stay (C19).
    if (outcome.status !== "unknown" && run.pages.length > 0) pages.discard(run.pages);
    if (outcome === WITHDRAWN) this.#end(() => null);
    else if (outcome.status === "lost") this.#lose(run, outcome.keys);
    else if (outcome.status === "too-large")
      this.#failAlone({ status: "thrown", error: new LimitError(outcome.message) });
    else if (outcome.status === "not-applied" && (run.usedKeys.length > 1 || outcome.code === "DISKFULL")) {
      this.#failAlone(outcome);
    } else if (outcome.status === "unknown") this.#endInDoubt(run, outcome);
    else this.#end((at) => (run.calls[at]?.isChange === true ? outcome : null));
  }

  /**
   * A call whose change may have been applied never runs again. Neither does a call before it, which would lose its place
   * in the order. A blocking call is the last one of its client (C9).
   */
  #endInDoubt({ calls }: RunResult, unknown: CallFailure): void {
    const last = calls.findLastIndex(({ isChange }) => isChange);
    this.#end((at) => {
      if (calls[at]?.isChange === true) return unknown;
      return at < last && this.#jobs[at]?.call.wait === undefined ? LATE : null;
    });
  }

  /** A job that keeps losing claims all its keys, because it could otherwise lose once on each of them (C11). */
  #lose(run: RunResult, keys: readonly Key[]): void {
    const { contention, clock } = this.#parts;
    const lost = new Set([...keys, ...this.#claimed]);
    const tick = clock.tick();
    this.#onAnswered(tick);
    for (const key of keys) contention.onLost(key, tick, tick - this.#sinceTick);
    for (const [at, job] of this.#jobs.entries()) {
      const used = run.calls[at]?.keys ?? [];
      // The first declared key stands for those that a script computes (H1).
      const [first] = job.call.keys;
      if (first !== undefined && used.length > job.call.keys.length && used.some((key) => lost.has(key)))
        contention.onConflict(first, tick);
      job.losses += Math.max(1, this.#confirmations);
      const isLarge = this.#endAnnouncement !== null && used.length > MAX_LARGE_CLAIMS;
      job.contested = job.losses >= MAX_LOSSES && !isLarge ? used : used.filter((key) => lost.has(key));
      // A large attempt can take longer than the time limit, and its calls must get further ones.
      if (this.#endAnnouncement !== null && job.losses <= 2 * MAX_LOSSES) job.sinceTick += tick - this.#sinceTick;
    }
    this.#exemptFromRelease(run.usedKeys); // the next attempt renews these claims
    this.#end(() => null);
  }

  #exemptFromRelease(keys: readonly Key[]): void {
    if (this.#claimed.length === 0) return;
    const exempt = new Set(keys);
    this.#claimed = this.#claimed.filter((key) => !exempt.has(key));
  }

  /** The failure may be that of only one call. So the calls of a larger batch run again, each alone. */
  #failAlone(failure: CallFailure): void {
    for (const job of this.#jobs) job.isAlone = true;
    this.#end(() => (this.#jobs.length === 1 ? failure : null));
  }

  #succeed(run: RunResult): void {
    const { contention, clock } = this.#parts;
    for (const key of this.#claimed) {
      const [stamp, tick] = [this.#loads.states.get(key)?.stamp ?? 0, clock.tick()];
      contention.onUsed(key, run.changes.has(key) ? stamp - 1 : stamp, stamp, tick, tick - this.#sinceTick);
    }
    // The commit has ended these claims, unless a renewal came after it.
    if (run.changes.size > 0 && this.#endAnnouncement === null) this.#exemptFromRelease(run.usedKeys);
    this.#end((at) => {
      const call = run.calls[at];
      if (call === undefined) return null;
      return call.isThrown ? { status: "thrown", error: call.value } : { status: "ok", result: call.value };
    }, this.#loads.states);
  }

  #end(outcomeOf: (index: number) => CallOutcome | null, states: Ending["states"] = null): void {
    assert(!this.#hasEnded, "an attempt ends once");
    this.#hasEnded = true;
    this.#endAnnouncement?.();
    if (this.#claimed.length > 0) this.#parts.commits.release(this.#claimed);
    this.#tasks?.end();
    const outcomes = this.#jobs.map((job, at) => this.#afterLongJobs(job, outcomeOf(at)));
    this.#owner.onEnded({ outcomes, run: this.#run, states });
  }

  /** Few elements can have too many bytes for a run, but not for a task. Long jobs do not count against a deadline (C41). */
  #afterLongJobs(job: Job, outcome: CallOutcome | null): CallOutcome | null {
    const isAtLimit = outcome?.status === "thrown" && outcome.error instanceof LimitError;
    const triesTasks = isAtLimit && !job.prefersTasks && this.#run?.tasks?.hasShortJobs === true;
    if (outcome !== null && !triesTasks) return outcome;
    job.prefersTasks ||= triesTasks;
    if ((triesTasks || this.#tasks !== null || this.#isOverworked) && job.restarts++ < MAX_LOSSES)
      job.sinceTick = this.#parts.clock.tick();
    return null;
  }
}

function bytesOfPages({ pages }: RunResult): number {
  return pages.reduce((sum, { bytes }) => sum + bytes.length, 0);
}

function keysOf(jobs: readonly Job[]): readonly Key[] {
  return jobs.length === 1 ? (jobs[0]?.keys ?? []) : [...new Set(jobs.flatMap(({ keys }) => keys))];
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

function needsUpgrade({ usedKeys, changes }: RunResult): boolean {
  return usedKeys.length > 1 || [...changes.values()].some(({ next }) => next !== null && next.kind !== "string");
}
