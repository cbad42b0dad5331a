/** The lines of `plogdb cluster status` about repairs and moves that are under way. */
import type { ClusterMap } from "../../map/index.ts";
import { moveProgress } from "../../map/move-progress.ts";
import type { NodeCondition } from "../../services/monitoring/cluster-report.ts";
import type { Output } from "../../tools/common/output.ts";

type Status = Pick<NodeCondition, "node" | "repair" | "movesWaitFor" | "movesPace">;

export function reportRepairs(statuses: readonly Status[], output: Output): void {
  for (const { node, repair = null } of statuses) {
    if (repair === null) continue;
    const done = `${Math.floor(100 * repair.share)} % done`;
    output.line(`repairing: ${node} is ${repair.step} keys, ${done}${timeLeft(repair.secondsLeft)}`);
  }
}

/** Prints nothing if no slots are to move. */
export function reportMoves(map: ClusterMap | null, statuses: readonly Status[], output: Output): void {
  if (map?.order === undefined) return;
  const waitsFor = statuses.map(({ movesWaitFor }) => movesWaitFor).find((text) => text !== "");
  const secondsLeft = statuses.find(({ movesPace }) => movesPace !== null)?.movesPace?.secondsLeft ?? null;
  const { text, ...progress } = moveProgress(map, waitsFor);
  output.event("moves", { ...progress, text, secondsLeft });
  if (text !== "") output.line(`moving: ${text}${timeLeft(secondsLeft)}`);
}

function timeLeft(seconds: number | null): string {
  if (seconds === null) return "";
  if (seconds < 120) return `; about ${seconds} s left`;
  return `; about ${seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`} left`;
}
