/**
 * Runs the function of a transaction until a run is confirmed: all keys that it used still have their stamps (C9). After
 * a loss, the transaction reserves the contested keys at this node and claims them at the others (C11).
 */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { MAX_CALL_KEYS, tooManyKeys } from "../../executor/limits.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { thrownError } from "../errors.ts";
import type { ExecutorCalls } from "./calls.ts";
import { KeyDraft, type RunState } from "./key-draft.ts";
import type { RunOnKey, Step } from "./structures/common.ts";
import { DraftAnswers, type Drafts } from "./key-answers.ts";
import { askOf, type Committed, type KeyRequests, type RunBody as Body } from "../calls/backend.ts";
import { invalid } from "./arguments.ts";

const DEFAULT_TIMEOUT_MS = 10_000;
const LEAST_CLAIM_MS = 20;
const MOST_CLAIM_MS = 250;
/** A claim gives up when its age reaches the time limit of a request. */
const MOST_AGE_MS = 1000;

type Ending<Result> = Committed<Result> | { readonly lost: readonly Key[] };

/** The ways of a first run, and of one that has reserved its keys. They share their turns. */
export interface TransactionCalls {
  readonly first: ExecutorCalls;
  readonly reserved: ExecutorCalls;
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
  let claimMs = LEAST_CLAIM_MS;
  const attempt = async (): Promise<Ending<Result>> => {
    const sinceMs = clock.tick();
    const run = new Run(contested.size === 0 ? ways.first : calls, contested);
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
    ending = await calls.turns.during(keys, () => attemptWithClaims(keys, queuedMs));
  }
}

/** A confirmation that only reads names no outcome, but the caller of a transaction needs one. */
function withOutcome(error: unknown): never {
  const lacksOutcome = error instanceof PlogError && error.outcome === undefined;
  throw lacksOutcome ? new PlogError(error.code, error.message, "not-applied") : error;
}

class Run implements RunState, Drafts {
  readonly calls: ExecutorCalls;
  loadedBytes = 0;
  failure: unknown = null;
  readonly #reserved: ReadonlySet<Key>;
  /** The reserved keys whose claims no commit has ended. */
  readonly #claimed: Set<Key>;
  readonly #drafts = new Map<Key, KeyDraft>();
  #isOver = false;

  constructor(calls: ExecutorCalls, reserved: ReadonlySet<Key>) {
    this.calls = calls;
    this.#reserved = reserved;
    this.#claimed = new Set(reserved);
  }

  readonly keys = (): readonly Key[] => [...this.#drafts.keys()];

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
    const drafts = [...this.#drafts.values()];
    try {
      const lost = await this.#confirm(drafts, settled.status === "fulfilled" && this.failure === null);
      if (lost.length > 0) return { lost };
      const strings = drafts.filter((draft) => draft.hasHeldString).map(({ key }) => key);
      if (this.failure === null && settled.status === "fulfilled") return { result: settled.value, strings };
      const error: unknown = this.failure ?? (settled.status === "rejected" ? settled.reason : null);
      throw error;
    } finally {
      this.#release();
    }
  }

  readonly run: RunOnKey = (key, _access, step, waiting) => {
    if (waiting !== undefined) throw invalid("a call in a transaction cannot wait; omit timeoutMs and signal");
    return this.#step(key, step);
  };

  maxValueBytes(): number {
    return this.calls.host.maxValueBytes();
  }

  versionBefore(key: Key): number {
    return this.#drafts.get(key)?.version ?? 0;
  }

  #step<Result>(key: Key, step: Step<Keyspace, Result>): Promise<Result> {
    if (this.#isOver) throw new PlogError("INVALID", "the transaction has ended", "not-applied");
    if (this.#drafts.size === MAX_CALL_KEYS && !this.#drafts.has(key)) throw thrownError(tooManyKeys(), "not-applied");
    const draft = this.#drafts.get(key) ?? new KeyDraft(key, this);
    this.#drafts.set(key, draft);
    return draft.step(step);
  }

  /** Returns the keys that have changed. If there are none, the run is confirmed, and with `commits` also applied. */
  async #confirm(drafts: readonly KeyDraft[], commits: boolean): Promise<readonly Key[]> {
    const loaded = drafts.filter(({ base }) => base !== null);
    const changed = commits ? drafts.filter(({ isChanged }) => isChanged) : [];
    if (loaded.length <= 1 && changed.length === 0 && this.failure === null) return []; // one strong read
    const taken = changed.filter(({ key }) => !this.#reserved.has(key) && this.calls.turns.isReserved(key));
    if (taken.length > 0) return taken.map(({ key }) => key);
    const run = (keyspace: Keyspace): readonly Key[] => {
      const outdated = loaded.filter(({ key, base }) => !keyspace.isUnchanged(key, base?.stamp ?? 0));
      if (outdated.length === 0) for (const draft of changed) draft.repeatOn(keyspace);
      return outdated.map(({ key }) => key);
    };
    const keys = loaded.map(({ key }) => key);
    const access = changed.length > 0 ? "write" : "read";
    const hasClaims = this.#claimed.size > 0;
    const isBrief = access === "write" && !hasClaims && changed.every(({ isPlain }) => isPlain);
    const call = { keys, hasDistinctKeys: true, access, hasClaims, isBrief, run } as const;
    const lost = await this.calls.run(call).catch(withOutcome);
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
