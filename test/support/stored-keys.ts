// The keys of database 0 that may have a value by the records of one replica.
import type { Key } from "../../src/base/key.ts";
import { ALL_SLOTS } from "../../src/replica/group-names.ts";
import type { KeyLists } from "../../src/replica/service.ts";
import { RANKS } from "../../src/values/key-lists.ts";

export function storedKeys(service: KeyLists | null | undefined, group = 0, slots = ALL_SLOTS): Key[] {
  const names = service?.groupNames(group) ?? null;
  const keys: Key[] = [];
  for (let from = 0; names !== null && from < RANKS;) {
    const page = names.list({ database: 0 }, slots, from, 1000);
    keys.push(...page.keys);
    from = page.next;
  }
  return keys.sort();
}
