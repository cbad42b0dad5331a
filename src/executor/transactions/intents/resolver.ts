/**
 * Ends the intents and records of transactions, whichever node began them (T5 to T7). Any number of nodes may do this
 * at once, while the coordinator runs or after its death.
 */
import { assert } from "../../../base/assert.ts";
import { Generations } from "../../../base/generations.ts";
import type { Key } from "../../../base/key.ts";
import type { TransactionFigures } from "../../../replica/common/transaction-figures.ts";
import type { ReadOutcome } from "../../../values/operation.ts";
import {
  intendedOf,
  isCrowded,
  isStaged,
  type Receipt,
  type Transaction,
  type TransactionRecord,
  unpackKeys,
  type Verdict,
  verdictOf,
} from "../../../values/transaction-fields.ts";
import { RESOLVED_AT_ONCE } from "../../tuning.ts";
import { isList, isWitness, RAISE_STAMP, witnessOf } from "../hidden-keys.ts";
import type { LargeAttempts } from "./large-attempts.ts";
import { StagedRecovery } from "./recovery.ts";
import { hasLongNames, isDecided, mapWindowed, pause, type TransactionHost, windowFor } from "../host.ts";

export type Refused = Extract<ReadOutcome, { readonly status: "refused" }>;

export const STILL_LOCKED: Refused = {
  status: "refused",
  code: "BUSY",
  message: "another transaction has not released a key in time; nothing was changed; try again",
};

/** So many verdicts are kept, and at most twice as many. */
const RECENT = 8192;

function keep<Value>(recent: Generations<string, Value>, id: string, value: Value): void {
  if (recent.youngSize >= RECENT) recent.age();
  recent.set(id, value);
}

export class Resolver {
  readonly #host: TransactionHost;
  readonly #figures: TransactionFigures;
  readonly #large: LargeAttempts;
  readonly #recovery: StagedRecovery;
  readonly #verdicts = new Generations<string, Verdict>();
  readonly #firstSeenTicks = new Generations<string, number>();

  constructor(host: TransactionHost, figures: TransactionFigures, large: LargeAttempts) {
    this.#large = large;
    this.#host = host;
    this.#figures = figures;
    this.#recovery = new StagedRecovery(host);
  }

  /** A decision never changes, so it saves later reads of the primary key. */
  remember(id: string, verdict: Verdict): void {
    if (verdict !== "undecided") keep(this.#verdicts, id, verdict);
  }

  /** The time since this method was first called for the transaction. */
  ageOf(id: string): number {
    const tick = this.#host.clock.tick();
    const firstTick = this.#firstSeenTicks.get(id) ?? tick;
    keep(this.#firstSeenTicks, id, firstTick);
    return tick - firstTick;
  }

  /** True if the grace period has ended, and the coordinator does not announce that it is still at work (T6, T21). */
  isOverdue(key: Key, { id, graceMs }: Transaction): boolean {
    this.#large.onWait(key, id);
    return (this.ageOf(id) >= graceMs || this.#host.isOfLateNode(id)) && !this.#large.has(id);
  }

  /** Finds the verdict without changing anything. `done` may be called at once. */
  query(transaction: Transaction, done: (verdict: Verdict | Refused) => void): void {
    const known = this.#verdicts.get(transaction.id);
    if (known !== undefined) {
      done(known);
      return;
    }
    this.#host.read(transaction.primary, "strong", (primary) => {
      const verdict = primary.status === "ok" ? verdictOf(transaction, primary.stamp, primary.transactions) : primary;
      if (typeof verdict === "string") this.remember(transaction.id, verdict);
      done(verdict);
    });
  }

  /**
   * Decides the transaction unless it is decided: it is aborted, unless it is staged and has all its intents. Reports
   * "undecided" if a key has not answered. Only a coordinator that has not replied yet may "revoke" (T25).
   */
  abort(transaction: Transaction, done: (verdict: Verdict) => void, kind: "abort" | "revoke" = "abort"): void {
    this.#host.write(transaction.primary, { kind, transaction }, (outcome) => {
      if (outcome.status === "failed" && outcome.reason === "locked") {
        const ask = (): void =>
          this.query(transaction, (found) => done(typeof found === "string" ? found : "undecided"));
        this.#recovery.decide(transaction, ask);
        return;
      }
      if (outcome.status === "ok") this.#figures.aborts++;
      const reason = outcome.status === "ok" ? "aborted" : outcome.status === "failed" ? outcome.reason : null;
      const verdict = reason === "committed" || reason === "aborted" || reason === "over" ? reason : "undecided";
      this.remember(transaction.id, verdict);
      done(verdict);
    });
  }

  /** A record with a receipt is dropped only after its holders have the outcome, or after its witness has changed (H5). */
  inquire(receipt: Receipt, untilTick: number, done: (outcome: "committed" | "aborted" | "unknown") => void): void {
    const host = this.#host;
    const again = (): void => {
      if (host.clock.tick() >= untilTick || host.isClosing()) done("unknown");
      else host.clock.after(host.retryTimeoutTicks(), () => this.inquire(receipt, untilTick, done));
    };
    this.abort(receipt.transaction, (verdict) => {
      if (verdict === "undecided") again();
      else if (verdict !== "over") done(verdict);
      else {
        host.read(witnessOf(receipt.transaction), "strong", (witness) => {
          if (witness.status !== "ok") again();
          else done(witness.stamp === receipt.witnessStamp ? "aborted" : "unknown");
        });
      }
    });
  }

  /** Tries once to end an intent. An undecided transaction is aborted when its time of grace is over (T6). */
  resolve(key: Key, transaction: Transaction, done: (isEnded: boolean) => void): void {
    const { id } = transaction;
    const isOverdue = this.isOverdue(key, transaction);
    const end = (at: Key, isCommitted: boolean, then: typeof done): void => {
      this.#host.write(at, { kind: "resolve", id, isCommitted }, (outcome) => {
        if (outcome.status === "ok") this.#figures.resolved++;
        then(isDecided(outcome));
      });
    };
    const follow = (verdict: Verdict | Refused): void => {
      if (verdict === "undecided" || typeof verdict !== "string") done(false);
      else if (verdict !== "committed") end(key, false, done);
      else if (isList(key)) this.endList(id, key, done);
      else if (key === transaction.primary || !this.mayLackDecision(transaction)) end(key, true, done);
      else end(transaction.primary, true, (isChosen) => (isChosen ? end(key, true, done) : done(false)));
    };
    this.query(transaction, (verdict) => {
      if (verdict === "undecided" && isOverdue) this.abort(transaction, follow);
      else follow(verdict);
    });
  }

  /** The coordinator of a staged transaction knows of its commit before the primary key does (T24). */
  mayLackDecision(transaction: Transaction): boolean {
    return isStaged(transaction) && transaction.id.startsWith(this.#host.name);
  }

  /** Ends the intents of a decided transaction. Reports whether all of them are certainly gone. */
  resolveAll(id: string, keys: readonly Key[], verdict: Verdict, done: (areEnded: boolean) => void): void {
    assert(verdict !== "undecided", "intents end only after the decision (T5)");
    const operation = { kind: "resolve", id, isCommitted: verdict === "committed" } as const;
    mapWindowed<Key, boolean>(
      keys,
      (key, end) => this.#host.write(key, operation, (outcome) => end(isDecided(outcome))),
      (all) => done(!all.includes(false)),
      keys.length <= RESOLVED_AT_ONCE && !hasLongNames(keys) ? RESOLVED_AT_ONCE : windowFor(keys),
    );
  }

  /** Does all that must precede the end of a record or a list with these names. */
  #endNamed(id: string, keys: readonly Key[], done: (areEnded: boolean) => void): void {
    const isHidden = (key: Key): boolean => isList(key) || isWitness(key);
    const ofClients = keys.filter((key) => !isHidden(key));
    this.resolveAll(id, ofClients, "committed", (areResolved) => {
      let areEnded = areResolved;
      const endHidden = (key: Key, next: (result: null) => void): void => {
        const end = (isEnded: boolean): void => {
          areEnded = isEnded;
          next(null);
        };
        if (!areEnded) end(false);
        else if (isList(key)) this.endList(id, key, end);
        else this.raiseWitness(key, end);
      };
      mapWindowed(keys.filter(isHidden), endHidden, () => done(areEnded), 1);
    });
  }

  raiseWitness(key: Key, done: (isRaised: boolean) => void): void {
    this.#host.write(key, RAISE_STAMP, ({ status }) => done(status === "ok"));
  }

  /** The list of a committed transaction ends after all that it names, and leaves no value (T20). */
  endList(id: string, list: Key, done: (isEnded: boolean) => void): void {
    this.#host.read(list, "strong", (found) => {
      const names = found.status === "ok" ? intendedOf(found.transactions) : null;
      if (names === null || names === "unchanged") done(found.status === "ok");
      else {
        this.#endNamed(id, unpackKeys(names.value), (areEnded) => {
          if (areEnded) this.resolveAll(id, [list], "aborted", done);
          else done(false);
        });
      }
    });
  }

  /** Finishes committed transactions: a record is dropped only after the last write intent (T5). */
  finish(primary: Key, records: readonly TransactionRecord[], done: (areEnded: boolean) => void): void {
    mapWindowed<TransactionRecord, boolean>(
      records,
      ({ id, keys }, end) => this.#endNamed(id, unpackKeys(keys), end),
      (ended) => {
        const ids = records.filter((_record, at) => ended[at]).map(({ id }) => id);
        if (ids.length === 0) done(records.length === 0);
        else this.#host.write(primary, { kind: "drop-records", ids }, (outcome) => done(isDecided(outcome)));
      },
    );
  }

  /** Reads the key as soon as it has no intent and can take one. */
  drain(key: Key, deadlineTick: number, done: (outcome: ReadOutcome) => void): void {
    const host = this.#host;
    const beganTick = host.clock.tick();
    const next = (hasAdvanced: boolean): void => {
      if (hasAdvanced) look();
      else pause(host, beganTick, look);
    };
    const look = (): void => {
      host.read(key, "strong", (found) => {
        if (found.status !== "ok" || (found.transactions.intents.length === 0 && !isCrowded(found.transactions))) {
          done(found);
          return;
        }
        const { intents, records } = found.transactions;
        if (host.clock.tick() >= deadlineTick) done(STILL_LOCKED);
        else if (intents.length === 0) this.finish(key, records, next);
        else {
          mapWindowed(
            intents,
            ({ transaction }, end: (isEnded: boolean) => void) => this.resolve(key, transaction, end),
            (ended) => next(!ended.includes(false)),
          );
        }
      });
    };
    look();
  }
}
