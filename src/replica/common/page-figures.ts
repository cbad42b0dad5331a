/** What a node counts of the pages of structures. stats/statistics.ts describes each figure. */
export class PageCounters {
  written = 0;
  writtenBytes = 0;
  loaded = 0;
  freed = 0;
  swept = 0;
  sweeps = 0;
  fences = 0;
}

export interface PageFigures {
  readonly counters: Readonly<PageCounters>;
  readonly waitingToBeFreed: number;
  readonly cache: { readonly bytes: number };
}
