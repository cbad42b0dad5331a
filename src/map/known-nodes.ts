/**
 * The list of nodes in a cluster map. Messages between nodes name a node by its place in this list, so a node keeps its
 * place while it is in the cluster. Pure functions.
 */
import type { MapNode, ClusterMap } from "./cluster-map.ts";

/** Number of nodes that keep their places after they have left, because clients may still use them. */
const LEFT_NODES = 4;

/**
 * The list `known`, extended by the nodes `added` and updated with their addresses. New nodes take the places of nodes
 * that have left.
 */
export function withKnownNodes(
  map: ClusterMap,
  known: readonly MapNode[],
  added: readonly MapNode[],
): readonly MapNode[] {
  const inUse = new Set([...usedNodes(map), ...added.map(({ id }) => id)]);
  const nodes = known.map((node) => added.find(({ id }) => id === node.id) ?? node);
  const left = nodes.flatMap(({ id }, place) => (inUse.has(id) ? [] : [place]));
  for (const node of added) {
    if (nodes.some(({ id }) => id === node.id)) continue;
    nodes[left.length >= LEFT_NODES ? (left.shift() ?? nodes.length) : nodes.length] = node;
  }
  return nodes;
}

/** The nodes that hold keys, or are to hold some. */
function usedNodes({ groups, order, replacement }: ClusterMap): string[] {
  const ordered = order === undefined ? [] : [...order.groups, ...order.pinned.map(({ members }) => members)];
  const exchanged = replacement === undefined ? [] : [replacement.node, replacement.by];
  return [...groups.flatMap(({ members }) => members), ...ordered.flat(), ...exchanged];
}
