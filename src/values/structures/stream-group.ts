/**
 * A consumer group of a stream: its position, its consumers, and its pending entries, which were delivered but not yet
 * acknowledged. All of it lies in the tree of the stream, so one decision commits a delivery.
 */
import { assert } from "../../base/assert.ts";
import { uint48, uint48At, uint64, uint64At } from "./big-endian.ts";
import { ID_BYTES, idAt, idBytes, MAX_ID, type StreamId } from "./stream-id.ts";
import {
  BY_CONSUMER,
  CONSUMERS,
  GROUP_END,
  GROUPS,
  OF_GROUPS,
  PENDING,
  spanOf,
  spanOfIds,
  withLength,
} from "./stream-layout.ts";
import type { Tree } from "./tree.ts";

export interface GroupPosition {
  /** The last delivered id. */
  readonly lastId: StreamId;
  /** Null: unknown. */
  readonly entriesRead: bigint | null;
}

export interface Consumer {
  readonly name: string;
  /** When it last asked for entries. */
  readonly seenMs: number;
  /** When it last got one. Null: never. */
  readonly activeMs: number | null;
}

export interface PendingEntry {
  readonly id: StreamId;
  readonly consumer: string;
  readonly deliveredMs: number;
  readonly deliveries: bigint;
}

export class ConsumerGroup {
  readonly name: string;
  readonly #tree: Tree;
  readonly #prefix: string;

  constructor(tree: Tree, name: string) {
    this.name = name;
    this.#tree = tree;
    this.#prefix = OF_GROUPS + withLength(name);
  }

  get position(): GroupPosition {
    const value = this.#tree.get(GROUPS + this.name);
    assert(value !== undefined, "a group has a position");
    return { lastId: idAt(value, 0), entriesRead: value.length > ID_BYTES ? uint64At(value, ID_BYTES) : null };
  }

  set position({ lastId, entriesRead }: GroupPosition) {
    this.#tree.set(GROUPS + this.name, idBytes(lastId) + (entriesRead === null ? "" : uint64(entriesRead)));
  }

  destroy(): void {
    this.#tree.delete(GROUPS + this.name);
    this.#tree.deleteRange(...spanOf(this.#tree, this.#prefix, this.#prefix + GROUP_END));
  }

  consumer(name: string): Consumer | null {
    const value = this.#tree.get(this.#prefix + CONSUMERS + name);
    return value === undefined ? null : consumerOf(name, value);
  }

  /** In the order of their names. */
  consumers(): Consumer[] {
    const first = this.#prefix + CONSUMERS;
    const elements = this.#tree.range(...spanOf(this.#tree, first, this.#prefix + PENDING));
    return elements.map(([key, value]) => consumerOf(key.slice(first.length), value));
  }

  /** All consumers, each with the number of its pending entries. */
  workloads(): (Consumer & { readonly pendingCount: number })[] {
    const consumers = this.consumers();
    this.#tree.need(consumers.flatMap(({ name }) => [0n, MAX_ID].map((id) => this.#listOf(name) + idBytes(id))));
    return consumers.map((consumer) => ({ ...consumer, pendingCount: this.countPending(consumer.name) }));
  }

  setConsumer({ name, seenMs, activeMs }: Consumer): void {
    this.#tree.set(this.#prefix + CONSUMERS + name, uint48(seenMs) + (activeMs === null ? "" : uint48(activeMs)));
  }

  /** Also drops its pending entries, and returns their number. */
  deleteConsumer(name: string): number {
    const count = this.acknowledge(this.pending(0n, MAX_ID, Infinity, name).map(({ id }) => id));
    this.#tree.delete(this.#prefix + CONSUMERS + name);
    return count;
  }

  /** Of one consumer, or of all. */
  countPending(consumer?: string): number {
    const [from, to] = spanOfIds(this.#tree, this.#listOf(consumer), 0n, MAX_ID);
    return to - from;
  }

  /** The lowest and the highest pending id; empty if nothing is pending. */
  pendingBounds(): StreamId[] {
    const list = this.#listOf();
    const [from, to] = spanOfIds(this.#tree, list, 0n, MAX_ID);
    const ends = from === to ? [] : [from, to - 1].flatMap((rank) => this.#tree.range(rank, rank + 1));
    return ends.map(([key]) => idAt(key, list.length));
  }

  /** At most `count` pending entries with ids from `first` to `last`, of one consumer or of all. */
  pending(first: StreamId, last: StreamId, count: number, consumer?: string): PendingEntry[] {
    const list = this.#listOf(consumer);
    const [from, to] = spanOfIds(this.#tree, list, first, last);
    const elements = this.#tree.range(from, Math.min(to, from + count));
    if (consumer === undefined) return elements.map(([key, value]) => pendingOf(idAt(key, list.length), value));
    return this.findPending(elements.map(([key]) => idAt(key, list.length)));
  }

  /** Leaves out the ids that are not pending. */
  findPending(ids: readonly StreamId[]): PendingEntry[] {
    const list = this.#listOf();
    const keys = ids.map((id) => list + idBytes(id));
    this.#tree.need(keys);
    return keys.flatMap((key) => {
      const value = this.#tree.get(key);
      return value === undefined ? [] : [pendingOf(idAt(key, list.length), value)];
    });
  }

  /** Takes the entries from their former consumers. The ids must differ, and the new consumers must exist. */
  setPending(entries: readonly PendingEntry[]): void {
    this.acknowledge(entries.map(({ id }) => id));
    for (const { id, consumer, deliveredMs, deliveries } of entries) {
      const bytes = idBytes(id);
      this.#tree.add(this.#listOf() + bytes, uint48(deliveredMs) + uint64(deliveries) + consumer);
      this.#tree.add(this.#listOf(consumer) + bytes, "");
    }
  }

  /** Returns the number of entries that were pending. */
  acknowledge(ids: readonly StreamId[]): number {
    const keys = this.findPending(ids).map(({ id, consumer }) => this.#listOf(consumer) + idBytes(id));
    this.#tree.need(keys);
    let count = 0;
    for (const key of keys) {
      this.#tree.delete(this.#listOf() + key.slice(-ID_BYTES));
      if (this.#tree.delete(key) !== undefined) count++;
    }
    return count;
  }

  #listOf(consumer?: string): string {
    return this.#prefix + (consumer === undefined ? PENDING : BY_CONSUMER + withLength(consumer));
  }
}

function consumerOf(name: string, value: string): Consumer {
  return { name, seenMs: uint48At(value, 0), activeMs: value.length > 6 ? uint48At(value, 6) : null };
}

function pendingOf(id: StreamId, value: string): PendingEntry {
  return { id, consumer: value.slice(14), deliveredMs: uint48At(value, 0), deliveries: uint64At(value, 6) };
}
