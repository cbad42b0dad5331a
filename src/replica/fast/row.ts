/**
 * An input that waits for its turn. The usual forms of ten messages are read straight from their frame, in the format
 * of codec/message.ts. All rows have one shape, so the code that handles them stays monomorphic.
 */
import type { ByteReader } from "../../base/cursor.ts";
import { isServedKey, type Key, rawKey } from "../../base/key.ts";
import { readBallot, readBallotFrom, readEntry, readEntryAt, readPosition, readReplica } from "../../codec/fields.ts";
import { type Ballot, NO_BALLOT, type ReplicaId } from "../../paxos/ballot.ts";
import { GENESIS } from "../../paxos/entry.ts";
import type { Message } from "../../paxos/message.ts";
import type { Input } from "../../paxos/step.ts";
import type { Flight } from "./flight.ts";

/** The types of rows. A message has its number on the wire. */
export const PREPARE = 0;
export const PROMISE = 1;
export const ACCEPT = 2;
export const ACCEPTED = 3;
export const LEARN = 5;
export const CHOSEN = 6;
export const SUBMIT = 7;
export const STATE_QUERY = 11;
export const STATE_REPLY = 12;
export const FETCH = 13;
/** The row holds an Input. */
export const INPUT = -1;

export class Row {
  readonly type: number;
  readonly key: Key;
  readonly from: ReplicaId;
  input: Input | null = null;
  flight: Flight | null = null;
  /** In a state query and its reply: of the sender's chosen entry. */
  position = 0;
  ballot = NO_BALLOT;
  /** The ballot of the sender's chosen entry. */
  baseBallot = NO_BALLOT;
  entry = GENESIS;
  /** The hash in a vote, or the number of a query. */
  number = 0;
  proposer = 0;
  leader = 0;
  incarnation = 0;
  targetIncarnation = 0;
  sequence = 0;

  constructor(type: number, key: Key, from: ReplicaId) {
    this.type = type;
    this.key = key;
    this.from = from;
  }

  /** Null for any other message, also a malformed one. The caller then reads it again with `decodeMessage`. */
  static read(reader: ByteReader, from: ReplicaId, replicas: number): Row | null {
    const type = reader.u8();
    const row = new Row(type, rawKey(reader.latin1()), from);
    return isServedKey(row.key) && readRow(reader, row, replicas) && !reader.failed ? row : null;
  }

  toInput(): Input {
    return this.input ?? { type: "message", from: this.from, message: messageOf(this) };
  }
}

/** A zero byte stands for no entry, and for no ballot. */
function readRow(reader: ByteReader, row: Row, replicas: number): boolean {
  switch (row.type) {
    case ACCEPT:
      row.position = readPosition(reader);
      row.ballot = readBallotFrom(reader, replicas, 0);
      row.entry = readEntryAt(reader, row.position);
      row.proposer = readReplica(reader, replicas);
      row.baseBallot = readBallot(reader, replicas);
      return reader.u8() === 0;
    case ACCEPTED:
      row.position = readPosition(reader);
      row.ballot = readBallotFrom(reader, replicas, 0);
      row.number = reader.u53();
      return (
        reader.u8() === 1 &&
        repeats(reader, row.ballot) &&
        repeats(reader, row.ballot) &&
        reader.varint() === row.position - 1
      );
    case LEARN:
      row.entry = readEntry(reader);
      return true;
    case CHOSEN:
      row.position = readPosition(reader);
      row.ballot = readBallotFrom(reader, replicas, 0);
      return true;
    case SUBMIT:
      row.position = readPosition(reader);
      row.entry = readEntryAt(reader, row.position);
      row.baseBallot = readBallot(reader, replicas);
      if (reader.u8() !== 0) return false;
      row.incarnation = reader.varint();
      row.targetIncarnation = reader.varint();
      row.sequence = reader.varint();
      return true;
    case STATE_QUERY:
      row.number = reader.varint();
      row.position = reader.varint();
      return true;
    case STATE_REPLY:
      // Only from a voter that has accepted nothing.
      row.number = reader.varint();
      if (reader.u8() !== 1) return false;
      row.position = reader.varint();
      row.baseBallot = readBallot(reader, replicas);
      row.leader = readReplica(reader, replicas);
      if (reader.u8() !== 0) return false;
      row.proposer = readReplica(reader, replicas);
      return reader.u8() === 0;
    case FETCH:
      row.position = readPosition(reader);
      return reader.u8() === 0;
    case PREPARE:
      row.position = readPosition(reader);
      row.ballot = readBallotFrom(reader, replicas, 1);
      row.baseBallot = readBallot(reader, replicas);
      return reader.u8() === 0;
    case PROMISE:
      // Only a granted one, from a voter that has accepted nothing.
      row.position = readPosition(reader);
      row.ballot = readBallotFrom(reader, replicas, 1);
      if (reader.u8() !== 1 || !repeats(reader, row.ballot)) return false;
      return reader.u8() + reader.u8() === 0 && reader.varint() === row.position - 1;
    default:
      return false;
  }
}

function repeats(reader: ByteReader, { round, replica, incarnation }: Ballot): boolean {
  return reader.varint() === round + 1 && reader.u8() === replica && reader.varint() === incarnation;
}

function messageOf(row: Row): Message {
  const { key, position, ballot, baseBallot, entry, number, proposer, incarnation, targetIncarnation, sequence } = row;
  switch (row.type) {
    case ACCEPT:
      return { type: "accept", key, position, ballot, entry, proposer, baseBallot, base: null };
    case ACCEPTED:
      return {
        type: "accepted",
        key,
        position,
        ballot,
        entryHash: number,
        granted: true,
        promised: ballot,
        accepted: ballot,
        chosenPosition: position - 1,
      };
    case PREPARE:
      return { type: "prepare", key, position, ballot, baseBallot, base: null };
    case PROMISE:
      return {
        type: "promise",
        key,
        position,
        ballot,
        granted: true,
        promised: ballot,
        accepted: NO_BALLOT,
        entry: null,
        chosenPosition: position - 1,
      };
    case LEARN:
      return { type: "learn", key, entry };
    case CHOSEN:
      return { type: "chosen", key, position, ballot };
    case SUBMIT:
      return { type: "submit", key, position, entry, baseBallot, base: null, incarnation, targetIncarnation, sequence };
    case STATE_QUERY:
      return { type: "state-query", key, query: number, knownPosition: position };
    case FETCH:
      return { type: "fetch", key, position, recover: false };
    default:
      return {
        type: "state-reply",
        key,
        query: number,
        votes: true,
        chosenPosition: position,
        chosenBallot: baseBallot,
        leader: row.leader,
        accepted: NO_BALLOT,
        proposer,
        entry: null,
      };
  }
}
