/** Mutants of the cluster time (P25). */
import { ClusterTime } from "../../../../src/replica/common/cluster-time.ts";
import type { ClusterMutant } from "./mutants.ts";

/** Ignores the peers' clocks. */
class OwnClock extends ClusterTime {
  override addPeers(): void {
    // ignored
  }
  override onClock(): void {
    // ignored
  }
}

export const CLOCK_MUTANTS: readonly ClusterMutant[] = [
  {
    name: "OWN_CLOCK",
    rule: "P25",
    needs: ["wall-jump"],
    make: () => ({ timeOf: (clock, nodeId) => new OwnClock(clock, nodeId, () => undefined) }),
  },
];
