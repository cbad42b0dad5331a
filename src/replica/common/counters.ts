/** Counters of a replica since the start of the process. statistics.ts reports them. */
import type { Entry } from "../../paxos/entry.ts";
import type { Message } from "../../paxos/message.ts";

export class Counters {
  writes = 0;
  reads = 0;
  writesOk = 0;
  writesUnknown = 0;
  writesNotApplied = 0;
  messagesSent = 0;
  framesSent = 0;
  framesDropped = 0;
  interruptions = 0;
  forwards = 0;
  /** Inputs that the fast path has handled, and those that `step` has. */
  fastSteps = 0;
  generalSteps = 0;
  fastRounds = 0;
  submittedRounds = 0;
  prepares = 0;
  /** Joint commits that this replica has coordinated, and those for whose verdict it has had to ask (J3, J4). */
  jointCommits = 0;
  jointAborts = 0;
  jointRecoveries = 0;
  catchUps = 0;
  alarms = 0;
  /** Number of expirations of values that this replica has learned of (P25). */
  expired = 0;
  /** Keys for which this replica votes again (P31). */
  restored = 0;

  /** Number of Fetch messages that no Learn has answered yet. Most other entries come with commit notices (P13). */
  fetches = 0;
  keysFetched = 0;
  bytesFetched = 0;

  /** Counts the entry of a Learn from another replica. */
  countLearned({ bytes }: Entry): void {
    const answered = Math.min(1, this.fetches);
    this.fetches -= answered;
    this.keysFetched += answered;
    this.bytesFetched += answered * bytes.length;
  }

  /** Counts a message to another replica. Prepare goes to all others, so `rounds` divides by their number. */
  count(message: Message): void {
    switch (message.type) {
      case "forward":
        this.forwards++;
        return;
      case "submit":
        this.submittedRounds++;
        return;
      case "fetch":
        this.fetches++;
        return;
      case "prepare":
        this.prepares++;
        return;
      case "accept":
        // One round can send its entry to several peers (P8), so only the first Accept of an entry counts.
        if (message.ballot.round === 0 && message.entry.hash !== this.#lastHash) this.fastRounds++;
        this.#lastHash = message.entry.hash;
        return;
      default:
    }
  }

  #lastHash = 0;

  /** Number of rounds, derived from the messages to `others` replicas. */
  rounds(others: number): { readonly fast: number; readonly twoPhase: number } {
    return { fast: this.fastRounds, twoPhase: Math.round(this.prepares / Math.max(1, others)) };
  }
}
