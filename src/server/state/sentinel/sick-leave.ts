/**
 * Decides when a sick node sends its clients to the others, and when it takes them back (S4). A node without clients often
 * looks healthy. So it stays away for a while after its recovery, and longer after each relapse.
 */
import type { Verdict } from "../../../base/health.ts";

const REST_MS = { first: 3000, factor: 3, most: 600_000 } as const;
/** A node that falls sick again within this time after its return has a relapse. */
const RELAPSE_MS = 120_000;

export class SickLeave {
  #isAway = false;
  #restMs: number = REST_MS.first;
  #returnTick = -Infinity;

  /** `haveOthersRoom`: enough other nodes take clients. Returns true while clients should stay away. */
  update(tick: number, verdict: Verdict | undefined, haveOthersRoom: boolean): boolean {
    const isSick = verdict?.isLasting === true;
    if (isSick && verdict.isAside && haveOthersRoom && !this.#isAway) {
      const isRelapse = tick < this.#returnTick + RELAPSE_MS;
      this.#restMs = isRelapse ? Math.min(REST_MS.most, this.#restMs * REST_MS.factor) : REST_MS.first;
      this.#isAway = true;
    }
    if (this.#isAway && isSick) this.#returnTick = tick + this.#restMs;
    this.#isAway &&= tick < this.#returnTick;
    return this.#isAway && haveOthersRoom;
  }
}
