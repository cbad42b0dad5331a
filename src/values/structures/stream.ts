/** A Redis stream: entries in the order of their ids, and consumer groups. stream-layout.ts has the stored format. */
import { assert } from "../../base/assert.ts";
import { uint48, uint48At, uint64, uint64At } from "./big-endian.ts";
import { ConsumerGroup, type GroupPosition } from "./stream-group.ts";
import { idAt, idBytes, MAX_ID, type StreamId, streamId } from "./stream-id.ts";
import { ENTRIES, GROUPS, OF_GROUPS, spanOf, spanOfIds, splitByLengths, withLength } from "./stream-layout.ts";
import type { Tree } from "./tree.ts";

export interface StreamEntry {
  readonly id: StreamId;
  /** Field, value, field, value and so on. */
  readonly fields: readonly string[];
}

/** What a stream remembers beyond its entries. */
export interface StreamHistory {
  readonly lastId: StreamId;
  readonly entriesAdded: bigint;
  /** Trimming does not count as deleting. */
  readonly maxDeletedId: StreamId;
}

const [LAST_ID_AT, ADDED_AT, DELETED_AT, META_BYTES] = [6, 22, 30, 46];
const NEW_META = "\x00".repeat(META_BYTES);

export class Stream implements StreamHistory {
  readonly #tree: Tree;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  /** A stream can exist without entries. */
  get exists(): boolean {
    return this.#tree.meta !== "";
  }

  get length(): number {
    return uint48At(this.#meta(), 0);
  }

  get lastId(): StreamId {
    return idAt(this.#meta(), LAST_ID_AT);
  }

  get entriesAdded(): bigint {
    return uint64At(this.#meta(), ADDED_AT);
  }

  get maxDeletedId(): StreamId {
    return idAt(this.#meta(), DELETED_AT);
  }

  /** 0: there are no entries. */
  get firstId(): StreamId {
    return this.slice(0, 1)[0]?.id ?? 0n;
  }

  /** Creates the stream if it does not exist. No entry may lie above `lastId`. */
  setHistory({ lastId, entriesAdded, maxDeletedId }: StreamHistory): void {
    this.#writeMeta(LAST_ID_AT, idBytes(lastId) + uint64(entriesAdded) + idBytes(maxDeletedId));
  }

  /** Above all earlier ids, also if the clock is behind that of an earlier writer. */
  nextId(nowMs: number): StreamId {
    const [timed, last] = [streamId(BigInt(nowMs), 0n), this.lastId];
    return timed > last ? timed : last + 1n;
  }

  add(id: StreamId, fields: readonly string[]): void {
    assert(id > this.lastId && id <= MAX_ID, "the ids of a stream rise");
    const bytes = idBytes(id);
    this.#tree.add(ENTRIES + bytes, fields.map(withLength).join(""));
    this.#writeMeta(0, uint48(this.length + 1) + bytes + uint64(this.entriesAdded + 1n));
  }

  /** The fields of each entry, or null if it does not exist. Repeated ids share one array. */
  fieldsOf(ids: readonly StreamId[]): (readonly string[] | null)[] {
    const keys = this.#load(ids);
    const found = new Map<string, readonly string[]>();
    for (const key of new Set(keys)) {
      const value = this.#tree.get(key);
      if (value !== undefined) found.set(key, splitByLengths(value));
    }
    return keys.map((key) => found.get(key) ?? null);
  }

  /** By rank; half open and clamped. */
  slice(from: number, to: number): StreamEntry[] {
    const elements = this.#tree.range(Math.max(0, from), Math.min(to, this.length));
    return elements.map(([key, value]) => ({ id: idAt(key, 1), fields: splitByLengths(value) }));
  }

  /** At most `count` entries with ids from `first` to `last`. */
  range(first: StreamId, last: StreamId, count: number, order: "rising" | "falling" = "rising"): StreamEntry[] {
    if (first > this.lastId) return [];
    const [from, to] = spanOfIds(this.#tree, ENTRIES, first, last);
    if (order === "rising") return this.slice(from, Math.min(to, from + count));
    return this.slice(Math.max(from, to - count), to).reverse();
  }

  countBelow(id: StreamId): number {
    return this.#tree.rank(ENTRIES + idBytes(id));
  }

  /** Returns the number of entries that existed. */
  delete(ids: readonly StreamId[]): number {
    const before = this.length;
    for (const key of this.#load(ids)) {
      if (this.#tree.delete(key) === undefined) continue;
      this.#writeMeta(0, uint48(this.length - 1));
      if (idAt(key, 1) > this.maxDeletedId) this.#writeMeta(DELETED_AT, key.slice(1));
    }
    return before - this.length;
  }

  /** Removes the oldest entries. */
  trim(count: number): void {
    assert(count <= this.length, "only entries are trimmed");
    this.#tree.deleteRange(0, count);
    this.#writeMeta(0, uint48(this.length - count));
  }

  group(name: string): ConsumerGroup | null {
    return this.#tree.get(GROUPS + name) === undefined ? null : new ConsumerGroup(this.#tree, name);
  }

  /** In the order of their names. */
  groups(): ConsumerGroup[] {
    const elements = this.#tree.range(...spanOf(this.#tree, GROUPS, OF_GROUPS));
    return elements.map(([key]) => new ConsumerGroup(this.#tree, key.slice(1)));
  }

  /** Creates the stream too, if it does not exist. */
  createGroup(name: string, position: GroupPosition): ConsumerGroup {
    const group = new ConsumerGroup(this.#tree, name);
    group.position = position;
    this.#tree.meta = this.#meta();
    return group;
  }

  /** The position of a group after it has read `entries`, which are its next ones. */
  advance(position: GroupPosition, entries: readonly StreamEntry[]): GroupPosition {
    let { lastId, entriesRead } = position;
    const { firstId } = this;
    for (const { id } of entries) {
      const hasSkipped = lastId < firstId || this.#hasDeletedFrom(lastId);
      entriesRead = entriesRead === null || hasSkipped ? this.#addedUpTo(id, firstId) : entriesRead + 1n;
      lastId = id;
    }
    return { lastId, entriesRead };
  }

  /** The number of entries behind the position. Null: as in Redis, the counters do not determine it. */
  lagOf({ lastId, entriesRead }: GroupPosition): bigint | null {
    const { firstId, length } = this;
    if (length === 0 || (lastId < firstId && !this.#hasDeletedFrom(firstId))) return BigInt(length);
    const read = entriesRead === null || this.#hasDeletedFrom(lastId) ? this.#addedUpTo(lastId, firstId) : entriesRead;
    return read === null ? null : this.entriesAdded - read;
  }

  #hasDeletedFrom(id: StreamId): boolean {
    const { maxDeletedId } = this;
    return maxDeletedId > 0n && maxDeletedId >= id;
  }

  /** How many entries were ever added up to `id`. That is known only at the two ends of the stream. */
  #addedUpTo(id: StreamId, firstId: StreamId): bigint | null {
    if (id === this.lastId) return this.entriesAdded;
    return id === firstId && !this.#hasDeletedFrom(id) ? this.entriesAdded - BigInt(this.length - 1) : null;
  }

  #load(ids: readonly StreamId[]): string[] {
    const keys = ids.map((id) => ENTRIES + idBytes(id));
    this.#tree.need(keys);
    return keys;
  }

  #meta(): string {
    return this.#tree.meta || NEW_META;
  }

  #writeMeta(at: number, bytes: string): void {
    const meta = this.#meta();
    this.#tree.meta = meta.slice(0, at) + bytes + meta.slice(at + bytes.length);
  }
}
