/** The limits of one transaction, and the choice of its primary key (T1). */
import type { Content } from "../../values/content.js";
import type { Branch } from "./commits.js";
import { MAX_CALL_BYTES, MAX_CALL_KEYS } from "../limits.js";

const MAX_NAME_BYTES = 1 << 20;
/** Upper bound for the length in front of a name in a transaction record. */
const LENGTH_BYTES = 3;

export interface Change extends Branch {
  readonly next: Content | null;
}

export function isChange(branch: Branch): branch is Change {
  return branch.next !== "unchanged";
}

export function newBytesOf({ next }: Branch): number {
  return next === null || next === "unchanged" ? 0 : next.value.length;
}

/** An entry with an intent holds the old value and the new one. */
export function intentBytesOf(branch: Branch): number {
  return (branch.base.content?.value.length ?? 0) + newBytesOf(branch);
}

export function sumOf(branches: readonly Branch[], bytesOf: (branch: Branch) => number): number {
  return branches.reduce((sum, branch) => sum + bytesOf(branch), 0);
}

/**
 * Returns the branch of the primary key, or the limit that the transaction exceeds. The primary key needs no intent. So
 * it is the key whose intent would not fit, else the one that lets looks be checked (T17), else the first changed key.
 * It must have space for the record.
 */
export function choosePrimary(branches: readonly Branch[], maxEntryBytes: number): Change | string {
  if (branches.length > MAX_CALL_KEYS) return `a transaction has at most ${MAX_CALL_KEYS} keys`;
  if (sumOf(branches, ({ key }) => key.length - 1) > MAX_NAME_BYTES)
    return "the keys of a transaction have at most 1 MiB";
  if (sumOf(branches, newBytesOf) > MAX_CALL_BYTES) return "a transaction writes at most 64 MiB";
  const changes = branches.filter(isChange);
  const longestName = changes.reduce((most, { key }) => Math.max(most, key.length), 0);
  const large = changes.filter((change) => intentBytesOf(change) + longestName > maxEntryBytes);
  if (large.length > 1)
    return `in a transaction, only one key may have over ${maxEntryBytes} bytes in its old and new value together`;
  const recordBytes = sumOf(changes, ({ key }) => key.length + LENGTH_BYTES);
  const last = changes.find(({ role }) => role === "last");
  const primary = (large.length > 0 ? large : last === undefined ? changes : [last, ...changes]).find(
    (one) => newBytesOf(one) + recordBytes <= maxEntryBytes,
  );
  return (
    primary ?? `the names of the keys that a transaction changes must fit into ${maxEntryBytes} bytes beside a value`
  );
}
