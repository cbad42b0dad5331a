/** Checks the operations of `node.batch`, and makes one call of the executor from them, which can travel. */
import type { Key } from "../../base/key.js";
import { isOptions, refuseUnknownOptions } from "../../config/known-options.js";
import type { Bytes } from "../../kv/bytes.js";
import type { Keyspace } from "../../values/keyspace.js";
import { type BatchVersions, runWriteBatch, type WriteType } from "../../values/write-batch.js";
import {
  checkArray,
  deltaOf,
  type Expiry,
  expiryOf,
  flagOf,
  invalid,
  keyOf,
  type NodeExpiry,
  valueOf,
  versionOf,
} from "./arguments.js";
import type { ExecutorCalls } from "./calls.js";
import { type Fields, pairsOf, textOf } from "./structures/common.js";
import { checkScore } from "./structures/sorted-set.js";

/** An operation on a whole key. A `check` holds if the key has this version before the batch; 0 = the key is absent. */
export type KeyOperation<Name = Bytes, Value = Bytes> = { readonly key: Name } & (
  | { readonly type: "check"; readonly version: number }
  | ({ readonly type: "put"; readonly value: Value } & NodeExpiry)
  | { readonly type: "delete" }
);

/** Holds if the lock of this key is held with this token. See {@link PlogNode.lock}. */
export interface Fence {
  readonly type: "fence";
  readonly key: Bytes;
  readonly token: number;
}

/** One operation of {@link PlogNode.batch}. Those on structures do what the methods of their names do. */
export type NodeBatchOperation =
  | KeyOperation
  | Fence
  | ({ readonly key: Bytes } & (
      | { readonly type: "increment"; readonly by?: bigint | number | undefined }
      | { readonly type: "hash.set"; readonly field: Bytes; readonly value: Bytes }
      | { readonly type: "hash.delete"; readonly field: Bytes }
      | { readonly type: "list.push"; readonly value: Bytes }
      | { readonly type: "memberSet.add" | "memberSet.delete" | "sortedSet.delete"; readonly member: Bytes }
      | { readonly type: "sortedSet.set"; readonly member: Bytes; readonly score: number }
      | { readonly type: "stream.add"; readonly fields: Fields }
    ));

const FIELDS: Readonly<Record<NodeBatchOperation["type"], readonly string[]>> = {
  check: ["version"],
  fence: ["token"],
  put: ["value", "ttlMs", "expiresAtMs"],
  delete: [],
  increment: ["by"],
  "hash.set": ["field", "value"],
  "hash.delete": ["field"],
  "list.push": ["value"],
  "memberSet.add": ["member"],
  "memberSet.delete": ["member"],
  "sortedSet.set": ["member", "score"],
  "sortedSet.delete": ["member"],
  "stream.add": ["fields"],
};

/** After these writes, the key holds a string. */
const STORING: readonly WriteType[] = ["put", "put-for", "increment"];

export interface VersionsOptions {
  /** Returns the versions of the keys. */
  readonly versions?: boolean | undefined;
}

export function wantsVersions(call: string, options: VersionsOptions | undefined): boolean {
  refuseUnknownOptions(call, options ?? {}, { versions: true });
  return flagOf("versions", options?.versions);
}

/** Null: a check did not hold. The result is empty unless versions are wanted. */
export async function writeBatch(
  calls: ExecutorCalls,
  operations: readonly NodeBatchOperation[],
  { versions }: { readonly versions: boolean },
): Promise<number[] | null> {
  checkArray("operations", operations);
  const batch = { checks: [] as [Key, number][], writes: [] as [WriteType, Key, string[]][] };
  const timed: [words: string[], expiry: Expiry][] = [];
  const keys = new Set<Key>();
  let bytes = 0;
  for (const operation of operations) {
    checkFields(operation);
    const [key, words] = [keyOf(operation.key), wordsOf(operation, calls.host.maxValueBytes())];
    keys.add(key);
    bytes = words.reduce((sum, word) => sum + word.length, bytes + key.length + operation.type.length);
    if (operation.type === "check") batch.checks.push([key, versionOf(operation.version)]);
    else if (operation.type === "put") {
      const expiry = expiryOf(operation);
      batch.writes.push([expiry.ttlMs === undefined ? "put" : "put-for", key, words]);
      timed.push([words, expiry]);
    } else batch.writes.push([operation.type, key, words]);
    if (versions) batch.writes.push(["version", key, []]);
  }
  const addTimes = (): void => {
    for (const [words, expiry] of timed) {
      words.push(String(expiry(calls.host.nowMs)));
      if (expiry.ttlMs !== undefined) words.push(String(expiry.ttlMs));
    }
  };
  const header = {
    keys: [...keys],
    hasDistinctKeys: true,
    access: "write",
    bytes: versions ? 2 * bytes : bytes,
  } as const;
  const run = (keyspace: Keyspace): boolean | BatchVersions => runWriteBatch(batch, keyspace);
  const result = await calls.run({ ...header, run, pack: () => batch }, addTimes);
  if (result === false) return null;
  for (const [type, key] of batch.writes) if (STORING.includes(type)) calls.host.shown.note(key);
  return result === true ? [] : [...result];
}

function checkFields(operation: NodeBatchOperation): void {
  if (!isOptions(operation) || !Object.hasOwn(FIELDS, operation.type))
    throw new TypeError(`the \`type\` of an operation is one of ${Object.keys(FIELDS).join(", ")}`);
  const known = FIELDS[operation.type];
  const other = Object.keys(operation).find((name) => name !== "type" && name !== "key" && !known.includes(name));
  if (other !== undefined)
    throw new TypeError(
      `the operation ${operation.type} has no \`${other}\`, but only ${["key", ...known].join(", ")}`,
    );
}

function wordsOf(operation: NodeBatchOperation, maxValueBytes: number): string[] {
  switch (operation.type) {
    case "check":
    case "delete":
      return [];
    case "fence":
      if (!Number.isSafeInteger(operation.token) || operation.token < 1)
        throw invalid("a token is a whole number from 1");
      return [String(operation.token)];
    case "put":
      return [textOf(valueOf(operation.value, maxValueBytes))];
    case "increment":
      return [String(deltaOf(operation.by === undefined ? 1 : operation.by))];
    case "hash.set":
      return [textOf(operation.field), textOf(operation.value)];
    case "hash.delete":
      return [textOf(operation.field)];
    case "list.push":
      return [textOf(operation.value)];
    case "memberSet.add":
    case "memberSet.delete":
    case "sortedSet.delete":
      return [textOf(operation.member)];
    case "sortedSet.set":
      checkScore(operation.score);
      return [textOf(operation.member), String(operation.score)];
    case "stream.add": {
      const words = pairsOf(operation.fields).flat();
      if (words.length === 0) throw invalid("an entry has at least one field");
      return words;
    }
  }
}
