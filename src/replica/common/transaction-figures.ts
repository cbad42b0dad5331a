/** What a node counts of transactions. stats/statistics.ts describes each figure. */
export class TransactionFigures {
  committed = 0;
  conflicts = 0;
  refused = 0;
  unknown = 0;
  claims = 0;
  aborts = 0;
  resolved = 0;
  readsMet = 0;
  intents = 0;
  records = 0;
  oldestIntentMs = 0;
  callsSent = 0;
  callsRecalled = 0;
}
