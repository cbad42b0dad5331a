/** The engine's guard against a replica that goes back (D40), for the store in memory. native/index/votes.cc has the original. */
import type { Key } from "../../base/key.ts";
import { type Head, headOf, isChosen } from "../../codec/record.ts";
import { compareBallots } from "../../paxos/ballot.ts";
import type { Change, Put } from "./memory-batch.ts";
import type { MemoryDisk } from "./memory-disk.ts";

/** A header has one byte for a replica. */
const ANY_GROUP = 256;

interface Recorded {
  readonly position: number;
  /** Null: the record is damaged. */
  readonly header: Uint8Array | null;
}

const NO_RECORD: Recorded = { position: 0, header: null };

/** Why the changes must not be written, or null. */
export function findStepBack(disk: MemoryDisk, changes: readonly Change[]): string | null {
  const tops = new Map<Key, Recorded>();
  for (const change of changes) {
    const { key } = change;
    const top = tops.get(key) ?? highestRecord(disk, key);
    if (change.kind === "drop" && top.position <= change.through) tops.set(key, NO_RECORD);
    if (change.kind !== "put") continue;
    const undone = stepBack(top, change);
    if (undone !== null)
      return `a record at position ${change.position} would undo ${undone} of ${JSON.stringify(key)}`;
    if (change.position >= top.position) tops.set(key, change);
  }
  return null;
}

function highestRecord(disk: MemoryDisk, key: Key): Recorded {
  const top = disk.topOf(key);
  return top === undefined ? NO_RECORD : { position: top.position, header: top.corrupt ? null : top.current };
}

/** What the record `next` would take back of the key's highest record, or null. */
function stepBack(top: Recorded, next: Put): string | null {
  const held = next.position > top.position || top.header === null ? null : headOf(top.header, ANY_GROUP);
  if (held === null || held.learner) return null;
  const votes = headOf(next.header, ANY_GROUP);
  if (votes === null) return "a vote";
  if (held.loss < votes.loss) return null;
  if (next.position === top.position) return stepBackAtPosition(held, votes);
  const isBase = !held.chosen && next.position + 1 === top.position && votes.entryHash === held.baseHash;
  return isBase && votes.chosen ? null : "a higher position";
}

function stepBackAtPosition(held: Head, next: Head): string | null {
  if (held.chosen) return next.chosen && next.entryHash === held.entryHash ? null : "a chosen entry";
  if (next.chosen) return null;
  if (compareBallots(next.promised, held.promised) < 0) return "a promise";
  const order = compareBallots(next.accepted, held.accepted);
  if (order < 0 || (order === 0 && next.entryHash !== held.entryHash)) return "a vote";
  return next.baseHash === held.baseHash ? null : "a chosen entry";
}

/** True if `update` only declares the entry of the record chosen. */
export function confirms(update: Uint8Array, header: Uint8Array): boolean {
  return isChosen(update) && headOf(update, ANY_GROUP)?.entryHash === headOf(header, ANY_GROUP)?.entryHash;
}
