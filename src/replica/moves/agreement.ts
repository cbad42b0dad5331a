/**
 * Decides the next step of moving a range of slots, from what the replicas of both groups report. Pure: the caller asks
 * the replicas repeatedly, and writes the cluster map.
 *
 * The new group may take the range over when the old group can decide nothing more there, and a majority of the new
 * group holds all that the old group may have decided (M6, M7). These facts show when that is the case:
 *
 * - A frozen replica gives no vote and no answer in the range, until a newer map says how the attempt has ended.
 * - A majority of the old group was frozen at one moment: each of its replicas reported the same freeze in two rounds
 *   of questions, and the second round began after the first one had ended.
 * - All these replicas hold the same newest entries. Any two majorities overlap, so one of these replicas has voted for
 *   each entry that the old group has chosen. So they hold that entry, or a later one of the same key.
 */
import type { SlotInterval, Stage } from "../../map/cluster-map.ts";
import { majorityOf } from "../../paxos/quorum.ts";

/** The range may close when fewer keys than this differed in the last comparison. */
const MAX_MISSING_KEYS = 100;

/** The question to each replica of both groups. The coordinator, the node that runs the move, asks it repeatedly. */
export interface ProgressQuery extends SlotInterval {
  /** True if a replica of the old group may freeze the range now. */
  readonly mayFreeze: boolean;
  /**
   * Number of the attempt to close the range. During the copy, this is the number of the next attempt, so that the
   * replicas can compute the digests for that attempt in advance. 0 = unknown.
   */
  readonly token: number;
  /**
   * The replica may delay its answer for a moment, until it knows this version of the map and has something new to
   * report. 0 = it answers at once.
   */
  readonly version: number;
}

/** What a replica of the old group reports of a range that it has frozen. */
export interface FrozenState {
  /** Identifies this freeze. The replica never uses the number again, not even after a restart. */
  readonly id: number;
  /** Digest of the newest entries of all keys. Replicas with the same digest hold the same entries. */
  readonly digest: string;
  /** Keys that are not held are tombstones at this position, or at a lower one. */
  readonly horizon: number;
}

/** What a replica of the old or the new group reports of a range. */
export interface MemberProgress {
  /** The replica serves, and has a vote for every key. */
  readonly isWhole: boolean;
  /** Old group: the replica has a list of all keys of the range, and their digest. */
  readonly isIndexed: boolean;
  /** Old group: nothing is in flight in the range. */
  readonly isQuiet: boolean;
  /**
   * Old group, during "close": null while the replica still takes part in the range, or does not know its digest yet.
   */
  readonly frozen: FrozenState | null;
  /**
   * New group: number of keys that differed in the last comparison with the source, -1 = no comparison has ended yet.
   */
  readonly missingKeys: number;
  /** New group, during "close": digest of the copy, empty = not known yet. */
  readonly copy: string;
  /** New group: the replica votes in the range, by the newest map that it knows. */
  readonly hasImported: boolean;
  /** Approximate number of keys in the range. One with a large value counts as several. */
  readonly keys: number;
  readonly freeBytes: number;
  /** Version of the map that the replica acts on. */
  readonly mapVersion: number;
}

/** The answers of one round from all members of a group, by replica number. Null: no answer. */
export type Reports = readonly (MemberProgress | null)[];

export type MoveStep =
  /** Ask again, with this value of `mayFreeze` in the query. */
  | { readonly kind: "wait"; readonly mayFreeze: boolean }
  | { readonly kind: "close" }
  | { readonly kind: "take"; readonly digest: string; readonly horizon: number }
  | { readonly kind: "complete" };

const WAIT: MoveStep = { kind: "wait", mayFreeze: false };

/**
 * One object for each attempt to close a range. Losing the object is harmless: a new one continues from the cluster
 * map.
 */
export class MoveAgreement {
  #mayFreeze = false;
  /** The frozen replicas of the round before. */
  #before: readonly (FrozenState | null)[] = [];

  /**
   * `old` and `fresh`: the reports of one round, from all members of the old and the new group. Each round begins after
   * the one before has ended. `isPatient`: there is still time to wait for members that are late.
   */
  next(stage: Stage, old: Reports, fresh: Reports, isPatient: boolean): MoveStep {
    if (stage === "copy") return this.mayClose(old, fresh) ? { kind: "close" } : WAIT;
    if (stage === "take") return this.mayComplete(fresh, isPatient) ? { kind: "complete" } : WAIT;
    if (stage !== "close") return WAIT;
    const state = this.agreedState(this.#before, old);
    this.#before = old.map((one) => one?.frozen ?? null);
    if (state !== null && this.isCopied(state, fresh, isPatient)) return { kind: "take", ...state };
    const present = old.filter((one) => one !== null);
    // A replica that freezes while another one still writes would miss that write.
    this.#mayFreeze ||=
      present.length >= majorityOf(old.length) && present.every(({ isQuiet, frozen }) => isQuiet || frozen !== null);
    return { kind: "wait", mayFreeze: this.#mayFreeze };
  }

  /** True if little is left to copy. Writes of clients wait while the range is closed. */
  mayClose(old: Reports, fresh: Reports): boolean {
    const isReady = ({ isWhole, missingKeys }: MemberProgress): boolean =>
      isWhole && missingKeys >= 0 && missingKeys < MAX_MISSING_KEYS;
    return (
      isMajority(old) &&
      isMajority(fresh) &&
      old.every((one) => one === null || (one.isWhole && one.isIndexed)) &&
      fresh.every((one) => one === null || isReady(one))
    );
  }

  /** What a majority of the old group held while it was frozen at one moment. Null if there was no such moment. */
  agreedState(before: readonly (FrozenState | null)[], now: Reports): Omit<FrozenState, "id"> | null {
    const kept = now.flatMap((one, replica) => {
      const frozen = one?.frozen ?? null;
      return frozen !== null && before[replica]?.id === frozen.id ? [frozen] : [];
    });
    for (const { digest } of kept) {
      const same = kept.filter((other) => other.digest === digest);
      if (same.length >= majorityOf(now.length))
        return { digest, horizon: Math.max(...same.map(({ horizon }) => horizon)) };
    }
    return null;
  }

  isCopied({ digest }: Pick<FrozenState, "digest">, fresh: Reports, isPatient: boolean): boolean {
    const copied = fresh.filter((one) => one?.copy === digest).length;
    const present = fresh.filter((one) => one !== null).length;
    return copied >= majorityOf(fresh.length) && (copied === present || !isPatient);
  }

  /**
   * True if the old group may drop its data: all members of the new group hold the data. Once `isPatient` is false, a
   * majority is enough.
   */
  mayComplete(fresh: Reports, isPatient: boolean): boolean {
    // A replica that has lost its disk does not count. It imports the range without keys, and gets each key only when
    // its vote for that key is restored.
    const imported = fresh.filter((one) => one?.hasImported === true && one.isWhole).length;
    return imported >= (isPatient ? fresh.length : majorityOf(fresh.length));
  }
}

function isMajority(reports: Reports): boolean {
  return reports.filter((one) => one !== null).length >= majorityOf(reports.length);
}
