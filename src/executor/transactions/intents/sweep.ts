/**
 * Ends the transactions that their coordinators have left behind, on keys that nobody uses (T15). Once a second it lists
 * the pinned keys of this node, and looks at those that were pinned the last time too.
 */
import type { TimerHandle } from "../../../base/clock.ts";
import type { Key } from "../../../base/key.ts";
import type { TransactionFigures } from "../../../replica/common/transaction-figures.ts";
import { mapWindowed, type TransactionHost } from "../host.ts";
import type { Resolver } from "./resolver.ts";

export interface PinnedKey {
  readonly key: Key;
  readonly hasIntent: boolean;
  /** The number of reachable members of its group that come before this node. They look at the key earlier. */
  readonly rank: number;
}

/** Lists the pinned keys of this node in steps. */
export type ListPinned = (done: (pinned: readonly PinnedKey[]) => void) => void;

const PAUSE_TICKS = 1000;

export class PinnedSweep {
  readonly #host: TransactionHost;
  readonly #resolver: Resolver;
  readonly #figures: TransactionFigures;
  readonly #list: ListPinned;
  /** For each pinned key, the number of passes in a row that have found it. */
  #passes = new Map<Key, number>();
  #timer: TimerHandle;

  constructor(host: TransactionHost, resolver: Resolver, figures: TransactionFigures, list: ListPinned) {
    this.#host = host;
    this.#resolver = resolver;
    this.#figures = figures;
    this.#list = list;
    this.#timer = this.#later();
  }

  close(): void {
    this.#timer.cancel();
  }

  #later(): TimerHandle {
    return this.#host.clock.after(PAUSE_TICKS, () => this.#list((pinned) => this.#pass(pinned)));
  }

  #pass(pinned: readonly PinnedKey[]): void {
    const figures = this.#figures;
    figures.intents = pinned.filter(({ hasIntent }) => hasIntent).length;
    figures.records = pinned.length - figures.intents;
    const due = pinned.filter(({ key, rank }) => (this.#passes.get(key) ?? 0) > rank);
    this.#passes = new Map(pinned.map(({ key }) => [key, (this.#passes.get(key) ?? 0) + 1]));
    mapWindowed<PinnedKey, number>(
      due,
      ({ key }, end) => this.visit(key, end),
      (ages) => {
        figures.oldestIntentMs = ages.reduce((most, ageMs) => Math.max(most, ageMs), 0);
        if (!this.#host.isClosing()) this.#timer = this.#later();
      },
    );
  }

  /** Reports the age of the oldest intent that stays. A busy key is always pinned, but by other transactions each time. */
  visit(key: Key, done: (ageMs: number) => void, leastAgeMs = PAUSE_TICKS / 2): void {
    const resolver = this.#resolver;
    this.#host.read(key, "strong", (found) => {
      if (found.status !== "ok") {
        done(0);
        return;
      }
      const { intents, records } = found.transactions;
      const old = records.filter(({ id }) => resolver.ageOf(id) >= leastAgeMs);
      mapWindowed(
        intents,
        ({ transaction }, end: (ageMs: number) => void) => {
          resolver.resolve(key, transaction, (isEnded) => end(isEnded ? 0 : resolver.ageOf(transaction.id)));
        },
        (ages) => resolver.finish(key, old, () => done(Math.max(0, ...ages))),
      );
    });
  }
}
