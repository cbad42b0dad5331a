/** Matches the entries that a source has sent with the keys that a copy has asked for (M3). Pure. */
import type { KeyEntry } from "../../codec/entry-page.ts";
import type { HeldKey } from "./exchange.ts";

export interface Match {
  /** The entries to store, each key at most once. */
  readonly usable: readonly KeyEntry[];
  /** The keys without such an entry. */
  readonly rest: readonly HeldKey[];
  /** All usable entries are those that the source had listed. */
  readonly isAsListed: boolean;
}

function isListed({ key, entry }: KeyEntry, listed: HeldKey | undefined): boolean {
  return listed?.position === entry.position && listed.hash === entry.hash && listed.key === key;
}

/** With `refusesOlder`, an entry below the listed position is not usable. */
export function matchEntries(asked: readonly HeldKey[], entries: readonly KeyEntry[], refusesOlder: boolean): Match {
  if (entries.every((one, at) => isListed(one, asked[at])))
    return { usable: entries, rest: asked.slice(entries.length), isAsListed: true };
  const open = new Map(asked.map((listed) => [listed.key, listed]));
  let isAsListed = true;
  const usable = entries.filter((one) => {
    const listed = open.get(one.key);
    if (listed === undefined || (refusesOlder && one.entry.position < listed.position)) return false;
    isAsListed &&= isListed(one, listed);
    return open.delete(one.key);
  });
  return { usable, rest: [...open.values()], isAsListed };
}
