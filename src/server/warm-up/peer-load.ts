/**
 * Measures how many commands the other nodes serve, from two of their reports. A report counts no request of a warm-up, so no
 * warm-up sets off another one (S6).
 */
import type { Reports } from "../../services/monitoring/cluster-queries.ts";

export class PeerLoad {
  readonly #nodeId: string;
  readonly #ask: () => Promise<Reports>;
  readonly #last = new Map<string, { readonly commands: number; readonly uptimeMs: number }>();
  #askedTick = -Infinity;
  #perSecond: number | null = null;

  constructor(nodeId: string, ask: () => Promise<Reports>) {
    this.#nodeId = nodeId;
    this.#ask = ask;
  }

  /** Call it regularly. It returns their commands per second, or null until two reports have come. */
  measure(tick: number, windowMs: number): number | null {
    if (tick >= this.#askedTick + windowMs) {
      this.#askedTick = tick;
      void this.#ask().then((reports) => this.#compare(reports));
    }
    return this.#perSecond;
  }

  #compare(reports: Reports): void {
    let others: number | null = null;
    for (const [node, { reads, writes, uptimeMs }] of reports) {
      if (node === this.#nodeId) continue;
      const [last, commands] = [this.#last.get(node), reads.count + writes.count];
      this.#last.set(node, { commands, uptimeMs });
      // The time stands still in a cached report, and goes back with a restart.
      if (last === undefined || uptimeMs <= last.uptimeMs) continue;
      const rate = (1000 * Math.max(0, commands - last.commands)) / (uptimeMs - last.uptimeMs);
      others = (others ?? 0) + rate;
    }
    this.#perSecond = others;
  }
}
