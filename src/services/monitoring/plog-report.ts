/** One key on every replica, as commands and HTTP report it. */
import type { PLogView } from "../../replica/service.ts";
import { isBallot } from "../../paxos/ballot.ts";
import type { PlogReport } from "./cluster-report.ts";

/** `views` are in the order of the replicas' numbers. */
export function plogReport(views: readonly PLogView[]): PlogReport {
  return {
    replicas: views.map(({ nodeId: node, answered, votes, chosenIndex, leader, accepted }) => {
      if (!answered) return { node, answered, votes: null, chosenIndex: null, leader: null, acceptedBallot: null };
      const { round, replica, incarnation } = accepted;
      return {
        node,
        answered,
        votes,
        chosenIndex,
        leader: views[leader]?.nodeId ?? null,
        acceptedBallot: isBallot(accepted) ? `${round}.${replica}.${incarnation}` : null,
      };
    }),
  };
}
