/**
 * What this replica stores of a hash range: its horizon, and the attempt for which the replica is frozen (F4). The
 * whole record is a header, which is always in memory. Without a record the horizon is 0 and the replica takes part.
 */
import { assert } from "../../base/assert.ts";
import { type Key, nodeKey } from "../../base/key.ts";
import { HASH_RANGES } from "../../codec/collection.ts";
import { absentEntry, type Entry, GENESIS } from "../../paxos/entry.ts";

/**
 * - active: the replica takes part in the protocol. In all other phases it does not
 * - freezing: the record of the freeze is being written
 * - frozen: that record is durable
 * - deleting: the attempt has succeeded, and the dead keys are being deleted from the disk
 * - resuming: the record with the new horizon is being written (F8)
 */
export type Phase = "active" | "freezing" | "frozen" | "deleting" | "resuming";

/** A hash range stays active when a hold ends. It is frozen at once if the replica takes over a peer's freeze (F14). */
const NEXT_PHASES: Readonly<Record<Phase, readonly Phase[]>> = {
  active: ["active", "freezing", "frozen"],
  freezing: ["frozen", "active"],
  frozen: ["deleting", "active"],
  deleting: ["resuming"],
  resuming: ["active"],
};

export interface HashRange {
  readonly number: number;
  horizon: number;
  /** The entry that stands for every key of the hash range that this replica does not hold (F1). */
  absent: Entry;
  phase: Phase;
  /** The attempt for which the replica is or was last frozen. */
  attempt: number;
  /** The present freeze was taken over from a peer (F14). */
  isAdopted: boolean;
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
    isAdopted: false,
    cutoff: 0,
    sinceTick: 0,
    heldUntilTick: 0,
  };
}

export function enterPhase(range: HashRange, phase: Phase, tick: number): void {
  assert(NEXT_PHASES[range.phase].includes(phase), `a hash range that is ${range.phase} does not become ${phase}`);
  range.phase = phase;
  range.sinceTick = tick;
}

export function setHorizon(range: HashRange, horizon: number): void {
  assert(horizon >= range.horizon, "the horizon of a hash range only rises");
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
