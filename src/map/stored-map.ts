/**
 * The cluster map as it is stored: which nodes and groups there are, which group holds which slots, and which nodes are
 * drained (map/cluster-map.ts). It is one value under one key of one group, so its changes have one order. Pure
 * functions.
 */
import { isUtf8 } from "node:buffer";
import { fixedGroups, parseMap, mapText } from "./map-text.ts";
import { fixedMap, holderOf, homeOf, type ClusterMap } from "./cluster-map.ts";
import type { Group, Placement } from "./placement.ts";

/**
 * The initial map of a cluster. It has version 0 if this node joins a running cluster, whose map it does not know yet.
 */
export function firstMap({ groups }: Placement): ClusterMap {
  return fixedMap(groups, groups.length === 0 ? 0 : 1);
}

/** The next version, with the node drained or not. Returns the same map if nothing changes. */
export function withDrained(map: ClusterMap, nodeId: string, on: boolean): ClusterMap {
  if (map.drained.includes(nodeId) === on) return map;
  const others = map.drained.filter((id) => id !== nodeId);
  return { ...map, version: map.version + 1, drained: on ? [...others, nodeId].toSorted() : others };
}

export function encodeMap(map: ClusterMap): Uint8Array {
  return new TextEncoder().encode(mapText(map));
}

/** Results of `decodeMap`. Several parts of a node decode each version, and a large map takes some milliseconds. */
const decoded = new WeakMap<Uint8Array, ClusterMap | null>();

/** Returns null if the bytes are not a map. The caller must not change the bytes later. */
export function decodeMap(bytes: Uint8Array): ClusterMap | null {
  return decoded.getOrInsertComputed(bytes, () => (isUtf8(bytes) ? parseMap(new TextDecoder().decode(bytes)) : null));
}

/**
 * True if the map fits this node's configuration. Until slots move, each group must have the same slots in both. Until
 * a machine is replaced, each group must also have the same members. A node that has joined a running cluster has no
 * groups in its configuration, so every map fits.
 */
export function isPlacedAs(map: ClusterMap, { groups, digest }: Placement): boolean {
  if (groups.length === 0) return true;
  const fixed = fixedGroups(map);
  if (fixed === null) return map.placement === digest;
  const encode = map.nodes === undefined ? encodeGroups : encodeSlots;
  return encode(fixed) === encode(groups);
}

function encodeGroups(groups: readonly Group[]): string {
  return JSON.stringify(groups.map(({ number, space, members, first, last }) => [number, space, members, first, last]));
}

function encodeSlots(groups: readonly Group[]): string {
  return JSON.stringify(groups.map(({ number, space, first, last }) => [number, space, first, last]));
}

/** The group of each range of slots. A group with several ranges is returned several times. */
export function placedGroups(map: ClusterMap): Group[] {
  return map.ranges.flatMap((range) => {
    const group = map.groups.find(({ number }) => number === holderOf(range));
    if (group === undefined) return [];
    const { number, space, members } = group;
    return [{ number, space, members, first: range.first, last: range.last }];
  });
}

interface Membership {
  readonly groups: readonly { readonly number: number; readonly members: readonly string[] }[];
  readonly home?: number | undefined;
}

/** The nodes whose stores hold the map. */
export function mapHolders({ groups, home }: Membership): readonly string[] {
  return groups.find(({ number }) => number === homeOf({ home }))?.members ?? [];
}

export function holdsMap(map: Membership, nodeId: string): boolean {
  return mapHolders(map).includes(nodeId);
}
