/**
 * Outlines (P36). An outline stands for a stored entry whose bytes are only on the disk. It has the fields that the
 * record's header names, which are enough to vote above the entry and to replace its value. A step that needs more asks
 * the host for the bytes, and leaves that part of its work undone, as if a message had been delayed.
 */
import { AssertionFailed } from "../base/assert.ts";
import type { Kind } from "../values/content.ts";
import { type AnyOperation, type Condition, KEEP_EXPIRY, type SetOperation } from "../values/operation.ts";
import { NO_FIELDS } from "../values/transaction-fields.ts";
import type { ReplicaId } from "./ballot.ts";
import type { Effects } from "./effects.ts";
import type { Entry } from "./entry.ts";
import type { PLog } from "./plog.ts";

/** The expiry time of an outline is rounded up to a multiple of this. */
export const EXPIRY_STEP_MS = 4;

type Fields = Pick<Entry, "position" | "tombstone" | "version" | "expiryMs" | "leader" | "kind" | "hash">;

/** Reading `value` or `bytes` is a programming error. So no outline can reach a disk, a peer or a client. */
export class Outline implements Entry {
  readonly position: number;
  readonly tombstone: boolean;
  readonly version: number;
  readonly expiryMs: number;
  readonly leader: ReplicaId;
  readonly coveredFrom: number;
  readonly kind: Kind;
  readonly transactions = NO_FIELDS;
  readonly hash: number;
  /** Length of the bytes. */
  readonly size: number;

  constructor(fields: Fields, size: number) {
    this.position = this.coveredFrom = fields.position;
    this.tombstone = fields.tombstone;
    this.version = fields.version;
    this.expiryMs = fields.expiryMs;
    this.leader = fields.leader;
    this.kind = fields.kind;
    this.hash = fields.hash;
    this.size = size;
  }

  get value(): Uint8Array {
    return this.bytes;
  }

  get bytes(): Uint8Array {
    throw new AssertionFailed("the bytes of an outline are read from the disk before they are used (P36)");
  }
}

export function isOutline(entry: Entry | null): entry is Outline {
  return entry instanceof Outline;
}

export function sizeOf(entry: Entry): number {
  return isOutline(entry) ? entry.size : entry.bytes.length;
}

export function roundedExpiry(expiryMs: number): number {
  return Math.ceil(expiryMs / EXPIRY_STEP_MS) * EXPIRY_STEP_MS;
}

/** True for an outline. The host then gets its bytes, and repeats the step's message. */
export function mustRead(entry: Entry | null, effects: Effects): boolean {
  if (!isOutline(entry)) return false;
  effects.unread.push(entry);
  return true;
}

/** Puts the entry in the place of its outline. Returns false if the PLog has no such outline. */
export function fillOutline(plog: PLog, entry: Entry): boolean {
  const standsFor = (held: Entry | null): boolean =>
    isOutline(held) && held.position === entry.position && held.hash === entry.hash;
  if (standsFor(plog.chosen)) plog.chosen = entry;
  else if (standsFor(plog.acceptedEntry)) plog.acceptedEntry = entry;
  else return false;
  return true;
}

/** True if neither the result nor the new value depends on the old bytes, or on the exact expiry time. */
export function isBlind(operation: AnyOperation): boolean {
  switch (operation.kind) {
    case "delete":
    case "expire-due":
      return true;
    case "remove":
      return !operation.returnOld && ignoresBytes(operation.condition);
    case "set":
      return !operation.returnOld && operation.expiryMs !== KEEP_EXPIRY && ignoresBytes(operation.condition);
    default:
      return false;
  }
}

/** True for a new value that has no condition, and needs nothing of the old value. */
export function isOverwrite(operation: AnyOperation): operation is SetOperation {
  return operation.kind === "set" && operation.condition.kind === "none" && isBlind(operation);
}

function ignoresBytes({ kind }: Condition): boolean {
  return kind === "none" || kind === "absent" || kind === "present" || kind === "version";
}
