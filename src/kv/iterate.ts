/**
 * Iteration for users of the storage API. It proceeds in steps of bounded size and lets the event loop run between
 * them. A step waits for the batches that are under way. All its disk reads run in parallel.
 */
import { type Key, rawKey } from "../base/key.ts";
import type { Store } from "../storage/store.ts";
import { StoreError } from "../storage/errors.ts";
import { expiryOf } from "./expiry.ts";
import type { RangeIterator } from "./range.ts";
import { readRecord, stateOf } from "./reads.ts";
import type { CallBatch } from "./call-batch.ts";
import { infoOf, isJournalKey, keyBytes, type RecordInfo } from "./values.ts";
import type { PresentView } from "./views.ts";
import { nextTurn } from "../storage/real-timers.ts";

export interface Entry<Value = Uint8Array> {
  readonly key: Uint8Array;
  /** Value of the key's newest record. Null: the record is damaged on the disk. Absent keys have no entry. */
  readonly value: Value | null;
  readonly record: RecordInfo | null;
}

const KEYS_PER_STEP = 512;
/** Most bytes of values in memory at once. A single value can be larger. */
const BYTES_PER_GROUP = 4 << 20;

/**
 * Runs each `next` of the generator as a separate `turn.call`. So closing the store waits only for the `next` in
 * progress, and the following `next` is rejected with "closed".
 */
async function* callByCall<T>(turn: CallBatch, inner: AsyncGenerator<T>): AsyncGenerator<T> {
  for (;;) {
    const next = await turn.call(() => inner.next());
    if (next.done === true) return;
    yield next.value;
  }
}

async function* steps(present: PresentView): AsyncGenerator<readonly Key[]> {
  const { store } = present.writer;
  const cursor = store.beginIteration();
  while (!cursor.done) {
    await present.whenAllWhole();
    const keys: Key[] = [];
    const nowMs = Date.now();
    store.iterate(cursor, KEYS_PER_STEP, (key, _position, header) => {
      if (!isJournalKey(key) && expiryOf(header) > nowMs) keys.push(key);
    });
    yield keys;
    await nextTurn();
  }
}

export function iterateKeys(present: PresentView): AsyncGenerator<Uint8Array> {
  return callByCall(present.writer.turn, allKeys(present));
}

export function iterateEntries(present: PresentView): AsyncGenerator<Entry> {
  return callByCall(present.writer.turn, allEntries(present, steps(present)));
}

/** The entries of the keys of a range. */
export function orderedEntries(
  present: PresentView,
  range: RangeIterator<undefined>,
  { values }: { readonly values: boolean },
): AsyncGenerator<Entry<Uint8Array | undefined>> {
  return callByCall<Entry<Uint8Array | undefined>>(
    present.writer.turn,
    values ? allEntries(present, pages(range)) : allRecords(present.writer.store, pages(range)),
  );
}

async function* pages(range: RangeIterator<undefined>): AsyncGenerator<readonly Key[]> {
  for (let page = await range.nextPage(); page.length > 0; page = await range.nextPage()) {
    yield page.map(({ key }) => rawKey(Buffer.from(key).toString("latin1")));
  }
}

async function* allRecords(store: Store, source: AsyncGenerator<readonly Key[]>): AsyncGenerator<Entry<undefined>> {
  for await (const keys of source) {
    // All at once, because a batch can begin while the caller has an entry.
    const entries = keys.flatMap((key) => {
      const state = stateOf(store, key);
      if (state === null) return [];
      return { key: keyBytes(key), value: undefined, record: state === "corrupt" ? null : infoOf(state) };
    });
    for (const entry of entries) yield entry;
  }
}

async function* allKeys(present: PresentView): AsyncGenerator<Uint8Array> {
  for await (const keys of steps(present)) {
    for (const key of keys) yield keyBytes(key);
  }
}

async function* allEntries(present: PresentView, source: AsyncGenerator<readonly Key[]>): AsyncGenerator<Entry> {
  for await (const keys of source) {
    for (const group of groups(keys, present)) {
      for (const entry of await Promise.all(group)) if (entry !== null) yield entry;
    }
  }
}

/** Starts reading the entries of `keys`, one group at a time. BYTES_PER_GROUP limits the size of a group's values. */
function* groups(keys: readonly Key[], present: PresentView): Generator<readonly Promise<Entry | null>[]> {
  let group: Promise<Entry | null>[] = [];
  let bytes = 0;
  for (const key of keys) {
    const size = sizeOf(key, present.writer.store);
    if (group.length > 0 && bytes + size > BYTES_PER_GROUP) {
      yield group;
      group = [];
      bytes = 0;
    }
    group.push(entryOf(key, present));
    bytes += size;
  }
  yield group;
}

function sizeOf(key: Key, store: Store): number {
  const state = stateOf(store, key);
  return state === null || state === "corrupt" ? 0 : state.valueBytes;
}

/** Null: the key was deleted in the meantime. */
async function entryOf(key: Key, present: PresentView): Promise<Entry | null> {
  const { store, turn } = present.writer;
  try {
    const found = await present.whenWhole(key, () => readRecord(store, turn, key, "newest"));
    if (found === null) return null;
    const { value, ...record } = found;
    return { key: keyBytes(key), value, record };
  } catch (error) {
    if (error instanceof StoreError && error.code === "corrupt")
      return { key: keyBytes(key), value: null, record: null };
    throw error;
  }
}
