/**
 * Measures how many commands the nodes serve, from two of their reports. A report counts no request of a warm-up, so no
 * warm-up sets off another one (S6).
 */
import type { Reports } from "../../services/monitoring/cluster-queries.js";

/** Commands per second. */
interface Rates {
  readonly own: number;
  readonly others: number;
}

export class PeerLoad {
  readonly #nodeId: string;
  readonly #ask: () => Promise<Reports>;
  readonly #last = new Map<string, { readonly commands: number; readonly uptimeMs: number }>();
  #askedTick = -Infinity;
  #rates: Rates | null = null;

  constructor(nodeId: string, ask: () => Promise<Reports>) {
    this.#nodeId = nodeId;
    this.#ask = ask;
  }

  /** Call it regularly. It returns the rates of each window once, and otherwise null. */
  measure(tick: number, windowMs: number): Rates | null {
    const rates = this.#rates;
    this.#rates = null;
    if (tick >= this.#askedTick + windowMs) {
      this.#askedTick = tick;
      void this.#ask().then((reports) => this.#compare(reports));
    }
    return rates;
  }

  #compare(reports: Reports): void {
    let own = 0;
    let others: number | null = null;
    for (const [node, { reads, writes, uptimeMs }] of reports) {
      const [last, commands] = [this.#last.get(node), reads.count + writes.count];
      this.#last.set(node, { commands, uptimeMs });
      // The time stands still in a cached report, and goes back with a restart.
      if (last === undefined || uptimeMs <= last.uptimeMs) continue;
      const rate = (1000 * Math.max(0, commands - last.commands)) / (uptimeMs - last.uptimeMs);
      if (node === this.#nodeId) own = rate;
      else others = (others ?? 0) + rate;
    }
    if (others !== null) this.#rates = { own, others };
  }
}
