/** Tells the nodes of a client's cluster from those of another one with the same name. The first lineage that it learns counts (R6). */
import type { NodeState } from "./protocol.ts";

/** "unknown": a later state of this node, or of one that the caller has named, will decide. */
export type Verdict = "own" | "foreign" | "unknown";

export class OwnCluster {
  #lineage: string | null = null;
  #allTellLineage = false;
  #hasMetOlderNode = false;

  /** `isNamed`: the caller has given this address. Others come from nodes, and can lead elsewhere from the client's machine. */
  judge({ lineage, allTellLineage = false }: Pick<NodeState, "lineage" | "allTellLineage">, isNamed: boolean): Verdict {
    const verdict = this.#verdictOn(lineage, isNamed);
    if (verdict !== "own") return verdict;
    this.#lineage ??= lineage ?? null;
    this.#allTellLineage ||= allTellLineage;
    this.#hasMetOlderNode ||= lineage === undefined;
    return verdict;
  }

  #verdictOn(lineage: NodeState["lineage"], isNamed: boolean): Verdict {
    if (lineage === undefined) return this.#allTellLineage ? "foreign" : "own";
    if (this.#lineage === null) return isNamed || this.#hasMetOlderNode ? "own" : "unknown";
    if (lineage === null) return "unknown";
    return lineage === this.#lineage ? "own" : "foreign";
  }
}
