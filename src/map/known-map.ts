/**
 * The newest cluster map that a node knows, completed from its configuration. All parts of the node share this one
 * holder, and ask it each time they route a key. Heartbeats carry its version, so a node can ask for a newer map.
 *
 * Until a machine is replaced or added, a stored map does not name the nodes. So far, nodes and groups are those of the
 * configuration, and a node that has joined knows none.
 */
import { SLOTS, slotOfName } from "../base/hash-slot.ts";
import { groupOfMapKey, isDataKey, type Key } from "../base/key.ts";
import type { PeerAddress } from "../net/options.ts";
import { NO_NAMESPACE } from "../storage/namespace.ts";
import { decodeMap, encodeMap, firstMap } from "./stored-map.ts";
import { areSeparate, NO_PLACEMENT, type Placement } from "./placement.ts";
import { isReplacedIn, withOwnAddresses } from "./replacement.ts";
import {
  BOOTSTRAP_GROUP,
  type ClusterMap,
  holderOf,
  homeOf,
  type MapGroup,
  type MapNode,
  onlyMember,
  rangeOfSlot,
  type SlotRange,
} from "./cluster-map.ts";
import { workerOf } from "../base/workers.ts";

/** Number of bits in the mask that a heartbeat carries. In a cluster with more nodes, all are connected with each other. */
export const MASKED_NODES = 53;

/** A group of the map, as nodes and clients use it now. */
export interface GroupInUse {
  readonly number: number;
  /** Namespace of its keys in its members' stores, or NO_NAMESPACE (storage/namespace.ts). */
  readonly space: number;
  /** True if the group was added while the cluster ran. The members of such a group never change. */
  readonly isAdded: boolean;
  /** Ids of the nodes that serve clients. */
  readonly members: readonly string[];
  /** Ids of all nodes with a replica, in the order of their replica numbers. A node that leaves serves no clients. */
  readonly replicas: readonly string[];
}

/** Slots with the group that decides their keys. */
export type HeldSlots = Pick<SlotRange, "first" | "last" | "group">;

export class KnownMap {
  /** The nodes that have just announced their stop. They are no part of the map. */
  readonly stopping = new Set<string>();
  #configured: readonly MapNode[];
  readonly #self: MapNode | undefined;
  readonly #routeListeners: (() => void)[] = [];
  readonly #listeners = new Set<() => void>();
  #current: ClusterMap;
  #bytes: Uint8Array = new Uint8Array(0);
  /** `#current` if it names the nodes, else the map of the configuration. The next fields are derived from it. */
  #routes!: ClusterMap;
  #nodes!: readonly MapNode[];
  #groups!: readonly GroupInUse[];
  #byNumber!: ReadonlyMap<number, GroupInUse>;
  #ranges!: readonly HeldSlots[];
  #moving!: readonly SlotRange[];
  #bySlot: readonly GroupInUse[] | null = null;
  #hasAddedGroups = false;
  /** No chain of groups joins all nodes. */
  #isDivided = false;

  constructor(nodes: readonly MapNode[] = [], placement: Placement = NO_PLACEMENT, self?: MapNode) {
    this.#self = self;
    this.#configured = nodes;
    this.#current = firstMap(placement);
    this.#route({ ...this.#current, version: 0, placement: placement.digest }, nodes);
  }

  /** The newest map as it is stored; at first the initial map of the configuration. */
  get current(): ClusterMap {
    return this.#current;
  }

  /** Empty while no stored map is known. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** 0 = no stored map is known. */
  get version(): number {
    return this.#bytes.length === 0 ? 0 : this.#current.version;
  }

  /** The version by which keys are routed, 0 = by the configuration. */
  get routesVersion(): number {
    return this.#routes.version;
  }

  /** The map, or null if this node knows of no order to move slots, present or past. */
  get slots(): ClusterMap | null {
    return this.#current.lineage === undefined ? null : this.#current;
  }

  /** Other nodes should lead its keys. */
  isRelieved(nodeId: string): boolean {
    return this.isDrained(nodeId) || this.stopping.has(nodeId);
  }

  isDrained(nodeId: string): boolean {
    return this.#current.drained.includes(nodeId);
  }

  /** Digest of the first placement of slots. See Hello in net/transport.ts. */
  get placement(): number {
    return this.#routes.placement ?? 0;
  }

  /** The group that keeps the cluster map. */
  get home(): number {
    return homeOf(this.#routes);
  }

  /** Messages name nodes by their places in this list. */
  get nodes(): readonly MapNode[] {
    return this.#nodes;
  }

  get nodeIds(): readonly string[] {
    return this.#nodes.map(({ id }) => id);
  }

  /** Sets of nodes that are connected with each other. */
  get connections(): readonly (readonly string[])[] {
    const groups = this.groups.map(({ replicas }) => replicas);
    return this.areAllConnected ? [[...new Set(groups.flat())]] : groups;
  }

  /** True if each node is connected with all others, and not only with those that hold some of the same keys. */
  get areAllConnected(): boolean {
    return this.hasAddedGroups || this.#isDivided || this.nodes.length > MASKED_NODES;
  }

  /** True if slots move or have moved. Slots can move between any two groups, even if these share no node. */
  get hasAddedGroups(): boolean {
    return this.#hasAddedGroups;
  }

  hasReplica(nodeId: string): boolean {
    return this.groups.some(({ replicas }) => replicas.includes(nodeId));
  }

  get groups(): readonly GroupInUse[] {
    return this.#groups;
  }

  get ranges(): readonly HeldSlots[] {
    return this.#ranges;
  }

  get moving(): readonly SlotRange[] {
    return this.#moving;
  }

  /** True if the node is a member of all groups. */
  holdsAllKeys(nodeId: string): boolean {
    return this.isMember(nodeId) && this.groups.every(({ members }) => members.includes(nodeId));
  }

  /** True if the node is a member of at least one group. */
  isMember(nodeId: string): boolean {
    return this.groups.some(({ members }) => members.includes(nodeId));
  }

  group(number: number): GroupInUse | undefined {
    return this.#byNumber.get(number);
  }

  groupsWith(nodeId: string): readonly GroupInUse[] {
    return this.groups.filter(({ members }) => members.includes(nodeId));
  }

  /** The nodes that are in a group. */
  get memberIds(): readonly string[] {
    return this.nodeIds.filter((id) => this.isMember(id));
  }

  /** The group of each slot; empty while none is known. */
  get bySlot(): readonly GroupInUse[] {
    if (this.#bySlot !== null) return this.#bySlot;
    const bySlot = new Array<GroupInUse>(this.#ranges.length === 0 ? 0 : SLOTS);
    for (const { first, last, group } of this.#ranges) {
      const holder = this.group(group);
      if (holder !== undefined) bySlot.fill(holder, first, last + 1);
    }
    return (this.#bySlot = bySlot);
  }

  /** Number of the key's group; -1 = this node does not know the groups yet. */
  groupOf(key: Key): number {
    if (this.#groups.length <= 1) return this.#groups[0]?.number ?? -1;
    return isDataKey(key) ? holderOf(rangeOfSlot(this.#routes, slotOfName(key))) : groupOfMapKey(key);
  }

  /** True if the key is being moved to another group. */
  isMoving(key: Key): boolean {
    return this.#moving.length > 0 && isDataKey(key) && rangeOfSlot(this.#routes, slotOfName(key)).stage !== "held";
  }

  /** Node ids of the group's members. */
  membersOf(group: number): readonly string[] {
    return this.#byNumber.get(group)?.members ?? [];
  }

  /** The nodes with a replica of the group, by replica number. */
  addressesOf({ replicas }: GroupInUse): PeerAddress[] {
    return replicas.flatMap((nodeId, replica) => {
      const peer = this.#nodes.find(({ id }) => id === nodeId)?.peer;
      return peer === undefined ? [] : [{ replica, nodeId, host: peer.host, port: peer.port }];
    });
  }

  /** Like `addressesOf`. Null if only the configuration names these nodes. */
  storedAddressesOf(number: number): PeerAddress[] | null {
    const group = this.routesVersion === 0 ? undefined : this.group(number);
    return group === undefined ? null : this.addressesOf(group);
  }

  isConfigured(nodeId: string): boolean {
    return this.#configured.some(({ id }) => id === nodeId);
  }

  /** Replaces the entries of configured nodes. Only their addresses may differ, so no route changes. */
  readdress(nodes: readonly MapNode[]): void {
    this.#configured = this.#configured.map((old) => nodes.find(({ id }) => id === old.id) ?? old);
    this.#nodes = this.readdressed(this.#nodes);
  }

  /** The configuration wins, so that operators can change an address: they edit all files, and reload them. */
  readdressed(nodes: readonly MapNode[]): MapNode[] {
    return nodes.map((node) => this.#configured.find(({ id }) => id === node.id) ?? node);
  }

  /** True if the stored map has other addresses for this member. */
  hasMoved(node: MapNode): boolean {
    return this.isMember(node.id) && withOwnAddresses(this.#current, node) !== this.#current;
  }

  /** Takes a stored map over if it is newer. Returns false if the bytes are not a map. */
  offer(bytes: Uint8Array): boolean {
    const map = this.readNewer(bytes);
    if (map !== null && map !== undefined) this.adopt(map, bytes);
    return map !== null;
  }

  /** Decodes a map without taking it over. Undefined if it is not newer, and null if the bytes are not a map. */
  readNewer(bytes: Uint8Array): ClusterMap | null | undefined {
    if (versionOf(bytes) <= this.version) return undefined;
    const map = decodeMap(bytes);
    return map === null || map.version > this.version ? map : undefined;
  }

  /** Takes a map over, and calls the listeners. Returns false if the map is not newer. */
  adopt(map: ClusterMap, bytes = encodeMap(map)): boolean {
    if (map.version <= this.version) return false;
    this.#current = map;
    this.#bytes = bytes;
    const nodes = map.nodes ?? this.#nodesIfAlone(map);
    if (nodes !== undefined) {
      this.#route(map, nodes);
      for (const run of this.#routeListeners) run();
    }
    for (const run of [...this.#listeners]) run();
    return true;
  }

  /** With `join`, the configuration has no groups. A node that is a cluster of its own takes its group from the map. */
  #nodesIfAlone(map: ClusterMap): readonly MapNode[] | undefined {
    const self = this.#self;
    return self !== undefined && this.#groups.length === 0 && onlyMember(map) === self.id ? [self] : undefined;
  }

  /**
   * Calls `run` when nodes, groups or slots may have changed. These listeners come before those of `listen`, so the
   * router follows a map before the replicas do (`reroute` in router/local-writes.ts).
   */
  onChange(run: () => void): void {
    this.#routeListeners.push(run);
  }

  /** Calls `run` after each newer map. Returns a function that removes the listener. */
  listen(run: () => void): () => void {
    this.#listeners.add(run);
    return () => this.#listeners.delete(run);
  }

  #route(map: ClusterMap, nodes: readonly MapNode[]): void {
    this.#routes = map;
    this.#nodes = this.readdressed(nodes);
    this.#groups = map.groups.map((group) => groupInUse(map, group));
    this.#byNumber = new Map(this.#groups.map((group) => [group.number, group]));
    this.#ranges = holders(map);
    this.#moving = map.ranges.filter(({ stage }) => stage !== "held");
    this.#hasAddedGroups = map.groups.some(({ isAdded }) => isAdded);
    const members = map.groups.map((group) => group.members);
    this.#isDivided = areSeparate(members) || members.some(([first = ""]) => workerOf(first).count > 1);
    this.#bySlot = null;
  }
}

function groupInUse(map: ClusterMap, group: MapGroup): GroupInUse {
  const { number, isAdded, members: replicas } = group;
  const leaving = isReplacedIn(map, group) ? map.replacement?.node : undefined;
  // The first group of a cluster that began with one group has no namespace, even when others were added later.
  const space = (map.placement ?? 0) === 0 && number === BOOTSTRAP_GROUP ? NO_NAMESPACE : group.space;
  return { number, space, isAdded, members: replicas.filter((id) => id !== leaving), replicas };
}

/** The slots with the groups that decide their keys. From "take" on, that is the new group. */
function holders({ ranges }: ClusterMap): HeldSlots[] {
  const result: HeldSlots[] = [];
  for (const range of ranges) {
    const group = holderOf(range);
    const before = result.at(-1);
    if (before?.group === group) result[result.length - 1] = { ...before, last: range.last };
    else result.push({ first: range.first, last: range.last, group });
  }
  return result;
}

/**
 * Reads the version from the beginning of an encoded map, without decoding the rest. Several nodes send the same
 * version, and decoding a large map takes some milliseconds.
 */
function versionOf(bytes: Uint8Array): number {
  const [, version] = /^\{"version":(\d+),/.exec(String.fromCharCode(...bytes.subarray(0, 32))) ?? [];
  return version === undefined ? Infinity : Number(version);
}
