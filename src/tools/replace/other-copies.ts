/** Judges from the reports of the other nodes whether the data of a machine may be deleted. */
import { machineOf } from "../../base/workers.js";
import type { Group } from "../../map/index.js";
import { majorityOf } from "../../paxos/quorum.js";
import type { JudgedStatus } from "../../services/monitoring/problems.js";

/**
 * Why the machine may have the only copy of a write, or null. A majority of its group has stored each acknowledged write.
 * So another member has it, if none of them has lost anything.
 */
export function whyStillNeeded(
  id: string,
  groups: readonly Pick<Group, "members">[],
  voters: readonly JudgedStatus[],
): string | null {
  for (const { members } of groups) {
    const others = members.filter((member) => machineOf(member) !== id);
    if (others.length === members.length) continue;
    if (others.length < majorityOf(members.length)) return `${id} has the only copy of some keys`;
    for (const other of others) {
      const status = voters.find(({ node }) => node === other);
      if (status?.state !== "serving") return `${other} does not serve`;
      if (status.loss.open || status.loss.restoring) return `${other} has not restored all its keys`;
      if (status.corruptKeys > 0) return `${other} has damaged keys`;
      if (status.catchUp.lacksKeys === true) return `${other} lacks keys for which it had no space`;
    }
  }
  return null;
}
