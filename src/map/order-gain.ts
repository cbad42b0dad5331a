/** What the placement that an operator has ordered gives to clients (docs/operate/scaling.md). */
import { machineOf } from "../base/workers.ts";
import type { ClusterMap } from "./cluster-map.ts";

/** A line for operators, if the keys will lie on more machines than one group needs, but on too few for two separate groups. */
export function warningOfGain({ order }: Pick<ClusterMap, "order">): string | null {
  const groups = order?.groups ?? [];
  const copies = groups[0]?.length ?? 0;
  const machines = new Set(groups.flat().map(machineOf)).size;
  if (machines <= copies || machines >= 2 * copies) return null;
  return (
    `This step adds only space: ${machines} machines can serve fewer requests than ${copies}, because their groups overlap. ` +
    `${2 * copies} machines form two separate groups. See docs/operate/scaling.md`
  );
}
