/** How a replica that moves slots is connected with the rest of its node, and what its parts have in common. */
import type { Key } from "../../base/key.ts";
import type { LoadedKey } from "../../storage/store.ts";
import type { MemberProgress, ProgressQuery } from "./agreement.ts";
import type { HeldKey, Member, MoveMessage } from "./exchange.ts";

/** What the node provides for its replicas. */
export interface MoveParts {
  /**
   * Sends to a replica of any group, also on this node. The message can be lost, and is never delivered during this
   * call. Returns false if the node cannot be reached now, or if too many bytes wait for it.
   */
  send(to: Member, message: MoveMessage): boolean;
}

/** What a replica provides. */
export interface MovingReplica {
  receiveMove(from: Member, message: MoveMessage): void;
  moveProgress(query: ProgressQuery): MemberProgress;
  /**
   * False if this replica is about to make the progress that the coordinator waits for. Then the answer to the query
   * can be delayed.
   */
  hasMoveNews(query: ProgressQuery, progress: MemberProgress): boolean;
}

/**
 * - newest: the entry at the highest position, also if it is undecided. If all frozen replicas hold the same entry
 *   there, no other one can be chosen
 * - chosen: the newest entry that is known as chosen
 */
export type Wanted = "newest" | "chosen";

/** The hash that stands for a damaged record, or for a key without this replica's vote. No entry has this hash. */
export const UNUSABLE_HASH = -1;

/** Reads the state of single keys from this replica's records. */
export interface RecordReader {
  /** Calls `each` with the records of each key, without values. They are valid during the call. */
  visit(keys: readonly Key[], each: (key: Key, records: LoadedKey, at: number) => void): void;
  /** Null: no entry of the key is recorded here. */
  stateOf(key: Key, records: LoadedKey, wanted: Wanted): HeldKey | null;
  /**
   * Like `stateOf`, from the header of the newest record. `horizon` returns the horizon of the key, and is called only
   * if the result depends on it.
   */
  stateIn(key: Key, position: number, header: Uint8Array, wanted: Wanted, horizon: () => number): HeldKey | null;
}
