/** Where the results of fast steps go, and the bytes of their messages, in the format of codec/message.ts. */
import type { ByteWriter } from "../../base/cursor.ts";
import type { Key } from "../../base/key.ts";
import { writeBallot } from "../../codec/fields.ts";
import { type Ballot, NO_BALLOT, type ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import type { Entry } from "../../paxos/entry.ts";
import type { Notice } from "../../paxos/message.ts";
import type { Flight, Proposal } from "./flight.ts";
import { ACCEPT, ACCEPTED, LEARN, PREPARE, PROMISE, STATE_QUERY, STATE_REPLY, SUBMIT } from "./row.ts";

/** A record of a flight in a batch that is not durable yet. */
export interface FlightRecord {
  readonly flight: Flight;
  readonly sequence: number;
  /** Who gets the vote for `entry` at `ballot` when the record is durable (P2); -1 = the entry is chosen. */
  readonly proposer: ReplicaId | -1;
  readonly position: number;
  /** Null: the vote is a promise. */
  readonly entry: Entry | null;
  readonly ballot: Ballot;
}

export interface FastOutput {
  /** The frame to which the caller adds one message. Null if the peer is not connected. */
  frameFor(to: ReplicaId, needsAnswer: boolean): ByteWriter | null;
  notify(to: ReplicaId, notice: Notice): void;
  /** `isNew`: the entry is written too, not only its header. */
  record(record: FlightRecord, header: Uint8Array, isNew: boolean): void;
}

function begin(output: FastOutput, to: ReplicaId, type: number, key: Key): ByteWriter | null {
  const out = output.frameFor(to, type === ACCEPT || type === SUBMIT || type === STATE_QUERY || type === PREPARE);
  out?.u8(type);
  out?.latin1(key);
  return out;
}

export function writeAccept(output: FastOutput, to: ReplicaId, flight: Flight, entry: Entry): void {
  const out = begin(output, to, ACCEPT, flight.key);
  if (out === null) return;
  out.varint(entry.position);
  writeBallot(out, flight.accepted);
  out.blob(entry.bytes);
  out.u8(flight.acceptedProposer);
  writeBallot(out, flight.chosenBallot);
  out.u8(0);
}

export function writePrepare(output: FastOutput, to: ReplicaId, flight: Flight): void {
  const out = begin(output, to, PREPARE, flight.key);
  if (out === null) return;
  out.varint(flight.position + 1);
  writeBallot(out, flight.promised);
  writeBallot(out, flight.chosenBallot);
  out.u8(0);
}

export function writeVote(output: FastOutput, { flight, proposer, position, entry, ballot }: FlightRecord): void {
  const out = begin(output, proposer, entry === null ? PROMISE : ACCEPTED, flight.key);
  if (out === null) return;
  out.varint(position);
  writeBallot(out, ballot);
  if (entry !== null) out.u53(entry.hash);
  out.u8(1);
  writeBallot(out, ballot);
  writeBallot(out, entry === null ? NO_BALLOT : ballot);
  if (entry === null) out.u8(0);
  out.varint(position - 1);
}

export function writeLearn(output: FastOutput, to: ReplicaId, { key, chosen }: Flight): void {
  begin(output, to, LEARN, key)?.blob(chosen.bytes);
}

export function writeSubmit(output: FastOutput, context: Context, flight: Flight, proposal: Proposal): void {
  const out = begin(output, flight.leader, SUBMIT, flight.key);
  if (out === null) return;
  out.varint(proposal.entry.position);
  out.blob(proposal.entry.bytes);
  writeBallot(out, flight.chosenBallot);
  out.u8(0);
  out.varint(context.incarnation);
  out.varint(context.peerIncarnations[flight.leader] ?? 0);
  out.varint(proposal.submitSequence);
}

export function writeQuery(output: FastOutput, to: ReplicaId, flight: Flight, query: number): void {
  const out = begin(output, to, STATE_QUERY, flight.key);
  out?.varint(query);
  out?.varint(flight.position);
}

/** The state of a voter that has accepted nothing, without its entry. */
export function writeState(output: FastOutput, to: ReplicaId, flight: Flight, query: number): void {
  const out = begin(output, to, STATE_REPLY, flight.key);
  if (out === null) return;
  out.varint(query);
  out.u8(1);
  out.varint(flight.position);
  writeBallot(out, flight.chosenBallot);
  out.u32(flight.leader); // and three zero bytes: no ballot, no proposer, no entry
}
