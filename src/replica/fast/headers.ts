/** The record headers of flights: format 2 of codec/record.ts. */
import {
  addOutline,
  CLASS_DELETED,
  CLASS_LIVE,
  CLASS_NOTHING,
  expirySecond,
  headOf,
  PINNED_SECOND,
  RECORD_HEADER_BYTES,
  traitsOf,
} from "../../codec/record.ts";
import { type Ballot, isBallot } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import { decodeEntry, type Entry, isAbsent, isLikelyLive } from "../../paxos/entry.ts";
import { ABSENT_HASH, leaderOf } from "../../paxos/plog.ts";
import { newestRecord } from "../../storage/loaded-key.ts";
import type { LoadedKey } from "../../storage/store.ts";
import { isPinning } from "../../values/transaction-fields.ts";
import type { Flight } from "./flight.ts";
import { loadPLog } from "../../codec/key-records.ts";

// Offsets and flags, as in the table of codec/record.ts.
const [AT_LEADER, AT_EXPIRY, AT_PROMISED, AT_ACCEPTED, AT_HASH, AT_BASE_HASH, AT_VOTES_FROM] = [
  4, 8, 12, 25, 40, 48, 56,
];
const AT_OUTLINE = 39;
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
  const entry = value === null || value.length > MAX_FLIGHT_BYTES ? null : decodeEntry(value, head.entryHash);
  if (entry?.hash !== head.entryHash || entry.position !== position || entry.leader % replicas !== head.leader)
    return false;
  flight.chosen = entry;
  return !isAbsent(entry);
}

/** Like `loadFlight`, for a key whose newest record is the promise of a takeover. */
export function loadPromised(flight: Flight, records: LoadedKey, context: Context, absent: Entry): boolean {
  if (!flight.needsEntry || newestRecord(records).valueBytes > 0) return false;
  const loaded = loadPLog(records, context, absent);
  if (loaded.kind !== "ready") return false;
  const { chosen, chosenBallot, promised, acceptedEntry, learner, votesFrom, loss } = loaded.plog;
  if (promised.round !== TAKEOVER_ROUND || acceptedEntry !== null) return false;
  if (learner || chosen.position + 1 < votesFrom) return false;
  flight.chosen = chosen;
  flight.position = chosen.position;
  flight.leader = leaderOf(flight.key, chosen, context.replicas);
  flight.chosenBallot = chosenBallot;
  flight.promised = promised;
  flight.votesFrom = votesFrom;
  flight.loss = loss;
  return true;
}

/** The first ordinary ballot of a position has this round. A higher one shows a conflict. */
export const TAKEOVER_ROUND = 1;

/** A flight copies its entry into frames. The general path sends larger ones without a copy. */
export const MAX_FLIGHT_BYTES = 1 << 20;

/** The header for the flight's newest record, whose ballots have rounds up to TAKEOVER_ROUND. Valid until the next call. */
export function headerOf(flight: Flight): Uint8Array {
  const isChosen = !isBallot(flight.promised);
  const hasEntry = isChosen || flight.acceptedEntry !== null;
  const entry = flight.acceptedEntry ?? flight.chosen;
  header[0] = isLikelyLive(entry) ? CLASS_LIVE : hasEntry || flight.position > 0 ? CLASS_DELETED : CLASS_NOTHING;
  header[1] = traitsOf(entry) | (hasEntry ? FLAG_ENTRY : 0) | (isChosen ? FLAG_CHOSEN : 0);
  header[2] = FORMAT;
  header[3] = flight.acceptedProposer;
  view.setInt32(AT_LEADER, (hasEntry ? entry.leader : 0) | (flight.loss << 8), true);
  view.setUint32(AT_EXPIRY, isPinning(entry.transactions) ? PINNED_SECOND : expirySecond(entry.expiryMs), true);
  putBallot(AT_PROMISED, flight.promised);
  putBallot(AT_ACCEPTED, isChosen ? flight.chosenBallot : flight.accepted);
  putNumber(AT_HASH, hasEntry ? entry.hash : 0);
  putNumber(AT_BASE_HASH, isChosen || isAbsent(flight.chosen) ? ABSENT_HASH : flight.chosen.hash);
  putNumber(AT_VOTES_FROM, flight.votesFrom);
  if (hasEntry) addOutline(header, entry, flight.votesFrom);
  else header[AT_OUTLINE] = 0;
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
