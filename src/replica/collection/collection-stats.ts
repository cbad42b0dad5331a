/** What a node reports of its collections of dead keys. */
export interface CollectionStats {
  /** Dead keys that this replica holds. */
  readonly waiting: number;
  /** Ticks since the last pass over all hash ranges has ended, or since the start. */
  readonly sinceTicks: number;
  /** Keys deleted by collections. */
  readonly collected: number;
  /** Numbers of this replica's attempts that collected their hash range, and that failed. */
  readonly succeeded: number;
  readonly failed: number;
  /** Why dead keys are not collected: a present obstacle, or the reason of the last failed attempt. Otherwise "". */
  readonly problem: string;
  /** Hash ranges in which this replica does not take part at present. */
  readonly frozen: number;
  readonly longestFrozenTicks: number;
}
