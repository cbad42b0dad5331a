/**
 * Makes writes atomic across volumes and runs, which the engine does only within one (D6). They are first stored together
 * as the value of a reserved key, then applied, and then that key is deleted. No other write passes meanwhile. An opening
 * that finds the key completes the writes. docs/internals/disk-format.md describes the value and its further parts.
 */
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { type Key, rawKey } from "../base/key.ts";
import { LOSS_REMEDY, StoreError, StoreOpenError } from "../storage/errors.ts";
import { HEADER_BYTES, type Store } from "../storage/store.ts";
import { loadKey, readRecord, stateOf } from "./reads.ts";
import { deletionOf, headerOf, JOURNAL_CLASS, JOURNAL_KEY, putOf, type Write } from "./values.ts";
import { costOf, type Writer } from "./writer.ts";

/** A record has a position. The second kind keeps the record below it. */
const [DELETION, PUT, RECORD, UPPER_RECORD] = [0, 1, 2, 3];

const NO_SPACE_TO_DELETE =
  "the store is full, and these deletions need space for a journal to take effect together. Nothing was deleted; call `delete` for each key, which works in a full store";

export function encodeJournal(writes: readonly Write[]): Uint8Array {
  const out = new ByteWriter();
  for (const { key, position, floor, header, value } of writes) {
    out.u8(value === null ? DELETION : position === 0 ? PUT : floor === position ? RECORD : UPPER_RECORD);
    out.latin1(key);
    if (value === null) continue;
    if (position > 0) out.varint(position);
    out.blob(header.subarray(0, header.findLastIndex((byte) => byte !== 0) + 1));
    out.blob(value);
  }
  return out.view();
}

/** Null: the bytes are no journal. */
export function decodeJournal(bytes: Uint8Array): Write[] | null {
  const reader = new ByteReader(bytes);
  const writes: Write[] = [];
  while (reader.remaining > 0) {
    const [kind, key] = [reader.u8(), rawKey(reader.latin1())];
    const position = kind >= RECORD ? reader.varint() : 0;
    const [header, value] = kind === DELETION ? [] : [reader.blob(), reader.blob()];
    if (reader.failed || kind > UPPER_RECORD || key.length === 0 || (header?.length ?? 0) > HEADER_BYTES) return null;
    if (kind >= RECORD && position === 0) return null;
    const floor = kind === UPPER_RECORD ? position - 1 : position;
    writes.push(value === undefined ? deletionOf(key) : { ...putOf(key, value, headerOf(header)), position, floor });
  }
  return writes;
}

export function spansVolumes(store: Store, writes: readonly Write[]): boolean {
  if (store.facts.volumes.length === 1) return false;
  const volumes = BigInt(store.facts.volumes.length);
  return new Set(writes.map(({ key }) => (store.placeOfKey(key) >> 40n) % volumes)).size > 1;
}

function byKey(writes: readonly Write[]): Map<Key, Write[]> {
  return Map.groupBy(writes, ({ key }) => key);
}

function hasPositions(writes: readonly Write[]): boolean {
  return writes.some(({ position }) => position > 0);
}

/**
 * The journal has only what changes a key, so that an opening can tell whether that was applied. Without positions,
 * the last write decides.
 */
function changesOf(store: Store, key: Key, writes: readonly Write[]): readonly Write[] {
  const state = stateOf(store, key);
  if (writes.at(-1)?.value === null) return state === null ? [] : writes.slice(-1);
  const isPlain = !hasPositions(writes) && state !== "corrupt" && (state?.position ?? 0) === 0;
  return isPlain ? writes.slice(-1) : writes;
}

interface Progress {
  /** All writes are durable, and no listener has been told yet. */
  readonly onApplied: () => void;
  /** A volume has failed, while the others may show their part of the writes. */
  readonly onTorn: () => void;
}

/** The caller has the gate, and no write is under way. */
export async function writeAtomically(
  writer: Writer,
  writes: readonly Write[],
  { onApplied, onTorn }: Progress,
): Promise<void> {
  const { store } = writer;
  const apply = (): Promise<void> => {
    const done = writer.apply(writes);
    writer.turn.afterSuccess(onApplied);
    return done;
  };
  const isLarge = writes.length > 1 && costOf(writes) > writer.bounds.maxBatchBytes;
  if (!isLarge && !spansVolumes(store, writes)) return apply();
  const changes = [...byKey(writes)].flatMap(([key, own]) => changesOf(store, key, own));
  await storeJournal(writer, encodeJournal(changes)).catch((error: unknown) => {
    const isFull = error instanceof StoreError && error.code === "disk-full";
    throw isFull && writes.every(({ value }) => value === null)
      ? new StoreError("disk-full", NO_SPACE_TO_DELETE)
      : error;
  });
  try {
    await apply();
  } catch (error) {
    // Space is reserved for all writes or for none (D12). After any other error, the journal is still needed.
    if (error instanceof StoreError && ["disk-full", "too-large"].includes(error.code)) await deleteJournal(writer);
    else onTorn();
    throw error;
  }
  return deleteJournal(writer);
}

function partKey(part: number): Key {
  return part === 0 ? JOURNAL_KEY : rawKey(JOURNAL_KEY + String(part));
}

/** Part 0 comes last, and makes the journal valid. The others come one after the other, so that no crash leaves a gap. */
async function storeJournal(writer: Writer, bytes: Uint8Array): Promise<void> {
  const size = writer.bounds.maxBatchBytes;
  const last = Math.max(0, Math.ceil(bytes.length / size) - 1);
  const header = headerOf(Uint8Array.of(JOURNAL_CLASS, 0, 0, 0, last, last >> 8));
  const storePart = (part: number): Promise<void> =>
    writer.apply([putOf(partKey(part), bytes.subarray(part * size, (part + 1) * size), header)]);
  try {
    for (let part = 1; part <= last; part++) await storePart(part);
    await storePart(0);
  } catch (error) {
    if (error instanceof StoreError && error.code === "disk-full") await deleteJournal(writer);
    throw error;
  }
}

/** In the opposite order. */
async function deleteParts(writer: Writer): Promise<void> {
  const exists = (part: number): boolean => stateOf(writer.store, partKey(part)) !== null;
  if (exists(0)) await writer.apply([deletionOf(JOURNAL_KEY)]);
  let last = 0;
  while (exists(last + 1)) last++;
  for (; last > 0; last--) await writer.apply([deletionOf(partKey(last))]);
}

/** Null: there is none. Undefined: it is damaged. */
async function readJournal({ store, turn }: Writer): Promise<{ lsn: number; value: Uint8Array } | null | undefined> {
  try {
    const first = await readRecord(store, turn, JOURNAL_KEY, "newest");
    if (first === null) return null;
    const [parts, last] = [[first.value], (first.header[4] ?? 0) | ((first.header[5] ?? 0) << 8)];
    while (parts.length <= last) {
      const part = await readRecord(store, turn, partKey(parts.length), "newest");
      if (part === null) return undefined;
      parts.push(part.value);
    }
    return { lsn: first.lsn, value: Buffer.concat(parts) };
  } catch (error) {
    if (error instanceof StoreError && error.code === "corrupt") return undefined;
    throw error;
  }
}

/** If the journal stays, no further write may succeed, because the next opening could undo it. */
async function deleteJournal(writer: Writer): Promise<void> {
  await deleteParts(writer).catch((error: unknown) => {
    writer.store.fail(`the journal of a transaction could not be deleted (${String(error)})`);
  });
}

/** The engine applies all writes of a key together. `lsn` is that of the journal. */
function progressOf(store: Store, key: Key, writes: readonly Write[], lsn: number): "applied" | "missing" | "unknown" {
  if (stateOf(store, key) === "corrupt") return "unknown";
  const { slots, slot } = loadKey(store, key);
  if (slots === 0) return writes.at(-1)?.value === null ? "applied" : "missing";
  if (!slot.slice(0, slots).some((record) => record.lsn > lsn)) return "missing";
  // Merge gives a record a new LSN when it makes its header durable. Repeating the writes does no harm.
  return hasPositions(writes) || slot[0].position > 0 ? "unknown" : "applied";
}

/**
 * Completes a commit that a crash has interrupted. One that has not changed any key is dropped. A damaged journal may
 * hide half a commit, so it is given up only with `acceptsLoss`.
 */
export async function replayJournal(writer: Writer, acceptsLoss: boolean): Promise<void> {
  const { store } = writer;
  const journal = await readJournal(writer);
  if (journal === null) return deleteParts(writer);
  const writes = journal === undefined ? null : decodeJournal(journal.value);
  if (journal !== undefined && writes !== null) {
    const keys = [...byKey(writes)].map(([key, own]) => ({ own, progress: progressOf(store, key, own, journal.lsn) }));
    const missing = keys.flatMap(({ own, progress }) => (progress === "applied" ? [] : own));
    if (missing.length > 0 && keys.some(({ progress }) => progress !== "missing")) await writer.apply(missing);
  } else if (!acceptsLoss) {
    const paths = store.facts.volumes.map(({ path }) => path).join(", ");
    const lost = "its journal is damaged, so its last batch or transaction may be there only in part";
    throw new StoreOpenError("corrupt", paths, `cannot open the store at ${paths}: ${lost} (${LOSS_REMEDY})`);
  }
  return deleteParts(writer);
}
