/** Reading and writing keys, as every layer from a replica upwards offers it. Outcomes return by callbacks with a tag. */
import type { Key } from "../base/key.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "./operation.ts";

export interface ReplySink {
  /** The requests come from another node, so they may have waited in a socket (P12). */
  readonly isRemote?: boolean;
  onWrite(tag: number, outcome: WriteOutcome): void;
  onRead(tag: number, outcome: ReadOutcome): void;
}

/** For reads that are only made for their effect on the replicas. */
export const IGNORE_REPLIES: ReplySink = { onWrite: () => undefined, onRead: () => undefined };

/**
 * Called when this replica learns an entry that changed the key. Versions rise, but several entries learned at once
 * cause one call. `live` is false if the key was deleted or has expired. `expired` is true if the previous value has
 * expired, whether or not a new one follows. `details` has the bits of change-details.ts. The call comes within a turn.
 */
export type ChangeListener = (key: Key, version: number, live: boolean, expired: boolean, details?: number) => void;

export interface Keys {
  /** Calls the sink once with the outcome, never during this call. */
  write(key: Key, operation: Operation, sink: ReplySink, tag: number): void;
  /** A strong read (P18 to P21). */
  read(key: Key, sink: ReplySink, tag: number): void;
}
