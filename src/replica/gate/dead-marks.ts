/** What the newest record of a key says about its death, and when the answers of a majority prove that (L9). */
import { heldState, type LoadContext } from "../../codec/key-records.js";
import { headOf } from "../../codec/record.js";
import { newestRecord } from "../../storage/loaded-key.js";
import type { LoadedKey } from "../../storage/store.js";
import { isDead, newestOf } from "./survey.js";

/** One member's answer for some keys. */
export interface DeadMarks {
  /** Of the newest entry of each key. 0: it has no record. NO_VOTE: the records prove nothing. */
  readonly positions: readonly number[];
  /** For each of these entries: CHOSEN or its ballot if it is dead, and otherwise LIVE. */
  readonly marks: readonly string[];
}

const NO_VOTE = -1;
export const CHOSEN = "chosen";
export const LIVE = "";

/** An expired value is not dead: a renewal may be under way, and only a tombstone stops it (P25). */
export function markOf(records: LoadedKey, context: LoadContext): [position: number, mark: string] {
  if (records.corrupt) return [NO_VOTE, LIVE];
  if (records.slots === 0) return [0, CHOSEN];
  const { position, header } = newestRecord(records);
  const held = heldState(position, header, context);
  if (held === null || held.learner || !held.votes) return [NO_VOTE, LIVE];
  const newest = newestOf(held).position;
  if (!isDead(header, 0)) return [newest, LIVE];
  const ballot = held.acceptedHash === 0 ? undefined : headOf(header, context.replicas)?.accepted;
  return [newest, ballot === undefined ? CHOSEN : `${ballot.round} ${ballot.replica} ${ballot.incarnation}`];
}

/** True if the highest entry that a majority names for this key is dead and chosen. */
export function isProvenDead(majority: readonly DeadMarks[], at: number): boolean {
  const positions = majority.map((answer) => answer.positions[at] ?? NO_VOTE);
  if (positions.includes(NO_VOTE)) return false;
  const highest = Math.max(...positions);
  const marks = majority.map((answer, member) => (positions[member] === highest ? (answer.marks[at] ?? LIVE) : LIVE));
  return marks.includes(CHOSEN) || marks.every((mark) => mark !== LIVE && mark === marks[0]);
}
