/**
 * The placement of hash slots on groups of nodes. 1, 3, 5 or 7 nodes form one group. Six nodes, or a larger multiple of
 * three, form groups of three, each with nodes of three zones and an equal share of the slots. Each node derives the
 * placement from its configuration, and nodes with different placements refuse each other (P32). Pure functions.
 */
import { hashBytes } from "../base/hash.ts";
import { NAMESPACES } from "../storage/namespace.ts";
import { SLOTS } from "../base/hash-slot.ts";
import type { PlacedGroup } from "./cluster-map.ts";
import { workerId, workerNumbers } from "../base/workers.ts";

const GROUP_SIZE = 3;
const LARGEST_SINGLE_GROUP = 7;
const LEAST_NODES_IN_GROUPS = 6;
/** Limit for a cluster, because each node is connected with all others and has the whole cluster map. */
export const MOST_NODES = 500;

export interface PlacedNode {
  readonly id: string;
  readonly zone: string;
}

export type Group = PlacedGroup;

/**
 * How nodes form groups. "separate": each node is in one, and so has the few peers and large batches of a small cluster.
 * "overlapping": each is in four, so more nodes share the work of a dead one. Configurations of 0.3.0 mean this.
 */
export const GROUPINGS = ["separate", "overlapping"] as const;
export type Grouping = (typeof GROUPINGS)[number];

export interface Placement {
  readonly groups: readonly Group[];
  /** 32 bits that differ between placements; 0 for a single group. */
  readonly digest: number;
}

/** For a node that joins a running cluster. Its groups are in the cluster map. */
export const NO_PLACEMENT: Placement = { groups: [], digest: 0 };

/** Returns the placement of `nodes`, sorted by id, or a text that names the problem and the fix. */
export function placementOf(nodes: readonly PlacedNode[], grouping: Grouping = "overlapping"): Placement | string {
  const count = nodes.length;
  if (count > MOST_NODES) return `has ${count} nodes; at most ${MOST_NODES}`;
  if (count <= LARGEST_SINGLE_GROUP && count % 2 === 1) {
    const members = nodes.map(({ id }) => id);
    return { groups: [{ number: 0, space: 0, members, first: 0, last: SLOTS - 1 }], digest: 0 };
  }
  if (count < LEAST_NODES_IN_GROUPS || count % GROUP_SIZE !== 0) {
    return `has ${count} nodes; use 1, 3, 5 or 7 for one group, or a multiple of three from 6 on: add or remove some`;
  }
  const rows = rowsOf(nodes);
  if (rows === null) {
    const zones = [...new Set(nodes.map(({ zone }) => zone))].join(", ");
    return (
      `has ${count} nodes in the zones ${zones}; these must fall into three parts of ${count / GROUP_SIZE} nodes ` +
      "without dividing a zone, as with zones a, b and c of the same size: change the nodes' zones"
    );
  }
  return withDigest(groupsOf(grouping === "separate" ? columnsOf(rows) : combinationsOf(rows)));
}

/**
 * The placement for machines with `workers` nodes each. A worker forms its groups only with the workers of the same number.
 * So it has as few groups as its machine would have, and no machine has two copies of a key.
 */
export function placementOfMachines(
  machines: readonly PlacedNode[],
  workers: number,
  grouping?: Grouping,
): Placement | string {
  const placement = placementOf(machines, grouping);
  if (workers === 1 || typeof placement === "string") return placement;
  if (machines.length < GROUP_SIZE)
    return "has one machine, but workers need three or more: add machines, or remove workers";
  if (machines.length * workers > MOST_NODES) return `has ${machines.length * workers} workers; at most ${MOST_NODES}`;
  const all = placement.groups.flatMap(({ space, members }) =>
    groupsOfWorkers(members, workers).map((own) => ({ space, members: own })),
  );
  const from = (number: number): number => shareFrom(number, all.length);
  return withDigest(
    all.map((group, number) => ({ number, ...group, first: from(number), last: from(number + 1) - 1 })),
  );
}

/** The groups that the workers of these machines form. */
export function groupsOfWorkers(machines: readonly string[], workers: number): string[][] {
  return workerNumbers(workers).map((number) => machines.map((machine) => workerId(machine, number, workers)));
}

/**
 * Divides the nodes into three rows of equal length without dividing a zone. So nodes of different rows are in
 * different zones. Returns null if the zones do not allow it.
 */
function rowsOf(nodes: readonly PlacedNode[]): string[][] | null {
  const zones = new Map<string, string[]>();
  for (const { id, zone } of nodes) zones.getOrInsert(zone, []).push(id);
  const width = nodes.length / GROUP_SIZE;
  // The largest zones first, because they are the hardest to place.
  const left = [...zones].toSorted(([a, x], [b, y]) => y.length - x.length || (a < b ? -1 : 1)).map(([, ids]) => ids);
  const rows: string[][] = Array.from({ length: GROUP_SIZE }, () => []);
  const place = (at: number): boolean => {
    const zone = left[at];
    if (zone === undefined) return true;
    const tried = new Set<number>();
    for (const row of rows) {
      // Rows of equal length are interchangeable.
      if (row.length + zone.length > width || tried.has(row.length)) continue;
      tried.add(row.length);
      row.push(...zone);
      if (place(at + 1)) return true;
      row.length -= zone.length;
    }
    return false;
  };
  return place(0) ? rows : null;
}

/** True for several groups, of which no two have a member in common. */
export function areSeparate(groups: readonly (readonly string[])[]): boolean {
  const places = groups.flat();
  return groups.length > 1 && new Set(places).size === places.length;
}

function columnsOf(rows: readonly (readonly string[])[]): string[][] {
  return (rows[0] ?? []).map((_, column) => rows.map((row) => row[column] ?? ""));
}

/**
 * Overlapping groups. Each node of the first row is combined with one of two neighbouring nodes of the second row, and
 * one of two of the third row, in all four ways. So each node is in four groups and shares them with at least four
 * other nodes, which take over its load when it dies.
 */
export function combinationsOf([a = [], b = [], c = []]: readonly (readonly string[])[]): string[][] {
  const width = a.length;
  const all: string[][] = [];
  for (let i = 0; i < width; i++) {
    for (const [j, k] of [
      [0, 0],
      [0, 1],
      [1, 0],
      [1, 1],
    ] as const) {
      all.push([a[i] ?? "", b[(i + j) % width] ?? "", c[(i + k) % width] ?? ""]);
    }
  }
  return all;
}

function groupsOf(all: readonly string[][]): Group[] {
  const groups: Group[] = [];
  for (const [number, members] of all.entries()) {
    const [first, last] = [shareFrom(number, all.length), shareFrom(number + 1, all.length) - 1];
    groups.push({ number, space: freeNamespace(groups, members), members, first, last });
  }
  return groups;
}

/** The first slot of share number `share`, if `slots` slots are divided into `shares` equal shares. */
export function shareFrom(share: number, shares: number, slots = SLOTS): number {
  return Math.ceil((share * slots) / shares);
}

/** The lowest namespace that no group with one of these members uses. */
function freeNamespace(groups: readonly Group[], members: readonly string[]): number {
  const neighbours = groups.filter((group) => group.members.some((id) => members.includes(id)));
  const taken = new Set(neighbours.map(({ space }) => space));
  let space = 0;
  while (taken.has(space)) space++;
  // Each of the three members is in four groups, so at most nine other groups count. The last namespace is reserved for
  // the node's own records (node/node-notes.ts).
  if (space >= NAMESPACES - 1) throw new Error(`${String(space)} groups share a member`);
  return space;
}

function withDigest(groups: readonly Group[]): Placement {
  const text = JSON.stringify(groups.map(({ space, members, first, last }) => [space, members, first, last]));
  return { groups, digest: hashBytes(new TextEncoder().encode(text)) >>> 0 || 1 };
}

/** The group of each slot, indexed by slot. */
export function groupBySlot({ groups }: Placement): readonly Group[] {
  return groups.flatMap((group) => new Array<Group>(group.last - group.first + 1).fill(group));
}
