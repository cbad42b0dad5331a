/**
 * Chooses the groups that hold the keys after nodes have joined or left. Each group gets an equal share of the slots,
 * so a node that is in more groups holds more keys. All nodes get the same share, except in a zone with few nodes.
 * Those nodes hold more, because the copies of a key must be in different zones. As many of the present groups as
 * possible remain, so that few slots have to move. Pure functions.
 */
import { freeSpace } from "./map-changes.ts";
import { membersKey } from "./move-plan.ts";
import { type Grouping, GROUPINGS, groupsOfWorkers, MOST_NODES, type PlacedNode } from "./placement.ts";
import { machineOf, workerOf } from "../base/workers.ts";

/** Limit for the groups of a node. It leaves namespaces in the node's store for old groups while slots move. */
const MOST_GROUPS_OF_NODE = 12;
const GROUPS_OF_NODE: Readonly<Record<Grouping, number>> = { separate: 1, overlapping: 4 };
/** How many different group counts are tried, the most promising counts first. */
const TRIES = 12;
/**
 * Costs per group by which a node falls below or exceeds GROUPS_OF_NODE. For comparison: a node with 10 % more
 * than its share costs 0.1.
 */
const MISSING_GROUP_WEIGHT = 0.1;
const MORE_GROUP_WEIGHT = 0.03;
/** Cost if all groups are new. It is low, because slots move only once, but an uneven load lasts. */
const MOVE_WEIGHT = 0.2;
/** Cost of each namespace above MOST_GROUPS_OF_NODE. It outweighs all others. */
const NAMESPACE_WEIGHT = 10;

/** A zone, or a part of one if there are fewer zones than copies. A group has at most one of its nodes. */
interface Zone {
  readonly ids: readonly string[];
  /** The part of all keys that this zone holds. */
  readonly share: number;
}

/**
 * The members of each group, or a text that says why these nodes cannot hold the keys. `copies`: how many nodes hold a
 * key. `present`: the members of the groups that hold keys now. A given `grouping` is worth any number of moves.
 * Otherwise the one with fewer moves wins.
 */
export function targetGroups(
  nodes: readonly PlacedNode[],
  copies: number,
  present: readonly (readonly string[])[],
  grouping?: Grouping,
): readonly (readonly string[])[] | string {
  if (nodes.length > MOST_NODES) return `have ${String(nodes.length)} nodes; at most ${String(MOST_NODES)}`;
  if (nodes.length < copies) return `have ${String(nodes.length)} nodes for ${String(copies)} copies of each key`;
  const machines = [...new Map(nodes.map(({ id, zone }) => [machineOf(id), zone]))].map(([id, zone]) => ({ id, zone }));
  if (machines.length < copies) return `have ${machines.length} machines for ${copies} copies of each key`;
  const workers = nodes.length / machines.length;
  if (workers === 1 || nodes.some(({ id }) => workerOf(id).count !== workers))
    return bestGroups(nodes, copies, present, grouping);
  // All machines have the same workers. These form groups as in the first placement.
  const ofMachines = present.map((members) => members.map(machineOf));
  const groups = bestGroups(
    machines,
    copies,
    [...new Map(ofMachines.map((one) => [membersKey(one), one])).values()],
    grouping,
  );
  return typeof groups === "string" ? groups : groups.flatMap((members) => groupsOfWorkers(members, workers));
}

function bestGroups(
  nodes: readonly PlacedNode[],
  copies: number,
  present: readonly (readonly string[])[],
  grouping: Grouping | undefined,
): readonly (readonly string[])[] | string {
  const zones = zonesOf(nodes, copies);
  let best = bestChoice(zones, copies, present, grouping);
  // With the chosen groups as the start, a better count can fit. Then the same order would move slots a second time.
  while (best?.isCrowded === true) {
    const next = bestChoice(zones, copies, best.groups, grouping);
    if (next === null || next.cost >= best.cost) break;
    best = next;
  }
  return (
    best?.groups ?? "have a node with a copy of almost everything, because its zone has few nodes: add nodes there"
  );
}

interface Choice {
  readonly groups: readonly (readonly string[])[];
  /** Without the cost of moves. */
  readonly cost: number;
  /** The groups that were otherwise best needed too many namespaces. */
  readonly isCrowded: boolean;
}

function bestChoice(
  zones: readonly Zone[],
  copies: number,
  present: readonly (readonly string[])[],
  grouping: Grouping | undefined,
): Choice | null {
  const moveWeight = grouping === undefined ? MOVE_WEIGHT : 0;
  const costOf = ({ count, cost }: GroupCount, kept: number): number =>
    cost + moveWeight * (1 - kept / Math.max(count, present.length));
  const counts = groupCounts(zones, grouping === undefined ? GROUPINGS : [grouping])
    .map((one) => ({ ...one, least: costOf(one, Math.min(one.count, present.length)) }))
    .toSorted((a, b) => a.least - b.least);
  const candidates = counts.slice(0, TRIES).flatMap((one) => {
    const groups = new Selection(zones, copies, one.count).groupsLike(present);
    return groups === null ? [] : [{ groups, cost: one.cost, withMoves: costOf(one, keptGroups(groups, present)) }];
  });
  let best: Choice | null = null;
  let fewest = Infinity;
  for (const { groups, cost } of candidates.toSorted((a, b) => a.withMoves - b.withMoves)) {
    const excess = Math.max(0, namespacesFor(groups) - MOST_GROUPS_OF_NODE);
    if (excess >= fewest) continue;
    best = { groups, cost: cost + excess * NAMESPACE_WEIGHT, isCrowded: excess > 0 || best !== null };
    fewest = excess;
    if (excess === 0) break;
  }
  return best;
}

/** A group has the same namespace at all its members. So groups can need more namespaces than any node has groups. */
function namespacesFor(groups: readonly (readonly string[])[]): number {
  const placed: { members: readonly string[]; space: number }[] = [];
  for (const members of groups) placed.push({ members, space: freeSpace(placed, members) });
  return Math.max(...placed.map(({ space }) => space));
}

function keptGroups(groups: readonly (readonly string[])[], present: readonly (readonly string[])[]): number {
  const keys = new Set(present.map(membersKey));
  return groups.filter((members) => keys.has(membersKey(members))).length;
}

function zonesOf(nodes: readonly PlacedNode[], copies: number): readonly Zone[] {
  const byZone = new Map<string, string[]>();
  // Always in the same order, so that nodes stay in the same part of a zone.
  for (const { id, zone } of nodes.toSorted((a, b) => (a.id < b.id ? -1 : 1))) byZone.getOrInsert(zone, []).push(id);
  const whole = [...byZone.values()];
  const partsWith = (most: number): string[][] => whole.flatMap((ids) => divided(ids, most));
  let perZone = 1;
  while (partsWith(perZone).length < copies) perZone++;
  return withShares(partsWith(perZone), copies);
}

/** The workers of a machine stay in one part, so that no group has two of them. */
function divided(ids: readonly string[], most: number): string[][] {
  const machines = [...new Set(ids.map(machineOf))];
  const parts = Array.from({ length: Math.min(most, machines.length) }, (): string[] => []);
  for (const id of ids) parts[machines.indexOf(machineOf(id)) % parts.length]?.push(id);
  return parts;
}

/** All nodes have the same share, but no zone has more than one copy of everything. */
function withShares(zones: readonly (readonly string[])[], copies: number): Zone[] {
  let [left, nodes] = [copies, zones.flat().length];
  return zones
    .toSorted((a, b) => b.length - a.length)
    .map((ids) => {
      const share = Math.min(1, (left * ids.length) / nodes);
      [left, nodes] = [left - share, nodes - ids.length];
      return { ids, share };
    });
}

interface GroupCount {
  readonly count: number;
  /** Rises with the difference between the nodes' shares, and with unusual numbers of groups per node. */
  readonly cost: number;
}

function groupCounts(zones: readonly Zone[], groupings: readonly Grouping[]): GroupCount[] {
  const shares = zones.map(({ ids, share }) => share / ids.length);
  const counts: GroupCount[] = [];
  for (let count = 1; count * Math.max(...shares) <= MOST_GROUPS_OF_NODE; count++) {
    const least = Math.min(...shares) * count;
    if (least < 0.999) continue; // each node is in a group
    const excess = Math.max(...shares.map((share) => Math.ceil(share * count - 0.001) / (share * count))) - 1;
    const costs = groupings
      .map((grouping) => least - GROUPS_OF_NODE[grouping])
      .map((more) => Math.max(more * MORE_GROUP_WEIGHT, -more * MISSING_GROUP_WEIGHT));
    counts.push({ count, cost: excess + Math.min(...costs) });
  }
  return counts;
}

interface Place {
  readonly id: string;
  readonly zone: number;
  /** Groups that the node is in already. */
  groups: number;
}

/** Forms groups of nodes in different zones. Each zone and each node is in as many groups as its share demands. */
class Selection {
  readonly #copies: number;
  readonly #places: readonly Place[];
  /**
   * By zone: how many more groups need a node of that zone. No count exceeds the number of groups still to be formed.
   */
  readonly #open: number[];
  /** By zone: the least number of groups for each node, and how many nodes can have one more. */
  readonly #least: readonly number[];
  readonly #more: number[];
  readonly #groups: Place[][] = [];
  readonly #keys = new Set<string>();
  readonly #neighbours = new Map<string, Set<string>>();
  #left: number;

  constructor(zones: readonly Zone[], copies: number, count: number) {
    this.#copies = copies;
    this.#left = count;
    this.#open = rounded(
      zones.map(({ share }) => share * count),
      copies * count,
    );
    this.#least = zones.map(({ ids }, zone) => Math.floor((this.#open[zone] ?? 0) / ids.length));
    this.#more = zones.map(({ ids }, zone) => (this.#open[zone] ?? 0) % ids.length);
    this.#places = zones.flatMap(({ ids }, zone) => ids.map((id) => ({ id, zone, groups: 0 })));
  }

  /** Forms the groups, and keeps those of `present` that fit. Null if two groups would have the same nodes. */
  groupsLike(present: readonly (readonly string[])[]): string[][] | null {
    const places = new Map(this.#places.map((place) => [place.id, place]));
    for (const members of present) {
      const group = members.flatMap((id) => places.get(id) ?? []);
      if (group.length === members.length && this.#isPossible(group)) this.#take(group);
    }
    while (this.#left > 0) {
      const group = this.#newGroup();
      if (group.length < this.#copies) return null;
      const isNew = this.#isNew(group);
      this.#take(group);
      if (!isNew && !this.#exchange(group)) return null;
    }
    return this.#groups.map((group) => group.map(({ id }) => id));
  }

  #isNew(group: readonly Place[]): boolean {
    return !this.#keys.has(keyOf(group));
  }

  /**
   * Exchanges a node with another group, so that no two groups have the same nodes. Returns false if that is not
   * possible.
   */
  #exchange(group: Place[]): boolean {
    for (const other of this.#groups.toReversed()) {
      for (const [i, mine] of group.entries()) {
        for (const [k, theirs] of other.entries()) {
          const [changed, changedOther] = [group.with(i, theirs), other.with(k, mine)];
          const isFine = [changed, changedOther].every((one) => hasDifferentZones(one) && this.#isNew(one));
          if (!isFine || keyOf(changed) === keyOf(changedOther)) continue;
          this.#keys.delete(keyOf(other));
          this.#keys.add(keyOf(changed)).add(keyOf(changedOther));
          [group[i], other[k]] = [theirs, mine];
          return true;
        }
      }
    }
    return false;
  }

  #isPossible(group: readonly Place[]): boolean {
    const isComplete = group.length === this.#copies && hasDifferentZones(group) && this.#left > 0;
    if (!isComplete || !this.#isNew(group) || !group.every((place) => this.#isFree(place))) return false;
    // If all remaining groups need a node of some zone, this one does too.
    return this.#open.every((n, zone) => n < this.#left || group.some((place) => place.zone === zone));
  }

  #isFree({ zone, groups }: Place): boolean {
    const least = this.#least[zone] ?? 0;
    return (this.#open[zone] ?? 0) > 0 && (groups < least || (groups === least && (this.#more[zone] ?? 0) > 0));
  }

  #take(group: Place[]): void {
    const ids = group.map(({ id }) => id);
    for (const place of group) {
      const { id, zone } = place;
      if (place.groups++ === this.#least[zone]) this.#more[zone] = (this.#more[zone] ?? 0) - 1;
      this.#open[zone] = (this.#open[zone] ?? 0) - 1;
      this.#neighbours.set(id, new Set([...(this.#neighbours.get(id) ?? []), ...ids]));
    }
    this.#groups.push(group);
    this.#keys.add(keyOf(group));
    this.#left--;
  }

  /** Prefers nodes with few groups, and nodes that have no group in common yet. */
  #newGroup(): Place[] {
    const group: Place[] = [];
    while (group.length < this.#copies) {
      const free = this.#places.filter(
        (place) => this.#isFree(place) && !group.some(({ zone }) => zone === place.zone),
      );
      const urgent = free.filter(({ zone }) => this.#open[zone] === this.#left);
      const [first, ...others] = urgent.length > 0 ? urgent : free;
      if (first === undefined) break;
      let [best, bestCost] = [first, this.#costOf(first, group)];
      for (const place of others) {
        const cost = this.#costOf(place, group);
        if (cost < bestCost) [best, bestCost] = [place, cost];
      }
      group.push(best);
    }
    return group;
  }

  #costOf({ id, zone, groups }: Place, group: readonly Place[]): number {
    const known = this.#neighbours.get(id);
    const met = group.filter((other) => known?.has(other.id) === true).length;
    return met + groups - (this.#least[zone] ?? 0);
  }
}

function hasDifferentZones(group: readonly Place[]): boolean {
  return new Set(group.map(({ zone }) => zone)).size === group.length;
}

function keyOf(group: readonly Place[]): string {
  return membersKey(group.map(({ id }) => id));
}

/** Whole numbers with this sum, close to the values. */
function rounded(values: readonly number[], sum: number): number[] {
  const whole = values.map((value) => Math.floor(value + 1e-6));
  const byRest = values.map((value, i) => ({ i, rest: value - (whole[i] ?? 0) })).toSorted((a, b) => b.rest - a.rest);
  const missing = sum - whole.reduce((total, value) => total + value, 0);
  for (const { i } of byRest.slice(0, missing)) whole[i] = (whole[i] ?? 0) + 1;
  return whole;
}
