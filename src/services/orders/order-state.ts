/**
 * The one rule for the end of an operator's order, which the command line and the library both follow. That no slot moves does
 * not show that an order is done: a later one may have reversed it.
 */
import { isDeepStrictEqual } from "node:util";
import { machineOf, nodesNamed } from "../../base/workers.ts";
import { type ClusterMap, intervalsOf } from "../../map/cluster-map.ts";
import { membersKey, orderedNodes } from "../../map/move-plan.ts";
import { moveProgress } from "../../map/move-progress.ts";
import { completeReplacement } from "../../map/replacement.ts";
import type { NodeCondition } from "../monitoring/cluster-report.ts";
import { type CopyReport, gapOf, gapsAmong, gapsBeside, withWayOut } from "../monitoring/copies.ts";
import { givesUpCopies, type MoveCommand, newNodesOf } from "./move-slots.ts";

export interface GivenOrder {
  readonly command: MoveCommand;
  /** The first map that was seen after the cluster had stored the order. */
  readonly map: ClusterMap;
}

export type OrderState =
  | { readonly kind: "waiting"; readonly text: string; readonly slotsLeft: number | null }
  | { readonly kind: "done" }
  | { readonly kind: "called-off"; readonly text: string };

export type MemberReport = CopyReport & Pick<NodeCondition, "mapVersion" | "movesWaitFor">;

/** `map`: the newest known one, null = none. `reports`: by node; nodes without an answer are missing. */
export function orderState(
  order: GivenOrder,
  map: ClusterMap | null,
  reports: ReadonlyMap<string, MemberReport>,
): OrderState {
  if (map === null || map.version < order.map.version) return waiting("no node answers that knows the order", null);
  const instead = whatWasReversed(order, map);
  if (instead !== null) return { kind: "called-off", text: `a later order has called this one off: ${instead}` };
  const waitsFor = [...reports.values()].map(({ movesWaitFor }) => movesWaitFor).find((text) => text !== "");
  const { isDone, slotsLeft, text } = moveProgress(map, waitsFor);
  if (!isDone && text !== "") return waiting(text, slotsLeft);
  if (map.replacement !== undefined)
    return waiting(
      `${map.replacement.node} keeps its place until all other nodes are reached, vote and are up to date`,
    );
  const members = map.groups.flatMap((group) => group.members);
  if (!isDone || leavingAmong(members, order.command) !== undefined)
    return waiting("groups without slots are being ended");
  const added = newNodesOf(order.command).flatMap((name) => nodesNamed(name, members));
  for (const id of added) {
    const report = reports.get(id);
    if (report === undefined) return waiting(`${id} is not reached`);
    const gap = gapOf(id, report);
    if (gap?.kind === "no-space") return waiting(withWayOut(gap));
    if (gap !== null || report.mapVersion < map.version) return waiting(`${id} copies the keys from the others`);
  }
  const { command } = order;
  if (!givesUpCopies(command) || map.order === undefined) return { kind: "done" };
  // Moves end when a majority has the slots (M9), but the operator gives a machine away next.
  const [gap] = command.kind === "replace" ? gapsBeside(command.node, members, reports) : gapsAmong(members, reports);
  return gap === undefined ? { kind: "done" } : waiting(withWayOut(gap));
}

function waiting(text: string, slotsLeft: number | null = 0): OrderState {
  return { kind: "waiting", text, slotsLeft };
}

/** One of `ids` that is to hold nothing. The name of a machine stands for all its workers. */
function leavingAmong(ids: readonly string[], command: MoveCommand): string | undefined {
  if (command.kind === "replace") return ids.find((id) => id === command.node && id !== command.by);
  const names = command.kind === "remove" ? command.nodes : [];
  return ids.find((id) => names.includes(id) || names.includes(machineOf(id)));
}

/** How the aim of the map differs from that of the order. Null: it does not. */
function whatWasReversed({ command, map: first }: GivenOrder, map: ClusterMap): string | null {
  const wanted = orderedNodes(completeReplacement(map));
  const pinned = map.order?.pinned ?? [];
  switch (command.kind) {
    case "add":
    case "remove":
    case "replace": {
      const staying = leavingAmong(wanted, command);
      if (staying !== undefined) return `${staying} keeps its place`;
      const added = newNodesOf(command).flatMap((name) => nodesNamed(name, wanted));
      const unwanted = added.find((id) => !wanted.includes(id));
      return unwanted === undefined ? null : `${unwanted} gets no share`;
    }
    case "replicas": {
      const copies = (map.order?.groups[0] ?? map.groups[0]?.members ?? []).length;
      return copies === command.copies ? null : `each key gets ${copies} copies`;
    }
    case "move": {
      const own = pinned.filter(({ members }) => membersKey(members) === membersKey(command.nodes));
      const [lost] = intervalsOf((slot) => !own.some((one) => one.first <= slot && slot <= one.last), command);
      return lost === undefined ? null : `slots ${lost.first}-${lost.last} need not stay on these nodes`;
    }
    case "rebalance":
      return pinned.length === 0 ? null : "the shares will differ";
    case "rebalance-bytes":
      return isDeepStrictEqual(pinned, first.order?.pinned ?? []) ? null : "the shares will differ";
    case "pause":
    case "resume":
      return null;
  }
}
