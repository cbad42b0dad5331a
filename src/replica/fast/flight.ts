/**
 * A flight is the state of a key with uncontended work: one chosen entry, at most one entry at a fast ballot, and at most
 * one request of a client. It stands for a key instance, and becomes that instance when anything else happens.
 */
import type { Key } from "../../base/key.js";
import { NO_BALLOT, type ReplicaId } from "../../paxos/ballot.js";
import type { Context } from "../../paxos/context.js";
import { type Entry, GENESIS } from "../../paxos/entry.js";
import { type KeyInstance, newKeyInstance, newPending, type ReadRound, type Round } from "../../paxos/key-instance.js";
import { noteLargeResult } from "../../paxos/large-results.js";
import { addOperation } from "../../paxos/outcome.js";
import { emptyPLog } from "../../paxos/plog.js";
import type { Input } from "../../paxos/step.js";
import type { WriteOutcome } from "../../values/operation.js";

export type WriteInput = Extract<Input, { readonly type: "write" }>;
export type ReadInput = Extract<Input, { readonly type: "read" }>;

/** A write whose entry is proposed. The other fields are those of its Round. */
export interface Proposal
  extends Pick<
    Round,
    "submitSequence" | "votes" | "votesBallot" | "asked" | "askAllTick" | "startedTick" | "untilTick"
  > {
  readonly input: WriteInput;
  readonly outcome: WriteOutcome;
  readonly entry: Entry;
}

/** A read that has asked one peer. The other fields are those of its ReadRound. */
export interface Query extends Pick<ReadRound, "query" | "turn" | "asked" | "startedTick" | "retryTick"> {
  readonly input: ReadInput;
}

export class Flight {
  readonly key: Key;
  readonly hash: number;
  /** False before the key is loaded, and after it has left the fast path. */
  isOpen = false;
  /** False if the key has only state queries. They need no `chosen`. */
  needsEntry = false;
  /** The key instance that this flight has become. */
  instance: KeyInstance | null = null;
  range = 0;
  /** Position of the chosen entry, and leader of the next one. */
  position = 0;
  leader = 0;

  // As in PLog and KeyInstance.
  chosen = GENESIS;
  chosenBallot = NO_BALLOT;
  accepted = NO_BALLOT;
  acceptedEntry: Entry | null = null;
  acceptedProposer = 0;
  votesFrom = 0;
  loss = 0;
  writes = 0;
  durable = 0;
  undecidedSinceTick = 0;
  nextCheckTick = 0;

  proposal: Proposal | null = null;
  query: Query | null = null;
  /** The last turn with a reply to a client. */
  repliedTurn = -1;
  /** The last batch with a record of this flight, 0 = none. */
  lastToken = 0;
  /** When the first timeout is due, 0 = there is none. */
  wakeTick = 0;
  /** Places in the FlightTable. */
  place = -1;
  next: Flight | null = null;

  constructor(key: Key, hash: number) {
    this.key = key;
    this.hash = hash;
  }

  isUntouched(): boolean {
    return this.acceptedEntry === null;
  }

  hasClient(): boolean {
    return this.proposal !== null || this.query !== null;
  }

  isIdle(): boolean {
    return this.durable === this.writes && this.acceptedEntry === null && !this.hasClient();
  }

  /** The key instance that `step` would hold after the same inputs. */
  toInstance({ self, replicas }: Context): KeyInstance {
    const plog = emptyPLog(this.chosen);
    plog.chosenBallot = this.chosenBallot;
    plog.votesFrom = this.votesFrom;
    plog.loss = this.loss;
    const instance = newKeyInstance(this.key, plog);
    instance.writes = this.writes;
    instance.durable = this.durable;
    if (this.acceptedEntry !== null) addAccept(instance, this, self);
    if (this.proposal !== null) addRound(instance, this.proposal, self);
    if (this.query !== null) addReadRound(instance, this.query, replicas);
    return instance;
  }
}

function addAccept(instance: KeyInstance, flight: Flight, self: ReplicaId): void {
  const { plog } = instance;
  const { accepted, acceptedProposer: proposer } = flight;
  const position = flight.position + 1;
  plog.promised = plog.accepted = accepted;
  plog.acceptedEntry = flight.acceptedEntry;
  plog.acceptedProposer = proposer;
  instance.undecidedSinceTick = flight.undecidedSinceTick;
  instance.nextCheckTick = flight.nextCheckTick;
  if (accepted.replica === self) instance.fastBallotUsedAt = position;
  // A flight writes nothing while its entry is undecided, so the accept is its last record.
  const snapshot = { sequence: flight.writes, position, accepted, proposer };
  if (flight.durable === flight.writes) instance.durableAccept = snapshot;
  else instance.pendingAccepts.push(snapshot);
}

function addRound(instance: KeyInstance, proposal: Proposal, self: ReplicaId): void {
  const { input, outcome, entry, submitSequence } = proposal;
  const isSubmit = submitSequence > 0;
  const pending = newPending(input.client, self, input.request, input.operation, input.deadlineTick);
  pending.since = pending.lastProposed = entry.position;
  pending.submits = isSubmit ? 1 : 0;
  const folded = [{ pending, outcome }];
  noteLargeResult(pending, outcome, folded, entry.position);
  addOperation(instance, pending);
  instance.round = {
    position: entry.position,
    phase: isSubmit ? "submit" : "fast",
    ballot: isSubmit ? NO_BALLOT : instance.plog.accepted,
    entry,
    folded,
    submitSequence,
    before: isSubmit ? [{ pending, since: 0, lastProposed: 0 }] : [],
    promises: 0,
    votes: proposal.votes,
    votesBallot: proposal.votesBallot,
    refusals: 0,
    asked: proposal.asked,
    askAllTick: proposal.askAllTick,
    bestBallot: NO_BALLOT,
    bestEntry: null,
    startedTick: proposal.startedTick,
    repeats: 0,
    untilTick: proposal.untilTick,
  };
}

function addReadRound(instance: KeyInstance, query: Query, replicas: number): void {
  const { client, deadlineTick } = query.input;
  instance.nextReadDeadlineTick = deadlineTick;
  instance.read = {
    query: query.query,
    turn: query.turn,
    readers: [{ client, deadlineTick }],
    confirming: [],
    states: Array.from({ length: replicas }, () => null),
    asked: query.asked,
    readPosition: -1,
    readPositionBallot: NO_BALLOT,
    startedTick: query.startedTick,
    retryTick: query.retryTick,
    refreshTick: 0,
  };
}
