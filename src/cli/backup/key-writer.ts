/**
 * Compares a key of a cluster with a given state, and writes that state. Both can be repeated, so an interrupted transfer
 * simply starts again.
 */
import type { KeyValue } from "../../codec/key-value.js";
import type { KeyClient } from "./key-client.js";

/**
 * What happens to a key that the cluster already has with another value or deadline. With `missing` (write only missing
 * keys), the key is unchanged and the command fails. With `keep`, the key is unchanged. With `replace`, it is
 * overwritten.
 */
export type Policy = "missing" | "keep" | "replace";

export type Comparison = "equal" | "absent" | "different";

/** Largest expected difference between the clocks of this machine and of the cluster. */
export const CLOCK_MS = 2000;

export function isExpired({ expiryMs }: Pick<KeyValue, "expiryMs">, marginMs = 0): boolean {
  return expiryMs !== 0 && expiryMs <= Date.now() + marginMs;
}

/** Compares two deadlines; 0 = none. */
export function isSameExpiry(a: number, b: number, toleranceMs: number): boolean {
  return a === 0 || b === 0 ? a === b : Math.abs(a - b) <= toleranceMs;
}

/** Deadlines may differ by `toleranceMs`. */
export async function compareKey(client: KeyClient, item: KeyValue, toleranceMs = 0): Promise<Comparison> {
  const { database, key, expiryMs, value } = item;
  const [found, deadline] = await Promise.all([
    client.call(database, key, "GET"),
    client.call(database, key, "PEXPIRETIME"),
  ]);
  if (found === null) return isExpired(item, CLOCK_MS) ? "equal" : "absent";
  const isInTime = isSameExpiry(expiryMs, Math.max(0, Number(deadline)), toleranceMs);
  return isInTime && Buffer.isBuffer(found) && found.equals(value) ? "equal" : "different";
}

/** Only `replace` changes a key that exists. Returns whether the key was written. */
export async function writeKey(client: KeyClient, item: KeyValue, policy: Policy): Promise<boolean> {
  const { database, key, expiryMs, value } = item;
  const deadline = expiryMs === 0 ? [] : ["PXAT", String(expiryMs)];
  const reply = await client.call(database, key, "SET", value, ...deadline, ...(policy === "replace" ? [] : ["NX"]));
  return reply !== null;
}
