/** Other files take the free space of a machine at once. Only the store's reports change, so it refuses no batch by itself. */
import type { Host } from "../../../../src/sim/nodes.ts";
import { replaced } from "../../swarm/mutants/replaced.ts";

/** What can be left for the values that are under way. */
export const HEADROOMS = [0, 4 << 10, 64 << 10];

const filled = new WeakSet<object>();

/** Returns the function that gives the space back. So does the end of the process. */
export function fillAbruptly({ process }: Host, headroomBytes: number): () => void {
  const store = process?.store ?? null;
  if (store === null || filled.has(store)) return () => undefined;
  filled.add(store);
  const restores = [
    replaced(store, "isOutOfSpace", () => () => true),
    replaced(store, "isLowOnSpace", () => () => true),
    replaced(store, "headroomBytes", (real) => () => Math.min(real.call(store), headroomBytes)),
  ];
  return () => {
    filled.delete(store);
    for (const restore of restores) restore();
  };
}
