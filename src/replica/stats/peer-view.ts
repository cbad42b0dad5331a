/** How a node sees the other nodes of its groups, for operators and for advice to clients. */
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import { majorityOf } from "../../paxos/quorum.ts";
import type { Identity } from "../peers/identity.ts";
import { answers, type Majority } from "../peers/majority.ts";
import type { PeerSessions } from "../peers/peer-sessions.ts";
import { isReady, type Peer } from "../peers/peers.ts";

export interface PeerView {
  readonly replica: ReplicaId;
  readonly nodeId: string;
  readonly state: "self" | "connected" | "connecting" | "suspected" | "refused";
  readonly detail: string;
  readonly incarnation: number;
  readonly rttUs: number;
  /** The node has been sick, or has had a slow disk, for some seconds. It leads no keys (P17). */
  readonly isSlow: boolean;
  /** The node may lack entries. */
  readonly isBehind: boolean;
  /** Whether the node counts towards a majority. "silent": it does not answer. */
  readonly role: "voter" | "learner" | "silent";
  /** The id of the store with which this node has last accepted that peer (P29). */
  readonly storageId?: string | undefined;
}

/** From the best state to the worst. */
const STATES: readonly PeerView["state"][] = ["self", "connected", "suspected", "connecting", "refused"];
const ROLES: readonly PeerView["role"][] = ["voter", "learner", "silent"];

/** What a replica knows of its peers. */
export type PeerContext = Pick<Context, "self" | "suspected" | "tick">;

export interface ViewedSessions extends Pick<PeerSessions, "peer" | "members"> {
  readonly majority: Pick<Majority, "own" | "isCutOff">;
}

/** All nodes of a replica's group, this one included. */
export function viewPeers(context: PeerContext, identity: Identity, sessions: ViewedSessions): readonly PeerView[] {
  return identity.nodeIds.map((nodeId, replica): PeerView => {
    const isSlow = sessions.members[replica]?.isLastinglySlow(context.tick) === true;
    if (replica === context.self) {
      const { incarnation } = identity;
      return {
        replica,
        nodeId,
        state: "self",
        detail: "",
        incarnation,
        rttUs: 0,
        isSlow,
        isBehind: sessions.majority.own.isBehind,
        role: roleOf(sessions.majority.own),
      };
    }
    const peer = sessions.peer(replica);
    const { incarnation, refused: detail, roundTripUs } = peer;
    const state = stateOf(peer, context.suspected[replica] === true);
    const role = answers(peer) ? roleOf(peer.standing) : "silent";
    const { isBehind } = peer.standing;
    const storageId = identity.bindings.get(nodeId)?.storageId;
    const rttUs = Math.round(roundTripUs);
    return { replica, nodeId, state, detail, incarnation, rttUs, isSlow, role, isBehind, storageId };
  });
}

/** A voter may lack the votes for single damaged keys. */
function roleOf({ votes }: Peer["standing"]): PeerView["role"] {
  return votes === "all" || votes === "most" ? "voter" : "learner";
}

/** True if enough of a group's nodes answer and vote. */
export function hasMajority(group: readonly Pick<PeerView, "role">[]): boolean {
  return group.filter(({ role }) => role === "voter").length >= majorityOf(group.length);
}

function stateOf(peer: Peer, isSuspected: boolean): PeerView["state"] {
  if (isReady(peer)) return isSuspected ? "suspected" : "connected";
  return peer.refused === "" ? "connecting" : "refused";
}

/** The nodes that share a group with this one, each in its worst state. `nodeIds`: all nodes of the cluster. */
export function mergePeers(groups: readonly (readonly PeerView[])[], nodeIds: readonly string[]): readonly PeerView[] {
  return nodeIds.flatMap((nodeId, replica): PeerView[] => {
    const views = groups.flat().filter((peer) => peer.nodeId === nodeId);
    const worst = views.toSorted((a, b) => STATES.indexOf(b.state) - STATES.indexOf(a.state))[0];
    if (worst === undefined) return [];
    const times = views.map(({ rttUs }) => rttUs).filter((us) => us > 0);
    return [
      {
        ...worst,
        replica,
        incarnation: Math.max(...views.map(({ incarnation }) => incarnation)),
        rttUs: times.length === 0 ? 0 : Math.min(...times),
        isSlow: views.some(({ isSlow }) => isSlow),
        isBehind: views.some(({ isBehind }) => isBehind),
        role: ROLES.findLast((role) => views.some((view) => view.role === role)) ?? worst.role,
        storageId: views.find(({ storageId = "" }) => storageId !== "")?.storageId,
      },
    ];
  });
}
