/** PLOG: the state of a key at every replica, which a member of the key's group reports. */
import type { Key } from "../../base/key.ts";
import { flags, oneKey } from "../../redis/plans/command-entry.ts";
import type { PlogReport } from "../../services/monitoring/cluster-report.ts";
import { plogReport } from "../../services/monitoring/plog-report.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import { keyAt } from "../../redis/plans/arguments.ts";
import { type AskPlan, type Handler, serverEntries } from "../calls/plan.ts";
import { writeData } from "../../redis/plans/reply-data.ts";

const plog: Handler = (args, client, server) => {
  const key = keyAt(args, 1, client);
  const { layout, config } = server.cluster;
  const passesOn = client.audience === "single" || !layout.isMember(config.nodeId);
  const isElsewhere = passesOn && server.cluster.service?.holds(key) === false;
  if (isElsewhere) return plogOfOthers(key);
  return { kind: "inspect", key, render: (out, views) => writeReport(out, plogReport(views)) };
};

function plogOfOthers(key: Key): AskPlan {
  let report: PlogReport | null = null;
  return {
    kind: "ask",
    begin: (answer, { queries }) => {
      void queries.plog(key).then((found) => {
        report = found;
        answer("NOQUORUM no node that holds the key answers");
      });
    },
    render: (out, problem) => {
      if (report === null) out.error(problem);
      else writeReport(out, report);
    },
  };
}

/** One map per replica. They are reported in the order of their numbers. */
function writeReport(out: ReplyWriter, { replicas }: PlogReport): void {
  const listed = replicas.map(({ node, answered, votes, chosenIndex, leader, acceptedBallot }, replica) => ({
    replica,
    node,
    answered: answered ? "yes" : "no",
    votes: votes === null ? "?" : votes ? "yes" : "no",
    "chosen-index": chosenIndex,
    leader: leader === null ? null : replicas.findIndex((one) => one.node === leader),
    "accepted-ballot": acceptedBallot,
  }));
  writeData(out, listed);
}

export const PLOG_COMMANDS = serverEntries("generic", flags("readonly", "no_multi"), [
  ["plog", 2, "0.1.0", "Returns every replica's state of a key.", plog, oneKey("RO")],
]);
