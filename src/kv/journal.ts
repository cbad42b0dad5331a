/**
 * Makes writes atomic across volumes, which the engine does only within one (D6). They are first stored together as the
 * value of one reserved key, then applied, and then that key is deleted. No other write passes meanwhile. An opening
 * that finds the key completes the writes. docs/internals/disk-format.md describes the value.
 */
import { ByteReader, ByteWriter } from "../base/cursor.js";
import { rawKey } from "../base/key.js";
import { StoreError } from "../storage/errors.js";
import { HEADER_BYTES, type Store } from "../storage/store.js";
import { readRecord, stateOf } from "./reads.js";
import { deletionOf, headerOf, JOURNAL_CLASS, JOURNAL_KEY, putOf, type Write } from "./values.js";
import type { Writer } from "./writer.js";

const HEADER = headerOf(Uint8Array.of(JOURNAL_CLASS));
const [DELETION, PUT] = [0, 1];

export function encodeJournal(writes: readonly Write[]): Uint8Array {
  const out = new ByteWriter();
  for (const { key, header, value } of writes) {
    out.u8(value === null ? DELETION : PUT);
    out.latin1(key);
    if (value === null) continue;
    out.blob(header.subarray(0, header.findLastIndex((byte) => byte !== 0) + 1));
    out.blob(value);
  }
  return out.copy();
}

/** Null: the bytes are no journal. */
export function decodeJournal(bytes: Uint8Array): Write[] | null {
  const reader = new ByteReader(bytes);
  const writes: Write[] = [];
  while (reader.remaining > 0) {
    const [kind, key] = [reader.u8(), rawKey(reader.latin1())];
    const [header, value] = kind === PUT ? [reader.blob(), reader.blob()] : [];
    if (reader.failed || kind > PUT || key.length === 0 || (header?.length ?? 0) > HEADER_BYTES) return null;
    writes.push(value === undefined ? deletionOf(key) : putOf(key, value, headerOf(header)));
  }
  return writes;
}

function spansVolumes(store: Store, writes: readonly Write[]): boolean {
  const volumes = BigInt(store.facts.volumes.length);
  return volumes > 1n && new Set(writes.map(({ key }) => (store.placeOfKey(key) >> 40n) % volumes)).size > 1;
}

/**
 * The caller has the gate, and no write is under way. `onTorn` is called if a volume fails while the others may show
 * their part of the writes.
 */
export async function writeAtomically(writer: Writer, writes: readonly Write[], onTorn: () => void): Promise<void> {
  const { store } = writer;
  if (!spansVolumes(store, writes)) return writer.apply(writes);
  // The journal has only what changes a key, so that an opening can tell for each entry whether it was applied.
  const lastWrites = [...new Map(writes.map((write) => [write.key, write])).values()];
  const changes = lastWrites.filter(({ key, value }) => value !== null || stateOf(store, key) !== null);
  await writer.apply([putOf(JOURNAL_KEY, encodeJournal(changes), HEADER)]);
  try {
    await writer.apply(writes);
  } catch (error) {
    // Space is reserved on all volumes or on none (D12). After any other error, the journal is still needed.
    if (error instanceof StoreError && error.code === "disk-full") await deleteJournal(writer);
    else onTorn();
    throw error;
  }
  return deleteJournal(writer);
}

/** If the journal stays, no further write may succeed, because the next opening could undo it. */
async function deleteJournal(writer: Writer): Promise<void> {
  await writer.apply([deletionOf(JOURNAL_KEY)]).catch((error: unknown) => {
    writer.store.fail(`the journal of a transaction could not be deleted (${String(error)})`);
  });
}

/** Completes a commit that a crash has interrupted. One that has not changed any key is dropped. */
export async function replayJournal(writer: Writer): Promise<void> {
  const { store, turn } = writer;
  const journal = await readRecord(store, turn, JOURNAL_KEY, "newest").catch((error: unknown) => {
    if (!(error instanceof StoreError) || error.code !== "corrupt") throw error;
  });
  if (journal === null) return;
  const writes = journal === undefined ? null : decodeJournal(journal.value);
  if (journal === undefined || writes === null) {
    const text = "the journal of transactions is damaged: if a crash has interrupted one, it may be applied in part";
    process.emitWarning(text, { type: "PlogdbWarning", code: "PLOGDB_JOURNAL" });
  } else {
    const states = writes.map(({ key, value }) => {
      const state = stateOf(store, key);
      if (state === "corrupt") return "unknown";
      return (state === null ? value === null : state.lsn > journal.lsn) ? "applied" : "missing";
    });
    const missing = writes.filter((_write, at) => states[at] !== "applied");
    if (missing.length > 0 && states.some((state) => state !== "missing")) await writer.apply(missing);
  }
  await writer.apply([deletionOf(JOURNAL_KEY)]);
}
