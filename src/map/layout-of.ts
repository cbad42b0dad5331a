/** Derives the layout of a cluster (map/layout.ts) from the configuration or from a cluster map. */
import { BOOTSTRAP_GROUP, fixedSlotMap, holderOf, homeOf, type SlotMap } from "./slot-map.js";
import type { Layout, LayoutNode, SlotRange } from "./layout.js";
import { NO_NAMESPACE } from "../storage/namespace.js";
import type { Placement } from "./placement.js";
import { isReplacedIn } from "./replacement.js";

/** The layout of a cluster whose map has never named other nodes than the configuration. */
export function layoutOf(nodes: readonly LayoutNode[], { groups, digest }: Placement): Layout {
  return layoutWith({ ...fixedSlotMap(groups, 0), placement: digest }, nodes);
}

/** The layout that a map describes. Null if only the configuration names the nodes, and the map does not. */
export function layoutOfMap(map: SlotMap): Layout | null {
  return map.nodes === undefined ? null : layoutWith(map, map.nodes);
}

function layoutWith(map: SlotMap, nodes: readonly LayoutNode[]): Layout {
  const { version, placement = 0, replacement } = map;
  // The first group of a cluster that began with one group has no namespace, even when others were added later.
  const wasAlone = placement === 0;
  return {
    version,
    placement,
    home: homeOf(map),
    nodes,
    groups: map.groups.map((group) => {
      const { number, isAdded, space, members } = group;
      const leaving = isReplacedIn(map, group) ? replacement?.node : undefined;
      return {
        number,
        space: wasAlone && number === BOOTSTRAP_GROUP ? NO_NAMESPACE : space,
        ...(isAdded ? { isAdded } : {}),
        members: members.filter((id) => id !== leaving),
        replicas: members,
      };
    }),
    ranges: holders(map),
    moving: map.ranges.flatMap(({ first, last, stage, to }) => (stage === "held" ? [] : [{ first, last, to }])),
  };
}

/** The slots with the groups that decide their keys. From "take" on, that is the new group. */
function holders({ ranges }: SlotMap): SlotRange[] {
  const result: SlotRange[] = [];
  for (const range of ranges) {
    const group = holderOf(range);
    const before = result.at(-1);
    if (before?.group === group) result[result.length - 1] = { ...before, last: range.last };
    else result.push({ first: range.first, last: range.last, group });
  }
  return result;
}
