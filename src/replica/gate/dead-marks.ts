/** What the newest record of a key says about its death, and when the answers of members prove that (L9, L10). */
import { heldState, type LoadContext } from "../../codec/key-records.ts";
import { headOf, isChosen, isPastDeadline, isUndecided } from "../../codec/record.ts";
import { isFastBallot, type ReplicaId } from "../../paxos/ballot.ts";
import { newestRecord } from "../../storage/loaded-key.ts";
import type { LoadedKey } from "../../storage/store.ts";
import { isDead, newestOf } from "./survey.ts";

/** One member's answer for some keys. */
export interface DeadMarks {
  readonly replica: ReplicaId;
  /** Of the newest entry of each key. 0: it has no record. NO_VOTE: the records prove nothing. */
  readonly positions: readonly number[];
  /** For each of these entries: CHOSEN or its ballot if it is dead, and otherwise LIVE or EXPIRED. */
  readonly marks: readonly string[];
}

export interface MarkContext extends LoadContext {
  readonly self: ReplicaId;
  readonly wallMs: number;
}

const NO_VOTE = -1;
export const CHOSEN = "chosen";
export const LIVE = "";
/** The value has expired, but not by the time that the question names. So a renewal may be under way. */
export const EXPIRED = "expired";
/** The mark of a fast ballot begins with this and the number of its leader. */
const FAST = "fast";

/** Values count as dead if they have expired by `passedMs`, which all members must have promised (L10). */
export function markOf(records: LoadedKey, context: MarkContext, passedMs: number): [position: number, mark: string] {
  if (records.corrupt) return [NO_VOTE, LIVE];
  if (records.slots === 0) return [0, CHOSEN];
  const { position, header } = newestRecord(records);
  const held = heldState(position, header, context);
  if (held === null || held.learner || !held.votes) return [NO_VOTE, LIVE];
  const newest = newestOf(held).position;
  if (!isDead(header, 0)) {
    // After a bare promise, the Accept of a renewal may be under way.
    if (!isChosen(header) && !isUndecided(header)) return [position, LIVE];
    if (!isPastDeadline(header, passedMs)) return [newest, isPastDeadline(header, context.wallMs) ? EXPIRED : LIVE];
  }
  const ballot = held.acceptedHash === 0 ? undefined : headOf(header, context.replicas)?.accepted;
  if (ballot === undefined) return [newest, CHOSEN];
  return [newest, `${isFastBallot(ballot) ? FAST : ballot.round} ${ballot.replica} ${ballot.incarnation}`];
}

export function isDeadMark(mark: string): boolean {
  return mark !== LIVE && mark !== EXPIRED;
}

/** True if the highest entry that these members name for the key is dead and chosen. They are at least a majority. */
export function isProvenDead(members: readonly DeadMarks[], at: number): boolean {
  const positions = members.map((answer) => answer.positions[at] ?? NO_VOTE);
  if (positions.includes(NO_VOTE)) return false;
  const highest = Math.max(...positions);
  const marks = members.map((answer, member) => (positions[member] === highest ? (answer.marks[at] ?? LIVE) : LIVE));
  if (marks.includes(CHOSEN)) return true;
  const [ballot = LIVE] = marks;
  if (!isDeadMark(ballot) || marks.some((mark) => mark !== ballot)) return false;
  // A fast ballot needs the vote of its leader (P9).
  return !ballot.startsWith(FAST) || members.some(({ replica }) => ballot.startsWith(`${FAST} ${replica} `));
}
