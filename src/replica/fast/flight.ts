/**
 * A flight is the state of a key with uncontended work: one chosen entry, at most one ballot above it, and at most one
 * request of a client. It stands for a key instance, and becomes that instance when anything else happens.
 */
import type { Key } from "../../base/key.ts";
import { isBallot, isFastBallot, NO_BALLOT, type ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import { type Entry, GENESIS } from "../../paxos/entry.ts";
import { type KeyInstance, newKeyInstance, newPending, type ReadRound, type Round } from "../../paxos/key-instance.ts";
import { noteLargeResult } from "../../paxos/large-results.ts";
import { addOperation } from "../../paxos/outcome.ts";
import { emptyPLog } from "../../paxos/plog.ts";
import type { Input } from "../../paxos/step.ts";
import { valueBytes, type WriteOutcome } from "../../values/operation.ts";

export type WriteInput = Extract<Input, { readonly type: "write" }>;
export type ReadInput = Extract<Input, { readonly type: "read" }>;

/** A write in its round. The other fields are those of that Round. */
export interface FlightRound
  extends Pick<
    Round,
    "submitSequence" | "promises" | "votes" | "votesBallot" | "asked" | "askAllTick" | "startedTick" | "untilTick"
  > {
  readonly input: WriteInput;
}

/** A write whose entry is proposed. */
export interface Proposal extends FlightRound {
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
  promised = NO_BALLOT;
  accepted = NO_BALLOT;
  acceptedEntry: Entry | null = null;
  acceptedProposer = 0;
  votesFrom = 0;
  loss = 0;
  restedPosition = 0;
  writes = 0;
  durable = 0;
  undecidedSinceTick = 0;
  nextCheckTick = 0;

  /** A write that waits for promises, because it passes the leader over. */
  takeover: FlightRound | null = null;
  proposal: Proposal | null = null;
  query: Query | null = null;
  /** The last turn with a reply to a client. */
  repliedTurn = -1;
  /** The last batch with a record of this flight, 0 = none. */
  lastToken = 0;
  /** As in OpenInstance (D14). */
  largeToken = 0;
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
    return !isBallot(this.promised);
  }

  hasClient(): boolean {
    return this.proposal !== null || this.query !== null || this.takeover !== null;
  }

  /** The size of its write, for the window of the proposer (D12). */
  proposedBytes(): number {
    if (this.proposal !== null) return this.key.length + this.proposal.entry.bytes.length;
    return this.takeover === null ? 0 : Math.max(valueBytes(this.takeover.input.operation), this.chosen.bytes.length);
  }

  isIdle(): boolean {
    return this.durable === this.writes && this.acceptedEntry === null && !this.hasClient();
  }

  /** The key instance that `step` would hold after the same inputs. */
  toInstance({ self, replicas }: Context): KeyInstance {
    const plog = emptyPLog(this.chosen);
    plog.chosenBallot = this.chosenBallot;
    plog.promised = this.promised;
    plog.votesFrom = this.votesFrom;
    plog.loss = this.loss;
    const instance = newKeyInstance(this.key, plog);
    instance.restedPosition = this.restedPosition;
    instance.writes = this.writes;
    instance.durable = this.durable;
    instance.undecidedSinceTick = this.undecidedSinceTick;
    if (this.acceptedEntry !== null) addAccept(instance, this, self);
    const round = this.proposal ?? this.takeover;
    if (round !== null) addRound(instance, round, this.proposal, self);
    if (this.query !== null) addReadRound(instance, this.query, replicas);
    return instance;
  }
}

function addAccept(instance: KeyInstance, flight: Flight, self: ReplicaId): void {
  const { plog } = instance;
  const { accepted, acceptedProposer: proposer } = flight;
  const position = flight.position + 1;
  plog.accepted = accepted;
  plog.acceptedEntry = flight.acceptedEntry;
  plog.acceptedProposer = proposer;
  instance.nextCheckTick = flight.nextCheckTick;
  if (isFastBallot(accepted) && accepted.replica === self) instance.fastBallotUsedAt = position;
  // A flight writes nothing while its entry is undecided, so the accept is its last record.
  const snapshot = { sequence: flight.writes, position, accepted, proposer };
  if (flight.durable === flight.writes) instance.durableAccept = snapshot;
  else instance.pendingAccepts.push(snapshot);
}

function addRound(instance: KeyInstance, round: FlightRound, proposal: Proposal | null, self: ReplicaId): void {
  const { input, submitSequence } = round;
  const { promised, chosen } = instance.plog;
  const position = chosen.position + 1;
  const isSubmit = submitSequence > 0;
  const isTakeover = !isSubmit && !isFastBallot(promised);
  const pending = newPending(input.client, self, input.request, input.operation, input.deadlineTick);
  const folded = proposal === null ? [] : [{ pending, outcome: proposal.outcome }];
  pending.submits = isSubmit ? 1 : 0;
  if (proposal !== null) {
    pending.since = pending.lastProposed = position;
    noteLargeResult(pending, proposal.outcome, folded, position);
  }
  if (isTakeover) {
    pending.prepares = 1;
    instance.highestRoundPosition = position;
    instance.highestRound = promised.round;
  }
  addOperation(instance, pending);
  instance.round = {
    position,
    phase: isSubmit ? "submit" : !isTakeover ? "fast" : proposal === null ? "prepare" : "accept",
    ballot: isSubmit ? NO_BALLOT : promised,
    entry: proposal?.entry ?? null,
    folded,
    submitSequence,
    before: isSubmit ? [{ pending, since: 0, lastProposed: 0 }] : [],
    promises: round.promises,
    votes: round.votes,
    votesBallot: round.votesBallot,
    refusals: 0,
    asked: round.asked,
    askAllTick: round.askAllTick,
    bestBallot: NO_BALLOT,
    bestEntry: null,
    startedTick: round.startedTick,
    repeats: 0,
    untilTick: round.untilTick,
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
