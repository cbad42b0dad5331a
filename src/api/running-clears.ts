/** A `clear` of the adapters deletes in steps. A key that is written after its call must outlive those steps. */
import type { KvStore } from "../kv/kv-store.ts";

/** For each running `clear` of a store, the stored keys that were written since it began, with one character per byte. */
const RUNNING = new WeakMap<KvStore, Set<Set<string>>>();

function nameOf(key: Uint8Array | string): string {
  return Buffer.from(key).toString("latin1");
}

/** Call it with each put. */
export function spare(store: KvStore, key: Uint8Array | string): void {
  for (const spared of RUNNING.get(store) ?? []) spared.add(nameOf(key));
}

/** Calls `clear` at once. It must ask `isSpared` in the turn in which it deletes a key. */
export async function clearing(
  store: KvStore,
  clear: (isSpared: (key: Uint8Array) => boolean) => Promise<void>,
): Promise<void> {
  const [running, spared] = [RUNNING.getOrInsertComputed(store, () => new Set()), new Set<string>()];
  running.add(spared);
  try {
    await clear((key) => spared.has(nameOf(key)));
  } finally {
    running.delete(spared);
  }
}
