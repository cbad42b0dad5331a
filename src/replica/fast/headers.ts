/** The record headers of flights: format 2 of codec/record.ts. */
import {
  addOutline,
  CLASS_DELETED,
  CLASS_LIVE,
  expirySecond,
  headOf,
  PINNED_SECOND,
  RECORD_HEADER_BYTES,
  traitsOf,
} from "../../codec/record.js";
import type { Ballot } from "../../paxos/ballot.js";
import type { Context } from "../../paxos/context.js";
import { decodeEntry, isAbsent, isLikelyLive } from "../../paxos/entry.js";
import { ABSENT_HASH } from "../../paxos/plog.js";
import { newestRecord } from "../../storage/loaded-key.js";
import type { LoadedKey } from "../../storage/store.js";
import { isPinning } from "../../values/transaction-fields.js";
import type { Flight } from "./flight.js";

// Offsets and flags, as in the table of codec/record.ts.
const [AT_LEADER, AT_EXPIRY, AT_PROMISED, AT_ACCEPTED, AT_HASH, AT_BASE_HASH, AT_VOTES_FROM] = [
  4, 8, 12, 25, 40, 48, 56,
];
const [FORMAT, FLAG_CHOSEN, FLAG_ENTRY] = [2, 1, 4];
const TWO_32 = 0x1_0000_0000;

const header = new Uint8Array(RECORD_HEADER_BYTES);
const view = new DataView(header.buffer);

/**
 * Fills the flight from the key's records. Returns false unless this replica votes for the key, and its newest
 * record has a chosen entry in memory.
 */
export function loadFlight(flight: Flight, records: LoadedKey, { replicas, lossAll }: Context): boolean {
  const { position, header: stored, value } = newestRecord(records);
  const head = records.slots === 1 || records.slot[0].position < position ? headOf(stored, replicas) : null;
  if (head?.chosen !== true || head.learner || head.loss < lossAll) return false;
  if (position < 1 || position + 1 < head.votesFrom) return false;
  flight.position = position;
  flight.leader = head.leader;
  flight.chosenBallot = head.accepted;
  flight.votesFrom = head.votesFrom;
  flight.loss = head.loss;
  if (!flight.needsEntry) return true;
  const entry = value === null || value.length > MAX_FLIGHT_BYTES ? null : decodeEntry(value);
  if (entry?.hash !== head.entryHash || entry.position !== position || entry.leader % replicas !== head.leader)
    return false;
  flight.chosen = entry;
  return !isAbsent(entry);
}

/** With larger entries, copying their bytes costs more than the general path does. */
export const MAX_FLIGHT_BYTES = 4096;

/** The header for the flight's newest entry, whose ballot is a fast one or none. Valid until the next call. */
export function headerOf(flight: Flight): Uint8Array {
  const isChosen = flight.acceptedEntry === null;
  const entry = flight.acceptedEntry ?? flight.chosen;
  header[0] = isLikelyLive(entry) ? CLASS_LIVE : CLASS_DELETED;
  header[1] = traitsOf(entry) | FLAG_ENTRY | (isChosen ? FLAG_CHOSEN : 0);
  header[2] = FORMAT;
  header[3] = flight.acceptedProposer;
  view.setInt32(AT_LEADER, entry.leader | (flight.loss << 8), true);
  view.setUint32(AT_EXPIRY, isPinning(entry.transactions) ? PINNED_SECOND : expirySecond(entry.expiryMs), true);
  putBallot(AT_PROMISED, flight.accepted);
  putBallot(AT_ACCEPTED, isChosen ? flight.chosenBallot : flight.accepted);
  putNumber(AT_HASH, entry.hash);
  putNumber(AT_BASE_HASH, isChosen || isAbsent(flight.chosen) ? ABSENT_HASH : flight.chosen.hash);
  putNumber(AT_VOTES_FROM, flight.votesFrom);
  addOutline(header, entry, flight.votesFrom);
  return header;
}

/** Also clears the first byte of the next field. */
function putBallot(at: number, { round, replica, incarnation }: Ballot): void {
  header[at] = round + 1;
  header[at + 5] = replica;
  putNumber(at + 6, incarnation);
}

function putNumber(at: number, value: number): void {
  view.setUint32(at, value, true);
  view.setUint32(at + 4, value / TWO_32, true);
}
