/** One run of a transaction's function at its node. It keeps what the function reads and writes, and ends with one checked batch. */
import type { Key } from "../../../base/key.ts";
import { PlogError } from "../../../base/plog-error.ts";
import { MAX_CALL_KEYS, tooManyKeys } from "../../../executor/limits.ts";
import type { SpanGuard } from "../../../executor/lists/span-guard.ts";
import type { PageQuery, RangePage } from "../../../services/keys/ranges.ts";
import { entriesIn, type SortedKeys, sortedKeys } from "../../../storage/sorted-keys.ts";
import type { KeyState } from "../../../values/content.ts";
import { PLAIN_BYTES } from "../../../values/structures/tree-split.ts";
import { type Expiry, invalid } from "../../calls/arguments.ts";
import { askOf, type Committed, type RunBody, type RunRequests } from "../../calls/backend.ts";
import { CheckedBatch, type NodeBatchOperation } from "../../calls/batch.ts";
import { checkBatchSize } from "../../calls/batch-size.ts";
import { checkMayTrim } from "../../calls/logs/arguments.ts";
import type { Patience } from "../../calls/patience.ts";
import type { RunOnKey } from "../../calls/structures/common.ts";
import { conditionError, thrownError } from "../../errors.ts";
import { TransactionAppends } from "../../logs/transaction-appends.ts";
import { BatchCall } from "../batch-call.ts";
import type { ExecutorCalls } from "../calls.ts";
import { DraftAnswers, type Drafts } from "../key-answers.ts";
import { RangeCheck } from "../ranges/range-check.ts";
import type { RangeLists } from "../ranges/range-lists.ts";
import { type RangedRun, RunRanges } from "../ranges/run-ranges.ts";
import { countLoaded, KeyDraft } from "./key-draft.ts";

/** What a run that has lost leaves to the next one. */
export interface Loss {
  /** The keys to reserve. */
  readonly lost: readonly Key[];
  /** See `RunRanges.turns`. */
  readonly turns: readonly Key[];
  /** See `TransactionAppends.repetition`. */
  readonly repetition: PlogError | null;
}

export type Ending<Result> = Committed<Result> | Loss;

/** The transaction of a run. */
export interface RunOwner {
  readonly calls: ExecutorCalls;
  readonly patience: Patience;
  readonly hasTurn: boolean;
  /** The keys of its turn. */
  readonly reserved: ReadonlySet<Key>;
  /** May wait for a turn on the keys that the run has read and written. */
  beforeCommit(keys: readonly Key[]): Promise<void>;
}

export interface RunParts {
  readonly listings: RangeLists;
  readonly claimed: readonly Key[];
  /** That of the run before. */
  readonly loss: Loss | null;
}

/** A confirmation that only reads names no outcome, but the caller of a transaction needs one. */
function withOutcome(cause: unknown): never {
  const error = thrownError(cause, "not-applied");
  const lacksOutcome = error instanceof PlogError && error.outcome === undefined;
  throw lacksOutcome ? new PlogError(error.code, error.message, "not-applied") : error;
}

function readsBatchedKey(): PlogError {
  return invalid(
    "`tx.batch` changes this key only at the commit, so read it before that call, or write it with another one",
  );
}

export class Run implements RangedRun, Drafts {
  readonly listings: RangeLists;
  readonly patience: Patience;
  readonly drafts = new Map<Key, KeyDraft>();
  readonly appends: TransactionAppends;
  loadedBytes = 0;
  failure: unknown = null;
  readonly #owner: RunOwner;
  readonly #isFirst: boolean;
  /** The reserved keys whose claims no commit has ended. */
  readonly #claimed: Set<Key>;
  readonly #rangeTurns: readonly Key[];
  /** Those of `tx.batch`, and the keys that they change. */
  readonly #batches: CheckedBatch[] = [];
  readonly #operations: Pick<NodeBatchOperation, "type">[] = [];
  #batched: SortedKeys<true> | null = null;
  #ranges: RunRanges | null = null;
  #isOver = false;

  constructor(owner: RunOwner, { listings, claimed, loss }: RunParts) {
    this.#owner = owner;
    this.#isFirst = loss === null;
    this.listings = listings;
    this.patience = owner.patience;
    this.appends = new TransactionAppends(loss?.repetition ?? null);
    this.#rangeTurns = loss?.turns ?? [];
    this.#claimed = new Set(claimed);
  }

  get calls(): ExecutorCalls {
    return this.#owner.calls;
  }

  keys(): readonly Key[] {
    return [...this.drafts.keys(), ...(this.#batched?.keys() ?? [])];
  }

  async end<Result>(body: RunBody<Result>): Promise<Ending<Result>> {
    let settled: PromiseSettledResult<Result>;
    try {
      const value = await body(askOf<RunRequests>(new DraftAnswers(this)), () => this.loadedBytes);
      settled = { status: "fulfilled", value };
    } catch (reason) {
      settled = { status: "rejected", reason };
    }
    this.#isOver = true;
    const { appends } = this;
    try {
      const commits = settled.status === "fulfilled" && this.failure === null && appends.repetition() === null;
      const lost = await this.#confirm(commits).catch(withOutcome);
      if (lost === null || lost.length > 0) return this.#lossOn(lost ?? []);
      const error: unknown = appends.repetition() ?? this.failure;
      if (error !== null) settled = { status: "rejected", reason: error };
      if (settled.status === "rejected") throw settled.reason;
      const strings = [...this.drafts.values()].filter((draft) => draft.hasHeldString).map(({ key }) => key);
      return { result: settled.value, strings: strings.concat(this.#batches.flatMap((batch) => batch.strings())) };
    } finally {
      this.#release();
    }
  }

  /**
   * It could lose once on each of its keys. So it reserves all that it has read and written, and after a second loss also those
   * that it has only read. Many transactions may read those without a conflict.
   */
  #lossOn(lost: readonly Key[]): Loss {
    const further = lost.length === 0 ? [] : this.#loaded().filter((draft) => !this.#isFirst || draft.isWritten);
    return {
      lost: [...new Set(lost.concat(further.map(({ key }) => key)))],
      turns: this.#ranges?.turns() ?? [],
      repetition: this.appends.knownSoFar(),
    };
  }

  readonly run: RunOnKey = (key, access, step, waiting) => {
    if (waiting !== undefined) throw invalid("a call in a transaction cannot wait; omit timeoutMs and signal");
    this.checkOpen();
    if (this.#batched?.has(key) === true) throw readsBatchedKey();
    return (access === "write" ? this.#draftToWrite(key) : this.draftOf(key)).step(step);
  };

  put(key: Key, value: Uint8Array, expiry: Expiry): Promise<unknown> {
    this.checkOpen();
    return this.#draftToWrite(key).put(value, expiry);
  }

  #draftToWrite(key: Key): KeyDraft {
    const draft = this.draftOf(key);
    draft.mayChange = true;
    this.#ranges?.beforeWrite(draft);
    return draft;
  }

  batch(operations: readonly NodeBatchOperation[]): void {
    this.checkOpen();
    const batch = CheckedBatch.of(operations, this.maxValueBytes());
    if (batch.trims) this.checkMayTrim();
    // The commit judges all conditions before its first write.
    const isWritten = (key: Key): boolean => this.drafts.get(key)?.mayChange === true;
    if (batch.checks.some(([key]) => isWritten(key) || this.#batched?.has(key) === true))
      throw invalid("a check of `tx.batch` sees no write of its transaction, so check the key before you write it");
    if (batch.checkedLogs().some(isWritten))
      throw invalid("`expectedIndex` in `tx.batch` sees no write outside it, so use `tx.logs.append` for this log");
    this.appends.addAll(batch.requests());
    this.#batches.push(batch);
    for (const { type } of operations) this.#operations.push({ type });
    const batched = (this.#batched ??= sortedKeys());
    for (const [at, key] of batch.keys.entries()) if (batch.writes[at]?.kind !== "fence") batched.set(key, true);
  }

  range(query: PageQuery, number: number): Promise<RangePage> {
    this.checkOpen();
    const ranges = (this.#ranges ??= new RunRanges(this));
    // A range that has begun sees no later write anyway.
    if (this.#batched !== null && !ranges.has(number) && entriesIn(this.#batched, query.span).next().done !== true)
      throw readsBatchedKey();
    return ranges.page(query, number).catch((error: unknown) => {
      throw thrownError(error, "not-applied");
    });
  }

  maxValueBytes(): number {
    return this.calls.host.maxValueBytes();
  }

  checkMayTrim(): void {
    checkMayTrim(this.calls.host.level());
  }

  versionBefore(key: Key): number {
    return this.drafts.get(key)?.version ?? 0;
  }

  checkOpen(): void {
    if (this.#isOver) throw new PlogError("INVALID", "the transaction has ended", "not-applied");
    this.appends.checkIsNew();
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
   * Returns the keys that have changed. If there are none, the run is confirmed, and with `commits` also applied, unless it is a
   * repetition. Null: one of its ranges has changed.
   */
  async #confirm(commits: boolean): Promise<readonly Key[] | null> {
    const { turns } = this.calls;
    const written = commits ? [...this.drafts.values()].filter(({ isWritten }) => isWritten) : [];
    const batches = commits ? this.#batches : [];
    if (commits) checkBatchSize(this.#operations);
    const writes = written.length + batches.length > 0;
    const unread = written.filter(({ base }) => base === null).map(({ key }) => key);
    if (commits) for (const key of this.#batched?.keys() ?? []) unread.push(key);
    await this.#awaitTurns(unread);
    const rewritten = written.filter(({ base }) => base !== null).map(({ key }) => key);
    const taken = rewritten.filter((key) => !this.#owner.reserved.has(key) && turns.isReserved(key));
    if (taken.length > 0) return taken;
    await this.#owner.beforeCommit(rewritten);
    const reads = this.failure === null ? (this.#ranges?.reads() ?? []) : [];
    if (reads.length === 0) {
      const isOneRead = !writes && this.failure === null && this.#loaded().length <= 1;
      return isOneRead && this.appends.unsettled().length === 0 ? [] : this.#send(written, batches, false);
    }
    const isTaken = (name: Key): boolean => !this.#rangeTurns.includes(name) && turns.isReserved(name);
    if (writes && this.#ranges?.turns().some(isTaken) === true) return null;
    // The notes of a range leave out all keys of the commit.
    for (const [key] of batches.flatMap(({ checks }) => checks)) unread.push(key);
    for (const key of batches.flatMap(({ keys }) => keys)) unread.push(key);
    for (const [key] of this.appends.unsettled()) unread.push(key);
    const check = new RangeCheck(this, reads, unread);
    return check.around(async (guard) => {
      if (writes) return this.#send(written, batches, true, guard);
      const keys = this.#loaded().map(({ key }) => key);
      await check.takeMoment(guard, keys);
      return keys.length + this.appends.unsettled().length === 0 ? [] : this.#send([], [], true);
    });
  }

  /** Like any other write of this node, one that has read nothing lets the reserved runs go first. These wait for nobody. */
  async #awaitTurns(keys: readonly Key[]): Promise<void> {
    const { turns } = this.calls;
    const reserved = this.#owner.hasTurn ? [] : keys.filter((key) => turns.isReserved(key));
    if (reserved.length > 0)
      await this.patience.wait(Promise.all(reserved.map((key) => turns.after(key, () => Promise.resolve()))));
  }

  #loaded(): KeyDraft[] {
    return [...this.drafts.values()].filter(({ base }) => base !== null);
  }

  /** `isExact`: see `Premises`. */
  async #send(
    written: readonly KeyDraft[],
    batches: readonly CheckedBatch[],
    isExact: boolean,
    spans?: SpanGuard,
  ): Promise<readonly Key[]> {
    const { appends, calls } = this;
    const commit = new CheckedBatch(undefined);
    const reads = this.#loaded()
      .filter(({ key }) => !appends.hasKnownIdIn(key))
      .map(({ key, base, version }) => [key, isExact ? (base?.stamp ?? 0) : version] as const);
    commit.premises = { reads, isExact, hasTurn: this.#owner.hasTurn, requests: appends.unsettled() };
    const drafts = written.filter((draft) => !draft.addTo(commit));
    for (const batch of batches) commit.addAll(batch);
    const access = written.length + batches.length > 0 ? "write" : "read";
    const hasClaims = this.#claimed.size > 0;
    const isData = access === "write" && !hasClaims && spans === undefined && drafts.length === 0;
    const isBrief = isData && written.every(({ isPlain }) => isPlain) && batches.every(hasOnlyShortPuts);
    const traits = { bytes: commit.bytes, access, hasClaims, isBrief, spans, drafts, mayTravel: isData } as const;
    const call = new BatchCall(commit, traits);
    const outcome = await call.runAt(calls);
    if (typeof outcome === "object" && "failed" in outcome) throw conditionError(outcome);
    if (typeof outcome === "object" && "lost" in outcome) {
      if (outcome.earlier !== null) appends.onEarlierTry(outcome.earlier);
      return outcome.lost;
    }
    if (written.length > 0) for (const key of call.keys) this.#claimed.delete(key);
    return [];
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

function hasOnlyShortPuts({ writes }: CheckedBatch): boolean {
  return writes.every((write) => write.kind === "set" && write.value.length <= PLAIN_BYTES);
}
