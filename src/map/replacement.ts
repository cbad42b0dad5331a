/**
 * The replacement of a machine by another one, as two changes of the cluster map (P33). With the first one, the old
 * node sends its clients to other nodes. With the second one, the new node has its place in the group. Pure functions.
 */
import { BOOTSTRAP_GROUP, type ClusterMap, type MapGroup, type MapNode } from "./cluster-map.ts";
import { withKnownNodes } from "./known-nodes.ts";
import type { Placement } from "./placement.ts";
import { machineOf, workerOf } from "../base/workers.ts";

/** What the configuration says of the cluster. The first replacement copies these facts into the map. */
export interface ConfiguredCluster {
  readonly nodes: readonly MapNode[];
  readonly placement: Pick<Placement, "digest">;
}

/**
 * The map that orders the replacement, the same map if it contains this order already, or a text that says why it is
 * not possible. Until the new node has its place, a further order can name another new node. An order that names the
 * old node as the new one cancels the replacement.
 */
export function withReplacement(
  map: ClusterMap,
  { nodes, placement }: ConfiguredCluster,
  node: string,
  by: MapNode,
): ClusterMap | string {
  const { groups, replacement } = map;
  const isMember = (id: string): boolean => groups.some(({ members }) => members.includes(id));
  if (replacement?.node === node && replacement.by === by.id) return map;
  if (replacement !== undefined && replacement.node !== node) {
    return `${replacement.by} is already replacing ${replacement.node}: wait until plogdb cluster status shows it`;
  }
  if (replacement !== undefined && by.id === node) {
    const { replacement: _, ...others } = map;
    return { ...others, version: map.version + 1 };
  }
  if (!isMember(node)) return `${node} holds no keys of this cluster`;
  if (isMember(by.id)) return `${by.id} holds keys already: start a new node with another name`;
  // The new node gets its data from the others.
  if (groups.some(({ members }) => members.length === 1))
    return `${node} has the only copy: use plogdb backup and restore`;
  const misfit = whyNoSuchWorker(map, node, by.id);
  if (misfit !== null) return misfit;
  const namesake = nodes.find(({ id }) => id === by.id);
  if (namesake !== undefined && !isSameAddress(namesake, by))
    return `the configurations name ${by.id} with another address: start the new node with another name`;
  const known = map.nodes ?? nodes;
  const neighbour = neighbourOf(map, known, node, by);
  if (neighbour !== null)
    return `${by.id} is in zone ${by.zone} like ${neighbour}, which holds a part of the same keys: use a node of another zone`;
  return {
    ...map,
    version: map.version + 1,
    placement: map.placement ?? placement.digest,
    nodes: withKnownNodes(map, known, [by]),
    replacement: { node, by: by.id },
  };
}

/** Workers of different numbers share no group, so the map passes between them only within whole machines (M14). */
function whyNoSuchWorker({ groups }: ClusterMap, node: string, by: string): string | null {
  const [old, next] = [workerOf(node), workerOf(by)];
  if (old.count !== next.count || old.number !== next.number)
    return `${by} is not the same worker of its machine as ${node}: use plogdb cluster add and remove`;
  if (old.count === 1) return null;
  const workers = new Map<string, number>();
  for (const id of new Set(groups.flatMap(({ members }) => members)))
    if (id !== node) workers.set(machineOf(id), (workers.get(machineOf(id)) ?? 0) + 1);
  const whole = [...workers.values()].filter((count) => count === old.count);
  return whole.length >= 2 ? null : "another machine is only partly replaced: complete that replacement first";
}

function isSameAddress({ peer, client }: MapNode, other: MapNode): boolean {
  const text = (of: Pick<MapNode, "peer" | "client">): string =>
    [of.peer, of.client].map(({ host, port }) => `${host}:${String(port)}`).join(" ");
  return text({ peer, client }) === text(other);
}

/**
 * The map with the present addresses and ports of this node. Returns the same map if it has these addresses already, or
 * if only the configuration names the nodes.
 */
export function withOwnAddresses(map: ClusterMap, own: MapNode): ClusterMap {
  const known = map.nodes?.find(({ id }) => id === own.id);
  if (map.nodes === undefined || known === undefined) return map;
  if (isSameAddress(known, own) && known.clusterClientPort === own.clusterClientPort) return map;
  return { ...map, version: map.version + 1, nodes: map.nodes.map((node) => (node === known ? own : node)) };
}

/**
 * A node in the zone of the new one that holds some of the same keys, or null. In a cluster with several groups, the
 * copies of a key are in different zones.
 */
function neighbourOf({ groups }: ClusterMap, nodes: readonly MapNode[], node: string, by: MapNode): string | null {
  if (groups.length === workerOf(node).count) return null; // each machine holds all keys
  const neighbours = groups.filter(({ members }) => members.includes(node)).flatMap(({ members }) => members);
  const found = nodes.find(({ id, zone }) => id !== node && neighbours.includes(id) && zone === by.zone);
  return found?.id ?? null;
}

/**
 * True if the replacement changes the members of this group. Once the map has an order to move slots, only the members
 * of the cluster's first group change (M2).
 */
export function isReplacedIn({ order }: ClusterMap, { number }: MapGroup): boolean {
  return order === undefined || number === BOOTSTRAP_GROUP;
}

/** The new node takes the place of the old one. The same map if no replacement was ordered. */
export function completeReplacement(map: ClusterMap): ClusterMap {
  const { replacement, drained, ...others } = map;
  if (replacement === undefined) return map;
  const { node, by } = replacement;
  const groups = map.groups.map((group) => {
    if (!isReplacedIn(map, group)) return group;
    return { ...group, members: group.members.map((id) => (id === node ? by : id)) };
  });
  return { ...others, version: map.version + 1, groups, drained: drained.filter((id) => id !== node) };
}
