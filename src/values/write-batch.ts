/**
 * A write batch of the library: checks of versions, and writes that depend on no result. The commit of a transaction is one too.
 * It is JSON data, so any node can run it (H1). The form is part of the wire format. Bytes are text with one character per byte.
 */
import { addInt64, isInt64 } from "./int64.ts";
import type { Key } from "../base/key.ts";
import type { Keyspace } from "./keyspace.ts";
import { tokenAt } from "./lock-value.ts";
import { type FailReason, NO_EXPIRY, type SetOperation, type Step } from "./operation.ts";
import { Hash } from "./structures/hash.ts";
import { List } from "./structures/list.ts";
import { circumstancesOf, logOf } from "./structures/log.ts";
import {
  appendOf,
  type BatchNumbers,
  type EarlierTry,
  findEarlierTry,
  type Proof,
  RefusedAppend,
  recallAppends,
  type Request,
  type Unproven,
} from "./structures/log-batch.ts";
import { MemberSet } from "./structures/set.ts";
import { SortedSet } from "./structures/sorted-set.ts";
import { MAX_ID } from "./structures/stream-id.ts";
import { Stream } from "./structures/stream.ts";
import { PLAIN_BYTES } from "./structures/tree-split.ts";
import { PAGE_MISS } from "./structures/tree.ts";
import { toBytes, toByteString } from "./structures/byte-string.ts";

export class RefusedWrite extends Error {
  readonly reason: FailReason;

  constructor(reason: FailReason) {
    super(reason);
    this.reason = reason;
  }
}

function apply(keyspace: Keyspace, key: Key, step: Step): unknown {
  const answer = keyspace.apply(key, step);
  if (answer.kind !== "write") return null;
  if (answer.refusal !== null) throw new RefusedWrite(answer.refusal);
  return answer.result;
}

/** Like `Keyspace.setExpiry`. A long string takes the route of PEXPIRE, after which a renewal no longer writes its value (C40). */
export function renew(keyspace: Keyspace, key: Key, expiryMs: number): void {
  const isLong = keyspace.kindOf(key) === "string" && (keyspace.parts(key).plain?.length ?? 0) > PLAIN_BYTES;
  if (isLong && expiryMs !== NO_EXPIRY && expiryMs !== keyspace.expiryOf(key))
    keyspace.apply(key, { kind: "expire", expiryMs });
  else keyspace.setExpiry(key, expiryMs);
}

/** The indexes of `Array.prototype.slice`, for a given size. */
export function sliceOf(size: number, start: number, end: number): [from: number, to: number] {
  const within = (index: number): number => (index < 0 ? Math.max(0, size + index) : Math.min(size, index));
  return [within(start), Math.max(within(start), within(end))];
}

export function addToField(hash: Hash, field: string, delta: bigint): bigint {
  const sum = hash.update(field, (old = "0") => {
    if (!isInt64(old)) throw new RefusedWrite("not-integer");
    const digits = addInt64(old, String(delta));
    if (digits === null) throw new RefusedWrite("overflow");
    return digits;
  });
  return BigInt(sum);
}

const ALWAYS = { kind: "none" } as const;

export function putOf(value: Uint8Array, expiryMs: number, ttlMs?: number): SetOperation {
  return { kind: "set", value, expiryMs, ttlMs, condition: ALWAYS, returnOld: false };
}

const WRITES = {
  put: (keyspace, key, [value = "", expiryMs]) => apply(keyspace, key, putOf(toBytes(value), Number(expiryMs))),
  // The duration travels with the write (C30).
  "put-for": (keyspace, key, [value = "", expiryMs, ttlMs]) =>
    apply(keyspace, key, putOf(toBytes(value), Number(expiryMs), Number(ttlMs))),
  delete: (keyspace, key) => keyspace.delete(key),
  increment: (keyspace, key, [delta = ""]) => apply(keyspace, key, { kind: "add", delta }),
  "hash.set": (keyspace, key, [field = "", value = ""]) => new Hash(keyspace.tree(key, "hash")).set(field, value),
  "hash.delete": (keyspace, key, [field = ""]) => new Hash(keyspace.tree(key, "hash")).delete(field),
  "list.push": (keyspace, key, [value = ""]) => new List(keyspace.tree(key, "list")).push("right", value),
  "memberSet.add": (keyspace, key, [member = ""]) => new MemberSet(keyspace.tree(key, "set")).add(member),
  "memberSet.delete": (keyspace, key, [member = ""]) => new MemberSet(keyspace.tree(key, "set")).delete(member),
  "sortedSet.set": (keyspace, key, [member = "", score]) =>
    new SortedSet(keyspace.tree(key, "zset")).set(member, Number(score)),
  "sortedSet.delete": (keyspace, key, [member = ""]) => new SortedSet(keyspace.tree(key, "zset")).delete(member),
  "stream.add": (keyspace, key, fields) => {
    const stream = new Stream(keyspace.tree(key, "stream"));
    const id = stream.nextId(keyspace.nowMs);
    if (id > MAX_ID) throw new RefusedWrite("overflow");
    stream.add(id, fields);
  },
  // These two write nothing. They are types, because an older host would ignore a field.
  fence: () => undefined,
  version: () => undefined,
  append: (keyspace, key, [value = ""]) =>
    apply(keyspace, key, { kind: "append", value: toBytes(value), maxBytes: keyspace.maxValueBytes }),
  expire: (keyspace, key, [expiryMs, ttlMs]) =>
    renew(
      keyspace,
      key,
      ttlMs === undefined
        ? Number(expiryMs)
        : Math.min(Number.MAX_SAFE_INTEGER, Math.max(Number(expiryMs), Math.ceil(keyspace.nowMs + Number(ttlMs)))),
    ),
  "hash.increment": (keyspace, key, [field = "", delta = ""]) =>
    addToField(new Hash(keyspace.tree(key, "hash")), field, BigInt(delta)),
  "list.unshift": (keyspace, key, [value = ""]) => new List(keyspace.tree(key, "list")).push("left", value),
  "list.trim": (keyspace, key, [start, end]) => {
    const list = new List(keyspace.tree(key, "list"));
    list.trim(...sliceOf(list.size, Number(start), Number(end)));
  },
  "sortedSet.increment": (keyspace, key, [member = "", by]) => {
    const sorted = new SortedSet(keyspace.tree(key, "zset"));
    const sum = (sorted.score(member) ?? 0) + Number(by);
    if (Number.isNaN(sum)) throw new RefusedWrite("not-finite");
    sorted.set(member, sum);
    return sum;
  },
  "sortedSet.trim": (keyspace, key, [start, end]) => {
    const sorted = new SortedSet(keyspace.tree(key, "zset"));
    sorted.trim(...sliceOf(sorted.size, Number(start), Number(end)));
  },
  "stream.trim": (keyspace, key, [maxLength]) => {
    const stream = new Stream(keyspace.tree(key, "stream"));
    if (stream.length > Number(maxLength)) stream.trim(stream.length - Number(maxLength));
  },
  "logs.append": (keyspace, key, words) => {
    const index = logOf(keyspace, key).add(appendOf(words), circumstancesOf(keyspace, key));
    if (index === "conflict") throw new RefusedAppend("displaced");
    return index;
  },
  "logs.trim": (keyspace, key, [upTo, maxLength]) =>
    logOf(keyspace, key).trim(upTo ? { upTo: Number(upTo) } : { maxLength: Number(maxLength) }, keyspace.nowMs),
} satisfies Record<string, (keyspace: Keyspace, key: Key, words: readonly string[]) => unknown>;

export type WriteType = keyof typeof WRITES;

/** These have an index, a sum or a count as their result. */
const NUMBERING: ReadonlySet<string> = new Set<WriteType>([
  "logs.append",
  "logs.trim",
  "increment",
  "hash.increment",
  "sortedSet.increment",
]);

/** The version in a check that holds for any key that exists. */
export const ANY_VERSION = -1;

/** Version 0: the key is absent. */
export type Checks = readonly (readonly [key: Key, version: number])[];
/** Numbers are words too, because JSON has no infinite ones. */
type Writes = readonly (readonly [type: WriteType, key: Key, words: readonly string[]])[];

interface PlainBatch {
  readonly checks: Checks;
  readonly writes: Writes;
}

/** A batch that appends to a log, or returns results. */
interface NumberedBatch {
  readonly conditions: Checks;
  readonly writes: Writes;
  /** It returns its numbers. */
  readonly showsNumbers: boolean;
  readonly proof?: Proof | undefined;
}

/** What a run of a transaction has relied on. */
export interface Premises {
  /** A key that is absent before and after has not changed, although a collection raises its stamp. */
  readonly reads: Checks;
  /** `reads` has the stamps of absent keys too, and each key must still have its own (L12). */
  readonly isExact: boolean;
  readonly requests: readonly Request[];
  /** The transactions of its host may be waiting for this one (C58). */
  readonly hasTurn: boolean;
}

/**
 * A batch that reports why it has failed, or checks that a key exists. It has neither `checks` nor `conditions`, so a host of the
 * previous release throws before it judges anything, and the batch returns to its node (A6).
 */
interface JudgedBatch extends Omit<NumberedBatch, "conditions"> {
  readonly tests: Checks;
  readonly premises?: Premises | undefined;
}

export type WriteBatch = PlainBatch | NumberedBatch | JudgedBatch;

export function writeOfPut(key: Key, { value, expiryMs, ttlMs }: SetOperation): Writes[number] {
  const words = [toByteString(value), String(expiryMs)];
  return ttlMs === undefined ? ["put", key, words] : ["put-for", key, [...words, String(ttlMs)]];
}

/** Tells it from the calls of servers. A wrong form throws in the run. */
export function isWriteBatch(packed: unknown): packed is WriteBatch {
  return typeof packed === "object" && packed !== null && "writes" in packed;
}

export function hasTurn(batch: WriteBatch): boolean {
  return "tests" in batch && batch.premises?.hasTurn === true;
}

/** For each write of the type "version", that of its key after the batch. 0: the key is absent. */
export type BatchVersions = readonly number[];

/** The first condition of a batch that does not hold. */
export interface FailedCondition {
  readonly failed: readonly [type: "check" | "fence" | "logs.append", key: Key];
}

/** The premises of a transaction do not hold: these keys have changed, or it is a repetition. */
export interface Refuted {
  readonly lost: readonly Key[];
  readonly earlier: EarlierTry | null;
}

/** False: a check does not hold. */
export type BatchOutcome = boolean | BatchVersions | BatchNumbers | Unproven | FailedCondition | Refuted;

/** What a batch can have at its own node. */
export interface LocalParts {
  onThrown(type: WriteType, key: Key): void;
  /** Makes the changes that are no data, before the writes. */
  change(keyspace: Keyspace): void;
}

/** It shows new versions only on request, because that ends its group commit (C10). */
export function runWriteBatch(batch: WriteBatch, keyspace: Keyspace, local?: LocalParts): BatchOutcome {
  const { writes } = batch;
  const isJudged = "tests" in batch;
  const refuted = isJudged && batch.premises !== undefined ? refute(batch.premises, keyspace) : null;
  if (refuted !== null) return refuted;
  const showsNumbers = "showsNumbers" in batch && batch.showsNumbers;
  if ("showsNumbers" in batch) {
    // The first try may have changed what the conditions look at, so the ids come before them (A1).
    const earlier = recallAppends(writes, batch.proof, keyspace, (key) => local?.onThrown("logs.append", key));
    if (earlier !== "new") {
      if ("misplaced" in earlier) return isJudged && { failed: ["logs.append", earlier.misplaced] };
      return showsNumbers || "epochs" in earlier ? earlier : true;
    }
  }
  const checks = isJudged ? batch.tests : "conditions" in batch ? batch.conditions : batch.checks;
  const failed = failedCondition(checks, writes, keyspace);
  if (failed !== null) return isJudged && { failed };
  local?.change(keyspace);
  const numbers: (string | null)[] = [];
  for (const [type, key, words] of writes) {
    try {
      const result = WRITES[type](keyspace, key, words);
      if (showsNumbers) numbers.push(NUMBERING.has(type) ? String(result) : null);
    } catch (error) {
      // The run is void. The other writes still run, so that the next run has their pages too (C8).
      if (error !== PAGE_MISS) {
        local?.onThrown(type, key);
        throw error;
      }
    }
    keyspace.endCommand();
  }
  if (showsNumbers) return { numbers };
  const shown = writes.filter(([type]) => type === "version");
  return shown.length === 0 || shown.map(([, key]) => (keyspace.kindOf(key) === null ? 0 : keyspace.stampOf(key)));
}

function hasVersion(keyspace: Keyspace, key: Key, version: number): boolean {
  if (keyspace.kindOf(key) === null) return version === 0;
  return version === ANY_VERSION || keyspace.isUnchanged(key, version);
}

function refute({ reads, isExact, requests }: Premises, keyspace: Keyspace): Refuted | null {
  const earlier = findEarlierTry(requests, keyspace);
  const lost: Key[] = [];
  for (const [key, version] of reads)
    if (!(isExact ? keyspace.isUnchanged(key, version) : hasVersion(keyspace, key, version))) lost.push(key);
  return lost.length === 0 && earlier === null ? null : { lost, earlier };
}

function failedCondition(checks: Checks, writes: Writes, keyspace: Keyspace): FailedCondition["failed"] | null {
  for (const [key, version] of checks) if (!hasVersion(keyspace, key, version)) return ["check", key];
  for (const [type, key, words] of writes)
    if (type === "fence" && tokenAt(keyspace, key) !== Number(words[0])) return ["fence", key];
  return null;
}
