/**
 * The order in which cluster clients should try the nodes of each slot, and the keys that a node lists. Every replica
 * of a group serves all keys of the group, so the order is only a preference. commands/routing.ts redirects cluster clients
 * that ask another node.
 *
 * Cluster clients list keys by asking each node that is first for some slot, and each key must come once:
 * - In a cluster of one group, each node lists all keys. So one node is first for all slots.
 * - In a cluster of several groups, or with `masters: all`, each node is first for its share of the slots, and lists only
 *   the keys of its share. The share of a node that is down, slow or drained goes in halves to the next and the previous
 *   member of the group.
 */
import { hash } from "node:crypto";
import type { GroupInUse } from "../../node/index.ts";
import { hasMajority, type PeerView } from "../../replica/stats/peer-view.ts";
import type { ServerContext } from "./server-context.ts";

export interface Member {
  /** 40 hex digits, equal at every node and after every start. */
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** The port of the peer protocol, which Redis calls the cluster bus. */
  readonly peerPort: number;
  readonly isSelf: boolean;
  readonly health: "online" | "failed";
  /** It runs, but its disk delays its group, or it is not ready. */
  readonly isSlow: boolean;
  /** It serves, but an operator is about to stop it. */
  readonly isDrained: boolean;
}

export interface SlotRange {
  readonly first: number;
  readonly last: number;
  /** The node to ask first, then the others. */
  readonly members: readonly Member[];
  /** The first node stands in for one that is down, slow or drained. */
  readonly isLent?: boolean;
  /** `members` in the order that they have while all are well. */
  readonly order?: readonly Member[];
  /** Those that are not well. */
  readonly away?: readonly Member[];
}

/** The id of a node in the form that cluster clients expect. */
export function clusterNodeId(clusterId: string, nodeId: string): string {
  return hash("sha1", JSON.stringify([clusterId, nodeId]));
}

/**
 * The nodes that hold keys, or held keys until a short time ago. The map is by node name, in the order of the
 * configuration.
 */
export function members(context: ClusterFacts): ReadonlyMap<string, Member> {
  const { clusterId, nodeId } = context.config;
  const { service, layout } = context;
  const listed = new Set([...layout.memberIds, ...(context.node?.leaving.ids ?? [])]);
  const slow = new Set((service?.stats().peers ?? []).filter(({ isSlow }) => isSlow).map((peer) => peer.nodeId));
  const isUnready = (id: string): boolean => (context.sentinel.availabilityOf(id) ?? "ready") !== "ready";
  return new Map(
    layout.nodes
      .filter(({ id }) => listed.has(id))
      .map((node) => [
        node.id,
        {
          id: clusterNodeId(clusterId, node.id),
          host: node.client.host,
          port: node.clusterClientPort ?? (node.id === nodeId ? context.port : node.client.port),
          peerPort: node.peer.port,
          isSelf: node.id === nodeId,
          health: node.id === nodeId || service?.isReachable(node.id) === true ? "online" : "failed",
          isSlow: slow.has(node.id) || isUnready(node.id),
          isDrained: context.node?.map.isDrained(node.id) === true,
        },
      ]),
  );
}

/**
 * Divides the slots of a range into two shares per member. A member is first in both of its shares. The other members
 * follow it in ascending order in one share, and in descending order in the other. So if a member is missing, its two
 * shares go to two different members.
 */
export function sharesOf({ first, last }: Pick<SlotRange, "first" | "last">, all: readonly Member[]): SlotRange[] {
  const count = last - first + 1;
  const orders = all.flatMap((_, at) => {
    const onwards = [...all.slice(at), ...all.slice(0, at)];
    const [own, ...others] = onwards;
    return own === undefined || all.length < 3 ? [onwards] : [onwards, [own, ...others.toReversed()]];
  });
  // A node that starts or is cut off takes the others for dead. It must not claim their shares.
  const isInformed = 2 * all.filter(({ health }) => health === "online").length > all.length;
  const away = all.filter((member) => rankOf(member) > 0);
  const begin = (share: number): number => first + Math.ceil((share * count) / orders.length);
  return orders.map((order, share) => {
    const members = isInformed
      ? ranked(order)
      : order.toSorted((a, b) => Number(isEmbedded(a)) - Number(isEmbedded(b)));
    return { first: begin(share), last: begin(share + 1) - 1, members, order, away, isLent: members[0] !== order[0] };
  });
}

function ranked(order: readonly Member[]): Member[] {
  return order.toSorted((a, b) => rankOf(a) - rankOf(b)); // a stable sort
}

/** A node inside a program has no port for clients. */
function isEmbedded({ port, peerPort }: Member): boolean {
  return port === peerPort;
}

function rankOf(member: Member): number {
  const { health, isSlow, isDrained } = member;
  if (isEmbedded(member)) return 4;
  if (health === "failed") return 3;
  if (isDrained) return 2;
  return isSlow ? 1 : 0;
}

export function hasOneMaster({ layout, config }: Pick<ClusterFacts, "layout" | "config">): boolean {
  return layout.groups.length === 1 && config.masters !== "all";
}

/** The ranges of all groups, ascending and without gaps. */
export function slotRanges(context: ClusterFacts, all = members(context)): SlotRange[] {
  const { layout } = context;
  const listed = layout.ranges.map(({ first, last, group }) => ({
    first,
    last,
    members: membersOf(layout.group(group), all),
  }));
  if (hasOneMaster(context)) return listed.map((range) => ({ ...range, members: ranked(range.members) }));
  return withLeaving(
    listed.flatMap((range) => sharesOf(range, range.members)),
    (context.node?.leaving.ids ?? []).flatMap((id) => all.get(id) ?? []),
  );
}

/**
 * Names the leaving nodes, which held keys until a short time ago, as the last members of the last range. Any range
 * would do, because these nodes pass requests on. LeavingNodes explains why clients must still see them.
 */
function withLeaving(ranges: SlotRange[], leaving: readonly Member[]): SlotRange[] {
  const online = leaving.filter(({ health }) => health === "online");
  const last = ranges.at(-1);
  if (last === undefined || online.length === 0) return ranges;
  return [...ranges.slice(0, -1), { ...last, members: [...last.members, ...online] }];
}

/**
 * The ranges as clients see them. As in Redis, a node is either a master, or the replica of one master: redis-py keeps the
 * role that it reads first. It also demotes a master that redirects to a replica of the same slot, so lent ranges have none.
 */
export function shownRanges(context: ClusterFacts, all = members(context)): SlotRange[] {
  const ranges = slotRanges(context, all);
  if (hasOneMaster(context)) return ranges;
  const masters = new Set(ranges.map(({ members: [master] }) => master));
  const places = new Map<Member, SlotRange>();
  for (const range of [...ranges.filter(({ isLent }) => isLent !== true), ...ranges]) {
    for (const one of range.members) if (!masters.has(one) && !places.has(one)) places.set(one, range);
  }
  return ranges.map((range) => ({
    ...range,
    members: range.members.filter((one, at) => at === 0 || places.get(one) === range),
  }));
}

function membersOf(group: GroupInUse | undefined, all: ReadonlyMap<string, Member>): Member[] {
  return (group?.members ?? []).flatMap((id) => all.get(id) ?? []);
}

/**
 * The number of slots whose group has a majority of voters, as seen from this node. `learners`: nodes that are known
 * not to vote, besides those in this node's groups.
 */
export function slotsServed(
  { layout, service }: ServerContext,
  all: ReadonlyMap<string, Member>,
  learners: readonly string[] = [],
): number {
  if (service === null) return 0;
  const own = new Map(service.groupStats().map(({ group, stats }) => [group, stats]));
  const known = new Map(service.stats().peers.map(({ nodeId, role }) => [nodeId, role]));
  const viewOf = (id: string): Pick<PeerView, "role"> => {
    if (learners.includes(id)) return { role: "learner" };
    return { role: known.get(id) ?? (all.get(id)?.health === "online" ? "voter" : "silent") };
  };
  let slots = 0;
  for (const { first, last, group } of layout.ranges) {
    const { state, peers } = own.get(group) ?? { state: "serving", peers: layout.membersOf(group).map(viewOf) };
    if (state === "serving" && hasMajority(peers)) slots += last - first + 1;
  }
  return slots;
}

/** For redirection and for listing keys, the ranges are computed at most this often. */
const REFRESH_MS = 100;

interface RecentRanges {
  readonly atMs: number;
  readonly ranges: readonly SlotRange[];
  /** For each slot, whether this node is the first to ask. Null: it is the first for no slot. */
  readonly own: readonly boolean[] | null;
}

const recent = new WeakMap<ClusterFacts, RecentRanges>();

function recentRanges(context: ClusterFacts): RecentRanges {
  const nowMs = performance.now();
  const known = recent.get(context);
  if (known !== undefined && nowMs <= known.atMs + REFRESH_MS) return known;
  const ranges = slotRanges(context);
  const isOwn = ranges.map(({ members: [first] }) => first?.isSelf === true);
  const own = ranges.flatMap(({ first, last }, at) => new Array<boolean>(last - first + 1).fill(isOwn[at] === true));
  const fresh = { atMs: nowMs, ranges, own: isOwn.includes(true) ? own : null };
  recent.set(context, fresh);
  return fresh;
}

/**
 * For each slot, whether this node lists the slot's keys. Null: the node lists all keys that it holds, as a replica
 * does in Redis.
 */
export function listedSlots(context: ClusterFacts): readonly boolean[] | null {
  return hasOneMaster(context) ? null : recentRanges(context).own;
}

export function rangeAt(context: ClusterFacts, slot: number): SlotRange | undefined {
  return recentRanges(context).ranges.find(({ first, last }) => slot >= first && slot <= last);
}

/** `listedSlots` as intervals. Null: the node lists all keys of the cluster, as one in no group does. */
export function listedIntervals(context: ClusterFacts): readonly SlotRange[] | null {
  if (hasOneMaster(context) || !context.layout.isMember(context.config.nodeId)) return null;
  const { ranges, own } = recentRanges(context);
  return ranges.filter((range) => range.members.slice(0, own === null ? undefined : 1).some(({ isSelf }) => isSelf));
}

/** The nodes of the cluster and their state. */
export type ClusterFacts = Pick<
  ServerContext,
  "clock" | "config" | "layout" | "node" | "pastShares" | "port" | "sentinel" | "service"
>;
