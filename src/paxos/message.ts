/**
 * The messages between replicas about one key. Each can be lost, duplicated, reordered, or delivered after a crash.
 * `position` is the position that a message is about. `base` is the chosen entry one position below, attached after a
 * Behind (P4). `baseBallot` is the ballot at which that entry was chosen: the repeated commit notice of P13.
 */
import type { Key } from "../base/key.ts";
import type { Ballot, ReplicaId } from "./ballot.ts";
import type { Entry } from "./entry.ts";
import type { RequestId } from "./request-list.ts";
import type { AnyOperation, WriteOutcome } from "../values/operation.ts";

/** Phase one: promise to accept nothing below `ballot` at `position`. */
export interface PrepareMessage {
  readonly type: "prepare";
  readonly key: Key;
  readonly position: number;
  readonly ballot: Ballot;
  readonly baseBallot: Ballot;
  readonly base: Entry | null;
}

/** The answer to Prepare. Granted or refused, it reports what is promised and accepted (P1). */
export interface PromiseMessage {
  readonly type: "promise";
  readonly key: Key;
  readonly position: number;
  /** The ballot of the Prepare. */
  readonly ballot: Ballot;
  readonly granted: boolean;
  readonly promised: Ballot;
  /** NO_BALLOT if nothing is accepted at `position`. */
  readonly accepted: Ballot;
  readonly entry: Entry | null;
  readonly chosenPosition: number;
}

/** Phase two, and the only phase of a fast ballot. The answer goes to `proposer`, which need not be the sender (P8). */
export interface AcceptMessage {
  readonly type: "accept";
  readonly key: Key;
  readonly position: number;
  readonly ballot: Ballot;
  readonly entry: Entry;
  readonly proposer: ReplicaId;
  readonly baseBallot: Ballot;
  readonly base: Entry | null;
}

/** The answer to Accept, a vote. `entryHash` names the entry. */
export interface AcceptedMessage {
  readonly type: "accepted";
  readonly key: Key;
  readonly position: number;
  readonly ballot: Ballot;
  readonly entryHash: number;
  readonly granted: boolean;
  readonly promised: Ballot;
  readonly accepted: Ballot;
  readonly chosenPosition: number;
}

/** The sender does not hold the chosen entry at position - 1 (P4). `phase` names the message that this answers. */
export interface BehindMessage {
  readonly type: "behind";
  readonly key: Key;
  readonly position: number;
  readonly ballot: Ballot;
  readonly phase: "prepare" | "accept" | "submit";
  readonly chosenPosition: number;
  /** Number of the Submit that this answers: it was not taken, and never will be. 0 for the other phases. */
  readonly sequence: number;
}

/** The newest chosen entry. */
export interface LearnMessage {
  readonly type: "learn";
  readonly key: Key;
  readonly entry: Entry;
}

/** The commit notice: the entry accepted at `ballot` was chosen at `position` (P13). */
export interface ChosenMessage {
  readonly type: "chosen";
  readonly key: Key;
  readonly position: number;
  readonly ballot: Ballot;
}

/** Reports a chosen entry to a replica. No client waits for it. */
export type Notice = ChosenMessage | LearnMessage;

/** An entry for the fast ballot of the leader of `position` (P7). The leader handles each Submit at most once (P16). */
export interface SubmitMessage {
  readonly type: "submit";
  readonly key: Key;
  readonly position: number;
  readonly entry: Entry;
  readonly baseBallot: Ballot;
  readonly base: Entry | null;
  /** Incarnation of the sender. */
  readonly incarnation: number;
  readonly targetIncarnation: number;
  /** The sender's incarnation uses this number for no other Submit or Forward to the target. */
  readonly sequence: number;
}

/**
 * The leader did not grant its fast ballot to the entry, and never will. So the entry counts as never proposed (P16).
 */
export interface SubmitRefusedMessage {
  readonly type: "submit-refused";
  readonly key: Key;
  readonly position: number;
  /** Number of the refused Submit. */
  readonly sequence: number;
  readonly promised: Ballot;
  readonly chosenPosition: number;
  /** The newest chosen entry if `position` is decided. */
  readonly entry: Entry | null;
}

/** An operation for the target to propose (P16). Only the named incarnation takes it, and only once. */
export interface ForwardMessage {
  readonly type: "forward";
  readonly key: Key;
  readonly request: RequestId;
  readonly operation: AnyOperation;
  /** The lowest position at which any replica may have proposed the request, or may yet propose it (P14). */
  readonly since: number;
  /** Time until the client's deadline. */
  readonly remainingTicks: number;
  readonly targetIncarnation: number;
  /** The sender's incarnation uses this number for no other Submit or Forward to the target. */
  readonly sequence: number;
}

/** The outcome of a forwarded operation. `position` is the position of the target's chosen entry at that time, or 0. */
export interface ForwardReplyMessage {
  readonly type: "forward-reply";
  readonly key: Key;
  readonly request: RequestId;
  readonly outcome: WriteOutcome;
  readonly position: number;
  /** Number of the Forward that this answers. The operation may have been forwarded again since. */
  readonly sequence: number;
}

/** Asks a voter for its state of the key (P18). `knownPosition` is the position of the sender's chosen entry. */
export interface StateQueryMessage {
  readonly type: "state-query";
  readonly key: Key;
  readonly query: number;
  readonly knownPosition: number;
}

/** The durable state of a key at one replica (P18). */
export interface StateReplyMessage {
  readonly type: "state-reply";
  readonly key: Key;
  readonly query: number;
  /** False for a learner. Its state does not count (P30). */
  readonly votes: boolean;
  readonly chosenPosition: number;
  /** The ballot at which the entry at `chosenPosition` was chosen, or NO_BALLOT if the sender does not know it. */
  readonly chosenBallot: Ballot;
  /** Leader of the position above `chosenPosition`. */
  readonly leader: ReplicaId;
  /** The ballot that is durably accepted above `chosenPosition`, or NO_BALLOT. */
  readonly accepted: Ballot;
  /** Proposer of the accepted entry, if there is one. */
  readonly proposer: ReplicaId;
  /** The chosen entry, if it is small and newer than that of the reader (P21). */
  readonly entry: Entry | null;
}

/** Asks for the chosen entry at or above `position`. The answer is Learn, or nothing. */
export interface FetchMessage {
  readonly type: "fetch";
  readonly key: Key;
  readonly position: number;
  /**
   * Asks the receiver to recover the position if it is undecided. A learner cannot do that itself, so it asks a voter
   * (P30).
   */
  readonly recover: boolean;
}

export type Message =
  | PrepareMessage
  | PromiseMessage
  | AcceptMessage
  | AcceptedMessage
  | BehindMessage
  | LearnMessage
  | ChosenMessage
  | SubmitMessage
  | SubmitRefusedMessage
  | ForwardMessage
  | ForwardReplyMessage
  | StateQueryMessage
  | StateReplyMessage
  | FetchMessage;

/** True if the sender waits for the receiver to act on the message. Only silence after such a message counts (P10). */
export function needsAnswer({ type }: Message): boolean {
  switch (type) {
    case "prepare":
    case "accept":
    case "submit":
    case "forward":
    case "state-query":
    case "fetch":
      return true;
    default:
      return false;
  }
}
