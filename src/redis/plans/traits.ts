/** Flags and uses of keys that many commands on structures share, as COMMAND INFO shows them. */
import { allKeys, flags, keysAt, oneKey, tips, VARYING } from "./command-entry.ts";

export const READS = flags("readonly");
export const READS_FAST = flags("readonly", "fast");
export const GROWS = flags("write", "denyoom");
export const GROWS_FAST = flags("write", "denyoom", "fast");
export const SHRINKS = flags("write");
export const SHRINKS_FAST = flags("write", "fast");

export const MEASURED = oneKey("RO");
export const READ = oneKey("RO access");
export const ANY_ORDER = tips("nondeterministic_output_order");
export const READ_WHOLE = { ...READ, ...ANY_ORDER };
export const SAMPLED = { ...READ, ...VARYING };
export const INSERTED = oneKey("RW insert");
export const UPDATED = oneKey("RW update");
export const COUNTED = oneKey("RW access update");
export const REMOVED = oneKey("RW delete");
export const POPPED = oneKey("RW access delete");
/** All arguments but the timeout. */
export const AWAITED = keysAt(1, -2, 1, "RW access delete");
export const MOVED = allKeys(POPPED, oneKey("RW insert", 2));
export const STORED = oneKey("OW update");
export const STORED_FROM_ONE = allKeys(STORED, oneKey("RO access", 2));
