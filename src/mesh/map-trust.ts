/**
 * Decides what a node does with a newer cluster map from a contact (M14). The node may run on an empty disk or an old
 * copy, and then needs the map. But the sender may also be left over from an older cluster of the same name, and
 * following its map would delete this node's data. Pure functions.
 */
import type { ClusterMap } from "../map/cluster-map.ts";
import { decodeMap, mapText } from "../map/index.ts";

export interface MapStanding {
  /** Of the newest map that this node has followed. */
  readonly lineage: string | undefined;
  /** This node is in no group. */
  readonly isSpare: boolean;
  /**
   * "known": a member, on the disk that this node remembers. "named": a member whose disk cannot be compared; a cluster
   * that is created again usually has the same names. "unknown": no member, or one on another disk.
   */
  readonly sender: "known" | "named" | "unknown";
  /** A vote on this disk vouches for the map, or a majority of the map's home does. See `isVouchedBy`. */
  readonly hasVoted: boolean;
  /** For some seconds, a replica of this node has reached no majority. */
  readonly isCutOff: boolean;
  /** For some seconds, all replicas have waited on an empty disk, and no peer remembers them. */
  readonly isBlank: boolean;
  /** Since this start, all peers have compared this disk with what they remember of it (P29). */
  readonly isConfirmed: boolean;
}

/** "suspend": the node keeps its data, but neither votes nor serves until the doubt is resolved. */
export type MapVerdict = "follow" | "suspend" | "ignore";

export function judgeMap({ lineage }: Pick<ClusterMap, "lineage">, standing: MapStanding): MapVerdict {
  if (standing.isSpare) return "follow";
  if (standing.lineage !== undefined) return lineage === standing.lineage ? "follow" : "ignore";
  if (standing.sender === "known" || standing.hasVoted || standing.isBlank) return "follow";
  if (standing.sender === "named") return standing.isCutOff ? "follow" : "ignore";
  if (standing.isConfirmed) return "ignore";
  // A map without a lineage has moved no slots, so following it deletes nothing.
  return lineage === undefined && standing.isCutOff ? "follow" : "suspend";
}

/**
 * True if `voted`, a map that this node has accepted in the map's home, shows that `offered` is of the same cluster. A
 * vote alone does not make a map valid, but nodes send only maps that are chosen.
 */
export function isVouchedBy(voted: Uint8Array, offered: ClusterMap): boolean {
  const own = decodeMap(voted);
  if (own === null) return false;
  return own.lineage === undefined ? mapText(own) === mapText(offered) : own.lineage === offered.lineage;
}

/** Why a node does not follow the map of `sender`, and what an operator can do. */
export function doubtAbout(sender: string): string {
  return (
    `${sender} has a newer cluster map, so this disk may be an old copy. Start the other nodes of this node's ` +
    `configuration; if they are gone, empty this node's data directory. If ${sender} belongs to an earlier cluster ` +
    "of the same name, stop it and restart this node"
  );
}
