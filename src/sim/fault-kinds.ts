/**
 * The faults of a simulated cluster, and a counter of the faults that had an effect, such as a lost frame or a killed
 * process. A run over many seeds fails if a requested kind has a count of zero, because then the test does not cover
 * that kind.
 */

export const FAULT_KINDS = [
  // network
  "drop",
  "duplicate",
  "reorder",
  "delay",
  "clog",
  "partition",
  "one-way-partition",
  "bridge",
  "isolation",
  "half-open",
  "slow-reader",
  "corrupt-frame",
  // processes
  "kill",
  "kill-all",
  "pause",
  "stall",
  "restart-storm",
  "crash-in-recovery",
  // time
  "wall-jump",
  "skewed-rate",
  // disks
  "read-error",
  "write-error",
  "flush-error",
  "disk-full",
  "short-write",
  "slow-disk",
  "torn-write",
  "lost-unflushed",
  "reordered-writes",
  "lost-flushed",
  "lost-write",
  "bit-flip",
  "bad-blocks",
  "misdirected-write",
  "stale-read",
  "truncated",
  "disk-lost",
  "old-copy",
  // load and operators
  "hot-key",
  "large-values",
  "overload",
  "wrong-cluster",
  "swapped-disks",
  "machine-replaced",
  "learner-toggled",
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** Kinds that need the real engine on its simulated disk. The store in memory has no blocks and no reserved space. */
export const ENGINE_KINDS: ReadonlySet<FaultKind> = new Set([
  "bad-blocks",
  "disk-full",
  "flush-error",
  "short-write",
  "torn-write",
  "reordered-writes",
  "lost-flushed",
  "lost-write",
  "misdirected-write",
  "stale-read",
  "truncated",
]);

export function isFaultKind(name: string): name is FaultKind {
  return (FAULT_KINDS as readonly string[]).includes(name);
}

export class FaultHits {
  readonly #counts = new Map<FaultKind, number>();

  hit(kind: FaultKind, times = 1): void {
    if (times > 0) this.#counts.set(kind, this.of(kind) + times);
  }

  of(kind: FaultKind): number {
    return this.#counts.get(kind) ?? 0;
  }

  report(): Record<string, number> {
    return Object.fromEntries(FAULT_KINDS.map((kind) => [kind, this.of(kind)]));
  }
}
