// Cluster maps for tests that need certain groups and slots.
import { type ClusterMap, heldRange, type MapGroup, type MapNode, type SlotRange } from "../../src/map/cluster-map.ts";

/** All groups but group 0 count as added. A group's namespace is its number, unless it is given. */
export function mapOf(
  version: number,
  nodes: readonly MapNode[],
  groups: readonly (Partial<MapGroup> & Pick<MapGroup, "number" | "members">)[],
  ranges: readonly (Partial<SlotRange> & Pick<SlotRange, "first" | "last" | "group">)[],
): ClusterMap {
  return {
    ...{ version, nodes, placement: 0, drained: [] },
    home: groups[0]?.number,
    nextGroup: 1 + (groups.at(-1)?.number ?? 0),
    groups: groups.map((group) => ({ isAdded: group.number > 0, space: group.number, past: [], ...group })),
    ranges: ranges.map((range) => ({ ...heldRange(range, range.group, false), ...range })),
  };
}
