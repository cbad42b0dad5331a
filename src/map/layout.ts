/**
 * The layout of a cluster: its nodes, its groups, and the group of each slot. It is derived from one version of the
 * cluster map. As long as the map has never named other nodes than the configuration, it is derived from the
 * configuration. All parts of a node share one ClusterLayout, and read it each time they route a key, because it can
 * change while the node runs.
 */
import { assert } from "../base/assert.js";
import { SLOTS, slotOfName } from "../base/hash-slot.js";
import { groupOfMapKey, isDataKey, type Key } from "../base/key.js";

export interface NodeAddress {
  readonly host: string;
  readonly port: number;
}

export interface LayoutNode {
  readonly id: string;
  readonly zone: string;
  readonly peer: NodeAddress;
  readonly client: NodeAddress;
  readonly clusterClientPort?: number;
}

/** Nodes that hold the same keys. */
export interface LayoutGroup {
  readonly number: number;
  /** Namespace of its keys in its members' stores, or NO_NAMESPACE (storage/namespace.ts). */
  readonly space: number;
  /** True if the group was added while the cluster ran. The members of such a group never change. */
  readonly isAdded?: boolean;
  /** Ids of the nodes that serve clients. */
  readonly members: readonly string[];
  /** Ids of all nodes with a replica, in the order of their replica numbers. A node that leaves serves no clients. */
  readonly replicas: readonly string[];
}

export interface SlotRange {
  readonly first: number;
  readonly last: number;
  /** Number of the group that decides the keys. */
  readonly group: number;
}

/** Slots that are being moved from one group to another. */
export interface MovingSlots {
  readonly first: number;
  readonly last: number;
  readonly to: number;
}

export interface Layout {
  /** Version of the cluster map, 0 = none. */
  readonly version: number;
  /** Digest of the first placement of slots. See Hello in net/transport.ts. */
  readonly placement: number;
  /** Number of the group that keeps the cluster map, 0 by default. */
  readonly home?: number;
  /**
   * Messages name nodes by their places in this list, so each node keeps its place. A new node can get the place of one
   * that has left.
   */
  readonly nodes: readonly LayoutNode[];
  /** By rising number. */
  readonly groups: readonly LayoutGroup[];
  /** By rising slot, without gaps. */
  readonly ranges: readonly SlotRange[];
  readonly moving: readonly MovingSlots[];
}

export class ClusterLayout {
  readonly #listeners: (() => void)[] = [];
  #layout: Layout;
  #groups!: ReadonlyMap<number, LayoutGroup>;
  #bySlot!: readonly LayoutGroup[];
  /** The cluster's only group, or null if there are several groups. */
  #only!: LayoutGroup | null;
  #hasAddedGroups = false;
  /** By slot: 1 = the slot is being moved. Null: no slot is. */
  #isMoving!: Uint8Array | null;

  constructor(layout: Layout) {
    this.#layout = layout;
    this.#position();
  }

  get version(): number {
    return this.#layout.version;
  }

  get placement(): number {
    return this.#layout.placement;
  }

  /** The group that keeps the cluster map. */
  get home(): number {
    return this.#layout.home ?? 0;
  }

  get nodes(): readonly LayoutNode[] {
    return this.#layout.nodes;
  }

  get nodeIds(): readonly string[] {
    return this.#layout.nodes.map(({ id }) => id);
  }

  /** Sets of nodes that are connected with each other. */
  get connections(): readonly (readonly string[])[] {
    const groups = this.groups.map(({ replicas }) => replicas);
    return this.areAllConnected ? [[...new Set(groups.flat())]] : groups;
  }

  /** True if each node is connected with all others, and not only with those that hold some of the same keys. */
  get areAllConnected(): boolean {
    return this.hasAddedGroups || this.nodes.length > MASKED_NODES;
  }

  /** True if slots move or have moved. Slots can move between any two groups, even if these share no node. */
  get hasAddedGroups(): boolean {
    return this.#hasAddedGroups;
  }

  hasReplica(nodeId: string): boolean {
    return this.groups.some(({ replicas }) => replicas.includes(nodeId));
  }

  get groups(): readonly LayoutGroup[] {
    return this.#layout.groups;
  }

  get ranges(): readonly SlotRange[] {
    return this.#layout.ranges;
  }

  get moving(): readonly MovingSlots[] {
    return this.#layout.moving;
  }

  /** True if the node is a member of all groups. */
  holdsAllKeys(nodeId: string): boolean {
    return this.isMember(nodeId) && this.groups.every(({ members }) => members.includes(nodeId));
  }

  /** True if the node is a member of at least one group. */
  isMember(nodeId: string): boolean {
    return this.groups.some(({ members }) => members.includes(nodeId));
  }

  group(number: number): LayoutGroup | undefined {
    return this.#groups.get(number);
  }

  groupsWith(nodeId: string): readonly LayoutGroup[] {
    return this.groups.filter(({ members }) => members.includes(nodeId));
  }

  /** The nodes that are in a group. */
  get memberIds(): readonly string[] {
    return this.nodeIds.filter((id) => this.isMember(id));
  }

  /** The group of each slot; empty while none is known. */
  get bySlot(): readonly LayoutGroup[] {
    return this.#bySlot;
  }

  /** Number of the key's group; -1 = this node does not know the groups yet. */
  groupOf(key: Key): number {
    if (this.#only !== null) return this.#only.number;
    return isDataKey(key) ? (this.#bySlot[slotOfName(key)]?.number ?? -1) : groupOfMapKey(key);
  }

  /** True if the key is being moved to another group. */
  isMoving(key: Key): boolean {
    return this.#isMoving !== null && isDataKey(key) && this.#isMoving[slotOfName(key)] === 1;
  }

  /** Node ids of the group's members. */
  membersOf(group: number): readonly string[] {
    return this.#groups.get(group)?.members ?? [];
  }

  /**
   * Takes over a newer layout, and then calls the listeners in their order. Returns false if the layout is not newer.
   */
  adopt(layout: Layout): boolean {
    if (layout.version <= this.#layout.version) return false;
    this.#layout = layout;
    this.#position();
    for (const listener of this.#listeners) listener();
    return true;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #position(): void {
    const { groups, ranges, moving } = this.#layout;
    this.#groups = new Map(groups.map((group) => [group.number, group]));
    const bySlot = new Array<LayoutGroup>(ranges.length === 0 ? 0 : SLOTS);
    let next = 0;
    for (const { first, last, group } of ranges) {
      const holder = this.#groups.get(group);
      assert(holder !== undefined, "the group of a slot is in the layout");
      assert(first === next, "a layout has a group for each slot");
      bySlot.fill(holder, first, last + 1);
      next = last + 1;
    }
    this.#bySlot = bySlot;
    assert(next === bySlot.length, "a layout has a group for each slot");
    this.#only = (groups.length === 1 ? groups[0] : null) ?? null;
    this.#hasAddedGroups = groups.some(({ isAdded }) => isAdded === true);
    this.#isMoving = moving.length === 0 ? null : new Uint8Array(SLOTS);
    for (const { first, last } of moving) this.#isMoving?.fill(1, first, last + 1);
  }
}

/**
 * Number of bits in the mask that a heartbeat carries. In a cluster with more nodes, all are connected with each other.
 */
export const MASKED_NODES = 53;
