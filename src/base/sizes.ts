/**
 * Upper limits that replace the usual sizes of steps, pages and windows. No configuration sets them. A search draws them,
 * so that work on its few keys takes several steps, as it does on a large store.
 */
export interface Sizes {
  /** Keys in one step of background work. */
  readonly stepKeys: number;
  /** Keys in one page of a repair or a move. */
  readonly pageKeys: number;
  /** Bytes of records in one batch. */
  readonly batchBytes: number;
  /** Bytes that a replica may have proposed and not decided (D12). */
  readonly windowBytes: number;
  /** The time by which a start puts work off that is not urgent. */
  readonly delayTicks: number;
}

export const USUAL_SIZES: Sizes = {
  stepKeys: Infinity,
  pageKeys: Infinity,
  batchBytes: Infinity,
  windowBytes: Infinity,
  delayTicks: Infinity,
};
