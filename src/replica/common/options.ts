/** How fast a replica repairs what differs from the others, by default. */

/** Limits for repair, and the pause after a pass without findings (P26, P28). */
export interface RepairOptions {
  readonly keysPerSecond: number;
  readonly bytesPerSecond: number;
  readonly verifySeconds: number;
}

export const DEFAULT_REPAIR: RepairOptions = {
  keysPerSecond: 20_000,
  bytesPerSecond: 64 * 2 ** 20,
  verifySeconds: 60,
};
