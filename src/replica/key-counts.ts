/** The numbers of keys whose newest stored record has a value, for statistics. */
import { databaseNamespace, settingKey } from "../base/key.js";
import { CLASS_LIVE } from "../codec/record.js";
import type { Store } from "../storage/store.js";

export function countLiveKeys(store: Store): number {
  const hidden = store.countLive(settingKey("")).reduce((sum, keys) => sum + keys, 0);
  return Math.max(0, (store.stats().keysByClass[CLASS_LIVE] ?? 0) - hidden);
}

/** The number of live keys of a client's database, by hash slot. */
export function countBySlot(store: Store, database: number, onlyExpiring = false): Uint32Array {
  return store.countLive(databaseNamespace(database), onlyExpiring);
}
