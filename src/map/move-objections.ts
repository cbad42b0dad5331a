/**
 * Objections to an order to move slots. Such an order is possible, but would put copies of a key into the same zone,
 * make a node hold everything, or fill a store. Operators can overrule an objection. Pure functions.
 */
import type { MapNode, ClusterMap } from "./cluster-map.ts";
import { orderedNodes } from "./move-plan.ts";

/** Merge needs free space, so a store is not filled further than this. */
export const FILLED_SHARE = 0.75;

export interface NodeSpace {
  readonly liveBytes: number;
  readonly totalBytes: number;
}

/**
 * Returns the first objection, or null. `next`: the map with the order. `spaces`: used and total bytes of each node
 * that has answered.
 */
export function objection(
  map: ClusterMap,
  next: ClusterMap,
  nodes: readonly MapNode[],
  spaces: ReadonlyMap<string, NodeSpace>,
): string | null {
  return fewZones(map, next, nodes) ?? fullCopy(map, next, nodes) ?? fullStore(map, next, spaces);
}

/** The part of all keys that each node is to hold, from 0 to 1. */
function sharesIn(map: ClusterMap): ReadonlyMap<string, number> {
  const groups = map.order?.groups ?? map.groups.map(({ members }) => members);
  const shares = new Map<string, number>();
  for (const id of groups.flat()) shares.set(id, (shares.get(id) ?? 0) + 1 / groups.length);
  return shares;
}

function zonesOf(map: ClusterMap, nodes: readonly MapNode[]): string[] {
  return orderedNodes(map).map((id) => nodes.find((node) => node.id === id)?.zone ?? id);
}

function copiesIn({ order, groups }: ClusterMap): number {
  return (order?.groups[0] ?? groups[0]?.members ?? []).length;
}

function fewZones(map: ClusterMap, next: ClusterMap, nodes: readonly MapNode[]): string | null {
  const [before, after] = [map, next].map((one) => new Set(zonesOf(one, nodes)).size);
  const copies = copiesIn(next);
  if (before === undefined || after === undefined || after >= copies || before < copies) return null;
  return `the remaining nodes are in ${String(after)} zones, so some of the ${String(copies)} copies of a key would share a zone: add a node in another one`;
}

/** No objection if there are only as many nodes as copies: then each node holds everything anyway. */
function fullCopy(map: ClusterMap, next: ClusterMap, nodes: readonly MapNode[]): string | null {
  const ids = orderedNodes(next);
  if (ids.length <= copiesIn(next)) return null;
  const [before, after] = [sharesIn(map), sharesIn(next)];
  const isFull = (share = 0): boolean => share > 0.999;
  const full = ids.find((id) => isFull(after.get(id)) && !isFull(before.get(id)));
  if (full === undefined) return null;
  const zone = nodes.find(({ id }) => id === full)?.zone ?? full;
  const zones = zonesOf(next, nodes).toSorted().join(", ");
  return `the ${String(ids.length)} remaining nodes are in the zones ${zones}: ${full} would hold a copy of everything; add a node in zone ${zone}`;
}

/** Checks the present nodes. The space of a new node is known only when it has joined. */
function fullStore(map: ClusterMap, next: ClusterMap, spaces: ReadonlyMap<string, NodeSpace>): string | null {
  const [before, after] = [sharesIn(map), sharesIn(next)];
  let [bytes, share] = [0, 0];
  for (const [id, { liveBytes }] of spaces) {
    bytes += liveBytes;
    share += before.get(id) ?? 0;
  }
  if (share === 0) return null;
  for (const [id, { totalBytes }] of spaces) {
    const [wanted, most] = [(bytes / share) * (after.get(id) ?? 0), totalBytes * FILLED_SHARE];
    if (wanted <= most || (after.get(id) ?? 0) <= (before.get(id) ?? 0)) continue;
    return `${id} has space for ${String(Math.floor((100 * most) / wanted))} % of its new share: add a node`;
  }
  return null;
}
