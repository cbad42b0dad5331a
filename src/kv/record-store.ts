/** The calls of a store for protocols with a log: a key can have two records, with positions and headers. */
import { type OptionNames, refuseUnknownOptions } from "../config/known-options.ts";
import { DIGEST_BUCKETS, type Store } from "../storage/store.ts";
import { refuseSurplusArguments } from "../callers/no-options.ts";
import { loadKey, readRecord } from "./reads.ts";
import { type Batches } from "./batches.ts";
import { type CallBatch } from "./call-batch.ts";
import {
  type Bytes,
  headerOf,
  infoOf,
  keyOf,
  positionOf,
  type RecordInfo,
  type RecordWrite,
  recordWriteOf,
  type StoredRecord,
} from "./values.ts";
import { type PresentView } from "./views.ts";

/** A record may be written as it was read. */
export const RECORD_NAMES: OptionNames<StoredRecord> = {
  position: true,
  floor: true,
  header: true,
  value: true,
  lsn: true,
  valueBytes: true,
};
const MARK_NAMES = { position: true, header: true, decided: true } as const;

/** The part of a store that shows the records of its keys. */
export abstract class RecordStore {
  readonly #store: Store;
  readonly #turn: CallBatch;
  readonly #batches: Batches;
  readonly #present: PresentView;

  /** @internal */
  constructor(present: PresentView, batches: Batches) {
    this.#store = present.writer.store;
    this.#turn = present.writer.turn;
    this.#batches = batches;
    this.#present = present;
  }

  /**
   * Stores one of the two records of a key. `get` and `peek` return the one with the higher position. Rejects like
   * `put`.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 1, value: "chosen" });
   * await store.putRecord("log", { position: 2, floor: 1, value: "proposed" });
   * store.records("log").length; // => 2
   * ```
   */
  putRecord(key: Bytes, record: RecordWrite): Promise<void> {
    refuseUnknownOptions("putRecord", record, RECORD_NAMES);
    return this.#batches.write([recordWriteOf(keyOf(key), record)]);
  }

  /**
   * Replaces the header of a record in memory. This writes nothing, and a restart can undo it. `decided` declares the
   * key's record at the lower position obsolete: merge may then remove the obsolete record and make the new header
   * durable.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 1, value: "proposed" });
   * await store.markRecord("log", { position: 1, header: Uint8Array.of(1), decided: true });
   * ```
   */
  markRecord(key: Bytes, mark: { position: number; header: Uint8Array; decided: boolean }): Promise<void> {
    refuseUnknownOptions("markRecord", mark, MARK_NAMES);
    const inner = keyOf(key);
    const position = positionOf(mark.position);
    const floor = mark.decided ? position : Math.max(0, position - 1);
    return this.#present.writer.write([
      { kind: "mark", key: inner, position, floor, header: headerOf(mark.header), value: null },
    ]);
  }

  /**
   * The records of a key without their values: none, one or two, by rising position. Throws like `peek`.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 7, value: "entry" });
   * store.records("log").map(({ position }) => position); // => [7]
   * ```
   */
  records(key: Bytes): readonly RecordInfo[] {
    const inner = keyOf(key);
    if (inner.length > 0xffff) return [];
    this.#turn.check();
    const loaded = loadKey(this.#store, inner);
    return loaded.slot.slice(0, loaded.slots).map(infoOf);
  }

  /**
   * The record at a position, or the newest one, with its value. Null: there is none. Rejects like `get`.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 7, value: "entry" });
   * (await store.getRecord("log")).position; // => 7
   * ```
   */
  async getRecord(key: Bytes, position: number | "newest" = "newest"): Promise<StoredRecord | null> {
    const inner = keyOf(key);
    const at = position === "newest" ? position : positionOf(position);
    if (inner.length > 0xffff) return null;
    return this.#turn.call(() => this.#present.whenWhole(inner, () => readRecord(this.#store, this.#turn, inner, at)));
  }

  /**
   * The digests of `count` buckets from `first` on. The hash of a key determines its bucket. Two stores with the same
   * keys, positions and records have the same digests, whatever their history.
   *
   * @example
   * ```js
   * store.digests(0, 16).length; // => 16
   * ```
   */
  digests(first = 0, count = DIGEST_BUCKETS - first): BigUint64Array {
    this.#turn.check();
    positionOf(first);
    positionOf(count);
    if (first + count > DIGEST_BUCKETS) throw new RangeError(`there are ${DIGEST_BUCKETS} buckets`);
    return this.#store.digests(first, count);
  }

  /**
   * Every write with an `lsn` up to this number is durable. Keep the number elsewhere and compare it after a restart. A
   * lower watermark after the restart shows that the store has lost writes, for example because an old copy was
   * restored.
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * store.watermark() >= store.records("greeting")[0].lsn; // => true
   * ```
   */
  watermark(): number {
    return this.#store.watermark();
  }
}

refuseSurplusArguments(RecordStore.prototype, {
  putRecord: 2,
  markRecord: 2,
  records: 1,
  getRecord: 2,
  digests: 2,
  watermark: 0,
});
