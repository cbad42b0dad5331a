/** What the executor asks of a replica that commits several keys of its group in one round, and what it gets back (J1 to J9). */
import type { Key } from "../base/key.ts";
import type { Content } from "./content.ts";
import type { Next, Transaction, Writer } from "./transaction-fields.ts";

export interface JointBranch {
  readonly key: Key;
  readonly base: { readonly stamp: number };
  readonly next: Next;
  /** Any absent state of the key can be the base (T2). */
  readonly needsOnlyAbsence?: boolean;
  /** So can any string (T22). */
  readonly isBlind?: boolean;
  /** Above 0, the outcome shows the string that a blind branch has found. The commit is declined if that has more bytes (C54). */
  readonly seenBytes?: number;
}

/** It deletes any string, and leaves any other key as it is. The outcome shows what it has found, without the bytes (T26). */
export function isBlindDeletion({ isBlind, next }: JointBranch): boolean {
  return isBlind === true && next === null;
}

/** The outcome shows what the branch has found. */
export function isSeen(branch: JointBranch): boolean {
  return (branch.seenBytes ?? 0) > 0 || isBlindDeletion(branch);
}

/** What a key had right before the commit. */
export interface SeenValue {
  readonly key: Key;
  readonly content: Content | null;
}

/** The record of a transaction at its primary key, by which other nodes find the outcome (H3). */
export interface JointRecord {
  readonly transaction: Transaction;
  readonly keys: Uint8Array;
}

/** How a share has ended. With "intents", its keys have those of its transaction. "unknown": no verdict has come in time. */
export type ShareEnd = "commit" | "abort" | "intents" | "unknown";

/** Gives a share the outcome of its transaction (G5). `done` is called once, and not during this call. */
export type EndShare = (isCommitted: boolean, done: (end: ShareEnd) => void) => void;

/** The stamp and the position of each branch's key after the commit. */
export interface JointAnswer {
  readonly stamps: readonly number[];
  readonly positions: readonly number[];
  readonly seen: readonly SeenValue[];
}

export type JointOutcome =
  /** A share is only placed, and has `end` (G3). */
  | ({ readonly status: "ok"; readonly end?: EndShare } & JointAnswer)
  /** Not applied: these keys had other stamps, or other writers were at work there. None: `mayDecide` has refused. */
  | { readonly status: "lost"; readonly keys: readonly Key[] }
  /** Not applied: something is unusual, so the commit needs intents. */
  | { readonly status: "declined" }
  /** `later` reports the outcome if a member still sends it (G8), and otherwise "unknown" again. */
  | { readonly status: "unknown"; readonly message: string; readonly later?: (done: JointRequest["done"]) => void };

export const JOINT_WITHDRAWN: JointOutcome = { status: "lost", keys: [] };
export const JOINT_DECLINED: JointOutcome = { status: "declined" };
export const UNKNOWN_COMMIT: Extract<JointOutcome, { readonly status: "unknown" }> = {
  status: "unknown",
  message: "the transaction was not decided in time; all of it may be applied, or nothing; read before you repeat it",
};

export interface JointRequest {
  readonly branches: readonly JointBranch[];
  readonly writer: Writer;
  readonly record: JointRecord | null;
  /** Makes the request a share of this transaction (G1). */
  readonly shareOf: Transaction | null;
  /** False: it must not wait for a share, because its transaction may hold keys of a later group (G7). */
  readonly mayWait: boolean;
  /** It comes from another node, which can outlive the coordinator (G8). */
  readonly isRemote?: boolean;
  /** The ids of the records that changed keys no longer need (T5). */
  readonly finished: ReadonlyMap<Key, readonly string[]>;
  readonly deadlineTick: number;
  /** Asked before each try, when nothing else prevents it. */
  readonly mayDecide: () => boolean;
  /** Called once, and not during the call that has brought the request. */
  readonly done: (outcome: JointOutcome) => void;
}

export type JointCommitter = (request: JointRequest) => void;
