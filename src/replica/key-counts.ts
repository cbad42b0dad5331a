/** The numbers of keys whose newest stored record has a value, for statistics. */
import { slotOfName } from "../base/hash-slot.ts";
import { databaseNamespace, databaseOf, isUserKey, settingKey } from "../base/key.ts";
import type { KeyEntry } from "../codec/entry-page.ts";
import { CLASS_LIVE, expiryTimeOf } from "../codec/record.ts";
import { newestRecord, visitLoaded } from "../storage/loaded-key.ts";
import type { Store } from "../storage/store.ts";
import { NO_EXPIRY } from "../values/operation.ts";
import type { CountChange } from "./common/count-change.ts";

export function countChangesOf(store: Store, unsaved: readonly KeyEntry[]): CountChange[] {
  const changes: CountChange[] = [];
  const keys = unsaved.map(({ key }) => key);
  visitLoaded(store, keys, (key, found, at) => {
    const { entry } = unsaved[at] as KeyEntry;
    const { header, position } = newestRecord(found);
    if (!isUserKey(key) || (found.slots > 0 && position > entry.position)) return;
    const wasLive = found.slots > 0 && header[0] === CLASS_LIVE;
    const wasExpiring = wasLive && (expiryTimeOf(header) ?? 0) > 0;
    const live = Number(!entry.tombstone) - Number(wasLive);
    changes.push({ key, live, expiring: Number(entry.expiryMs !== NO_EXPIRY) - Number(wasExpiring) });
  });
  return changes;
}

export function countLiveKeys(store: Store, changes: readonly CountChange[]): number {
  const hidden = store.countLive(settingKey("")).reduce((sum, keys) => sum + keys, 0);
  const stored = Math.max(0, (store.stats().keysByClass[CLASS_LIVE] ?? 0) - hidden);
  return changes.reduce((sum, { live }) => sum + live, stored);
}

/** The number of live keys of a client's database, by hash slot. */
export function countBySlot(
  store: Store,
  changes: readonly CountChange[],
  database: number,
  onlyExpiring = false,
): Uint32Array {
  const counts = store.countLive(databaseNamespace(database), onlyExpiring);
  for (const { key, live, expiring } of changes) {
    if (databaseOf(key) !== database) continue;
    const slot = slotOfName(key);
    counts[slot] = Math.max(0, (counts[slot] ?? 0) + (onlyExpiring ? expiring : live));
  }
  return counts;
}
