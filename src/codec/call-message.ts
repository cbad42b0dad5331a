/** Messages between the executors of two nodes. docs/internals/hosts.md has the rules. */
import { type HealthReport, SICKNESSES } from "../base/health.ts";
import type { Key } from "../base/key.ts";
import type { Receipt } from "../values/transaction-fields.ts";
import { readDataKey } from "./fields.ts";
import { choice, flag, type Format, list, messages, optional, record, text, varint } from "./format.ts";
import { GROUP_CALLS, type GroupCall } from "./group-call.ts";
import { transaction } from "./transactional.ts";

/** What a confirmed run has left of a key. */
export interface SeenKey {
  readonly key: Key;
  readonly stamp: number;
  readonly exists: boolean;
}

/** Each `id` names a call among all that ever travel in the cluster. */
export type CallMessage =
  /** The large attempts of the sender (T21). */
  | { readonly type: "large"; readonly ids: readonly string[] }
  | {
      readonly type: "call";
      readonly id: string;
      readonly keys: readonly Key[];
      readonly access: "read" | "write";
      readonly ageMs: number;
      readonly way: Way;
      /** The origin wants to know what the call has seen of all its keys. */
      readonly mayWait: boolean;
      readonly body: string;
    }
  /** The call has this result if the transaction commits. `count` rises with each offer for a call. */
  | {
      readonly type: "offer";
      readonly id: string;
      readonly count: number;
      readonly receipt: Receipt;
      readonly result: string;
      readonly changes: readonly SeenKey[];
    }
  | { readonly type: "confirm"; readonly id: string; readonly count: number }
  | {
      readonly type: "done";
      readonly id: string;
      /** Null: that of the last offer. */
      readonly result: string | null;
      readonly seen: readonly SeenKey[];
      readonly changes: readonly SeenKey[];
      /** The indexes of its keys that are hot at the host. */
      readonly hot: readonly number[];
    }
  /** The host makes no further attempt. */
  | { readonly type: "returned"; readonly id: string; readonly reason: ReturnReason; readonly lacksMajority: boolean }
  /** The host still has the call. `ageMs`: the time since it last made progress there (C31). */
  | { readonly type: "working"; readonly id: string; readonly ageMs: number }
  /** The origin confirms nothing more. */
  | { readonly type: "recall"; readonly id: string }
  /** The origin has the outcome, and will not ask the primary key. */
  | { readonly type: "received"; readonly id: string }
  /** When the sender's process began, by its own clock (H1). With `asks`, it wants the same of the receiver. */
  | { readonly type: "started"; readonly atMs: number; readonly asks: boolean }
  /** What the sender observes of the other nodes (S2). */
  | ({ readonly type: "health" } & HealthReport)
  | GroupCall;

/**
 * - unfit: the call cannot run as a guest, or has thrown
 * - incomplete: the host lacks something that the body leaves out
 * - refused: the host does not serve it now
 * - unknown: its last attempt may commit
 */
const RETURN_REASONS = ["unfit", "incomplete", "refused", "unknown"] as const;
export type ReturnReason = (typeof RETURN_REASONS)[number];

/**
 * - hot: other nodes use its keys too
 * - foreign: the origin does not hold its keys
 * - direct: the origin expects no offer (H6)
 */
const WAYS = ["hot", "foreign", "direct"] as const;
export type Way = (typeof WAYS)[number];

const key: Format<Key> = { write: (out, value) => out.latin1(value), read: readDataKey };
const seenKeys = list(record({ key, stamp: varint, exists: flag }));
/** Of any length, with one character per byte. */
const bytes: Format<string> = { write: (out, value) => out.latin1(value), read: (reader) => reader.latin1() };

/** The order of the types and of their fields is part of the wire format: append only. */
export const CALL_MESSAGE = messages<CallMessage>({
  large: record({ ids: list(text) }),
  call: record({
    id: text,
    keys: list(key),
    access: choice(["read", "write"]),
    ageMs: varint,
    way: choice(WAYS),
    mayWait: flag,
    body: bytes,
  }),
  offer: record({
    id: text,
    count: varint,
    receipt: record({ transaction, witnessStamp: varint }),
    result: bytes,
    changes: seenKeys,
  }),
  confirm: record({ id: text, count: varint }),
  done: record({
    id: text,
    result: optional(bytes),
    seen: seenKeys,
    changes: seenKeys,
    hot: list(varint),
  }),
  returned: record({ id: text, reason: choice(RETURN_REASONS), lacksMajority: flag }),
  working: record({ id: text, ageMs: varint }),
  recall: record({ id: text }),
  received: record({ id: text }),
  started: record({ atMs: varint, asks: flag }),
  health: record({ complaints: list(record({ node: text, sickness: choice(SICKNESSES) })), isBusy: flag }),
  ...GROUP_CALLS,
});
