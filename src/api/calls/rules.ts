/**
 * What is known of a request before it is answered: its keys, whether it writes or waits, the rights that it needs, and the form
 * of those arguments that its answer does not check itself.
 */
import { z } from "zod";
import { type Key, rawKey, USER_NAMESPACE } from "../../base/key.ts";
import { isOptions } from "../../config/known-options.ts";
import type { NameSpan } from "../../replica/group-names.ts";
import { MOST_NAMES } from "../../services/keys/questions.ts";
import { spanOfPrefix } from "../../services/keys/ranges.ts";
import { RANKS } from "../../values/key-lists.ts";
import { MAX_LOCK_VALUE_BYTES } from "../../values/lock-value.ts";
import { MAX_NUMBER, MAX_PAGE_ENTRIES, MAX_REQUEST_ID_BYTES } from "./logs/arguments.ts";
import { TTL_MS } from "./lock-steps.ts";
import { keyOf, MAX_KEY_BYTES } from "./arguments.ts";
import { commandOfOperation, type NodeBatchOperation, trimsLog } from "./batch.ts";
import type { Requests } from "./backend.ts";
import { structureCall } from "./structures/structures.ts";

export type RequestName = keyof Requests;

/** A Redis command whose right a user needs, on a key or on all keys of a span. */
export type Need = readonly [command: string, on: Key | NameSpan | null];

export interface Rule<Values extends readonly unknown[] = readonly unknown[]> {
  /** A node checks what a client has sent against it. The other functions rely on it. */
  readonly shape: z.ZodType;
  writes(values: Values): boolean;
  /** The key by which it is routed. */
  key(values: Values): Key | null;
  needs(values: Values): readonly Need[];
  /** It can take any time, until another call ends its wait. */
  waits?(values: Values): boolean;
  /** It takes effect in the order of the calls on its key. */
  readonly isOrdered: boolean;
}

const WIDE = /[^\0-\xff]/;
const bytes = z.custom<string>((text) => typeof text === "string" && !WIDE.test(text));
const isKey = (text: unknown, extra = 0): boolean =>
  typeof text === "string" &&
  text.startsWith(USER_NAMESPACE) &&
  text.length <= 1 + MAX_KEY_BYTES + extra &&
  !WIDE.test(text);
export const keyShape = z.custom<Key>((text) => isKey(text));
const whole = z.int().min(0).max(MAX_NUMBER);
const time = z.int().min(0);
const name = z.string().regex(/^\w{1,40}$/);
const ttl = z.int().min(TTL_MS.least).max(TTL_MS.most);
const lockValue = z.instanceof(Uint8Array).refine(({ length }) => length <= 2 * MAX_LOCK_VALUE_BYTES);
const proof = z.strictObject({ sinceMs: time, epochs: z.array(z.string().max(40)).optional() });
const ALL = spanOfPrefix(rawKey(USER_NAMESPACE));
/** A bound is made of a prefix and a key. */
const bound = z.custom<string>((text) => text === ALL.high || isKey(text, 2 * MAX_KEY_BYTES));
const query = z.strictObject({
  span: z.strictObject({ low: bound, high: bound, reverse: z.boolean() }).refine(({ low, high }) => low < high),
  limit: z.int().min(1).max(MOST_NAMES),
  needed: z.union([z.number().min(1), z.literal(Infinity)]).optional(),
  wants: z.enum(["names", "versions", "values"]),
});

type OnKey = readonly [Key, ...unknown[]];

function onKey(access: "read" | "write", commands: readonly string[], ...rest: z.ZodType[]): Rule<OnKey> {
  return {
    shape: z.tuple([keyShape, ...rest]).rest(z.unknown()),
    writes: () => access === "write",
    key: ([key]) => key,
    needs: ([key]) => commands.map((command) => [command, key]),
    isOrdered: true,
  };
}

const onKeys: Rule<readonly [readonly Key[], boolean]> = {
  // The limits of a call count each key once, so a repeated one would let a short request ask for any number of bytes.
  shape: z.tuple([z.array(keyShape).refine((keys) => new Set(keys).size === keys.length), z.boolean()]),
  writes: () => false,
  key: ([keys]) => keys[0] ?? null,
  needs: ([keys]) => keys.map((key) => ["get", key]),
  isOrdered: false,
};

const KEYLESS = { writes: () => false, key: () => null, isOrdered: false };

const onSpan: Rule<Parameters<Requests["range"]>> = {
  ...KEYLESS,
  shape: z.tuple([query, whole.optional()]),
  needs: ([{ span, wants }]) => (wants === "names" ? ["scan"] : ["scan", "get"]).map((command) => [command, span]),
};

const LOCKING = ["get", "set"];

export const RULES: { readonly [Name in RequestName]: Rule<Parameters<Requests[Name]>> } = {
  get: onKey("read", ["get"]),
  getMany: onKeys,
  has: onKey("read", ["exists"]),
  type: onKey("read", ["type"]),
  version: onKey("read", ["exists"]),
  token: onKey("read", ["get"]),
  expiresAt: onKey("read", ["pttl"]),
  set: onKey("write", ["set"]),
  compareAndSet: onKey("write", ["set"]),
  delete: onKey("write", ["del"]),
  increment: onKey("write", ["incrby"]),
  append: onKey("write", ["append"]),
  expire: onKey("write", ["pexpire"]),
  structure: {
    ...onKey("write", [], z.string(), z.array(z.unknown())),
    writes: ([, call]) => structureCall(call).access === "write",
    needs: ([key, call]) => [[structureCall(call).command, key]],
    waits: ([, call, values]) => {
      const { mayWait, count } = structureCall(call);
      return mayWait === true && asksToWait(values[count - 1]);
    },
  },
  batch: {
    shape: z.tuple([
      z.array(z.unknown()),
      z.boolean(),
      z.strictObject({ results: z.boolean(), proof: proof.optional(), orThrow: z.boolean().optional() }).optional(),
    ]),
    writes: () => true,
    key: ([[first]]) => keyOfOperation(first),
    needs: ([operations]) => [
      ...operations.map((operation): Need => [commandOfOperation(operation), keyOf(operation.key)]),
      ...operations.filter(trimsLog).map(({ key }): Need => ["xtrim", keyOf(key)]),
    ],
    isOrdered: false,
  },
  waitForChange: { ...onKey("read", ["get"]), waits: () => true },
  keys: {
    ...KEYLESS,
    shape: z.tuple([
      keyShape,
      z
        .int()
        .min(0)
        .max(RANKS - 1),
    ]),
    needs: ([prefix]) => [["scan", spanOfPrefix(prefix)]],
  },
  deleteKeys: {
    shape: z.tuple([
      z.array(keyShape).max(8 * MOST_NAMES),
      z.strictObject({ key: keyShape, token: z.int().min(1) }).nullable(),
    ]),
    writes: () => true,
    key: ([keys]) => keys[0] ?? null,
    needs: ([keys, fence]) => keys.map((key): Need => ["del", key]).concat(fence === null ? [] : [["get", fence.key]]),
    isOrdered: false,
  },
  range: onSpan,
  "watch.list": onSpan,
  "watch.read": {
    ...onKeys,
    shape: z.tuple([
      z
        .array(keyShape)
        .min(1)
        .max(8 * MOST_NAMES),
      z.boolean(),
    ]),
  },
  "logs.append": {
    ...onKey(
      "write",
      [],
      z.strictObject({
        entry: bytes,
        requestId: bytes.refine(({ length }) => length > 0 && length <= MAX_REQUEST_ID_BYTES).optional(),
        after: whole.optional(),
        expectedIndex: whole.min(1).optional(),
        maxLength: whole.min(1).optional(),
      }),
    ),
    needs: ([key, { maxLength }]) =>
      (maxLength === undefined ? ["xadd"] : ["xadd", "xtrim"]).map((command) => [command, key]),
  },
  "logs.trim": onKey(
    "write",
    ["xtrim"],
    z.union([z.strictObject({ upTo: whole }), z.strictObject({ maxLength: whole })]),
  ),
  "logs.read": onKey("read", ["xrange"], z.int().min(1), whole.max(MAX_PAGE_ENTRIES)),
  "logs.checkpoint": onKey("write", ["xtrim"], z.strictObject({ logId: whole, index: whole.min(1), bytes }), whole),
  "logs.snapshot": onKey("read", ["xrange"]),
  "lock.take": onKey(
    "write",
    LOCKING,
    z.strictObject({
      owner: name,
      value: bytes.refine(({ length }) => length <= MAX_LOCK_VALUE_BYTES),
      ttlMs: ttl,
      untilMs: time,
      place: z.strictObject({ line: name, sinceMs: time, nextSinceMs: time.nullable() }).nullable(),
    }),
  ),
  "lock.renew": { ...onKey("write", LOCKING, lockValue, ttl), isOrdered: false },
  "lock.release": { ...onKey("write", LOCKING, lockValue), isOrdered: false },
  "lock.withdraw": {
    ...onKey("write", LOCKING, z.strictObject({ owner: name.nullable(), line: name.nullable() })),
    isOrdered: false,
  },
  usage: {
    ...KEYLESS,
    shape: z.tuple([keyShape, z.array(bytes.refine(({ length }) => length > 0 && length <= MAX_KEY_BYTES)).max(2)]),
    needs: ([prefix]) => [["scan", spanOfPrefix(prefix)]],
  },
  status: { ...KEYLESS, shape: z.tuple([]), needs: () => [["info", null]] },
};

/** For callers that have the name of a request, and arguments that fit it. */
export function ruleOf(name: RequestName): Rule {
  return RULES[name];
}

/** The keys that a request names. Throws if a batch is wrong. */
export function keysOf(name: RequestName, values: readonly unknown[]): Key[] {
  return ruleOf(name)
    .needs(values)
    .flatMap(([, on]) => (typeof on === "string" ? [on] : []));
}

/** The name under which people know a request. */
export function operationOf(name: RequestName, values: readonly unknown[]): string {
  if (name === "deleteKeys") return "deletePrefix";
  return name === "structure" ? String(values[1]) : name;
}

function asksToWait(options: unknown): boolean {
  if (!isOptions(options)) return false;
  const { timeoutMs, signal } = options as { timeoutMs?: unknown; signal?: unknown };
  return timeoutMs === undefined ? signal !== undefined && signal !== null : timeoutMs !== 0;
}

/** Null: the operation is wrong, which the answer will report. */
function keyOfOperation(operation: NodeBatchOperation | undefined): Key | null {
  try {
    return operation === undefined ? null : keyOf(operation.key);
  } catch {
    return null;
  }
}
