/** The operations of `batch`: their types, their checks, and the writes that they stand for. */
import { isUtf8 } from "node:buffer";
import { clientBytes, type Key } from "../../base/key.ts";
import { isOptions, refuseUnknownOptions } from "../../config/known-options.ts";
import type { Overwrites } from "../../executor/call.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { isOverwrite } from "../../paxos/outline.ts";
import { NO_EXPIRY, type SetOperation } from "../../values/operation.ts";
import {
  ANY_VERSION,
  type Premises,
  putOf,
  type WriteBatch,
  writeOfPut,
  type WriteType,
} from "../../values/write-batch.ts";
import { appendOf, type Proof, type Request, wordsOfAppend } from "../../values/structures/log-batch.ts";
import { PlogError } from "../../base/plog-error.ts";
import { describeCall, namedError } from "../errors.ts";
import { checkBatchSize } from "./batch-size.ts";
import { checkedAppend, repeatedIdError, requestName, wordsOfTrim } from "./logs/arguments.ts";
import type { AppendOptions, TrimOptions } from "./logs/types.ts";
import {
  deltaOf,
  type Expiry,
  expiryOf,
  flagOf,
  invalid,
  keyOf,
  newExpiryOf,
  type NodeExpiry,
  valueOf,
  versionOf,
} from "./arguments.ts";
import { type Fields, pairsOf, spanOf, textOf } from "./structures/common.ts";
import { checkScore } from "./structures/sorted-set.ts";

/** An operation on a whole key. A `check` holds if the key has this version before the batch; 0 = the key is absent. With `exists`, any version will do. */
export type KeyOperation<Name = Bytes, Value = Bytes> = { readonly key: Name } & (
  | { readonly type: "check"; readonly version: number; readonly exists?: undefined }
  | { readonly type: "check"; readonly exists: boolean; readonly version?: undefined }
  | ({ readonly type: "put"; readonly value: Value } & NodeExpiry)
  | { readonly type: "delete" }
);

/** Holds if the lock of this key is held with this token. See {@link PlogDatabase.lock}. */
export interface Fence {
  readonly type: "fence";
  readonly key: Bytes;
  readonly token: number;
}

/** An operation on a counter, an expiry time, a structure or a log. It does what the method of its name does. */
export type PartOperation<Name = Bytes> = { readonly key: Name } & (
  | { readonly type: "increment"; readonly by?: bigint | number | undefined }
  | { readonly type: "append" | "list.push" | "list.unshift"; readonly value: Bytes }
  /** `ttlMs: Infinity` removes the expiry time. */
  | ({ readonly type: "expire" } & ({ readonly ttlMs: number } | { readonly expiresAtMs: number }))
  | { readonly type: "hash.set"; readonly field: Bytes; readonly value: Bytes }
  | { readonly type: "hash.increment"; readonly field: Bytes; readonly by?: bigint | number | undefined }
  | { readonly type: "hash.delete"; readonly field: Bytes }
  | { readonly type: "list.trim" | "sortedSet.trim"; readonly start: number; readonly end?: number | undefined }
  | { readonly type: "memberSet.add" | "memberSet.delete" | "sortedSet.delete"; readonly member: Bytes }
  | { readonly type: "sortedSet.set"; readonly member: Bytes; readonly score: number }
  | { readonly type: "sortedSet.increment"; readonly member: Bytes; readonly by?: number | undefined }
  | { readonly type: "stream.add"; readonly fields: Fields }
  | { readonly type: "stream.trim"; readonly maxLength: number }
  /** If the log knows the `requestId`, the whole batch is skipped. `expectedIndex` is a condition of the batch. */
  | ({ readonly type: "logs.append"; readonly value: Bytes } & AppendOptions)
  | ({ readonly type: "logs.trim" } & TrimOptions)
);

/** One operation of {@link PlogDatabase.batch}. */
export type NodeBatchOperation = KeyOperation | Fence | PartOperation;

/** The further arguments of the request. */
export interface BatchExtras {
  readonly results: boolean;
  /** Of a batch with a request id. */
  readonly proof?: Proof | undefined;
  /** A node of the previous release refuses this field. */
  readonly orThrow?: boolean | undefined;
}

export interface WrittenBatch {
  /** For each operation but the checks, its index or its sum as text, or null. Only if they are wanted, and not of mere puts. */
  readonly numbers?: readonly (string | null)[];
  /** Empty unless they are wanted. */
  readonly versions: number[];
  /** The keys to which it has written a string. */
  readonly strings: readonly Key[];
}

/** `command`: the Redis command whose right a user needs. */
const TYPES: Readonly<
  Record<NodeBatchOperation["type"], { readonly command: string; readonly fields: readonly string[] }>
> = {
  check: { command: "exists", fields: ["version", "exists"] },
  fence: { command: "get", fields: ["token"] },
  put: { command: "set", fields: ["value", "ttlMs", "expiresAtMs"] },
  delete: { command: "del", fields: [] },
  increment: { command: "incrby", fields: ["by"] },
  append: { command: "append", fields: ["value"] },
  expire: { command: "pexpire", fields: ["ttlMs", "expiresAtMs"] },
  "hash.set": { command: "hset", fields: ["field", "value"] },
  "hash.increment": { command: "hincrby", fields: ["field", "by"] },
  "hash.delete": { command: "hdel", fields: ["field"] },
  "list.push": { command: "rpush", fields: ["value"] },
  "list.unshift": { command: "lpush", fields: ["value"] },
  "list.trim": { command: "ltrim", fields: ["start", "end"] },
  "memberSet.add": { command: "sadd", fields: ["member"] },
  "memberSet.delete": { command: "srem", fields: ["member"] },
  "sortedSet.set": { command: "zadd", fields: ["member", "score"] },
  "sortedSet.increment": { command: "zincrby", fields: ["member", "by"] },
  "sortedSet.delete": { command: "zrem", fields: ["member"] },
  "sortedSet.trim": { command: "zremrangebyrank", fields: ["start", "end"] },
  "stream.add": { command: "xadd", fields: ["fields"] },
  "stream.trim": { command: "xtrim", fields: ["maxLength"] },
  "logs.append": { command: "xadd", fields: ["value", "requestId", "after", "expectedIndex", "maxLength"] },
  "logs.trim": { command: "xtrim", fields: ["upTo", "maxLength"] },
};

/** After these writes, the key holds a string. */
const STORING: readonly (string | undefined)[] = ["set", "increment", "append"];

interface OtherWrite {
  readonly kind: Exclude<WriteType, "put" | "put-for">;
  readonly words: readonly string[];
}

const DELETE: OtherWrite = { kind: "delete", words: [] };
const SHOW_VERSION: OtherWrite = { kind: "version", words: [] };

export interface VersionsOptions {
  /** Returns the versions of the keys. */
  readonly versions?: boolean | undefined;
}

export function wantsVersions(call: string, options: VersionsOptions | undefined): boolean {
  refuseUnknownOptions(call, options ?? {}, { versions: true });
  return flagOf("versions", options?.versions);
}

/** The checked operations of a batch. */
export class CheckedBatch {
  readonly checks: [Key, number][] = [];
  /** The key of each write. */
  readonly keys: Key[] = [];
  readonly writes: (SetOperation | OtherWrite)[] = [];
  bytes = 0;
  /** It trims a log. */
  trims = false;
  /** Makes it the commit of a transaction. */
  premises: Premises | undefined;
  /** The writes whose expiry times are set when the batch has its turn, by their indexes. */
  readonly #timed: [at: number, expiry: Expiry][] = [];
  /** Null: it appends to no log. Otherwise each request id, with its key. */
  #requests: Set<string> | null = null;
  readonly #extras: BatchExtras | undefined;
  #packed: WriteBatch | null = null;

  constructor(extras: BatchExtras | undefined) {
    this.#extras = extras;
  }

  /** Throws for a wrong operation, and names it. */
  static of(
    operations: readonly NodeBatchOperation[],
    maxValueBytes: number,
    { versions = false, extras }: { readonly versions?: boolean; readonly extras?: BatchExtras | undefined } = {},
  ): CheckedBatch {
    checkBatchSize(operations);
    const batch = new CheckedBatch(extras);
    let at = 0;
    try {
      for (const operation of operations) {
        batch.#add(operation, maxValueBytes, versions);
        at++;
      }
    } catch (error) {
      throw wrongOperation(error, operations, at);
    }
    return batch;
  }

  /** A null value deletes the key. */
  addValue(key: Key, value: Uint8Array | null, expiry: Expiry | null): void {
    this.#addWrite(key, value === null ? DELETE : putOf(value, NO_EXPIRY), expiry);
    this.bytes += key.length + (value?.length ?? 0);
  }

  addAll(other: CheckedBatch): void {
    for (const [at, expiry] of other.#timed) this.#timed.push([this.writes.length + at, expiry]);
    for (const check of other.checks) this.checks.push(check);
    for (const key of other.keys) this.keys.push(key);
    for (const write of other.writes) this.writes.push(write);
    this.bytes += other.bytes;
  }

  /** Its appends with a request id. */
  requests(): Request[] {
    if (this.#requests === null || this.#requests.size === 0) return [];
    return this.writes.flatMap((write, at): Request[] =>
      write.kind === "logs.append" && write.words[1] !== ""
        ? [[this.keys[at] as Key, appendOf(write.words.with(0, ""))]]
        : [],
    );
  }

  /** The logs in which an append expects a certain index. */
  checkedLogs(): Key[] {
    return this.keys.filter((_, at) => {
      const write = this.writes[at];
      return write?.kind === "logs.append" && appendOf(write.words).expectedIndex !== undefined;
    });
  }

  #add(operation: NodeBatchOperation, maxValueBytes: number, showsVersion: boolean): void {
    checkFields(operation);
    const key = keyOf(operation.key);
    this.bytes += key.length + operation.type.length;
    if (operation.type === "check") this.checks.push([key, wantedVersion(operation)]);
    else if (operation.type === "put") {
      const value = valueOf(operation.value, maxValueBytes);
      const expires = operation.ttlMs !== undefined || operation.expiresAtMs !== undefined;
      this.#addWrite(key, putOf(value, NO_EXPIRY), expires ? expiryOf(operation) : null);
      this.bytes += value.length;
    } else {
      const words = wordsOf(operation, maxValueBytes);
      if (operation.type === "logs.append") this.#noteAppend(key, operation.requestId, showsVersion);
      this.trims ||= trimsLog(operation);
      const expiry = operation.type === "expire" ? expiryIn(operation) : null;
      this.#addWrite(key, { kind: operation.type, words }, expiry);
      for (const word of words) this.bytes += word.length;
    }
    if (showsVersion) this.#addWrite(key, SHOW_VERSION, null);
  }

  #noteAppend(key: Key, requestId: string | undefined, showsVersion: boolean): void {
    if (!isUtf8(Buffer.from(clientBytes(key), "latin1"))) throw new TypeError("the key of a log is well-formed text");
    const requests = (this.#requests ??= new Set());
    if (requestId === undefined) return;
    if (showsVersion) throw invalid("a batch with a `requestId` returns no `versions`, because a repetition has none");
    const request = requestName(key, requestId);
    if (requests.has(request)) throw repeatedIdError();
    requests.add(request);
  }

  #addWrite(key: Key, write: SetOperation | OtherWrite, expiry: Expiry | null): void {
    if (expiry !== null) this.#timed.push([this.writes.length, expiry]);
    this.keys.push(key);
    this.writes.push(write);
  }

  setTimes(nowMs: () => number): void {
    for (const [at, expiry] of this.#timed) {
      const [write, expiryMs, { ttlMs }] = [this.writes[at], expiry(nowMs), expiry];
      const words = ttlMs === undefined ? [String(expiryMs)] : [String(expiryMs), String(ttlMs)];
      this.writes[at] = write?.kind === "set" ? putOf(write.value, expiryMs, ttlMs) : { kind: "expire", words };
    }
  }

  /** Null unless it consists of puts that need nothing of the old values. */
  overwrites(): Overwrites<true> | null {
    const { checks, keys, writes } = this;
    if (checks.length > 0 || (this.premises?.reads.length ?? 0) + (this.premises?.requests.length ?? 0) > 0)
      return null;
    if (!writes.every((write) => write.kind === "set")) return null;
    return writes.every(isOverwrite) ? { keys, steps: writes, resultOf: () => true } : null;
  }

  /** The form in which it runs, and travels. */
  pack(): WriteBatch {
    if (this.#packed !== null) return this.#packed;
    const writes = this.writes.map((write, at): WriteBatch["writes"][number] => {
      const key = this.keys[at] as Key;
      return write.kind === "set" ? writeOfPut(key, write) : [write.kind, key, write.words];
    });
    const { results: showsNumbers = false, proof, orThrow = false } = this.#extras ?? {};
    const { checks, premises } = this;
    if (premises !== undefined || orThrow || checks.some(([, version]) => version === ANY_VERSION))
      return (this.#packed = { tests: checks, premises, writes, showsNumbers, proof });
    return (this.#packed =
      showsNumbers || this.#requests !== null
        ? { conditions: this.checks, writes, showsNumbers, proof }
        : { checks: this.checks, writes });
  }

  /** The keys that hold a string after it. */
  strings(): readonly Key[] {
    return this.keys.filter((_, at) => STORING.includes(this.writes[at]?.kind));
  }
}

export function trimsLog(operation: NodeBatchOperation): boolean {
  return operation.type === "logs.trim" || (operation.type === "logs.append" && operation.maxLength !== undefined);
}

function wantedVersion({ version, exists }: Extract<KeyOperation, { type: "check" }>): number {
  if (exists === undefined) return versionOf(version);
  if (version !== undefined) throw new TypeError("a check takes either `version` or `exists`");
  return flagOf("exists", exists) ? ANY_VERSION : 0;
}

/** Names the operation whose check has thrown `error`. */
function wrongOperation(error: unknown, operations: readonly NodeBatchOperation[], at: number): unknown {
  const { type, key }: { type?: unknown; key?: unknown } = operations[at] ?? {};
  const name = typeof key === "string" || key instanceof Uint8Array ? key : undefined;
  if (error instanceof PlogError) return namedError(error, String(type), name);
  if (error instanceof Error) error.message += ` (${describeCall(`operations[${at}]`, name)})`;
  return error;
}

function expiryIn({ type: _type, key: _key, ...when }: Extract<PartOperation, { type: "expire" }>): Expiry {
  return newExpiryOf(when);
}

/** Throws a TypeError for a wrong operation. */
export function commandOfOperation(operation: NodeBatchOperation): string {
  checkFields(operation);
  return TYPES[operation.type].command;
}

function checkFields(operation: NodeBatchOperation): void {
  if (!isOptions(operation) || !Object.hasOwn(TYPES, operation.type))
    throw new TypeError(`the \`type\` of an operation is one of ${Object.keys(TYPES).join(", ")}`);
  const known = TYPES[operation.type].fields;
  for (const name of Object.keys(operation)) {
    if (name === "type" || name === "key" || known.includes(name)) continue;
    throw new TypeError(`the operation ${operation.type} has no \`${name}\`, but only ${["key", ...known].join(", ")}`);
  }
}

function wordsOf(operation: Exclude<NodeBatchOperation, { type: "check" | "put" }>, maxValueBytes: number): string[] {
  switch (operation.type) {
    case "delete":
    case "expire":
      return [];
    case "fence":
      if (!Number.isSafeInteger(operation.token) || operation.token < 1)
        throw invalid("a token is a whole number from 1");
      return [String(operation.token)];
    case "append":
      return [textOf(valueOf(operation.value, maxValueBytes))];
    case "increment":
      return [String(deltaOf(operation.by === undefined ? 1 : operation.by))];
    case "hash.set":
      return [textOf(operation.field), textOf(operation.value)];
    case "hash.increment":
      return [textOf(operation.field), String(deltaOf(operation.by === undefined ? 1 : operation.by))];
    case "hash.delete":
      return [textOf(operation.field)];
    case "list.push":
    case "list.unshift":
      return [textOf(operation.value)];
    case "list.trim":
    case "sortedSet.trim": {
      const { start, end = Infinity } = operation;
      spanOf(start ?? Number.NaN, end);
      return [String(start), String(end)];
    }
    case "sortedSet.increment": {
      const { member, by = 1 } = operation;
      checkScore(by);
      return [textOf(member), String(by)];
    }
    case "stream.trim":
      if (!Number.isInteger(operation.maxLength) || operation.maxLength < 0)
        throw new RangeError("`maxLength` is a whole number from 0");
      return [String(operation.maxLength)];
    case "memberSet.add":
    case "memberSet.delete":
    case "sortedSet.delete":
      return [textOf(operation.member)];
    case "sortedSet.set":
      checkScore(operation.score);
      return [textOf(operation.member), String(operation.score)];
    case "logs.append":
      return wordsOfAppend(checkedAppend(operation.value, operation, maxValueBytes));
    case "logs.trim":
      return wordsOfTrim(operation);
    case "stream.add": {
      const words = pairsOf(operation.fields).flat();
      if (words.length === 0) throw invalid("an entry has at least one field");
      return words;
    }
  }
}
