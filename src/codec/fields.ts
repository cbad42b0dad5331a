/**
 * The fields of messages: ballots, replica ids, flags, entries, short texts. They come from a peer, so they are
 * validated and never asserted (section 8 of protocol.md). A value out of range sets the reader to `failed`, and the
 * whole message is dropped. All bytes that are read stay valid after the frame is overwritten.
 */
import { assert } from "../base/assert.ts";
import { type ByteReader, type ByteWriter, OWN_BUFFER_BYTES } from "../base/cursor.ts";
import { isDataKey, type Key, rawKey } from "../base/key.ts";
import { copyOfBytes } from "../base/small-bytes.ts";
import { type Ballot, NO_BALLOT, type ReplicaId } from "../paxos/ballot.ts";
import { decodeEntry, type Entry, GENESIS } from "../paxos/entry.ts";
import type { RequestId } from "../paxos/request-list.ts";

/** Limit in characters. A longer text is cut when it is written, and refused when it is read. */
const MAX_TEXT = 512;
const NO_BYTES = new Uint8Array(0);

/** The round is written plus one, so NO_BALLOT is a single zero byte. */
export function writeBallot(out: ByteWriter, ballot: Ballot): void {
  out.varint(ballot.round + 1);
  if (ballot.round < 0) return;
  out.u8(ballot.replica);
  out.varint(ballot.incarnation);
}

/** Reads any ballot, NO_BALLOT too. */
export function readBallot(reader: ByteReader, replicas: number): Ballot {
  const round = reader.varint() - 1;
  if (round < 0) return NO_BALLOT;
  const replica = readReplica(reader, replicas);
  const incarnation = reader.varint();
  return { round, replica, incarnation };
}

/** Reads a ballot of this round or a higher one: 0 allows fast ballots, 1 only ordinary ones. */
export function readBallotFrom(reader: ByteReader, replicas: number, leastRound: 0 | 1): Ballot {
  const ballot = readBallot(reader, replicas);
  if (ballot.round < leastRound) reader.failed = true;
  return ballot;
}

export function readReplica(reader: ByteReader, replicas: number): ReplicaId {
  const replica = reader.u8();
  if (replica >= replicas) reader.failed = true;
  return replica;
}

export function readDataKey(reader: ByteReader): Key {
  const key = rawKey(reader.latin1());
  if (!isDataKey(key)) reader.failed = true;
  return key;
}

/** Positions begin at 1. */
export function readPosition(reader: ByteReader): number {
  const position = reader.varint();
  if (position < 1) reader.failed = true;
  return position;
}

export function writeFlag(out: ByteWriter, flag: boolean): void {
  out.u8(flag ? 1 : 0);
}

/** Only the bytes 0 and 1 are valid. */
export function readFlag(reader: ByteReader): boolean {
  const value = reader.u8();
  if (value > 1) reader.failed = true;
  return value === 1;
}

export function writeText(out: ByteWriter, text: string): void {
  out.latin1(text.length > MAX_TEXT ? text.slice(0, MAX_TEXT) : text);
}

export function readText(reader: ByteReader): string {
  const text = reader.latin1();
  if (text.length > MAX_TEXT) reader.failed = true;
  return text;
}

/**
 * Reads bytes that stay valid: a copy, or a view if they fill most of a buffer that is never written again. The copy is
 * not made with `slice`, which returns a view if the reader's bytes are a Buffer.
 */
export function readOwnBytes(reader: ByteReader): Uint8Array {
  const length = reader.varint();
  if (length === 0) return NO_BYTES;
  const view = reader.bytes(length);
  const bufferBytes = length > OWN_BUFFER_BYTES / 2 ? view.buffer.byteLength : 0; // `buffer` is a slow getter
  if (bufferBytes >= OWN_BUFFER_BYTES && view.length > bufferBytes / 2) return view;
  return copyOfBytes(view);
}

/** Writes an entry. Null and GENESIS are written as the length 0. */
export function writeOptionalEntry(out: ByteWriter, entry: Entry | null): void {
  if (entry === null) out.varint(0);
  else out.shared(entry.bytes);
}

export function writeEntry(out: ByteWriter, entry: Entry): void {
  assert(entry.position >= 1, "position 0 has no entry");
  out.shared(entry.bytes);
}

/** Null if there is no entry, or if it is malformed. A malformed one also fails the reader. */
function readOptionalEntry(reader: ByteReader): Entry | null {
  const bytes = readOwnBytes(reader);
  if (bytes.length === 0) return null;
  const entry = decodeEntry(bytes);
  if (entry === null) {
    reader.failed = true;
    return null;
  }
  return entry;
}

export function readEntry(reader: ByteReader): Entry {
  const entry = readOptionalEntry(reader);
  if (entry !== null) return entry;
  reader.failed = true;
  return GENESIS;
}

/** Reads an entry of exactly this position, or none. */
export function readOptionalEntryAt(reader: ByteReader, position: number): Entry | null {
  const entry = readOptionalEntry(reader);
  if (entry !== null && entry.position !== position) reader.failed = true;
  return entry;
}

export function readEntryAt(reader: ByteReader, position: number): Entry {
  const entry = readEntry(reader);
  if (entry.position !== position) reader.failed = true;
  return entry;
}

export function writeRequestId(out: ByteWriter, id: RequestId): void {
  out.u8(id.replica);
  out.varint(id.incarnation);
  out.varint(id.counter);
}

export function readRequestId(reader: ByteReader, replicas: number): RequestId {
  const replica = readReplica(reader, replicas);
  const incarnation = reader.varint();
  const counter = reader.varint();
  return { replica, incarnation, counter };
}

/** Reads a member of a closed list. A byte out of range fails the reader and yields the first member. */
export function readChoice<T extends string>(reader: ByteReader, choices: readonly [T, ...T[]]): T {
  const choice = choices[reader.u8()];
  if (choice !== undefined) return choice;
  reader.failed = true;
  return choices[0];
}

export function writeChoice<T extends string>(out: ByteWriter, choices: readonly [T, ...T[]], choice: T): void {
  const place = choices.indexOf(choice);
  assert(place >= 0, "the value is in the closed list");
  out.u8(place);
}
