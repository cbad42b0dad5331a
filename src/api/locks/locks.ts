/** Takes the locks of one node or client, and releases them when it closes. docs/internals/locks.md has the rules. */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { decodeLock, encodeLock, type LockValue } from "../../values/lock-value.ts";
import type { Backend } from "../calls/backend.ts";
import { checkOptions, invalid, signalOf } from "../calls/arguments.ts";
import { abortedBy } from "../calls/signals.ts";
import { Line, type Waiter } from "./line.ts";
import { type LockHost, NodeLock } from "./lock.ts";
import { type Attempt, type AttemptResult, PLACE_RENEW_SHARE, placeLifeMs, TTL_MS } from "../calls/lock-steps.ts";
import { isPassing, type Leftover, pause, Withdrawals } from "./withdrawals.ts";

export interface LockOptions {
  /** For how long a dead holder blocks the others: 100 ms to a day. Default: 10,000. */
  readonly ttlMs?: number | undefined;
}

export interface LockWaitOptions extends LockOptions {
  /** Ends the wait. It has no effect on a lock that was returned. */
  readonly signal?: AbortSignal | undefined;
}

/** One call that wants a lock. */
interface Wish extends Omit<LockValue, "token"> {
  readonly key: Key;
  readonly ttlMs: number;
  /** The end of its last attempt. It never rejects. */
  settled: Promise<unknown>;
  /** The lock that its attempts have taken. */
  lock: NodeLock | null;
  /** An attempt has an unknown outcome, and can begin until this time of the cluster. */
  doubtUntilMs: number | null;
}

/** "late": the lock was taken too slowly, and released. */
type Outcome = NodeLock | Exclude<AttemptResult, { kind: "taken" }> | { readonly kind: "late" };

const RETRY_MS = 100;
/** A wait gives up when it has got the lock so often, each time too late to rely on it. */
const MOST_LATE_GRANTS = 5;
/** A node that gets an attempt later than this ignores it. */
const ATTEMPT_MS = 3000;
/** The first pause for each place ahead, while the lock is free. */
const QUEUED_MS = 2;
/** A call that rejects waits so long for its withdrawal, which then goes on alone. */
const WITHDRAWAL_MS = 250;

export class Locks {
  readonly #backend: Backend;
  readonly #withdrawals: Withdrawals;
  readonly #held = new Set<NodeLock>();
  readonly #lines = new Map<Key, Line>();
  readonly #host: LockHost;
  #onDrained = (): void => undefined;

  constructor(backend: Backend) {
    this.#backend = backend;
    this.#withdrawals = new Withdrawals(backend);
    const drained = new Promise<void>((resolve) => (this.#onDrained = resolve));
    this.#host = {
      clock: backend.clock,
      ask: backend.ask,
      earlierWork: () => (backend.closed.aborted ? drained : null),
      onEnded: (lock) => this.#held.delete(lock),
    };
    backend.closed.addEventListener("abort", () => {
      for (const lock of this.#held) lock.warn();
    });
  }

  /** The last step of `close`, when the work of the holders has ended (K8). */
  readonly releaseAll = async (): Promise<void> => {
    this.#onDrained();
    await Promise.all([...this.#held].map((lock) => lock[Symbol.asyncDispose]()));
    await this.#withdrawals.idle();
  };

  async tryOnce(key: Key, options: LockOptions): Promise<NodeLock | null> {
    checkOptions("tryLock", options, { ttlMs: true });
    const wish = this.#wishOf(key, "", options);
    try {
      let outcome = await this.#attempt(wish, null);
      for (let left = MOST_LATE_GRANTS; left > 0 && "kind" in outcome && outcome.kind === "overdue"; left--)
        outcome = await this.#attempt(wish, null);
      this.#backend.closed.throwIfAborted();
      if (outcome instanceof NodeLock) return outcome;
      if (outcome.kind === "late" || outcome.kind === "overdue") throw tooSlow();
      return null;
    } catch (error) {
      await this.#giveUp(wish, null);
      throw error;
    }
  }

  async wait(call: string, key: Key, value: string, options: LockWaitOptions): Promise<NodeLock> {
    // Its own message, because it is the most likely mistake.
    if (typeof options === "object" && "timeoutMs" in options && options.timeoutMs !== undefined)
      throw new TypeError(`${call} has no \`timeoutMs\`: use signal: AbortSignal.timeout(ms)`);
    checkOptions(call, options, { ttlMs: true, signal: true });
    const [signal, wish] = [signalOf(options.signal), this.#wishOf(key, value, options)];
    signal?.throwIfAborted();
    this.#backend.closed.throwIfAborted();
    const line = this.#lines.getOrInsertComputed(key, () => new Line(this.#drawName()));
    const waiter = line.join(Math.floor(this.#backend.wallMs()));
    const ended = abortedBy(signal, this.#backend.closed);
    const aborted = new Promise<null>((resolve) => ended.signal.addEventListener("abort", () => resolve(null)));
    const acquired = waiter.turn.then(() => this.#acquire(wish, line, waiter, ended.signal));
    const [result] = await Promise.allSettled([Promise.race([acquired, aborted])]);
    const wasAborted = ended.signal.aborted;
    const reason: unknown = ended.signal.reason;
    ended.abort();
    line.leave(waiter);
    if (line.isEmpty) this.#lines.delete(key);
    if (wasAborted || result.status === "rejected" || result.value === null) {
      await this.#giveUp(wish, line);
      throw wasAborted || result.status === "fulfilled" ? reason : result.reason;
    }
    const lock = result.value;
    this.#withdrawals.add(key, this.#leftOf({ ...wish, lock: null, doubtUntilMs: null }, line));
    // An earlier attempt could take the lock again.
    const { owner, doubtUntilMs, ttlMs } = wish;
    if (doubtUntilMs !== null)
      lock.signal.addEventListener("abort", () =>
        this.#withdrawals.addLate(key, { owner, line: null, doubtUntilMs, ttlMs }),
      );
    return lock;
  }

  async #acquire(wish: Wish, line: Line, { sinceMs }: Waiter, ended: AbortSignal): Promise<NodeLock | null> {
    const renewMs = Math.ceil(placeLifeMs(wish.ttlMs) * PLACE_RENEW_SHARE);
    let [lateGrants, queuedMs] = [0, QUEUED_MS];
    while (!ended.aborted) {
      try {
        const outcome = await this.#attempt(wish, { line, sinceMs });
        if (outcome instanceof NodeLock) return outcome;
        if (outcome.kind === "late" && ++lateGrants === MOST_LATE_GRANTS) break;
        if (outcome.kind === "held") await this.#whileHeld(wish.key, outcome.version, renewMs, ended);
        // A wait for a change can miss a short holder, and is not told of a waiter that gives up.
        else if (outcome.kind === "queued")
          await this.#whileHeld(wish.key, 0, Math.min(renewMs, queuedMs * outcome.ahead), ended);
        else if (outcome.kind === "overdue") await pause(this.#backend.clock, RETRY_MS, ended);
        queuedMs = outcome.kind === "queued" ? Math.min(renewMs, 2 * queuedMs) : QUEUED_MS;
      } catch (error) {
        if (!isPassing(error)) throw error;
        await pause(this.#backend.clock, RETRY_MS, ended);
      }
    }
    if (ended.aborted) return null;
    throw tooSlow();
  }

  #drawName(): string {
    const draw = (): string => Math.floor(this.#backend.random() * 2 ** 32).toString(36);
    return [draw(), draw(), draw()].join("_");
  }

  #wishOf(key: Key, value: string, { ttlMs = TTL_MS.usual }: LockOptions): Wish {
    if (typeof ttlMs !== "number" || !(ttlMs >= TTL_MS.least && ttlMs <= TTL_MS.most))
      throw invalid(`the \`ttlMs\` of a lock is a number from ${TTL_MS.least} to ${TTL_MS.most}`);
    const owner = this.#drawName();
    return { key, value, ttlMs: Math.ceil(ttlMs), owner, settled: Promise.resolve(), lock: null, doubtUntilMs: null };
  }

  #attempt(wish: Wish, waiting: { readonly line: Line; readonly sinceMs: number } | null): Promise<Outcome> {
    const { key, owner, value, ttlMs } = wish;
    const { clock, ask } = this.#backend;
    const [sentUs, untilMs] = [clock.microseconds(), Math.ceil(this.#backend.wallMs() + ATTEMPT_MS)];
    const place: Attempt["place"] = waiting && {
      line: waiting.line.name,
      sinceMs: waiting.sinceMs,
      nextSinceMs: waiting.line.second?.sinceMs ?? null,
    };
    const run = async (): Promise<Outcome> => {
      const result = await ask("lock.take", key, { owner, value, ttlMs, untilMs, place });
      if (waiting !== null)
        waiting.line.mayHavePlace =
          result.kind !== "taken" || place?.nextSinceMs !== null || wish.doubtUntilMs !== null;
      if (result.kind !== "taken") return result;
      const { token, waitedUs } = result;
      const taken = { key, token, bytes: encodeLock({ token, owner, value }), ttlMs, sinceUs: sentUs + waitedUs };
      const lock = (wish.lock = new NodeLock(this.#host, taken));
      if (!lock.signal.aborted) {
        this.#held.add(lock);
        return lock;
      }
      await lock.release();
      wish.lock = null;
      return { kind: "late" };
    };
    const outcome = run().catch((error: unknown) => {
      if (error instanceof PlogError && error.outcome === "unknown") {
        wish.doubtUntilMs = untilMs;
        if (waiting !== null) waiting.line.mayHavePlace = true;
      }
      throw error;
    });
    wish.settled = outcome.catch(() => undefined);
    return outcome;
  }

  /** Resolves when the key has changed and holds no lock, or after `mostMs`. Each renewal changes the version. */
  async #whileHeld(key: Key, version: number, mostMs: number, ended: AbortSignal): Promise<void> {
    const over = abortedBy(ended);
    const timer = this.#backend.clock.after(mostMs, () => over.abort());
    try {
      for (let seen = version; ;) {
        const found = await this.#backend.ask("waitForChange", key, seen, over.signal);
        if (found === null || decodeLock(found.value) === null) return;
        seen = found.version;
      }
    } catch (error) {
      if (!over.signal.aborted) throw error;
    } finally {
      timer.cancel();
      over.abort();
    }
  }

  async #giveUp(wish: Wish, line: Line | null): Promise<void> {
    const done = new AbortController();
    this.#withdrawals.add(wish.key, this.#leftOf(wish, line), () => done.abort());
    await pause(this.#backend.clock, WITHDRAWAL_MS, done.signal);
  }

  /** What the attempts of a wish may have left behind, once the last one has ended. */
  async #leftOf(wish: Wish, line: Line | null): Promise<Leftover> {
    await wish.settled;
    const { lock, doubtUntilMs, ttlMs } = wish;
    lock?.end("was released");
    const owner = lock === null && doubtUntilMs === null ? null : wish.owner;
    return { owner, line: line?.isEmpty === true && line.mayHavePlace ? line.name : null, doubtUntilMs, ttlMs };
  }
}

function tooSlow(): PlogError {
  return new PlogError("BUSY", "taking the lock has used up most of its `ttlMs`: choose a longer one", "not-applied");
}
