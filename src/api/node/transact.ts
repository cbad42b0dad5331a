/**
 * Runs the function of a transaction until a run is confirmed: all keys that it used still have their stamps (C9). After
 * a loss, the transaction reserves the contested keys at this node and claims them at the others (C11).
 */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { MAX_CALL_KEYS, tooManyKeys } from "../../executor/limits.ts";
import type { SpanGuard } from "../../executor/lists/span-guard.ts";
import type { PageQuery, RangePage } from "../../services/keys/ranges.ts";
import type { KeyState } from "../../values/content.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { thrownError } from "../errors.ts";
import { TransactionAppends } from "../logs/transaction-appends.ts";
import type { ExecutorCalls } from "./calls.ts";
import { countLoaded, KeyDraft } from "./key-draft.ts";
import type { RangeLists } from "./ranges/range-lists.ts";
import { RangeCheck } from "./ranges/range-check.ts";
import { type RangedRun, RunRanges } from "./ranges/run-ranges.ts";
import type { RunOnKey } from "../calls/structures/common.ts";
import { DraftAnswers, type Drafts } from "./key-answers.ts";
import { askOf, type Committed, type KeyRequests, type RunBody as Body } from "../calls/backend.ts";
import { invalid } from "../calls/arguments.ts";

const DEFAULT_TIMEOUT_MS = 10_000;
const LEAST_CLAIM_MS = 20;
const MOST_CLAIM_MS = 250;
/** A claim gives up when its age reaches the time limit of a request. */
const MOST_AGE_MS = 1000;

/** `turns`: see `RunRanges.turns`. */
type Ending<Result> = Committed<Result> | { readonly lost: readonly Key[]; readonly turns: readonly Key[] };

/** The ways of a first run, and of one that has reserved its keys. They share their turns. */
export interface TransactionCalls {
  readonly first: ExecutorCalls;
  readonly reserved: ExecutorCalls;
  readonly listings: RangeLists;
}

interface TransactOptions {
  readonly timeoutMs: number | undefined;
  /** Gets a function that lists the keys which the new run has used. */
  readonly onRun: (keys: () => readonly Key[]) => void;
}

export async function transact<Result>(
  ways: TransactionCalls,
  body: Body<Result>,
  { timeoutMs: givenMs, onRun }: TransactOptions,
): Promise<Committed<Result>> {
  const calls = ways.reserved;
  const { clock } = calls.host;
  const timeoutMs = givenMs ?? DEFAULT_TIMEOUT_MS;
  let beganMs = clock.tick();
  const contested = new Set<Key>();
  let rangeTurns: readonly Key[] = [];
  let claimMs = LEAST_CLAIM_MS;
  const attempt = async (): Promise<Ending<Result>> => {
    const sinceMs = clock.tick();
    const run = new Run(
      contested.size + rangeTurns.length === 0 ? ways.first : calls,
      ways.listings,
      contested,
      rangeTurns,
    );
    onRun(run.keys);
    const ending = await run.end(body);
    claimMs = Math.min(MOST_CLAIM_MS, 2 * Math.max(claimMs, Math.ceil(clock.tick() - sinceMs)));
    return ending;
  };
  const attemptWithClaims = async (keys: readonly Key[], queuedMs: number): Promise<Ending<Result>> => {
    // The default limit is for conflicts, and not for the wait behind transactions that succeed.
    if (givenMs === undefined) beganMs += Math.max(0, calls.turns.succeededTick - queuedMs);
    const ageMs = Math.floor(clock.tick() - beganMs);
    if (ageMs > timeoutMs) {
      throw new PlogError(
        "BUSY",
        `other writers have changed the keys of the transaction for ${timeoutMs} ms`,
        "not-applied",
      );
    }
    await calls.ask(({ executor }, done) => {
      executor.awaitsTurn = calls.turns.awaits;
      // Behind the writes that this node has begun already.
      if (keys.some((key) => executor.isBusy(key))) executor.submit({ keys, access: "write", run: () => null }, done);
      else done({});
    });
    await calls.ask(({ commits }, done) => commits.claim(keys, Math.min(ageMs, MOST_AGE_MS), claimMs, done));
    const ending = await attempt();
    if ("result" in ending) calls.turns.succeededTick = clock.tick();
    return ending;
  };
  let ending = await attempt();
  if (givenMs === undefined) beganMs = clock.tick(); // in a burst, the first run mostly waits
  for (;;) {
    if ("result" in ending) return ending;
    if (contested.size + ending.lost.length > MAX_CALL_KEYS) contested.clear();
    for (const key of ending.lost) contested.add(key);
    const [keys, queuedMs] = [[...contested], clock.tick()];
    rangeTurns = ending.turns;
    ending = await calls.turns.during(keys.concat(rangeTurns), () => attemptWithClaims(keys, queuedMs));
  }
}

/** A confirmation that only reads names no outcome, but the caller of a transaction needs one. */
function withOutcome(cause: unknown): never {
  const error = thrownError(cause, "not-applied");
  const lacksOutcome = error instanceof PlogError && error.outcome === undefined;
  throw lacksOutcome ? new PlogError(error.code, error.message, "not-applied") : error;
}

class Run implements RangedRun, Drafts {
  readonly calls: ExecutorCalls;
  readonly listings: RangeLists;
  readonly drafts = new Map<Key, KeyDraft>();
  readonly appends = new TransactionAppends();
  loadedBytes = 0;
  failure: unknown = null;
  readonly #reserved: ReadonlySet<Key>;
  /** The reserved keys whose claims no commit has ended. */
  readonly #claimed: Set<Key>;
  readonly #rangeTurns: readonly Key[];
  #ranges: RunRanges | null = null;
  #isOver = false;

  constructor(calls: ExecutorCalls, listings: RangeLists, reserved: ReadonlySet<Key>, rangeTurns: readonly Key[]) {
    this.calls = calls;
    this.listings = listings;
    this.#rangeTurns = rangeTurns;
    this.#reserved = reserved;
    this.#claimed = new Set(reserved);
  }

  readonly keys = (): readonly Key[] => [...this.drafts.keys()];

  async end<Result>(body: Body<Result>): Promise<Ending<Result>> {
    let settled: PromiseSettledResult<Result>;
    try {
      settled = {
        status: "fulfilled",
        value: await body(askOf<KeyRequests>(new DraftAnswers(this)), () => this.loadedBytes),
      };
    } catch (reason) {
      settled = { status: "rejected", reason };
    }
    this.#isOver = true;
    if (settled.status === "fulfilled") this.failure ??= this.appends.refusal;
    const drafts = [...this.drafts.values()];
    try {
      const commits = settled.status === "fulfilled" && this.failure === null && !this.appends.isRepetition();
      const lost = await this.#confirm(commits).catch(withOutcome);
      if (lost === null || lost.length > 0) return { lost: lost ?? [], turns: this.#ranges?.turns() ?? [] };
      const strings = drafts.filter((draft) => draft.hasHeldString).map(({ key }) => key);
      if (this.failure === null && settled.status === "fulfilled") return { result: settled.value, strings };
      const error: unknown = this.failure ?? (settled.status === "rejected" ? settled.reason : null);
      throw error;
    } finally {
      this.#release();
    }
  }

  readonly run: RunOnKey = (key, access, step, waiting) => {
    if (waiting !== undefined) throw invalid("a call in a transaction cannot wait; omit timeoutMs and signal");
    this.checkOpen();
    const draft = this.draftOf(key);
    if (access === "write") {
      draft.mayChange = true;
      this.#ranges?.beforeWrite(draft);
    }
    return draft.step(step);
  };

  range(query: PageQuery, number: number): Promise<RangePage> {
    this.checkOpen();
    return (this.#ranges ??= new RunRanges(this)).page(query, number).catch((error: unknown) => {
      throw thrownError(error, "not-applied");
    });
  }

  maxValueBytes(): number {
    return this.calls.host.maxValueBytes();
  }

  versionBefore(key: Key): number {
    return this.drafts.get(key)?.version ?? 0;
  }

  checkOpen(): void {
    if (this.#isOver) throw new PlogError("INVALID", "the transaction has ended", "not-applied");
  }

  draftOf(key: Key, base?: KeyState): KeyDraft {
    if (this.drafts.size === MAX_CALL_KEYS && !this.drafts.has(key)) throw thrownError(tooManyKeys(), "not-applied");
    const draft = this.drafts.get(key) ?? new KeyDraft(key, this);
    this.drafts.set(key, draft);
    if (base !== undefined && draft.base === null) {
      countLoaded(this, base.content?.value.length ?? 0);
      draft.base = base;
    }
    return draft;
  }

  /**
   * Returns the keys that have changed. If there are none, the run is confirmed, and with `commits` also applied. Null: one of its
   * ranges has changed.
   */
  async #confirm(commits: boolean): Promise<readonly Key[] | null> {
    const { turns } = this.calls;
    const changed = commits ? [...this.drafts.values()].filter(({ isChanged }) => isChanged) : [];
    const taken = changed.filter(({ key }) => !this.#reserved.has(key) && turns.isReserved(key));
    if (taken.length > 0) return taken.map(({ key }) => key);
    const reads = this.failure === null ? (this.#ranges?.reads() ?? []) : [];
    if (reads.length === 0) {
      const loaded = this.#loaded();
      const isOneRead = loaded.length <= 1 && changed.length === 0 && this.failure === null;
      return isOneRead ? [] : this.#confirmKeys(loaded, changed);
    }
    const isTaken = (name: Key): boolean => !this.#rangeTurns.includes(name) && turns.isReserved(name);
    if (changed.length > 0 && this.#ranges?.turns().some(isTaken) === true) return null;
    const check = new RangeCheck(this, reads);
    return check.around(async (guard) => {
      const loaded = this.#loaded();
      if (changed.length > 0) return this.#confirmKeys(loaded, changed, guard);
      await check.takeMoment(
        guard,
        loaded.map(({ key }) => key),
      );
      return loaded.length === 0 ? [] : this.#confirmKeys(loaded, changed);
    });
  }

  #loaded(): KeyDraft[] {
    return [...this.drafts.values()].filter(({ base }) => base !== null);
  }

  async #confirmKeys(
    loaded: readonly KeyDraft[],
    changed: readonly KeyDraft[],
    spans?: SpanGuard,
  ): Promise<readonly Key[]> {
    const run = (keyspace: Keyspace): readonly Key[] => {
      const outdated = loaded.filter(({ key, base }) => !keyspace.isUnchanged(key, base?.stamp ?? 0));
      if (outdated.length === 0) for (const draft of changed) draft.repeatOn(keyspace);
      return outdated.map(({ key }) => key);
    };
    const keys = loaded.map(({ key }) => key);
    const access = changed.length > 0 ? "write" : "read";
    const hasClaims = this.#claimed.size > 0;
    const isBrief = access === "write" && !hasClaims && spans === undefined && changed.every(({ isPlain }) => isPlain);
    const call = { keys, hasDistinctKeys: true, access, hasClaims, isBrief, spans, run } as const;
    const lost = await this.calls.run(call);
    if (lost.length === 0 && changed.length > 0) for (const key of keys) this.#claimed.delete(key);
    // After a second loss it reserves all its keys, because it could otherwise lose once on each of them.
    return lost.length > 0 && this.#reserved.size > 0 ? keys : lost;
  }

  #release(): void {
    if (this.#claimed.size === 0) return;
    const released = this.calls.ask(({ commits }, done) => {
      commits.release([...this.#claimed]);
      done({});
    });
    released.catch(() => undefined); // claims also end by themselves
  }
}
