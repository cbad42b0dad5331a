/** What a node counts of transactions. stats/statistics.ts describes each figure. */
export class TransactionFigures {
  committed = 0;
  conflicts = 0;
  refused = 0;
  unknown = 0;
  declined = 0;
  claims = 0;
  aborts = 0;
  resolved = 0;
  readsMet = 0;
  intents = 0;
  records = 0;
  oldestIntentMs = 0;
  callsSent = 0;
  callsRecalled = 0;
  /** The commits that have ended, with any outcome, by their way and its reason. */
  readonly ways = new Map<string, Map<string, number>>();

  countWay(way: string, reason: string): void {
    const reasons = this.ways.get(way) ?? new Map<string, number>();
    this.ways.set(way, reasons.set(reason, (reasons.get(reason) ?? 0) + 1));
  }

  /** One row for each pair that has occurred. */
  listWays(): { readonly way: string; readonly reason: string; readonly count: number }[] {
    return [...this.ways].flatMap(([way, reasons]) => [...reasons].map(([reason, count]) => ({ way, reason, count })));
  }
}
