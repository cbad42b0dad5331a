/** Takes the locks of one node, and releases them when it closes. docs/internals/locks.md has the rules. */
import type { Key } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import { writeKey } from "../../node/promises.js";
import { sleep } from "../../services/common/timers.js";
import type { Keyspace } from "../../values/keyspace.js";
import { decodeLock, encodeLock, type LockValue } from "../../values/lock-value.js";
import type { WriteOutcome } from "../../values/operation.js";
import { checkOptions, invalid, signalOf } from "../node/arguments.js";
import type { ExecutorCalls } from "../node/calls.js";
import type { Lifetime } from "../node/lifetime.js";
import type { ServingNode } from "../node/serving.js";
import type { SingleKeys } from "../node/single-keys.js";
import { type LockHost, NodeLock } from "./lock.js";

export interface LockOptions {
  /** For how long a dead holder blocks the others: 100 ms to a day. Default: 10,000. */
  readonly ttlMs?: number | undefined;
}

export interface LockWaitOptions extends LockOptions {
  /** Ends the wait. It has no effect on a lock that was returned. */
  readonly signal?: AbortSignal | undefined;
}

interface Wish extends Omit<LockValue, "token"> {
  readonly key: Key;
  readonly ttlMs: number;
}

/** The token of the wish's own lock, or the version of the key while another caller holds it. */
type Answer = { readonly token: number } | { readonly version: number };

const TTL_MS = { least: 100, usual: 10_000, most: 86_400_000 } as const;
const RETRY_MS = 100;
/** A wait gives up when it has got the lock so often, each time too late to rely on it. */
const MOST_LATE_GRANTS = 5;
const CLOSED: WriteOutcome = { status: "not-applied", code: "FAILED", message: "the node was closed" };

export class Locks {
  readonly #node: ServingNode;
  readonly #life: Lifetime;
  readonly #calls: ExecutorCalls;
  readonly #single: SingleKeys;
  readonly #held = new Set<NodeLock>();
  readonly #host: LockHost;

  constructor(node: ServingNode, life: Lifetime, calls: ExecutorCalls, single: SingleKeys) {
    const { clock, service } = node;
    this.#node = node;
    this.#life = life;
    this.#calls = calls;
    this.#single = single;
    this.#host = {
      clock,
      wallMs: () => {
        const { wallMs, refusal } = service.now();
        return refusal === null ? wallMs : null;
      },
      write: (key, operation) =>
        life.hasEnded ? Promise.resolve(CLOSED) : life.count(writeKey(service, key, operation)),
      onEnded: (lock) => this.#held.delete(lock),
    };
    life.closed.addEventListener("abort", () => {
      for (const lock of this.#held) void lock[Symbol.asyncDispose]();
    });
  }

  async tryOnce(key: Key, options: LockOptions): Promise<NodeLock | null> {
    checkOptions("tryLock", options, { ttlMs: true });
    const result = await this.#life.count(this.#attempt(this.#wishOf(key, "", options), undefined));
    if (result === "late") throw tooSlow();
    return result instanceof NodeLock ? result : null;
  }

  async wait(call: string, key: Key, value: string, options: LockWaitOptions): Promise<NodeLock> {
    checkOptions(call, options, { ttlMs: true, signal: true });
    // With a mere warning, the call might never end.
    if ("timeoutMs" in options)
      throw new TypeError(`${call} has no \`timeoutMs\`: use signal: AbortSignal.timeout(ms)`);
    const signal = signalOf(options.signal);
    const wish = this.#wishOf(key, value, options);
    for (let lateGrants = 0; lateGrants < MOST_LATE_GRANTS; ) {
      try {
        signal?.throwIfAborted();
        const result = await this.#life.count(this.#attempt(wish, signal));
        if (result instanceof NodeLock) return result;
        if (result === "late") lateGrants++;
        else await this.#untilFree(key, result, signal);
      } catch (error) {
        signal?.throwIfAborted();
        if (!(error instanceof PlogError && (error.retryable || error.code === "UNKNOWN"))) throw error;
        await sleep(this.#node.clock, RETRY_MS);
      }
    }
    signal?.throwIfAborted();
    throw tooSlow();
  }

  #wishOf(key: Key, value: string, { ttlMs = TTL_MS.usual }: LockOptions): Wish {
    if (typeof ttlMs !== "number" || !(ttlMs >= TTL_MS.least && ttlMs <= TTL_MS.most))
      throw invalid(`the \`ttlMs\` of a lock is a number from ${TTL_MS.least} to ${TTL_MS.most}`);
    const draw = (): string => Math.floor(this.#node.random() * 2 ** 32).toString(36);
    return { key, value, ttlMs: Math.ceil(ttlMs), owner: [draw(), draw(), draw()].join("_") };
  }

  /** Returns the version of the key if another caller holds the lock. "late": it was taken too slowly, and released. */
  async #attempt(wish: Wish, signal: AbortSignal | undefined): Promise<NodeLock | number | "late"> {
    const { key, ttlMs } = wish;
    const { clock } = this.#node;
    const { closed } = this.#life;
    let sinceUs = 0;
    const run = (keyspace: Keyspace): Answer => {
      sinceUs = clock.microseconds();
      return take(keyspace, wish, Math.max(keyspace.nowMs, this.#host.wallMs() ?? 0));
    };
    // A life cannot begin while the time of the cluster is unknown.
    const answer = await this.#calls.run({ keys: [key], access: "write", run }, this.#calls.host.nowMs);
    if ("version" in answer) return answer.version;
    const { token } = answer;
    const lock = new NodeLock(this.#host, { key, token, bytes: encodeLock({ ...wish, token }), ttlMs, sinceUs });
    if (lock.signal.aborted) {
      await lock[Symbol.asyncDispose]();
      return "late";
    }
    this.#held.add(lock);
    if (closed.aborted || signal?.aborted === true) await lock[Symbol.asyncDispose]();
    closed.throwIfAborted();
    signal?.throwIfAborted();
    return lock;
  }

  /** Each renewal changes the version. */
  async #untilFree(key: Key, version: number, signal: AbortSignal | undefined): Promise<void> {
    for (let seen = version; ; ) {
      const found = await this.#single.waitForChange(key, seen, signal);
      if (found === null || decodeLock(found.value) === null) return;
      seen = found.version;
    }
  }
}

function tooSlow(): PlogError {
  return new PlogError("BUSY", "taking the lock has used up most of its `ttlMs`: choose a longer one", "unknown");
}

export function lockIn(bytes: Uint8Array): LockValue {
  const held = decodeLock(bytes);
  if (held !== null) return held;
  throw new PlogError("WRONG_TYPE", "the key holds a value that is no lock", "not-applied");
}

/** An attempt with an unknown outcome may have taken the lock already. Then the token stays (K1). */
function take(keyspace: Keyspace, { key, owner, value, ttlMs }: Wish, nowMs: number): Answer {
  const bytes = keyspace.string(key);
  const held = bytes && lockIn(bytes);
  if (held !== null && held.owner !== owner) return { version: keyspace.stampOf(key) };
  keyspace.setString(key, new Uint8Array(0)); // a change, so that the stamp is the new version
  const token = held?.token ?? keyspace.stampOf(key);
  keyspace.setString(key, encodeLock({ token, owner, value }));
  keyspace.setExpiry(key, Math.ceil(nowMs + ttlMs));
  return { token };
}
