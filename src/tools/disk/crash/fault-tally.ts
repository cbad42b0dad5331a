/** Counts the faults of a check by their kinds, and puts them in words. It keeps only a few examples. */
import { FAULT_KINDS, type Fault, type FaultKind } from "./rounds.ts";

const EXAMPLES_PER_KIND = 3;

const MEANINGS: Readonly<Record<FaultKind, string>> = {
  lost: "acknowledged writes are gone",
  torn: "only a part of an acknowledged write was stored",
  reordered: "later writes were stored before acknowledged earlier ones",
  misplaced: "writes were stored in the wrong place",
  stale: "old content has come back",
  corrupt: "data are damaged or unreadable",
};

export class FaultTally {
  total = 0;
  readonly counts: Record<FaultKind, number> = { lost: 0, torn: 0, reordered: 0, misplaced: 0, stale: 0, corrupt: 0 };
  readonly #examples: Fault[] = [];

  constructor(faults: readonly Fault[] = []) {
    for (const fault of faults) this.add(fault);
  }

  add(fault: Fault, count = fault.count ?? 1): void {
    this.total += count;
    this.counts[fault.kind] += count;
    if (this.examples(fault.kind).length < EXAMPLES_PER_KIND) this.#examples.push(fault);
  }

  examples(kind: FaultKind): readonly Fault[] {
    return this.#examples.filter((fault) => fault.kind === kind);
  }

  /** For example "2 lost, 1 torn". */
  summary(): string {
    return this.#kinds()
      .map((kind) => `${this.counts[kind]} ${kind}`)
      .join(", ");
  }

  /** `detailsOf` can replace the examples. */
  lines(detailsOf = (kind: FaultKind): string[] => this.examples(kind).map(({ what }) => what)): string[] {
    return this.#kinds().flatMap((kind) => [
      `${kind}: ${MEANINGS[kind]}`,
      ...detailsOf(kind).map((detail) => `  ${detail}`),
    ]);
  }

  #kinds(): FaultKind[] {
    return FAULT_KINDS.filter((kind) => this.examples(kind).length > 0);
  }
}
