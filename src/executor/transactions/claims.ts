/**
 * All waiting between writers happens here (C4, T13). A writer that has lost on a key claims it, which keeps younger
 * writers away, and then waits until the key's intents have ended. It has no intent of its own meanwhile.
 */
import type { Key } from "../../base/key.ts";
import type { TransactionFigures } from "../../replica/common/transaction-figures.ts";
import { isOutOfSpace, type ReadOutcome } from "../../values/operation.ts";
import { mustYield, PLAIN_WRITES, type Writer } from "../../values/transaction-fields.ts";
import { mapWindowed, type TransactionHost } from "./host.ts";
import type { LargeAttempts } from "./intents/large-attempts.ts";
import { type Refused, type Resolver, STILL_LOCKED } from "./intents/resolver.ts";

/** A claim lasts this much longer than its writer has asked, because the writer first waits for intents. */
const EXTRA_RETRY_TIMEOUTS = 4;
/** But at most by this part of a request's time. Otherwise the claim of a dead node could outlast the requests behind it. */
const MOST_EXTRA_SHARE = 1 / 3;
/** The pause does not grow, or the youngest writer would always notice first that the key is free. */
const LOOK_TICKS = 2;
const MAX_LOOKS = 32;

export class Claims {
  readonly #host: TransactionHost;
  readonly #resolver: Resolver;
  readonly #figures: TransactionFigures;
  readonly #large: LargeAttempts;
  /** Keys that are being claimed for plain writes. Each has a waiting request, which bounds their number. */
  readonly #unblocking = new Set<Key>();

  constructor(host: TransactionHost, resolver: Resolver, figures: TransactionFigures, large: LargeAttempts) {
    this.#large = large;
    this.#host = host;
    this.#resolver = resolver;
    this.#figures = figures;
  }

  /** Reads the keys only when all are claimed. Until then, an older writer may still change any of them. */
  claim(
    keys: readonly Key[],
    writer: Writer,
    durationMs: number,
    deadlineTick: number,
    done: (all: ReadOutcome[]) => void,
  ): void {
    const host = this.#host;
    let refusal: Refused | null = null;
    /** A key that an older writer has claimed. */
    let taken: Key | null = null;
    const unlessTaken = (then: () => void): void => {
      if (taken === null || refusal !== null) then();
      else if (host.clock.tick() >= deadlineTick) done(keys.map(() => STILL_LOCKED));
      else this.#awaitTurn(taken, writer, () => this.claim(keys, writer, durationMs, deadlineTick, done));
    };
    const take = (key: Key, end: (result: null) => void): void => {
      if (refusal !== null) end(null);
      else {
        this.take(key, writer, durationMs, (result) => {
          if (result === "taken") taken ??= key;
          else refusal ??= result;
          end(null);
        });
      }
    };
    const read = (key: Key, end: (found: ReadOutcome) => void): void => {
      if (refusal !== null) end(refusal);
      else {
        this.#resolver.drain(key, deadlineTick, (found) => {
          if (found.status === "refused") refusal = found;
          else if (mustYield(found.transactions, writer, host.wallMs())) taken ??= key;
          end(found);
        });
      }
    };
    mapWindowed(keys, take, () => unlessTaken(() => mapWindowed(keys, read, (all) => unlessTaken(() => done(all)))));
  }

  /** Tries once to write the claim. A full store takes none, and its keys are used without. */
  take(key: Key, writer: Writer, wantedMs: number, done: (result: Refused | "taken" | null) => void): void {
    const host = this.#host;
    const extraMs = Math.min(EXTRA_RETRY_TIMEOUTS * host.retryTimeoutTicks(), MOST_EXTRA_SHARE * host.requestTicks);
    const durationMs = Math.ceil(wantedMs + extraMs);
    host.write(key, { kind: "claim", writer, durationMs }, (outcome) => {
      if (outcome.status === "ok") this.#figures.claims++;
      if (outcome.status !== "not-applied") done(outcome.status === "ok" ? null : "taken");
      else done(isOutOfSpace(outcome.code) ? null : { ...outcome, status: "refused" });
    });
  }

  /** Watches one key, usually at the local replica. That replica can lag, so the wait ends after some looks anyway. */
  #awaitTurn(key: Key, writer: Writer, then: () => void, looks = 1): void {
    const host = this.#host;
    host.clock.after(LOOK_TICKS, () => {
      host.read(key, "past", (found) => {
        const isTaken = found.status === "ok" && mustYield(found.transactions, writer, host.wallMs());
        const name = isTaken ? found.transactions.claim?.name : undefined;
        if (isTaken) this.#large.onWait(key, name);
        if (name !== undefined && host.isOfLateNode(name) && !this.#large.isAnyUnderWay)
          this.release([key], name, then);
        else if (isTaken && looks < MAX_LOOKS) this.#awaitTurn(key, writer, then, looks + 1);
        else then();
      });
    });
  }

  release(keys: readonly Key[], name: string, done: () => void = () => undefined): void {
    mapWindowed(keys, (key, end) => this.#host.write(key, { kind: "release", name }, end), done);
  }

  /** Plain writes wait at a replica of this node. Claims the key for them, and ends its intents (T8). */
  unblock(key: Key): void {
    const host = this.#host;
    if (this.#unblocking.has(key)) return;
    this.#unblocking.add(key);
    const writer = { name: PLAIN_WRITES, sinceMs: Math.max(0, host.wallMs() - (host.retryTimeoutTicks() >> 1)) };
    this.claim([key], writer, 0, host.clock.tick() + host.requestTicks, () => {
      this.release([key], PLAIN_WRITES, () => this.#unblocking.delete(key));
    });
  }
}
