/**
 * Finds messages that their receiver will ignore in all later states. States that differ only in such messages are
 * equal. These are answers to ended rounds and queries, whose ballots and numbers are never used again, and messages
 * about positions that the receiver already knows as chosen.
 */
import { isFastBallot, sameBallot } from "../../../src/paxos/ballot.ts";
import type { KeyInstance } from "../../../src/paxos/key-instance.ts";
import type { Message } from "../../../src/paxos/message.ts";
import type { Replica } from "../model/model-cluster.ts";

/** `mayLoseState`: the replica can crash, and then loses what it learned from a commit notice. */
export function isObsolete(
  message: Message,
  { context }: Replica,
  instance: KeyInstance,
  mayLoseState: boolean,
): boolean {
  const { plog, round, read } = instance;
  switch (message.type) {
    case "promise":
      return round?.phase !== "prepare" || !sameBallot(round.ballot, message.ballot);
    case "accepted":
      if (isFastBallot(message.ballot)) return false; // a repeated Submit of an entry counts the votes of the first one
      return round === null || message.ballot.replica !== context.self || !sameBallot(round.ballot, message.ballot);
    case "state-reply":
      return read?.query !== message.query;
    case "submit-refused":
      return round?.phase !== "submit" || round.submitSequence !== message.sequence;
    case "chosen":
      return !mayLoseState && message.position <= plog.chosen.position;
    case "learn":
      if (mayLoseState || message.entry.position > plog.chosen.position) return false;
      return message.entry.position < plog.chosen.position || message.entry.hash === plog.chosen.hash;
    default:
      return false;
  }
}
