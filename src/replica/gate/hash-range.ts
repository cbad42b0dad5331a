/**
 * What this replica stores of a hash range: its horizon, and the attempt for which the replica is frozen (F4). The
 * whole record is a header, which is always in memory. Without a record the horizon is 0 and the replica takes part.
 */
import { type Key, nodeKey } from "../../base/key.js";
import { HASH_RANGES } from "../../codec/collection.js";
import { absentEntry, type Entry, GENESIS } from "../../paxos/entry.js";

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
  /** Values with an expiry time at or before this second are dead if that attempt collects (F12). */
  cutoff: number;
  /** Tick at which this phase began. */
  sinceTick: number;
  /** No new write of a client begins before this tick (F3). */
  heldUntilTick: number;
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

/**
 * The record of a hash range. `attempt` and `cutoff` are 0 unless the replica is frozen. `lossAll` is the number of the
 * last loss of all state: records with a lower number do not count (F14).
 */
export const RANGE_FIELDS = ["horizon", "attempt", "lossAll", "cutoff"] as const;
