/**
 * What this replica stores of a hash range: its horizon, and the attempt for which the replica is frozen (F4). The
 * whole record is a header, which is always in memory. Without a record the horizon is 0 and the replica takes part.
 */
import { type Key, nodeKey } from "../../base/key.js";
import { HASH_RANGES } from "../../codec/collection.js";
import { absentEntry, type Entry, GENESIS } from "../../paxos/entry.js";
import type { Input } from "../../paxos/step.js";
import { HEADER_BYTES } from "../../storage/store.js";

export interface WaitingInput {
  readonly key: Key;
  readonly input: Input;
}

/**
 * - active: the replica takes part in the protocol. In all other phases it does not
 * - freezing: the record of the freeze is being written
 * - frozen: that record is durable
 * - deleting: the attempt has succeeded, and the dead keys are being deleted from the disk
 * - resuming: the record with the new horizon is being written (F8)
 */
export type Phase = "active" | "freezing" | "frozen" | "deleting" | "resuming";

export interface HashRange {
  readonly number: number;
  horizon: number;
  /** The entry that stands for every key of the hash range that this replica does not hold (F1). */
  absent: Entry;
  phase: Phase;
  /** The attempt for which the replica is or was last frozen. */
  attempt: number;
  /** Values with a deadline at or before this second are dead if that attempt collects (F12). */
  cutoff: number;
  /** Tick at which this phase began. */
  sinceTick: number;
  /** No new write of a client begins before this tick (F3). */
  heldUntilTick: number;
  /** Position of the record on the disk, 0 = none. */
  position: number;
  /** The record on the disk is damaged. */
  isDamaged: boolean;
  /** Inputs that wait until the replica takes part again: requests of clients, and messages of other replicas. */
  waiting: WaitingInput[];
}

export function newHashRange(number: number): HashRange {
  return {
    number,
    horizon: 0,
    absent: GENESIS,
    phase: "active",
    attempt: 0,
    cutoff: 0,
    sinceTick: 0,
    heldUntilTick: 0,
    position: 0,
    isDamaged: false,
    waiting: [],
  };
}

export function setHorizon(range: HashRange, horizon: number): void {
  range.horizon = horizon;
  range.absent = absentEntry(horizon);
}

/**
 * A record with this key exists if any hash range has a record. Without it, a start does not search for such records.
 */
export const ANY_RANGE_KEY = nodeKey("ranges");

export function rangeKey(number: number): Key {
  return nodeKey(`range-${String(number)}`);
}

export const ALL_RANGE_KEYS: readonly Key[] = Array.from({ length: HASH_RANGES }, (_, number) => rangeKey(number));

const FORMAT = 1;
const AT_FORMAT = 1;
const AT_HORIZON = 8;
const AT_ATTEMPT = 16;
const AT_LOSS = 24;
const AT_CUTOFF = 32;

/**
 * `frozen`: the replica is frozen for `attempt`. `lossAll`: number of the last loss of all state. Records with a lower
 * number do not count (F14).
 */
export function encodeRange({ horizon, attempt, cutoff }: HashRange, frozen: boolean, lossAll: number): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES);
  const view = new DataView(header.buffer);
  header[AT_FORMAT] = FORMAT;
  view.setFloat64(AT_HORIZON, horizon, true);
  view.setFloat64(AT_ATTEMPT, frozen ? attempt : 0, true);
  view.setFloat64(AT_LOSS, lossAll, true);
  view.setFloat64(AT_CUTOFF, frozen ? cutoff : 0, true);
  return header;
}

export interface StoredRange {
  readonly horizon: number;
  /** 0 = not frozen. */
  readonly attempt: number;
  readonly cutoff: number;
  readonly lossAll: number;
}

/** Null for a record of another format. */
export function decodeRange(header: Uint8Array): StoredRange | null {
  const view = new DataView(header.buffer, header.byteOffset, HEADER_BYTES);
  const numbers = [AT_HORIZON, AT_ATTEMPT, AT_CUTOFF, AT_LOSS].map((at) => view.getFloat64(at, true));
  const isValid = numbers.every((value) => Number.isSafeInteger(value) && value >= 0);
  if (header[AT_FORMAT] !== FORMAT || !isValid) return null;
  const [horizon = 0, attempt = 0, cutoff = 0, lossAll = 0] = numbers;
  return { horizon, attempt, cutoff, lossAll };
}
