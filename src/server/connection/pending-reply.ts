/**
 * A place in a connection's queue of replies, with the plan and its outcome. These objects are reused. Their id is part
 * of the tag that the node returns with an outcome, so an operation needs no closure and no promise.
 */
import type { PLogView } from "../../replica/service.js";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.js";
import type { Command } from "../../redis/plans/command-table.js";
import type { ManyKeys } from "../../redis/plans/many-keys.js";
import type { PendingPlan } from "../calls/plan.js";
import type { CallOutcome } from "../../executor/call.js";
import type { ProgramCall } from "../calls/program-call.js";
import type { ProgramResult } from "../../redis/calls/program.js";

/** Most pending replies of a connection. A power of two, because tags are split with a mask. */
export const MAX_PENDING = 1024;
const ID_MASK = MAX_PENDING - 1;

const NO_VIEWS: readonly PLogView[] = [];

export class PendingReply {
  readonly id: number;
  /** Null: the reply is `ready`. */
  plan: PendingPlan | null = null;
  /** The command whose counters include this reply; null = none. */
  command: Command | null = null;
  /** CLIENT REPLY OFF or SKIP: the reply is not sent. */
  isSilent = false;
  isDone = false;
  /** Number of the batch of input that contained the command. Reads of one batch can share an answer. */
  batch = 0;
  /** A later read of the same key that shares the answer of this one. */
  follower: PendingReply | null = null;
  /** A read whose SET has failed, so that it runs behind later commands (read-after-set.ts). */
  isLate = false;
  /** The next one in the queue of replies or in the list of free ones. */
  next: PendingReply | null = null;
  write: WriteOutcome | null = null;
  read: ReadOutcome | null = null;
  many: ManyKeys | null = null;
  views = NO_VIEWS;
  call: ProgramCall | null = null;
  program: CallOutcome<ProgramResult> | null = null;
  /** Who keeps the order of this command and later ones of its sort, once they have started. */
  orderedBy: "node" | "executor" | null = null;
  /** The number of earlier commands that delay its start, and the later ones that it delays (command-order.ts). */
  waitsFor = 0;
  afterStart: PendingReply[] | null = null;
  afterEnd: PendingReply[] | null = null;
  /** How many commands had to end one after the other before its start, when it arrived. */
  rounds = 0;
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
    this.follower = null;
    this.isLate = false;
    this.next = null;
    this.write = null;
    this.read = null;
    this.many = null;
    this.views = NO_VIEWS;
    this.call = null;
    this.program = null;
    this.orderedBy = null;
    this.afterStart = null;
    this.afterEnd = null;
    this.rounds = 0;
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
