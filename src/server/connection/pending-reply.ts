/**
 * A place in a connection's queue of replies, with the plan and its outcome. These objects are reused. Their id is part
 * of the tag that the node returns with an outcome, so an operation needs no closure and no promise.
 */
import type { PLogView } from "../../replica/service.ts";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { ManyKeys } from "../../redis/plans/many-keys.ts";
import type { PendingPlan, ProgramPlan } from "../calls/plan.ts";
import type { CallOutcome } from "../../executor/call.ts";
import type { Key } from "../../base/key.ts";
import type { ProgramResult } from "../../redis/calls/program.ts";

/** Most pending replies of a connection. A power of two, because tags are split with a mask. */
export const MAX_PENDING = 1024;
const ID_MASK = MAX_PENDING - 1;

const NO_VIEWS: readonly PLogView[] = [];

/** Commands that take effect one after the other (command-order.ts). */
export interface Sequence {
  first: PendingReply | null;
  last: PendingReply | null;
  isRunning: boolean;
  /** When its present round began. */
  startedUs: number;
  /** The keys whose commands join it. */
  readonly keys: Key[];
}

export class PendingReply {
  readonly id: number;
  /** Null: the reply is `ready`. */
  plan: PendingPlan | null = null;
  /** The command whose counters include this reply; null = none. */
  command: Command | null = null;
  /** CLIENT REPLY OFF or SKIP: the reply is not sent. */
  isSilent = false;
  isDone = false;
  /** The next one in the queue of replies or in the list of free ones. */
  next: PendingReply | null = null;
  write: WriteOutcome | null = null;
  read: ReadOutcome | null = null;
  many: ManyKeys | null = null;
  views = NO_VIEWS;
  /** The command as a program. Null: it can only run alone, and without the executor. */
  program: ProgramPlan | null = null;
  outcome: CallOutcome<ProgramResult> | null = null;
  /** The reply of a command that has not run. */
  refusal: string | null = null;
  sequence: Sequence | null = null;
  /** The next command of its sequence. */
  successor: PendingReply | null = null;
  /** Most commands of a round that begins with this one. With 1, it joins no round either. */
  maxRound = MAX_PENDING;
  /** Its connection pauses after it (B4). */
  addsDebt = false;
  /** A message that waits in a sequence for the commands before it, and is no part of their round. */
  isMessage = false;
  text = "";
  /** A reply that was rendered at once and waits for pending ones. */
  ready: Uint8Array | null = null;
  /** When the command arrived, in microseconds. */
  sinceUs = 0;
  /** Bytes of values on their way to the node. */
  inputBytes = 0;
  /** Bytes of the outcome, until the reply is sent. */
  heldBytes = 0;

  constructor(id: number) {
    this.id = id;
  }

  clear(): void {
    this.plan = null;
    this.command = null;
    this.isSilent = false;
    this.isDone = false;
    this.next = null;
    this.write = null;
    this.read = null;
    this.many = null;
    this.views = NO_VIEWS;
    this.program = null;
    this.outcome = null;
    this.refusal = null;
    this.sequence = null;
    this.successor = null;
    this.maxRound = MAX_PENDING;
    this.addsDebt = false;
    this.isMessage = false;
    this.text = "";
    this.ready = null;
    this.inputBytes = 0;
    this.heldBytes = 0;
  }
}

/** The tag of the operation with number `index` of the command in `pending`. */
export function tagOf(pending: PendingReply, index: number): number {
  return index * MAX_PENDING + pending.id;
}

export function idOfTag(tag: number): number {
  return tag & ID_MASK;
}

export function indexOfTag(tag: number): number {
  return Math.floor(tag / MAX_PENDING);
}
