/** What the deletion of a machine's data needs, beside complete copies at the other nodes (services/monitoring/copies.ts). */
import { machineOf } from "../../base/workers.ts";
import { type ClusterMap, mapHolders } from "../../map/index.ts";
import { holdingGroups } from "../../map/places.ts";
import { majorityOf } from "../../paxos/quorum.ts";
import type { JudgedStatus } from "../../services/monitoring/problems.ts";
import type { FoundVolume } from "../../storage/native/disk-tools.ts";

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

/** Why no report could show that other machines have all that this one has, with a way out. Null: reports can. */
export function whyIrreplaceable(id: string, map: ClusterMap): string | null {
  if (map.ranges.some(({ stage }) => stage !== "held"))
    return "slots are moving to other nodes. Wait for the end of the moves, or run plogdb cluster moves pause";
  for (const members of [...holdingGroups(map).map((group) => group.members), mapHolders(map)]) {
    const others = members.filter((member) => machineOf(member) !== id);
    if (others.length < majorityOf(members.length))
      return `${id} has the only copy of some keys. Add nodes first, or use plogdb backup and plogdb restore`;
  }
  return null;
}
