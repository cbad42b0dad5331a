/**
 * All waiting between writers happens here (C4, T13). A writer that has lost on a key claims it, which keeps younger
 * writers away, and then waits until the key's intents have ended. It has no intent of its own meanwhile.
 */
import type { Key } from "../../base/key.js";
import type { TransactionFigures } from "../../replica/common/transaction-figures.js";
import type { ReadOutcome } from "../../values/operation.js";
import { PLAIN_WRITES, type Writer } from "../../values/transaction-fields.js";
import { mapWindowed, pause, type TransactionHost } from "./host.js";
import { type Refused, type Resolver, STILL_LOCKED } from "./resolver.js";

/** A claim lasts this much longer than its writer has asked, because the writer first waits for intents. */
const EXTRA_RETRY_TIMEOUTS = 4;

export class Claims {
  readonly #host: TransactionHost;
  readonly #resolver: Resolver;
  readonly #figures: TransactionFigures;
  /** Keys that are being claimed for plain writes. Each has a waiting request, which bounds their number. */
  readonly #unblocking = new Set<Key>();

  constructor(host: TransactionHost, resolver: Resolver, figures: TransactionFigures) {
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
    let refusal: Refused | null = null;
    const unlessRefused =
      <Result extends ReadOutcome | null>(begin: (key: Key, end: (result: Result) => void) => void) =>
      (key: Key, end: (result: Result | Refused) => void): void => {
        if (refusal !== null) end(refusal);
        else {
          begin(key, (result) => {
            if (result?.status === "refused") refusal = result;
            end(result);
          });
        }
      };
    const take = unlessRefused<Refused | null>((key, end) => this.take(key, writer, durationMs, deadlineTick, end));
    const read = unlessRefused<ReadOutcome>((key, end) => this.#resolver.drain(key, deadlineTick, end));
    mapWindowed(keys, take, () => mapWindowed(keys, read, done));
  }

  /** Writes the claim, as soon as no older writer has one. A full store takes none, and its keys are used without. */
  take(
    key: Key,
    writer: Writer,
    wantedMs: number,
    deadlineTick: number,
    done: (refusal: Refused | null) => void,
  ): void {
    const host = this.#host;
    const beganTick = host.clock.tick();
    const durationMs = Math.ceil(wantedMs + EXTRA_RETRY_TIMEOUTS * host.retryTimeoutTicks());
    const write = (): void => {
      host.write(key, { kind: "claim", writer, durationMs }, (outcome) => {
        if (outcome.status === "ok") this.#figures.claims++;
        if (outcome.status === "not-applied" && outcome.code !== "DISKFULL") done({ ...outcome, status: "refused" });
        else if (outcome.status === "ok" || outcome.status === "not-applied") done(null);
        else if (host.clock.tick() >= deadlineTick) done(STILL_LOCKED);
        else pause(host, beganTick, write);
      });
    };
    write();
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
