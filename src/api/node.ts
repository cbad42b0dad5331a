/**
 * A replica in the caller's own process, with promises. Reads are linearizable. Writes are acknowledged when a majority
 * has them on disk.
 *
 * A condition that does not hold is a result, not an error. Errors are PlogErrors.
 */
import { pino } from "pino";
import { type Key, userKey } from "../base/key.js";
import { type OptionNames, warnOfUnknownOptions } from "../config/known-options.js";
import { PlogError } from "../base/plog-error.js";
import type { KeyService, NodeStats, PLogView } from "../node/index.js";
import { readKey, writeKey } from "../node/promises.js";
import {
  type Condition,
  KEEP_EXPIRY,
  NO_EXPIRY,
  type Operation,
  type ReadOutcome,
  valueBytes,
  type WriteOutcome,
} from "../paxos/operation.js";
import { Admission } from "../server/connection/admission.js";
import { runInTurn } from "../server/connection/run-in-turn.js";
import { type OpenError } from "../server/index.js";
import { ClusterKeys } from "../server/cluster-keys.js";
import { Flush } from "../server/flush.js";
import { NodeCalls } from "../server/node-calls.js";
import { KeyWaits } from "../server/notifications/key-waits.js";
import { openRunningReplica, type ReplicaSettings, type RunningReplica } from "../server/replica.js";
import { type Bytes, bytesOf } from "./bytes.js";
import { asPlogError, failureError, readError, writeError } from "./errors.js";
import { warnOfSurplusOptions } from "./no-options.js";
import { type NodeOptions, settingsOf } from "./options.js";

export type { Bytes };

export interface Versioned {
  readonly value: Uint8Array;
  /** Rises with every change of the key, including deletions; at least 1. */
  readonly version: number;
  /** Expiry time in ms since 1970; undefined = never. */
  readonly expiresAtMs: number | undefined;
}

export interface SetOptions {
  /** Sets the value only if the key is absent, or only if it is present. */
  readonly when?: "absent" | "present";
  /**
   * Expiry time in ms since 1970, counted from the cluster's time: `node.now() + 60_000`. "keep" leaves the key's
   * expiry time unchanged. Default: never.
   */
  readonly expiresAtMs?: number | "keep";
}

const CONDITIONS: readonly string[] = ["none", "absent", "present"];
const SET_NAMES: OptionNames<SetOptions> = { when: true, expiresAtMs: true };

export const MAX_KEY_BYTES = 16 * 1024;
/** Most unanswered calls of one node. Further calls are rejected with BUSY. */
const MAX_PENDING = 16_384;
/** Most bytes of unfinished writes in the node. Further writes wait. */
const MAX_VALUE_BYTES_IN_FLIGHT = 256 * 2 ** 20;

type WriteAnswer = Extract<WriteOutcome, { status: "ok" | "failed" }>;

/** A running replica, real or simulated. */
interface ServingReplica {
  readonly service: KeyService;
  /** Resolves if the replica stops because of an error. */
  readonly failed: Promise<OpenError>;
  close(): Promise<void>;
}

type ReadAnswer = Extract<ReadOutcome, { readonly status: "ok" }>;

export class PlogNode {
  readonly #service: KeyService;
  readonly #replica: ServingReplica;
  readonly #maxValueBytes: () => number;
  /** Limits the number of concurrent requests; further ones wait. Null in simulations. */
  readonly #admission: Admission | null;
  /** Number of unanswered calls. */
  #pending = 0;
  #onIdle: (() => void) | null = null;
  #waits: KeyWaits | null = null;
  #closing: Promise<void> | null = null;

  /** Use openNode. */
  constructor(replica: ServingReplica, maxValueBytes: number | (() => number), admission: Admission | null = null) {
    this.#replica = replica;
    this.#service = replica.service;
    this.#maxValueBytes = typeof maxValueBytes === "number" ? () => maxValueBytes : maxValueBytes;
    this.#admission = admission;
  }

  /** Resolves if the node stops because of an error: its disk failed, or has lost state. */
  get failed(): Promise<PlogError> {
    return this.#replica.failed.then((error) => new PlogError(error.code, error.message, undefined, error));
  }

  /** The newest value. Null: the key is absent. */
  async get(key: Bytes): Promise<Uint8Array | null> {
    return (await this.getWithVersion(key))?.value ?? null;
  }

  /** The newest value and its version, for `compareAndSet`. Null: the key is absent. */
  async getWithVersion(key: Bytes): Promise<Versioned | null> {
    const outcome = await this.#read(keyOf(key));
    return outcome.found ? versionedOf(outcome) : null;
  }

  async has(key: Bytes): Promise<boolean> {
    return (await this.#read(keyOf(key))).found;
  }

  /** Returns the new version. Null: the condition did not hold. */
  async set(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<number | null> {
    warnOfUnknownOptions("set", options, SET_NAMES);
    const condition: Condition = { kind: options.when ?? "none" };
    if (!CONDITIONS.includes(condition.kind)) throw invalid('the option when is "absent" or "present"');
    return this.#set(key, value, condition, expiryOf(options.expiresAtMs));
  }

  /** Sets the value if the key still has this version; 0 = the key is absent. Returns the new version, or null. */
  async compareAndSet(key: Bytes, value: Bytes, version: number): Promise<number | null> {
    if (!Number.isSafeInteger(version) || version < 0) throw invalid("a version is a whole number from 0");
    return this.#set(key, value, { kind: "version", version }, NO_EXPIRY);
  }

  async #set(key: Bytes, value: Bytes, condition: Condition, expiryMs: number): Promise<number | null> {
    const bytes = this.#valueOf(value);
    const outcome = await this.#write(key, { kind: "set", value: bytes, expiryMs, condition, returnOld: false });
    return outcome.status === "ok" ? outcome.version : null;
  }

  /** True if the key existed. */
  async delete(key: Bytes): Promise<boolean> {
    return (await this.#write(key, { kind: "delete" })).status === "ok";
  }

  /** Adds to a decimal 64-bit integer and returns the sum. An absent key counts as 0. */
  async increment(key: Bytes, by: bigint | number = 1n): Promise<bigint> {
    if (typeof by === "number" && !Number.isSafeInteger(by)) throw invalid("an increment is a whole number");
    const { result } = await this.#write(key, { kind: "add", delta: BigInt(by).toString() });
    return BigInt(typeof result === "string" ? result : 0);
  }

  /** Appends to the value and returns the new length. */
  async append(key: Bytes, value: Bytes): Promise<number> {
    const maxBytes = this.#maxValueBytes();
    const { result } = await this.#write(key, { kind: "append", value: this.#valueOf(value), maxBytes });
    return Number(result);
  }

  /**
   * The time of the cluster in ms since 1970. Count expiry times from it and not from Date.now(), because the clock of this
   * machine can be wrong. Throws a PlogError (NOQUORUM) while too few nodes are reachable to know the time.
   */
  now(): number {
    const { wallMs, refusal } = this.#service.now();
    if (refusal !== null) throw new PlogError("NOQUORUM", refusal, "not-applied");
    return wallMs;
  }

  /** Sets the expiry time in ms since 1970; null removes it. False: nothing changed. */
  async expire(key: Bytes, atMs: number | null): Promise<boolean> {
    const operation: Operation = atMs === null ? { kind: "persist" } : { kind: "expire", expiryMs: expiryOf(atMs) };
    return (await this.#write(key, operation)).status === "ok";
  }

  /**
   * Resolves when the version of the key differs from `version` (0 = absent). Returns the newest value, or null if the
   * key is absent.
   *
   * To follow a key, repeat the call with the returned version. Changes between two calls are not reported one by one.
   * Rejects with a PlogError, also when `signal` is aborted (code INVALID).
   */
  async waitForChange(key: Bytes, version: number, signal?: AbortSignal): Promise<Versioned | null> {
    if (!Number.isSafeInteger(version) || version < 0) throw invalid("a version is a whole number from 0");
    const inner = keyOf(key);
    this.#admit(undefined);
    if (this.#waits === null) {
      const waits = new KeyWaits(this.#service);
      this.#waits = waits;
      this.#service.listen((changed, to, live) => waits.onChange(changed, to, live));
    }
    const waits = this.#waits;
    for (;;) {
      if (signal?.aborted === true) throw invalid("the wait was aborted");
      if (waits.isFull) throw new PlogError("BUSY", "too many calls wait for changes");
      const outcome = await waits.changed(inner, version, signal);
      if (this.#closing !== null) throw new PlogError("FAILED", "the node was closed");
      if (outcome === null) continue;
      if (outcome.status === "refused") throw readError(outcome);
      return outcome.found ? versionedOf(outcome) : null;
    }
  }

  /** The state of the key at every replica, for diagnosis. */
  inspect(key: Bytes): Promise<readonly PLogView[]> {
    const inner = keyOf(key);
    const views = new Promise<readonly PLogView[]>((resolve) => this.#service.inspect(inner, resolve));
    return this.#count(views);
  }

  /** Properties and statistics of this node. */
  stats(): NodeStats {
    return this.#service.stats();
  }

  /** Completes all earlier calls, then stops the node. Rejects calls of `waitForChange`. It may be called again. */
  close(): Promise<void> {
    if (this.#closing === null) {
      this.#closing = this.#idle().then(() => this.#replica.close());
      this.#waits?.close();
    }
    return this.#closing;
  }

  /** `await using` closes at the end of the block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Resolves when no call is unanswered. Each call has a time limit, so this does not take forever. */
  #idle(): Promise<void> {
    if (this.#pending === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onIdle = resolve;
    });
  }

  async #count<T>(call: Promise<T>): Promise<T> {
    this.#pending++;
    try {
      return await call;
    } finally {
      this.#pending--;
      if (this.#pending === 0) this.#onIdle?.();
    }
  }

  async #run<T>(bytes: number, doubt: "not-applied" | undefined, run: () => Promise<T>): Promise<T> {
    this.#admit(doubt);
    const outcome = await this.#count(this.#admission === null ? run() : runInTurn(this.#admission, bytes, run));
    if (outcome === null) throw new PlogError("BUSY", "the node has too many requests under way", doubt);
    return outcome;
  }

  async #read(key: Key): Promise<ReadAnswer> {
    const outcome = await this.#run(0, undefined, () => readKey(this.#service, key));
    if (outcome.status === "refused") throw readError(outcome);
    return outcome;
  }

  async #write(key: Bytes, operation: Operation): Promise<WriteAnswer> {
    const inner = keyOf(key);
    const bytes = valueBytes(operation);
    const outcome = await this.#run(bytes, "not-applied", () => writeKey(this.#service, inner, operation));
    if (outcome.status === "not-applied" || outcome.status === "unknown") throw writeError(outcome);
    const error = outcome.status === "failed" ? failureError(outcome.reason) : null;
    if (error !== null) throw error;
    return outcome;
  }

  #admit(outcome: "not-applied" | undefined): void {
    if (this.#closing !== null) throw new PlogError("FAILED", "the node was closed", outcome);
    if (this.#pending >= MAX_PENDING) throw new PlogError("BUSY", "too many requests are under way", outcome);
  }

  /** Returns a copy of the value, because the caller may overwrite its own buffer. */
  #valueOf(value: Bytes): Uint8Array {
    const bytes = bytesOf(value, "value");
    if (bytes.length <= this.#maxValueBytes()) return Buffer.from(bytes);
    const text = `a value has at most ${this.#maxValueBytes()} bytes, not ${bytes.length}`;
    throw new PlogError("TOO_LARGE", text, "not-applied");
  }
}

warnOfSurplusOptions(PlogNode.prototype, {
  get: 1,
  getWithVersion: 1,
  has: 1,
  set: 3,
  compareAndSet: 3,
  delete: 1,
  increment: 2,
  append: 2,
  now: 0,
  expire: 2,
  waitForChange: 2,
  inspect: 1,
  stats: 0,
  close: 0,
});

function keyOf(key: Bytes): Key {
  const bytes = bytesOf(key, "key");
  if (bytes.length > MAX_KEY_BYTES) {
    const text = `a key has at most ${MAX_KEY_BYTES} bytes, not ${bytes.length}`;
    throw new PlogError("TOO_LARGE", text, "not-applied");
  }
  return userKey(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1"));
}

/** Copies the value, because the entry's bytes may still be needed for messages to peers. */
function versionedOf({ value, version, expiryMs }: ReadAnswer): Versioned {
  return { value: new Uint8Array(value), version, expiresAtMs: expiryMs === NO_EXPIRY ? undefined : expiryMs };
}

function expiryOf(atMs: number | "keep" | undefined): number {
  if (atMs === undefined) return NO_EXPIRY;
  if (atMs === "keep") return KEEP_EXPIRY;
  if (!Number.isSafeInteger(atMs)) throw invalid("a time is a whole number of milliseconds since 1970");
  return Math.max(1, atMs);
}

function invalid(message: string): PlogError {
  return new PlogError("INVALID", message, "not-applied");
}

/** Opens one replica of a cluster in this process. Rejects with a PlogError and leaves nothing open. */
export async function openNode(options: NodeOptions): Promise<PlogNode> {
  const settings = settingsOf(options);
  try {
    const replica = await openRunningReplica(settings, options.log ?? pino({ level: "silent" }));
    const { timeouts } = settings;
    const admission = new Admission({
      most: MAX_PENDING,
      requestMs: timeouts.requestMs,
      maxBytes: MAX_VALUE_BYTES_IN_FLIGHT,
      nowUs: () => performance.now() * 1000,
    });
    return new PlogNode(withNodeCalls(replica, settings, admission), () => replica.maxValueBytes, admission);
  } catch (error) {
    throw asPlogError(error);
  }
}

/** Lets the replica do its part when a server of the same cluster runs FLUSHDB or SCAN. */
function withNodeCalls(
  replica: RunningReplica,
  { nodeId, timeouts: { requestMs } }: ReplicaSettings,
  admission: Admission,
): RunningReplica {
  const { service, relay, layout } = replica;
  const calls = new NodeCalls(relay);
  const flush = new Flush({ service, calls, admission, layout, nodeId });
  const distanceTo = relay.distanceTo.bind(relay);
  const keys = new ClusterKeys({ service, calls, admission, layout, nodeId, requestMs, distanceTo });
  return {
    ...replica,
    close: () => {
      flush.close();
      keys.close();
      calls.close();
      return replica.close();
    },
  };
}
