/** An election is a lock whose holder publishes a text. */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { refuseSurplusArguments } from "../../callers/no-options.ts";
import { MAX_LOCK_VALUE_BYTES } from "../../values/lock-value.ts";
import { tracedCall } from "../calls/caller.ts";
import { type ReadOptions, unlessAborted } from "../calls/signals.ts";
import { shownName } from "../errors.ts";
import { checkOptions, signalOf } from "../calls/arguments.ts";
import { mapWatch, type Watch, type WatchHost, watchKey, type WatchOptions } from "../calls/watch.ts";
import type { NodeLock } from "./lock.ts";
import type { Locks, LockWaitOptions } from "./locks.ts";
import { lockIn } from "../calls/lock-steps.ts";

export interface Leader {
  /** What the leader has given to `campaign`. */
  readonly value: string;
  /** That of its lock. */
  readonly token: number;
}

/** The result of {@link PlogDatabase.election}. Its calls reject with WRONG_TYPE if the key holds something else. */
export class NodeElection {
  readonly #locks: Locks;
  readonly #watches: WatchHost;
  readonly #key: Key;

  /** @internal */
  constructor(locks: Locks, watches: WatchHost, key: Key) {
    this.#locks = locks;
    this.#watches = watches;
    this.#key = key;
  }

  /**
   * Waits until this caller leads, like {@link PlogDatabase.lock}. It leads until the signal of the lock is aborted, and
   * resigns by `release`. Others see `value`, such as an address. It has at most 1,024 bytes.
   *
   * @example
   * ```js
   * const lock = await node.election("leader/reports").campaign("10.0.0.1:8080", { ttlMs: 5000 });
   * await lock.release();
   * ```
   */
  async campaign(value: string, options: LockWaitOptions = {}): Promise<NodeLock> {
    if (typeof value !== "string" || !value.isWellFormed())
      throw new TypeError("the `value` of a leader is well-formed text");
    if (Buffer.byteLength(value) > MAX_LOCK_VALUE_BYTES)
      throw new PlogError(
        "TOO_LARGE",
        `the value of a leader has at most ${MAX_LOCK_VALUE_BYTES} bytes`,
        "not-applied",
      );
    const text = Buffer.from(value).toString("latin1");
    return tracedCall("campaign", shownName(this.#key), () => this.#locks.wait("campaign", this.#key, text, options));
  }

  /**
   * The present leader, by a strong read. Null: there is none. A dead one counts until its `ttlMs` has passed.
   *
   * @example
   * ```js
   * const election = node.election("leader/reports");
   * await election.campaign("n1");
   * await election.leader(); // => { value: "n1", token: 1 }
   * ```
   */
  async leader(options: ReadOptions = {}): Promise<Leader | null> {
    checkOptions("leader", options, { signal: true });
    const signal = signalOf(options.signal);
    const read = async (): Promise<Leader | null> => leaderIn((await this.#watches.read(this.#key))?.value ?? null);
    return tracedCall("leader", shownName(this.#key), () => unlessAborted(signal, read));
  }

  /**
   * Yields the present leader or null, and then each change. It can skip states. It rejects while the node has no majority,
   * because it could then miss a change of the leader.
   *
   * @example
   * ```js
   * const election = node.election("leader/reports");
   * await election.campaign("n1");
   * for await (const leader of election.observe()) if (leader?.value === "n1") break;
   * ```
   */
  observe(options: Pick<WatchOptions, "signal"> = {}): Watch<Leader | null> {
    checkOptions("observe", options, { signal: true });
    this.#watches.closed.throwIfAborted();
    let shownToken = -1;
    return mapWatch(watchKey(this.#watches, this.#key, signalOf(options.signal), "rejects"), ({ value }) => {
      const leader = leaderIn(value);
      const isRenewal = (leader?.token ?? 0) === shownToken;
      shownToken = leader?.token ?? 0;
      return isRenewal ? undefined : leader;
    });
  }
}

function leaderIn(bytes: Uint8Array | null): Leader | null {
  if (bytes === null) return null;
  const { value, token } = lockIn(bytes);
  return { value: Buffer.from(value, "latin1").toString(), token };
}

refuseSurplusArguments(NodeElection.prototype, { campaign: 2, leader: 1, observe: 1 });
