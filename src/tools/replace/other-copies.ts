/** Judges from the reports of the other nodes whether the data of a machine may be deleted. */
import { machineOf } from "../../base/workers.js";
import { type ClusterMap, mapHolders } from "../../map/index.js";
import { holdingGroups } from "../../map/places.js";
import { majorityOf } from "../../paxos/quorum.js";
import type { JudgedStatus } from "../../services/monitoring/problems.js";
import type { FoundVolume } from "../../storage/native/disk-tools.js";

/** A volume of a store that no voter knows as that of its node. The name proves nothing: other clusters use it too. */
export function unknownVolume(
  volumes: readonly FoundVolume[],
  voters: readonly JudgedStatus[],
): FoundVolume | undefined {
  const peers = voters.flatMap((voter) => voter.peers);
  return volumes.find(({ format }) => {
    if (format === undefined) return false;
    const id = Buffer.from(format.storeId).toString("hex");
    return !peers.some(({ node, storageId }) => node === format.nodeId && storageId === id);
  });
}

/**
 * Why the machine may have the only copy of a write, or null. A majority of its group has stored each acknowledged write.
 * So another member has it, if none of them has lost anything.
 */
export function whyStillNeeded(id: string, map: ClusterMap | null, voters: readonly JudgedStatus[]): string | null {
  if (map === null) return "no node sends the cluster map";
  if (map.ranges.some(({ stage }) => stage !== "held")) return "slots are moving to other nodes";
  for (const members of [...holdingGroups(map).map((group) => group.members), mapHolders(map)]) {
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
