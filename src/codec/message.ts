/**
 * Messages as bytes: the type, the key, then the fields in the order of src/paxos/message.ts. Decoding validates
 * ranges, and that entries belong to the named positions. It returns null for a malformed message and never throws.
 * Encoding allocates nothing.
 */
import { assert, unreachable } from "../base/assert.ts";
import type { ByteReader, ByteWriter } from "../base/cursor.ts";
import { type Key, NODE_NAMESPACE, rawKey } from "../base/key.ts";
import { isBallot } from "../paxos/ballot.ts";
import type {
  AcceptedMessage,
  AcceptMessage,
  BehindMessage,
  ForwardMessage,
  ForwardReplyMessage,
  Message,
  PrepareMessage,
  PromiseMessage,
  StateReplyMessage,
  SubmitMessage,
  SubmitRefusedMessage,
} from "../paxos/message.ts";
import {
  readBallot,
  readBallotFrom,
  readChoice,
  readEntry,
  readEntryAt,
  readFlag,
  readPosition,
  readOptionalEntryAt,
  readReplica,
  readRequestId,
  writeBallot,
  writeChoice,
  writeEntry,
  writeFlag,
  writeOptionalEntry,
  writeRequestId,
} from "./fields.ts";
import { readOperation, readOutcome, writeOperation, writeOutcome } from "./operation.ts";

/** Part of the wire format: append only. */
const TYPES = [
  "prepare",
  "promise",
  "accept",
  "accepted",
  "behind",
  "learn",
  "chosen",
  "submit",
  "submit-refused",
  "forward",
  "forward-reply",
  "state-query",
  "state-reply",
  "fetch",
] as const satisfies readonly Message["type"][];
const PHASES = ["prepare", "accept", "submit"] as const satisfies readonly BehindMessage["phase"][];

/** The shortest message: type, length of the key, one byte of key, position. */
export const LEAST_MESSAGE_BYTES = 4;

export function encodeMessage(out: ByteWriter, message: Message): void {
  assert(message.key.length > 0 && !message.key.startsWith(NODE_NAMESPACE), "a node's own records never leave it");
  writeChoice(out, TYPES, message.type);
  out.latin1(message.key);
  switch (message.type) {
    case "prepare":
      encodePrepare(out, message);
      return;
    case "promise":
      encodePromise(out, message);
      return;
    case "accept":
      encodeAccept(out, message);
      return;
    case "accepted":
      encodeAccepted(out, message);
      return;
    case "behind":
      encodeBehind(out, message);
      return;
    case "learn":
      writeEntry(out, message.entry);
      return;
    case "chosen":
      out.varint(message.position);
      writeBallot(out, message.ballot);
      return;
    case "submit":
      encodeSubmit(out, message);
      return;
    case "submit-refused":
      encodeSubmitRefused(out, message);
      return;
    case "forward":
      encodeForward(out, message);
      return;
    case "forward-reply":
      encodeForwardReply(out, message);
      return;
    case "state-query":
      out.varint(message.query);
      out.varint(message.knownPosition);
      return;
    case "state-reply":
      encodeStateReply(out, message);
      return;
    case "fetch":
      out.varint(message.position);
      writeFlag(out, message.recover);
      return;
    default:
      unreachable(message);
  }
}

/** Reads a message from a group of `replicas`. Null if it is malformed. Then the rest of the frame cannot be read. */
export function decodeMessage(reader: ByteReader, replicas: number): Message | null {
  const type = readChoice(reader, TYPES);
  const text = reader.latin1();
  // A peer must never reach the records in which a node remembers its own state.
  if (text.length === 0 || text.startsWith(NODE_NAMESPACE)) reader.failed = true;
  if (reader.failed) return null;
  const message = decodeFields(reader, replicas, type, rawKey(text));
  return reader.failed ? null : message;
}

function decodeFields(reader: ByteReader, replicas: number, type: Message["type"], key: Key): Message {
  switch (type) {
    case "prepare":
      return decodePrepare(reader, replicas, key);
    case "promise":
      return decodePromise(reader, replicas, key);
    case "accept":
      return decodeAccept(reader, replicas, key);
    case "accepted":
      return decodeAccepted(reader, replicas, key);
    case "behind":
      return decodeBehind(reader, replicas, key);
    case "learn":
      return { type, key, entry: readEntry(reader) };
    case "chosen": {
      const position = readPosition(reader);
      return { type, key, position, ballot: readBallotFrom(reader, replicas, 0) };
    }
    case "submit":
      return decodeSubmit(reader, replicas, key);
    case "submit-refused":
      return decodeSubmitRefused(reader, replicas, key);
    case "forward":
      return decodeForward(reader, replicas, key);
    case "forward-reply":
      return decodeForwardReply(reader, replicas, key);
    case "state-query": {
      const query = reader.varint();
      return { type, key, query, knownPosition: reader.varint() };
    }
    case "state-reply":
      return decodeStateReply(reader, replicas, key);
    case "fetch": {
      const position = readPosition(reader);
      return { type, key, position, recover: readFlag(reader) };
    }
    default:
      return unreachable(type);
  }
}

function encodePrepare(out: ByteWriter, message: PrepareMessage): void {
  out.varint(message.position);
  writeBallot(out, message.ballot);
  writeBallot(out, message.baseBallot);
  writeOptionalEntry(out, message.base);
}

function decodePrepare(reader: ByteReader, replicas: number, key: Key): PrepareMessage {
  const position = readPosition(reader);
  const ballot = readBallotFrom(reader, replicas, 1);
  const baseBallot = readBallot(reader, replicas);
  const base = readOptionalEntryAt(reader, position - 1);
  return { type: "prepare", key, position, ballot, baseBallot, base };
}

function encodePromise(out: ByteWriter, message: PromiseMessage): void {
  out.varint(message.position);
  writeBallot(out, message.ballot);
  writeFlag(out, message.granted);
  writeBallot(out, message.promised);
  writeBallot(out, message.accepted);
  writeOptionalEntry(out, message.entry);
  out.varint(message.chosenPosition);
}

function decodePromise(reader: ByteReader, replicas: number, key: Key): PromiseMessage {
  const position = readPosition(reader);
  const ballot = readBallotFrom(reader, replicas, 1);
  const granted = readFlag(reader);
  const promised = readBallot(reader, replicas);
  const accepted = readBallot(reader, replicas);
  const entry = readOptionalEntryAt(reader, position);
  const chosenPosition = reader.varint();
  // Phase two proposes the accepted entry of the highest ballot (P11), so the Promise has to bring that entry.
  if (granted && isBallot(accepted) !== (entry !== null)) reader.failed = true;
  return { type: "promise", key, position, ballot, granted, promised, accepted, entry, chosenPosition };
}

function encodeAccept(out: ByteWriter, message: AcceptMessage): void {
  out.varint(message.position);
  writeBallot(out, message.ballot);
  writeEntry(out, message.entry);
  out.u8(message.proposer);
  writeBallot(out, message.baseBallot);
  writeOptionalEntry(out, message.base);
}

function decodeAccept(reader: ByteReader, replicas: number, key: Key): AcceptMessage {
  const position = readPosition(reader);
  const ballot = readBallotFrom(reader, replicas, 0);
  const entry = readEntryAt(reader, position);
  const proposer = readReplica(reader, replicas);
  const baseBallot = readBallot(reader, replicas);
  const base = readOptionalEntryAt(reader, position - 1);
  return { type: "accept", key, position, ballot, entry, proposer, baseBallot, base };
}

function encodeAccepted(out: ByteWriter, message: AcceptedMessage): void {
  out.varint(message.position);
  writeBallot(out, message.ballot);
  out.u53(message.entryHash);
  writeFlag(out, message.granted);
  writeBallot(out, message.promised);
  writeBallot(out, message.accepted);
  out.varint(message.chosenPosition);
}

function decodeAccepted(reader: ByteReader, replicas: number, key: Key): AcceptedMessage {
  const position = readPosition(reader);
  const ballot = readBallotFrom(reader, replicas, 0);
  const entryHash = reader.u53();
  const granted = readFlag(reader);
  const promised = readBallot(reader, replicas);
  const accepted = readBallot(reader, replicas);
  const chosenPosition = reader.varint();
  return { type: "accepted", key, position, ballot, entryHash, granted, promised, accepted, chosenPosition };
}

function encodeBehind(out: ByteWriter, message: BehindMessage): void {
  out.varint(message.position);
  writeBallot(out, message.ballot);
  writeChoice(out, PHASES, message.phase);
  out.varint(message.chosenPosition);
  out.varint(message.sequence);
}

function decodeBehind(reader: ByteReader, replicas: number, key: Key): BehindMessage {
  const position = readPosition(reader);
  const ballot = readBallot(reader, replicas);
  const phase = readChoice(reader, PHASES);
  const chosenPosition = reader.varint();
  const sequence = reader.varint();
  return { type: "behind", key, position, ballot, phase, chosenPosition, sequence };
}

function encodeSubmit(out: ByteWriter, message: SubmitMessage): void {
  out.varint(message.position);
  writeEntry(out, message.entry);
  writeBallot(out, message.baseBallot);
  writeOptionalEntry(out, message.base);
  out.varint(message.incarnation);
  out.varint(message.targetIncarnation);
  out.varint(message.sequence);
}

function decodeSubmit(reader: ByteReader, replicas: number, key: Key): SubmitMessage {
  const position = readPosition(reader);
  const entry = readEntryAt(reader, position);
  const baseBallot = readBallot(reader, replicas);
  const base = readOptionalEntryAt(reader, position - 1);
  const incarnation = reader.varint();
  const targetIncarnation = reader.varint();
  const sequence = reader.varint();
  return { type: "submit", key, position, entry, baseBallot, base, incarnation, targetIncarnation, sequence };
}

function encodeSubmitRefused(out: ByteWriter, message: SubmitRefusedMessage): void {
  out.varint(message.position);
  out.varint(message.sequence);
  writeBallot(out, message.promised);
  out.varint(message.chosenPosition);
  writeOptionalEntry(out, message.entry);
}

function decodeSubmitRefused(reader: ByteReader, replicas: number, key: Key): SubmitRefusedMessage {
  const position = readPosition(reader);
  const sequence = reader.varint();
  const promised = readBallot(reader, replicas);
  const chosenPosition = reader.varint();
  const entry = readOptionalEntryAt(reader, chosenPosition);
  return { type: "submit-refused", key, position, sequence, promised, chosenPosition, entry };
}

function encodeForward(out: ByteWriter, message: ForwardMessage): void {
  writeRequestId(out, message.request);
  writeOperation(out, message.operation);
  out.varint(message.since);
  out.varint(message.remainingTicks);
  out.varint(message.targetIncarnation);
  out.varint(message.sequence);
}

function decodeForward(reader: ByteReader, replicas: number, key: Key): ForwardMessage {
  const request = readRequestId(reader, replicas);
  const operation = readOperation(reader);
  const since = reader.varint();
  const remainingTicks = reader.varint();
  const targetIncarnation = reader.varint();
  const sequence = reader.varint();
  return { type: "forward", key, request, operation, since, remainingTicks, targetIncarnation, sequence };
}

function encodeForwardReply(out: ByteWriter, message: ForwardReplyMessage): void {
  writeRequestId(out, message.request);
  writeOutcome(out, message.outcome);
  out.varint(message.position);
  out.varint(message.sequence);
}

function decodeForwardReply(reader: ByteReader, replicas: number, key: Key): ForwardReplyMessage {
  const request = readRequestId(reader, replicas);
  const outcome = readOutcome(reader);
  const position = reader.varint();
  return { type: "forward-reply", key, request, outcome, position, sequence: reader.varint() };
}

function encodeStateReply(out: ByteWriter, message: StateReplyMessage): void {
  out.varint(message.query);
  writeFlag(out, message.votes);
  out.varint(message.chosenPosition);
  writeBallot(out, message.chosenBallot);
  out.u8(message.leader);
  writeBallot(out, message.accepted);
  out.u8(message.proposer);
  writeOptionalEntry(out, message.entry);
}

function decodeStateReply(reader: ByteReader, replicas: number, key: Key): StateReplyMessage {
  const query = reader.varint();
  const votes = readFlag(reader);
  const chosenPosition = reader.varint();
  const chosenBallot = readBallot(reader, replicas);
  const leader = readReplica(reader, replicas);
  const accepted = readBallot(reader, replicas);
  const proposer = readReplica(reader, replicas);
  const entry = readOptionalEntryAt(reader, chosenPosition);
  return { type: "state-reply", key, query, votes, chosenPosition, chosenBallot, leader, accepted, proposer, entry };
}
