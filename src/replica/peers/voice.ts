/** What the other replicas may conclude from the answers of this one. This file alone decides it (P30). */
import type { LoadContext } from "../../codec/key-records.ts";
import type { Context, Voice } from "../../paxos/context.ts";

interface Circumstances {
  /** False before the bootstrap, while it reports a loss of all state, and after its end (P29). */
  readonly isServing: boolean;
  /** It waits for its peers at the first start of its disk, and none of them has remembered another one. */
  readonly isBootstrapping: boolean;
  /** It runs on a copy of its files that not all peers have compared (P29). */
  readonly isUnconfirmedCopy: boolean;
  /** It doubts its cluster map (M14). */
  readonly isSuspended: boolean;
  readonly isLearnerByOrder: boolean;
}

export function judgeVoice(context: Context, now: Circumstances): void {
  context.voice = voiceOf(now);
  context.mayVote = context.voice === "voter";
}

function voiceOf(now: Circumstances): Voice {
  if (now.isBootstrapping) return "bootstrapping";
  if (!now.isServing || now.isUnconfirmedCopy || now.isSuspended) return "unproven";
  return now.isLearnerByOrder ? "witness" : "voter";
}

/** Whatever this replica has voted for, held or reported is on its disk, or is marked there as lost. */
export function vouches({ voice }: Context): boolean {
  return voice === "voter" || voice === "witness";
}

/** With this context, a replica answers like one that has lost all state, and so vouches for no key. */
export function withoutVotes({ replicas, loss }: LoadContext): LoadContext {
  return { replicas, loss: loss + 1, lossAll: loss + 1, lossOpen: true };
}
