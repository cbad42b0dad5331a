/**
 * The cursors of SCAN as clients see them. Some clients keep a cursor in a double, which has 53 bits. A cursor of the node
 * has up to 63, but its bits 10 to 25 are zero. The short form leaves them out, and sets bit 10.
 */
import type { ServerFacts } from "../calls/plan.js";

const SHORT = 1n << 10n;
const LOW = SHORT - 1n;
const UNUSED = (1n << 26n) - SHORT;

/** A client may continue at any node, and earlier releases know only the long form. */
export function cursorText(cursor: bigint, { cluster }: Pick<ServerFacts, "cluster">): string {
  return String(cluster.node?.executor.isEnabled === true ? shortCursor(cursor) : cursor);
}

export function shortCursor(cursor: bigint): bigint {
  return cursor <= LOW || (cursor & UNUSED) !== 0n ? cursor : ((cursor >> 26n) << 11n) | SHORT | (cursor & LOW);
}

export function longCursor(cursor: bigint): bigint {
  return (cursor & SHORT) === 0n ? cursor : ((cursor >> 11n) << 26n) | (cursor & LOW);
}
