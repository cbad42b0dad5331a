/** Tells the nodes of a client's cluster from those of another one with the same name. The first lineage that it learns counts (R6). */
import type { NodeState } from "./protocol.ts";

/** "unknown": a later state of this node, or of one that the caller has named, will decide. */
export type Verdict = "own" | "foreign" | "unknown";

export class OwnCluster {
  #lineage: string | null = null;

  /** `isNamed`: the caller has given this address. Others come from nodes, and can lead elsewhere from the client's machine. */
  judge({ lineage }: Pick<NodeState, "lineage">, isNamed: boolean): Verdict {
    if (this.#lineage === null) {
      if (!isNamed) return "unknown";
      this.#lineage = lineage;
      return "own";
    }
    if (lineage === null) return "unknown";
    return lineage === this.#lineage ? "own" : "foreign";
  }
}
