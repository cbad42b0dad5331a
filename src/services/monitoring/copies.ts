/**
 * The one judgement whether nodes have complete copies of their keys (P33). Every command that stops a node, deletes a store
 * or ends a membership asks it. It uses only what the nodes report of themselves, so a node without a report proves nothing.
 */
import { machineOf } from "../../base/workers.ts";
import type { KnownMap } from "../../map/known-map.ts";
import type { ClusterReport } from "./cluster-report.ts";
import { type JudgedStatus, lackingText } from "./problems.ts";

/** Why a node does not count as a complete copy. Of these, only "behind" always ends by itself. */
export type GapKind = "absent" | "learner-by-order" | "no-vote" | "damaged" | "no-space" | "behind";

export interface Gap {
  readonly node: string;
  readonly kind: GapKind;
  /** A sentence. */
  readonly text: string;
}

export type CopyReport = Pick<JudgedStatus, "state" | "mode" | "corruptKeys" | "catchUp" | "peers"> & {
  readonly loss: Pick<JudgedStatus["loss"], "open" | "restoring">;
};

/** Null: the node votes for all its keys, and has each write that it knows of. `report` is undefined without an answer. */
export function gapOf(node: string, report: CopyReport | undefined): Gap | null {
  const gap = (kind: GapKind, text: string): Gap => ({ node, kind, text });
  if (report === undefined) return gap("absent", `${node} is not reached.`);
  const { state, mode, loss, corruptKeys, catchUp, peers } = report;
  if (state !== "serving") return gap("absent", `${node} does not serve.`);
  if (mode === "learner-by-order") return gap(mode, `${node} does not vote, by an operator's order.`);
  if (mode !== "voter" || loss.open) return gap("no-vote", `${node} does not vote for all keys.`);
  const isAlone = peers.length <= 1;
  if (loss.restoring || (corruptKeys > 0 && !isAlone)) return gap("damaged", `${node} does not vote for all keys.`);
  const lacking = lackingText({ node, catchUp });
  if (lacking !== null) return gap("no-space", lacking);
  if (catchUp.lacksSlots) return gap("behind", `${node} still copies slots that have moved.`);
  return isAlone || catchUp.isDone ? null : gap("behind", `${node} catches up.`);
}

/** The copies of the group that lacks the most. A node that is only behind has all that it has voted for. */
export function leastCopies(
  layout: Pick<KnownMap, "ranges" | "group">,
  reports: ReadonlyMap<string, CopyReport>,
): ClusterReport["copies"] {
  const isIntact = (node: string): boolean =>
    [undefined, "behind", "no-space"].includes(gapOf(node, reports.get(node))?.kind);
  const all = [...new Set(layout.ranges.map(({ group }) => group))].map((group) => {
    const members = layout.group(group)?.replicas ?? [];
    return { intact: members.filter(isIntact).length, total: members.length };
  });
  return all.toSorted((a, b) => a.intact / a.total - b.intact / b.total)[0] ?? { intact: 0, total: 0 };
}

/** The gaps of all these nodes, apart from the workers of the machine of `leaving`. Those that end by themselves come last. */
export function gapsAmong(nodes: readonly string[], reports: ReadonlyMap<string, CopyReport>, leaving = ""): Gap[] {
  return [...new Set(nodes)]
    .filter((node) => machineOf(node) !== machineOf(leaving))
    .flatMap((node) => gapOf(node, reports.get(node)) ?? [])
    .toSorted((a, b) => Number(a.kind === "behind") - Number(b.kind === "behind"));
}

/**
 * The gaps that count when a new node takes the place of `replaced`. The keys that another node had no space for get no further
 * copy while a dead node keeps its place.
 */
export function gapsBeside(
  replaced: string,
  nodes: readonly string[],
  reports: ReadonlyMap<string, CopyReport>,
): Gap[] {
  return gapsAmong(nodes, reports, replaced).filter(({ kind }) => kind !== "no-space" || reports.has(replaced));
}

/** The gap, and what an operator can do about it. `leaving`: the node whose copy is to be given up, if there is one. */
export function withWayOut({ node, kind, text }: Gap, leaving?: string): string {
  switch (kind) {
    case "absent":
      return `${text} Start ${node} first, on an empty disk if its own is lost`;
    case "learner-by-order":
      return `${text} Run plogdb cluster learner ${node} off first`;
    case "no-vote":
    case "damaged":
      return `${text} ${wayToVotes(leaving)}`;
    case "no-space":
      return `${text} Give ${node} more space or memory first, or delete keys (docs/operate/memory.md#a-node-that-lacks-keys)`;
    case "behind":
      return `${text} Run plogdb cluster wait first`;
  }
}

/** Votes return only with the answers of all other nodes (P31), so also with that of a node whose disk has failed. */
function wayToVotes(leaving: string | undefined): string {
  if (leaving === undefined) return "Start all nodes, and run plogdb cluster wait first";
  return (
    `It needs ${leaving} for its repair: let ${leaving} run on its old disks until plogdb cluster wait ends. If it cannot, give its ` +
    `data up: empty its disks (plogdb erase), start ${leaving}, and run plogdb cluster accept-loss if plogdb cluster status asks ` +
    "for it (docs/operate/repair.md#a-repair-waits-for-a-dead-node)"
  );
}
