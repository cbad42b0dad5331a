/**
 * Commits several keys: intents at the secondary keys, then the decision at the primary key, then the reply (T2 to T5).
 * An attempt never waits for another transaction, so intents cause no deadlock. All state here may be lost at any time.
 */
import { assert } from "../../base/assert.js";
import type { Key } from "../../base/key.js";
import type { KeyState } from "../../values/content.js";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.js";
import { packKeys, SPARE_BYTES, type Transaction, type Verdict, type Writer } from "../../values/transaction-fields.js";
import { type Branch, type CommitOutcome, WITHDRAWN } from "./commits.js";
import { mapWindowed, type TransactionHost } from "./host.js";
import { type Change, intentBytesOf, isChange, sumOf } from "./limits.js";
import { HOLDING, type IntentReads } from "./reads.js";
import { type Resolver, STILL_LOCKED } from "./resolver.js";

/** A finished record waits this long for the next commit of its key, which drops it without a write of its own. */
const RECORD_DELAY_TICKS = 20;
const GRACE_RETRY_TIMEOUTS = 4;
/** A large transaction gets more time, as if it placed this much per millisecond. */
const KEYS_PER_MS = 4;
const BYTES_PER_MS = 16 << 10;

const TOO_LATE: CommitOutcome = {
  status: "not-applied",
  code: "BUSY",
  message: "the transaction was not ready in time; it was not applied and never will be; repeat it",
};
const NOT_PLACED = {
  status: "not-applied",
  code: "NOQUORUM",
  message: "the replicas of a key did not answer in time; the transaction was not applied and never will be; repeat it",
} as const;
const UNKNOWN: CommitOutcome = {
  status: "unknown",
  message: "the transaction was not decided in time; all of it may be applied, or nothing; read before you repeat it",
};

export interface Request {
  readonly branches: readonly Branch[];
  readonly primary: Change;
  readonly writer: Writer;
  readonly deadlineTick: number;
  readonly done: (outcome: CommitOutcome) => void;
  readonly mayDecide: () => boolean;
}

export interface Attempt extends Omit<Request, "mayDecide"> {
  readonly transaction: Transaction;
  /** The keys that may have an intent. */
  readonly placed: Key[];
  readonly lost: Key[];
  /** The positions of the entries that this attempt has written. */
  readonly positions: Map<Key, number>;
  rebased: Map<Key, Branch> | null;
  refusal: CommitOutcome | null;
}

export function stateAfter({ base, next }: Branch, position = base.position): KeyState {
  if (next === "unchanged") return { content: base.content, stamp: base.stamp, position };
  return { content: next, stamp: base.stamp + 1, position };
}

export class Coordinator {
  readonly #host: TransactionHost;
  readonly #resolver: Resolver;
  readonly #reads: IntentReads;
  /** By primary key: the records whose transactions have no intent left. */
  #finished = new Map<Key, string[]>();
  /** For each committed transaction whose intents are being resolved: the callbacks that wait for that. */
  readonly finishing = new Set<(() => void)[]>();
  #isDropDue = false;
  #last = 0;

  constructor(host: TransactionHost, resolver: Resolver, reads: IntentReads) {
    this.#reads = reads;
    this.#host = host;
    this.#resolver = resolver;
  }

  begin(request: Request): void {
    assert(request.branches.includes(request.primary), "the primary key is one of the transaction (T1)");
    const { branches, primary, writer, deadlineTick, done } = request;
    const { stamp, position } = primary.base;
    const isChecked = ({ role }: Branch): boolean => role === "look" && primary.role === "last";
    const checked = branches.filter(isChecked);
    const id = this.#host.name + (++this.#last).toString(36) + (checked.length > 0 ? HOLDING : "");
    const transaction = { id, primary: primary.key, stamp, position, graceMs: this.#graceOf(request) };
    const attempt: Attempt = {
      branches,
      primary,
      writer,
      deadlineTick,
      done,
      transaction,
      placed: [],
      lost: [],
      positions: new Map(),
      rebased: null,
      refusal: null,
    };
    const forAll = (some: readonly Branch[], step: "place" | "check", then: () => void): void => {
      mapWindowed<Branch, null>(
        some,
        (branch, end) => this[step](attempt, branch, () => end(null)),
        () => {
          if (attempt.refusal !== null) this.rollBack(attempt, attempt.refusal);
          else if (attempt.lost.length > 0) this.rollBack(attempt, { status: "lost", keys: attempt.lost });
          else if (this.#isLate(attempt)) this.rollBack(attempt, TOO_LATE);
          else then();
        },
      );
    };
    const withIntent = (areClaimed: boolean): Branch[] =>
      branches.filter(
        (branch) => branch !== primary && !isChecked(branch) && (branch.isClaimed === true) === areClaimed,
      );
    const decide = (): void => {
      assert(attempt.lost.length === 0, "an attempt that has lost a key is not decided (T2)");
      assert(attempt.refusal === null, "an attempt with a refused intent is not decided (T2)");
      if (request.mayDecide()) this.decide(attempt);
      else this.rollBack(attempt, WITHDRAWN);
    };
    // An attempt whose claims an older writer has taken must not put intents in that writer's way at other keys.
    forAll(withIntent(true), "place", () => forAll(withIntent(false), "place", () => forAll(checked, "check", decide)));
  }

  /** All intents are chosen. If the key still has its stamp, it had its value at that moment (T17). */
  check(attempt: Attempt, { key, base }: Branch, done: () => void): void {
    const judge = (now: ReadOutcome): void => {
      if (now.status === "refused" && now !== STILL_LOCKED) attempt.refusal ??= { ...now, status: "not-applied" };
      else if (now.status !== "ok" || now.stamp !== base.stamp) attempt.lost.push(key);
      done();
    };
    this.#host.read(key, "strong", (found) => this.#reads.complete(key, found, judge, "refuse"));
  }

  /** It grows with the age of the calls, so that slow attempts are not aborted again and again. */
  #graceOf({ branches, writer }: Request): number {
    const host = this.#host;
    const workMs = branches.length / KEYS_PER_MS + sumOf(branches, intentBytesOf) / BYTES_PER_MS;
    const ageMs = Math.max(0, host.wallMs() - writer.sinceMs);
    const graceMs = GRACE_RETRY_TIMEOUTS * host.retryTimeoutTicks() + Math.min(ageMs, host.requestTicks / 4) + workMs;
    return Math.ceil(Math.min(graceMs, host.requestTicks));
  }

  #isLate({ deadlineTick }: Attempt): boolean {
    return this.#host.clock.tick() >= deadlineTick;
  }

  /** The other keys are tried after a loss too, so that the next attempt knows all keys that it has to claim. */
  place(attempt: Attempt, branch: Branch, done: () => void): void {
    const { key, base, next } = branch;
    const { transaction, writer } = attempt;
    if (attempt.refusal !== null) {
      done();
      return;
    }
    this.#host.write(key, { kind: "place", stamp: base.stamp, writer, transaction, next }, (outcome) => {
      if (outcome.status === "failed" && outcome.reason === "version" && branch.needsOnlyAbsence === true) {
        this.#rebase(attempt, branch, done);
        return;
      }
      if (outcome.status === "not-applied") attempt.refusal ??= outcome;
      else if (outcome.status === "failed" && outcome.reason !== "unchanged") attempt.lost.push(key);
      else attempt.placed.push(key);
      if (outcome.status === "ok") attempt.positions.set(key, outcome.position);
      if (outcome.status === "unknown") attempt.lost.push(key);
      if (this.#isLate(attempt)) attempt.refusal ??= outcome.status === "unknown" ? NOT_PLACED : TOO_LATE;
      done();
    });
  }

  /** Collections raise the stamps of absent keys. An attempt on many of them would otherwise lose again and again (T2). */
  #rebase(attempt: Attempt, { key, next }: Branch, done: () => void): void {
    this.#host.read(key, "strong", (now) => {
      if (now.status !== "ok" || now.found) {
        attempt.lost.push(key);
        done();
        return;
      }
      const branch = { key, next, base: { content: null, stamp: now.stamp, position: now.position } };
      (attempt.rebased ??= new Map()).set(key, branch);
      this.place(attempt, branch, done);
    });
  }

  /** All intents are chosen. The transaction is committed when this write is (T3). */
  decide(attempt: Attempt): void {
    const { branches, primary, transaction, writer } = attempt;
    const keys = packKeys(branches.filter((branch) => branch !== primary && isChange(branch)).map(({ key }) => key));
    const finished = this.#finished.get(primary.key) ?? [];
    this.#finished.delete(primary.key);
    const follow = (verdict: Verdict): void => {
      if (verdict === "committed") this.finish(attempt, keys.length);
      else if (verdict === "aborted") this.rollBack(attempt, { status: "lost", keys: [primary.key] });
      else if (verdict === "over") this.#explainOver(attempt);
      else attempt.done(UNKNOWN);
    };
    const onOutcome = (outcome: WriteOutcome): void => {
      if (outcome.status === "ok") attempt.positions.set(primary.key, outcome.position);
      else for (const id of finished) this.#dropLater(primary.key, id);
      if (outcome.status === "not-applied") this.rollBack(attempt, outcome);
      else if (outcome.status === "ok") follow("committed");
      else if (outcome.status === "failed") follow(outcome.reason === "committed" ? "committed" : "aborted");
      else if (this.#isLate(attempt)) follow("undecided");
      else this.#resolver.abort(transaction, follow);
    };
    this.#host.write(
      primary.key,
      { kind: "commit", writer, transaction, finished, keys, next: primary.next },
      onOutcome,
    );
  }

  /** Another node may have finished the transaction and dropped its record. Then all changed keys have new stamps (T4). */
  #explainOver(attempt: Attempt): void {
    const { branches, primary, done } = attempt;
    const witness = branches.find((branch) => branch !== primary && isChange(branch));
    if (witness === undefined) {
      done(UNKNOWN);
      return;
    }
    this.#host.read(witness.key, "strong", (found) => {
      if (found.status === "ok" && found.stamp === (attempt.rebased?.get(witness.key) ?? witness).base.stamp)
        this.rollBack(attempt, { status: "lost", keys: [primary.key] });
      else done(UNKNOWN);
    });
  }

  /** The transaction can never commit, because its decision was not sent or has failed. */
  rollBack({ transaction: { id }, placed, done }: Attempt, outcome: CommitOutcome): void {
    this.#resolver.remember(id, "aborted");
    this.#resolver.resolveAll(id, placed, "aborted", () => undefined);
    done(outcome);
  }

  /** The writes that end the intents leave before the reply. So the node's next transaction follows them directly. */
  finish(
    { transaction: { id, primary }, branches, placed, positions, rebased, done }: Attempt,
    recordBytes: number,
  ): void {
    this.#resolver.remember(id, "committed");
    const waiting: (() => void)[] = [];
    this.finishing.add(waiting);
    this.#resolver.resolveAll(id, placed, "committed", (areEnded) => {
      this.finishing.delete(waiting);
      for (const run of waiting) run();
      if (!areEnded || recordBytes === 0) return;
      if (recordBytes < SPARE_BYTES / 2) this.#dropLater(primary, id);
      else this.#drop(primary, [id]);
    });
    done({
      status: "ok",
      states: branches.map((branch) => stateAfter(rebased?.get(branch.key) ?? branch, positions.get(branch.key))),
    });
  }

  #dropLater(primary: Key, id: string): void {
    this.#finished.set(primary, [...(this.#finished.get(primary) ?? []), id]);
    if (this.#isDropDue) return;
    this.#isDropDue = true;
    this.#host.clock.after(RECORD_DELAY_TICKS, () => {
      const due = this.#finished;
      this.#finished = new Map();
      this.#isDropDue = false;
      for (const [key, ids] of due) this.#drop(key, ids);
    });
  }

  /** If this write fails, the sweep drops the records. */
  #drop(primary: Key, ids: readonly string[]): void {
    this.#host.write(primary, { kind: "drop-records", ids }, () => undefined);
  }
}
