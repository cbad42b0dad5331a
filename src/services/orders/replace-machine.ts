/**
 * Orders that a new node takes the place of another one (P33). All other members must vote for every key, because the new
 * node gets its data only from them.
 */
import { MOVES_LEVEL, releasesWith } from "../../base/levels.js";
import { machineOf } from "../../base/workers.js";
import type { MapNode } from "../../map/index.js";
import { mapAfter } from "../../node/promises.js";
import { type OrderParts, orderMoves } from "./move-slots.js";
import type { NodeReport } from "../monitoring/cluster-report.js";

/** Resolves with the text of a refusal, or null. */
export async function replaceMachine(context: OrderParts, node: string, by: string): Promise<string | null> {
  const { map, queries, spares } = context;
  // If slots have ever been ordered to move, the replacement is a move too: the old node's slots go to groups that
  // contain the new node.
  if (map.map.order !== undefined) return orderMoves(context, { kind: "replace", node, by });
  const isOrdered = map.map.replacement?.node === node && map.map.replacement.by === by;
  if (isOrdered) return null;
  const candidates = by === node ? (map.map.nodes ?? []) : spares();
  const spare = candidates.find(({ id }) => id === by);
  if (spare === undefined)
    return `${by} is not connected: start it with "join" in its configuration, and wait until it runs`;
  const needed = by === node ? null : await whyNeeded({ map, queries }, node);
  const refusal = needed ?? (await context.slotSizes.whyTooSmall([by]));
  if (refusal !== null) return refusal;
  try {
    await mapAfter((done) => map.replace(node, spare satisfies MapNode, done));
    return null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** Why the cluster cannot do without the node now, or null. */
export async function whyNeeded(
  { map, queries }: Pick<OrderParts, "map" | "queries">,
  node: string,
): Promise<string | null> {
  const reports = await queries.reports();
  const members = map.map.groups.flatMap((group) => group.members);
  // The other workers of a dead machine are dead too. They hold none of the keys of this one.
  for (const member of members.filter((id) => machineOf(id) !== machineOf(node))) {
    const problem = problemOf(reports.get(member));
    if (problem !== null) return `${member} ${problem}`;
  }
  return null;
}

/** Why the member would not copy its data to a new node, or null. */
function problemOf(report: NodeReport | undefined): string | null {
  const whenAllVote = "a machine can be replaced when all others vote";
  if (report === undefined) return `is not reached: ${whenAllVote}`;
  if (report.mode !== "voter" || report.loss.restoring) return `does not vote for every key yet: ${whenAllVote}`;
  return report.followsMap === true
    ? null
    : `runs an older release, which would refuse the new node: upgrade it to ${releasesWith(MOVES_LEVEL)}`;
}
