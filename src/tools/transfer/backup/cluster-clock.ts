/** The time of a cluster, for a tool on a machine whose own clock may be wrong. */
import { assert } from "../../../base/assert.ts";

export class ClusterClock {
  /** What the cluster's time is ahead of `performance.now`. */
  #offsetMs: number | null = null;

  /** `ms`: the time in an answer that has just arrived. So this clock is never ahead. */
  set(ms: number): void {
    this.#offsetMs = ms - performance.now();
  }

  readonly nowMs = (): number => {
    assert(this.#offsetMs !== null, "a tool asks the cluster for the time before it uses it");
    return Math.floor(performance.now() + this.#offsetMs);
  };
}
