/** Distances in the network of nodes. Two nodes are connected if they have a group in common. */

/** The number of hops between any two nodes, by their numbers. */
export type Hops = readonly (readonly number[])[];

/** `groups`: the members of each group of the cluster. */
export function hopsBetween(nodeIds: readonly string[], groups: readonly (readonly string[])[]): Hops {
  const numbers = new Map(nodeIds.map((id, number) => [id, number]));
  const members = groups.map((group) => group.flatMap((id) => numbers.get(id) ?? []));
  const groupsOf: number[][] = nodeIds.map(() => []);
  for (const [group, nodes] of members.entries()) for (const node of nodes) groupsOf[node]?.push(group);
  return nodeIds.map((_, from) => hopsFrom(from, members, groupsOf));
}

/** Breadth-first search over the nodes that have a group in common. It visits each group once. */
function hopsFrom(
  from: number,
  members: readonly (readonly number[])[],
  groupsOf: readonly (readonly number[])[],
): number[] {
  const hops = groupsOf.map(() => Number.POSITIVE_INFINITY);
  hops[from] = 0;
  const reached = [from];
  const visited = new Set<number>();
  for (const node of reached) {
    for (const group of groupsOf[node] ?? []) {
      if (visited.has(group)) continue;
      visited.add(group);
      for (const member of members[group] ?? []) {
        if (hops[member] !== Number.POSITIVE_INFINITY) continue;
        hops[member] = (hops[node] ?? 0) + 1;
        reached.push(member);
      }
    }
  }
  return hops;
}
