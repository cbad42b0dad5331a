/**
 * Reads of keys that have an intent (T9). They write nothing and wait for nobody, unless the value has expired (T10), or
 * the transaction holds its keys (T18, T23).
 */
import { assert } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import type { TransactionFigures } from "../../../replica/common/transaction-figures.ts";
import type { Content } from "../../../values/content.ts";
import type { ReplySink } from "../../../values/keys.ts";
import { NO_EXPIRY, type ReadOutcome } from "../../../values/operation.ts";
import { isList } from "../hidden-keys.ts";
import type { Found } from "../commits.ts";
import { pause, type TransactionHost } from "../host.ts";
import { type Refused, type Resolver, STILL_LOCKED } from "./resolver.ts";
import { HOLDING, type Transaction, type Verdict } from "../../../values/transaction-fields.ts";

const ABSENT: Content = { kind: "string", value: new Uint8Array(0), expiryMs: NO_EXPIRY };

/** What a read does while such a transaction is undecided. "pass" returns the old value, which is a past state. */
export type IfHeld = "wait" | "pass" | "refuse";

export function hasIntent(outcome: ReadOutcome): boolean {
  return outcome.status === "ok" && outcome.transactions.intents.length > 0;
}

export class IntentReads {
  readonly #host: TransactionHost;
  readonly #resolver: Resolver;
  readonly #figures: TransactionFigures;

  constructor(host: TransactionHost, resolver: Resolver, figures: TransactionFigures) {
    this.#host = host;
    this.#resolver = resolver;
    this.#figures = figures;
  }

  /** Turns what a replica has returned into the state of the key. `done` may be called at once. */
  complete(key: Key, found: ReadOutcome, done: (outcome: ReadOutcome) => void, ifHeld: IfHeld = "wait"): void {
    const intent = found.status === "ok" ? found.transactions.intents.at(0) : undefined;
    if (found.status !== "ok" || intent === undefined || intent.next === "unchanged" || isList(key)) {
      this.#answer(key, found, done);
      return;
    }
    const { transaction, next } = intent;
    this.#figures.readsMet++;
    this.#verdictOf(key, transaction, ifHeld, this.#host.clock.tick(), (verdict) => {
      if (typeof verdict !== "string") done(verdict);
      else if (verdict === "committed") this.#answer(key, changed(found, next), done);
      else if (verdict !== "over") this.#answer(key, found, done);
      // Either the intent is still there, so it was aborted. Or the entry's own value was valid during this read.
      else this.#host.read(key, "strong", (again) => this.#answer(key, again, done));
    });
  }

  #verdictOf(
    key: Key,
    transaction: Transaction,
    ifHeld: IfHeld,
    sinceTick: number,
    done: (verdict: Verdict | Refused) => void,
  ): void {
    const [host, resolver] = [this.#host, this.#resolver];
    // An attempt that has lost removes its intents, and leaves no trace at its primary key.
    const onKey = (now: ReadOutcome): void => {
      if (now.status === "ok" && now.transactions.intents[0]?.transaction.id !== transaction.id) done("over");
      else this.#verdictOf(key, transaction, ifHeld, sinceTick, done);
    };
    const again = (): void => pause(host, sinceTick, () => host.read(key, "strong", onKey));
    resolver.query(transaction, (verdict) => {
      if (verdict !== "undecided" || ifHeld === "pass" || !transaction.id.endsWith(HOLDING)) done(verdict);
      else if (ifHeld === "refuse" || host.clock.tick() - sinceTick >= host.requestTicks) done(STILL_LOCKED);
      else if (!resolver.isOverdue(key, transaction)) again();
      else resolver.abort(transaction, again);
    });
  }

  #answer(key: Key, outcome: ReadOutcome, done: (outcome: ReadOutcome) => void): void {
    const host = this.#host;
    const canExpire = outcome.status === "ok" && outcome.expiryMs !== NO_EXPIRY && hasIntent(outcome);
    if (canExpire && outcome.expiryMs <= host.wallMs())
      this.#resolver.drain(key, host.clock.tick() + host.requestTicks, done);
    else done(outcome);
  }
}

function changed(before: Found, next: Content | null): Found {
  const { kind, value, expiryMs } = next ?? ABSENT;
  const stamp = before.stamp + 1;
  return { ...before, found: next !== null, value, version: next === null ? 0 : stamp, expiryMs, kind, stamp };
}

/** Stands between a replica and the client of one read. */
export class CompletedRead implements ReplySink {
  readonly #reads: IntentReads;
  readonly #key: Key;
  readonly #sink: ReplySink;

  constructor(reads: IntentReads, key: Key, sink: ReplySink) {
    this.#reads = reads;
    this.#key = key;
    this.#sink = sink;
  }

  onRead(tag: number, outcome: ReadOutcome): void {
    if (hasIntent(outcome)) this.#complete(tag, outcome);
    else this.#sink.onRead(tag, outcome);
  }

  #complete(tag: number, found: ReadOutcome): void {
    this.#reads.complete(this.#key, found, (outcome) => this.#sink.onRead(tag, outcome));
  }

  onWrite(): void {
    assert(false, "a read gets the outcome of a read");
  }
}
