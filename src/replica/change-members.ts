/**
 * Follows the cluster map when another machine takes over a replica number of the group (P33). From then on, this node
 * ignores the old machine, and treats the new one like the old one on an empty disk. So a replacement is a loss of all
 * state of one replica: the new machine votes once all others have bound that loss and it has polled them (P31).
 */
import type { ReplicaParts } from "./parts.ts";
import { type KnownMembers, replacePeers } from "./peers/identity.ts";
import type { PeerSessions } from "./peers/peer-sessions.ts";

export const REPLACED = "another machine has replaced this node: stop it; its data are not needed any more";

interface FollowerOptions {
  readonly parts: ReplicaParts;
  readonly sessions: PeerSessions;
  /** The node was closed or has failed. */
  readonly isOver: () => boolean;
  readonly save: (done: () => void) => void;
  /** Another machine has the replica number of this node. */
  readonly leave: () => void;
}

/** Makes the node act on each newer map, during the call that brings the map. */
export function followMap({ parts, sessions, isOver, save, leave }: FollowerOptions): void {
  const { map, group, identity } = parts;
  map?.listen(() => {
    const nodes = map.storedAddressesOf(group);
    if (isOver() || nodes === null || map.version <= (identity.members?.version ?? 0)) return;
    const members = { version: map.version, nodes };
    if (JSON.stringify(nodes) === JSON.stringify(identity.members?.nodes)) {
      identity.members = members; // the node stores each version of the map, so this needs no record of its own
      return;
    }
    const isMember = changeMembers(parts, sessions, members);
    save(() => undefined);
    if (!isMember) leave();
  });
}

/**
 * Returns false if another machine has the replica number of this node. The caller saves the identity. No new machine
 * is bound before that is durable, because its binding is in the same record.
 */
function changeMembers(parts: ReplicaParts, sessions: PeerSessions, members: KnownMembers): boolean {
  const { context, identity, transport, time } = parts;
  const before = identity.nodeIds;
  const after = members.nodes.map(({ nodeId }) => nodeId);
  if (after.length !== before.length || after[context.self] !== identity.nodeId) {
    // The identity stores the new members, so that the next start of this node reports that it was replaced.
    identity.nodeIds = after;
    identity.members = members;
    identity.unconfirmed.clear();
    return false;
  }
  const changed = members.nodes.filter(({ replica, nodeId }) => before[replica] !== nodeId);
  const others = members.nodes.filter((member) => member.replica !== context.self && !changed.includes(member));
  for (const member of others) transport.replacePeer(member); // its address may have changed
  for (const member of changed) {
    sessions.sendMap(member.replica); // the old machine learns from this last message that it was replaced
    transport.replacePeer(member);
  }
  replacePeers(identity, after);
  identity.members = members;
  for (const { replica, nodeId } of changed) sessions.replacePeer(replica, nodeId);
  time.removePeers(before.filter((nodeId) => !after.includes(nodeId)));
  time.addPeers(after);
  return true;
}
