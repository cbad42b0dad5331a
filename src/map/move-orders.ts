/**
 * The orders of operators: which nodes hold the keys, and which slots certain nodes hold. Each function returns the
 * next version of the map, the same map if it contains the order already, or a text that says why the order is not
 * possible and what to do instead. move-plan.ts computes what moves. Pure functions.
 */
import { SLOTS } from "../base/hash-slot.ts";
import {
  groupOf,
  holderOf,
  type MapNode,
  type MoveOrder,
  overlaps,
  type SlotInterval,
  type ClusterMap,
} from "./cluster-map.ts";
import { pinnedByHand, slotsWithEqualBytes } from "./equal-bytes.ts";
import { withKnownNodes } from "./known-nodes.ts";
import { membersKey, orderedNodes } from "./move-plan.ts";
import type { ConfiguredCluster } from "./replacement.ts";
import { targetGroups } from "./target-groups.ts";
import { machineOf, nodesNamed, shareMachine } from "../base/workers.ts";
import type { Grouping } from "./placement.ts";

const USUAL_COPIES = 3;
const SAME_MACHINE = "one machine would hold two copies of a key: name workers of different machines";

/** What the first order adds to the map. */
export interface FirstOrder extends ConfiguredCluster {
  /** Distinguishes this cluster's maps from those of an older cluster with the same name. See ClusterMap. */
  readonly lineage: string;
}

/** Adds nodes, which get an equal share of the keys. */
export function withAddedNodes(
  map: ClusterMap,
  first: FirstOrder,
  added: readonly MapNode[],
  grouping?: Grouping,
): ClusterMap | string {
  const present = orderedNodes(map);
  const others = added.filter(({ id }) => !present.includes(id));
  if (others.length === 0) return map;
  const namesake = others.find(({ id }) => !nodesNamed(machineOf(id), [...present, id]).includes(id));
  if (namesake !== undefined) return `${machineOf(namesake.id)} holds keys already: give the new machine another name`;
  const begun = withOrder(map, first);
  if (typeof begun === "string") return begun;
  const nodes = withKnownNodes(map, begun.nodes, others);
  return ordered({ ...begun, nodes }, [...present, ...others.map(({ id }) => id)], copiesIn(begun.order), grouping);
}

/** Removes nodes, which give all their keys to others. */
export function withoutNodes(map: ClusterMap, first: FirstOrder, removed: readonly string[]): ClusterMap | string {
  const present = orderedNodes(map);
  const staying = present.filter((id) => !removed.includes(id));
  if (staying.length === present.length) return map;
  const begun = withOrder(map, first);
  if (typeof begun === "string") return begun;
  return ordered(begun, staying);
}

/**
 * Gives everything that `node` holds to `by`. The map must contain an order already. For a map without an order, use
 * `withReplacement` (P33).
 */
export function withExchangedNode(map: ClusterMap, node: string, by: MapNode): ClusterMap | string {
  const { order, nodes = [] } = map;
  if (order === undefined) return "no slots were moved yet";
  const present = orderedNodes(map);
  if (!present.includes(node)) return present.includes(by.id) ? map : `${node} holds no keys of this cluster`;
  if (present.includes(by.id)) return `${by.id} holds keys already: start a new node with another name`;
  const exchanged = (members: readonly string[]): string[] => members.map((id) => (id === node ? by.id : id));
  const next: MoveOrder = {
    ...order,
    groups: order.groups.map(exchanged),
    pinned: order.pinned.map((one) => ({ ...one, members: exchanged(one.members) })),
  };
  if ([...next.groups, ...next.pinned.map(({ members }) => members)].some(shareMachine)) return SAME_MACHINE;
  return { ...map, version: map.version + 1, nodes: withKnownNodes(map, nodes, [by]), order: next };
}

/** Sets how many nodes hold each key. Pinned slots are released. */
export function withCopies(map: ClusterMap, first: FirstOrder, copies: number): ClusterMap | string {
  const begun = withOrder(map, first);
  if (typeof begun === "string") return begun;
  if (begun.order.groups[0]?.length === copies) return map;
  return ordered({ ...begun, order: { ...begun.order, pinned: [] } }, orderedNodes(map), copies);
}

/** Pins slots to these nodes. They stay there until `rebalanced`. */
export function withPinnedSlots(
  map: ClusterMap,
  first: FirstOrder,
  { first: from, last: to }: SlotInterval,
  members: readonly string[],
): ClusterMap | string {
  const slots = { first: from, last: to };
  const begun = withOrder(map, first);
  if (typeof begun === "string") return begun;
  const { order } = begun;
  const copies = copiesIn(order);
  if (order.groups.length === 1) return "all nodes hold every key: slots can move when the cluster has more nodes";
  if (slots.first < 0 || slots.last >= SLOTS || slots.first > slots.last) return "slots are numbered from 0 to 16383";
  if (new Set(members).size !== copies || members.length !== copies)
    return `each key has ${String(copies)} copies: name ${String(copies)} different nodes`;
  if (shareMachine(members)) return SAME_MACHINE;
  const present = orderedNodes(map);
  const unknown = members.find((id) => !present.includes(id));
  if (unknown !== undefined) return `${unknown} holds no keys of this cluster: add it first`;
  const zonesOf = (ids: readonly string[]): string[] =>
    ids.map((id) => begun.nodes.find((node) => node.id === id)?.zone ?? id);
  const zones = zonesOf(members);
  if (new Set(zones).size < Math.min(copies, new Set(zonesOf(present)).size))
    return `the copies of a key belong into different zones, but these nodes are in ${zones.join(", ")}`;
  const others = order.pinned.flatMap((one) => cut(one, slots));
  const pinned = [...others, { ...slots, members }].toSorted((a, b) => a.first - b.first);
  const isSame = JSON.stringify(pinned) === JSON.stringify(order.pinned);
  return isSame ? map : { ...begun, version: map.version + 1, order: { ...order, pinned } };
}

/** The parts of `one` outside of `slots`. */
function cut<T extends SlotInterval>(one: T, { first, last }: SlotInterval): T[] {
  if (!overlaps(one, { first, last })) return [one];
  const parts = [
    { ...one, last: first - 1 },
    { ...one, first: last + 1 },
  ];
  return parts.filter((part) => part.first <= part.last);
}

/** Gives each group an equal share of the slots again, and releases pinned slots. Without `grouping`, most groups stay. */
export function rebalanced(map: ClusterMap, first: FirstOrder, grouping?: Grouping): ClusterMap | string {
  if (orderedNodes(map).length === 1) return map;
  const begun = withOrder(map, first);
  if (typeof begun === "string") return begun;
  const next = ordered(
    { ...begun, order: { ...begun.order, pinned: [] } },
    orderedNodes(map),
    copiesIn(begun.order),
    grouping,
  );
  if (typeof next === "string" || map.order === undefined) return next;
  return JSON.stringify(next.order) === JSON.stringify(map.order) ? map : next;
}

/** Gives each group an equal share of the bytes. `bytes`: size of the keys in each slot. */
export function withEqualBytes(map: ClusterMap, first: FirstOrder, bytes: ArrayLike<number>): ClusterMap | string {
  const next = rebalanced(map, first);
  if (typeof next === "string" || next.order === undefined) return next;
  const { order } = next;
  if (order.groups.length === 1) return next; // all nodes hold everything
  const pinned = slotsWithEqualBytes(order, map, bytes);
  if (JSON.stringify(pinned) === JSON.stringify(map.order?.pinned)) return map;
  return { ...next, version: map.version + 1, order: { ...order, pinned } };
}

export function withPause(map: ClusterMap, isPaused: boolean): ClusterMap | string {
  const { order } = map;
  if (order === undefined) return "no slots were ordered to move";
  return order.isPaused === isPaused ? map : { ...map, version: map.version + 1, order: { ...order, isPaused } };
}

type OrderedMap = ClusterMap & Required<Pick<ClusterMap, "order" | "nodes">> & { readonly order: MoveOrder };

/** The map with all fields that an order needs. If it has no order yet, the new one names the present groups. */
function withOrder(
  map: ClusterMap,
  { nodes, placement, lineage }: FirstOrder,
): (OrderedMap & { nodes: readonly MapNode[] }) | string {
  const { replacement, order } = map;
  if (replacement !== undefined && order === undefined)
    return `${replacement.by} is already replacing ${replacement.node}: wait until plogdb cluster status shows it`;
  return {
    ...map,
    nodes: map.nodes ?? nodes,
    placement: map.placement ?? placement.digest,
    lineage: map.lineage ?? lineage,
    order: order ?? { groups: presentGroups(map), pinned: [], isPaused: false },
  };
}

/** The members of the groups that hold slots, each once. */
function presentGroups(map: ClusterMap): string[][] {
  const all = map.ranges.map((range) => groupOf(map, holderOf(range))?.members ?? []);
  return [...new Map(all.map((members) => [membersKey(members), [...members]])).values()];
}

/**
 * How many nodes are to hold each key. A cluster that began with one node gets three copies as soon as it has the
 * nodes.
 */
function copiesIn({ groups }: MoveOrder): number {
  const copies = groups[0]?.length ?? 0;
  return copies === 1 ? USUAL_COPIES : copies;
}

/** The next version, in which the keys are spread over these nodes. */
function ordered(
  map: OrderedMap,
  ids: readonly string[],
  copies = copiesIn(map.order),
  grouping?: Grouping,
): ClusterMap | string {
  const { nodes = [], order } = map;
  const placed = ids.map((id) => ({ id, zone: nodes.find((node) => node.id === id)?.zone ?? id }));
  const groups = targetGroups(placed, copies, order.groups, grouping);
  if (typeof groups === "string") return `the cluster would ${groups}`;
  const isStaying = ({ members }: { readonly members: readonly string[] }): boolean =>
    members.every((id) => ids.includes(id));
  const next = {
    ...map,
    version: map.version + 1,
    order: { ...order, groups, pinned: pinnedByHand(order).filter(isStaying) },
  };
  const { replacement, ...others } = next;
  const isWanted = replacement === undefined || (!ids.includes(replacement.node) && ids.includes(replacement.by));
  return isWanted ? next : others;
}
