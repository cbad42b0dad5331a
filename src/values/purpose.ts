/**
 * Why a write needs space. A full node keeps a reserve of disk space and of memory, and a higher purpose may take more of it.
 * So no kind of work can use up what the next one needs to free space (D12). The numbers are part of the wire format.
 */
export const PURPOSE = {
  /** It gets nothing of the reserve. */
  adds: 0,
  /** It frees nothing, but a full Redis runs it: RENAME, EXPIRE, and what some scripts add. */
  tolerated: 1,
  /** It stores something so that more can be removed: the pending entries of a stream, or the snapshot of a log. */
  consumes: 2,
  removes: 3,
} as const;

export type Purpose = (typeof PURPOSE)[keyof typeof PURPOSE];

export function isPurpose(number: number): number is Purpose {
  return Number.isInteger(number) && number >= PURPOSE.adds && number <= PURPOSE.removes;
}

/** The purpose of a write that does the work of both. */
export function lowerPurpose(one: Purpose, other: Purpose): Purpose {
  return one < other ? one : other;
}

/** How many parts of a replica's reserves are used up, from 0 to 3. A write needs a purpose above that. */
export interface UsedReserve {
  readonly disk: number;
  readonly memory: number;
}

export const UNUSED_RESERVE: UsedReserve = { disk: 0, memory: 0 };
