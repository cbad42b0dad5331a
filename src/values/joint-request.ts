/** What the executor asks of a replica that commits several keys of its group in one round, and what it gets back (J1 to J9). */
import type { Key } from "../base/key.js";
import type { Next, Transaction, Writer } from "./transaction-fields.js";

export interface JointBranch {
  readonly key: Key;
  readonly base: { readonly stamp: number };
  readonly next: Next;
  /** Any absent state of the key can be the base (T2). */
  readonly needsOnlyAbsence?: boolean;
  /** So can any string (T22). */
  readonly isBlind?: boolean;
}

/** The record of a transaction at its primary key, by which other nodes find the outcome (H3). */
export interface JointRecord {
  readonly transaction: Transaction;
  readonly keys: Uint8Array;
}

export type JointOutcome =
  /** The stamp and the position of each branch's key after the commit. */
  | { readonly status: "ok"; readonly stamps: readonly number[]; readonly positions: readonly number[] }
  /** Not applied: these keys had other stamps, or other writers were at work there. None: `mayDecide` has refused. */
  | { readonly status: "lost"; readonly keys: readonly Key[] }
  /** Not applied: something is unusual, so the commit needs intents. */
  | { readonly status: "declined" }
  | { readonly status: "unknown"; readonly message: string };

export interface JointRequest {
  readonly branches: readonly JointBranch[];
  readonly writer: Writer;
  readonly record: JointRecord | null;
  /** The ids of the records that changed keys no longer need (T5). */
  readonly finished: ReadonlyMap<Key, readonly string[]>;
  readonly deadlineTick: number;
  /** Asked before each try, when nothing else prevents it. */
  readonly mayDecide: () => boolean;
  /** Called once, and not during the call that has brought the request. */
  readonly done: (outcome: JointOutcome) => void;
}

export type JointCommitter = (request: JointRequest) => void;
