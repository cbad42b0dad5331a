/** LATENCY: times at which a command exceeded the threshold. The number per kind is bounded. */

/** The same limit as in Redis. */
const MAX_EVENTS = 160;

export type LatencyKind = "command";
export const LATENCY_KINDS: readonly LatencyKind[] = ["command"];

export interface Moment {
  readonly atSeconds: number;
  readonly durationMs: number;
}

export interface LatencyHistory {
  /** Oldest first. */
  readonly moments: Moment[];
  maxMs: number;
}

export class LatencyEvents {
  readonly #histories = new Map<LatencyKind, LatencyHistory>();

  /** Keeps the longest duration of each second. */
  add(kind: LatencyKind, atSeconds: number, durationMs: number): void {
    const history = this.#histories.getOrInsertComputed(kind, () => ({ moments: [], maxMs: 0 }));
    history.maxMs = Math.max(history.maxMs, durationMs);
    const last = history.moments.at(-1);
    if (last?.atSeconds === atSeconds) {
      if (last.durationMs >= durationMs) return;
      history.moments.pop();
    }
    history.moments.push({ atSeconds, durationMs });
    if (history.moments.length > MAX_EVENTS) history.moments.shift();
  }

  get all(): readonly (readonly [LatencyKind, LatencyHistory])[] {
    return [...this.#histories];
  }

  /** Returns true if there were events. */
  forget(kind: LatencyKind): boolean {
    return this.#histories.delete(kind);
  }
}
