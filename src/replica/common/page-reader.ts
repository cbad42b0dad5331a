/**
 * Reads a page of entries for another replica, without key instances (P37, M3). An entry gets into the page only if it has
 * the hash that its key's header names. So damage never travels, and never gets a new checksum.
 */
import type { Key } from "../../base/key.ts";
import type { KeyEntry } from "../../codec/entry-page.ts";
import { decodeExpected, type Entry } from "../../paxos/entry.ts";
import type { BulkAccess } from "../../storage/bulk.ts";
import { recordAt } from "../../storage/read-records.ts";
import type { LoadedKey, Store } from "../../storage/store.ts";

/** A page has at most this many keys. Only a single entry can exceed the bytes. */
export const PAGE = { keys: 1024, bytes: 512 << 10 } as const;
/** A load copies the cached values, so few keys are loaded beyond the end of a page. */
const KEYS_PER_LOAD = 32;

export interface EntryName extends Pick<Entry, "position" | "hash"> {
  readonly key: Key;
}

export interface PageDraft {
  /** The page covers so many of the first keys. */
  keys: number;
  bytes: number;
  readonly entries: KeyEntry[];
  /** These entries belong to the page too, and are not in the cache. */
  onDisk: EntryName[];
}

const loaded: LoadedKey[] = [];

/** Takes from memory what fits into a page. `choose` names the entry of a key, or leaves the key out. */
export function draftPage(
  store: Store,
  keys: readonly Key[],
  choose: (key: Key, records: LoadedKey) => EntryName | null,
): PageDraft {
  const page: PageDraft = { keys: 0, bytes: 0, entries: [], onDisk: [] };
  for (const key of keys) {
    const at = page.keys % KEYS_PER_LOAD;
    if (at === 0) store.load(keys.slice(page.keys, page.keys + KEYS_PER_LOAD), loaded);
    const records = loaded[at];
    const name = records === undefined || records.corrupt || records.slots === 0 ? null : choose(key, records);
    const record = name === null ? null : recordAt(records, name.position);
    if (name !== null && record !== null) {
      const bytes = key.length + record.valueBytes;
      if (page.bytes > 0 && page.bytes + bytes > PAGE.bytes) break;
      page.bytes += bytes;
      if (record.value === null) page.onDisk.push(name);
      else addEntry(page, name, record.value);
    }
    if (++page.keys === PAGE.keys) break;
  }
  for (const { slot } of loaded) slot[0].value = slot[1].value = null;
  return page;
}

/** False: the bytes are missing, damaged, or those of another entry. */
export function addEntry(page: PageDraft, name: EntryName, bytes: Uint8Array | null): boolean {
  const entry = decodeExpected(bytes, name);
  if (entry !== null) page.entries.push({ key: name.key, entry });
  return entry !== null;
}

/** Adds the entries that are on the disk. If there is none, `done` is called at once. */
export function completePage(page: PageDraft, disk: Pick<BulkAccess, "read">, done: () => void): void {
  if (page.onDisk.length === 0) done();
  else {
    disk.read(page.onDisk, (values) => {
      for (const [at, name] of page.onDisk.entries()) addEntry(page, name, values[at] ?? null);
      done();
    });
  }
}
