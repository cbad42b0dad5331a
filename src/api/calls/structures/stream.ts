/** The calls of the library on a stream and its consumer groups. */
import { ownBytesOf } from "../../../buffers/kept-buffers.ts";
import type { ReadOptions } from "../signals.ts";
import type { Key } from "../../../base/key.ts";
import { PlogError } from "../../../base/plog-error.ts";
import type { Bytes } from "../../../callers/bytes.ts";
import type { ConsumerGroup, PendingEntry } from "../../../values/structures/stream-group.ts";
import { idText, MAX_ID, MAX_ID_PART, parseId, type StreamId } from "../../../values/structures/stream-id.ts";
import { Stream, type StreamEntry } from "../../../values/structures/stream.ts";
import { checkOptions, flagOf, invalid, limitOf } from "../arguments.ts";
import {
  type Fields,
  pairsOf,
  type RunOnKey,
  textOf,
  reads,
  writes,
  type StructureCalls,
  waiting,
  type Use,
  useOf,
  WAIT_NAMES,
  waitingOf,
  type WaitOptions,
} from "./common.ts";

export interface NodeStreamEntry {
  /** Milliseconds and a sequence number, as in "1700000000000-0". */
  readonly id: string;
  readonly fields: [field: Buffer, value: Buffer][];
}

/** An entry that a consumer has received, and has not acknowledged. */
export interface Delivery {
  readonly id: string;
  readonly consumer: Buffer;
  readonly idleMs: number;
  readonly deliveries: number;
}

export interface StreamRangeOptions {
  /** The lowest and the highest id, both included. Default: all entries. */
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  readonly limit?: number | undefined;
  /** Begins with the newest entry. */
  readonly reverse?: boolean | undefined;
}

export interface StreamReadOptions extends WaitOptions {
  /** Most entries. Default: 100. */
  readonly limit?: number | undefined;
}

const READ_LIMIT = 100;
const READ_NAMES = { ...WAIT_NAMES, limit: true } as const;
const PENDING_PER_STEP = 1000;

function idOf(text: string, sequence = 0n): StreamId {
  const id = typeof text === "string" ? parseId(text, sequence) : null;
  if (id === null) throw invalid('the id of an entry is text such as "1700000000000-0", or "0" for the beginning');
  return id;
}

function idsOf(ids: string | readonly string[], more: readonly string[]): StreamId[] {
  return [ids, ...more].flat().map((id) => idOf(id));
}

function wholeOf(name: string, number: number): number {
  if (number >= 0 && Math.floor(number) === number) return number;
  throw new RangeError(`\`${name}\` is a whole number from 0`);
}

function entryOf({ id, fields }: StreamEntry): NodeStreamEntry {
  const at = (index: number): Buffer => ownBytesOf(fields[index] ?? "");
  return { id: idText(id), fields: Array.from({ length: fields.length / 2 }, (_, i) => [at(2 * i), at(2 * i + 1)]) };
}

function groupOf(stream: Stream, name: string): ConsumerGroup {
  const group = stream.group(name);
  if (group === null) throw invalid("the stream has no such group; call createGroup first");
  return group;
}

function trimTo(stream: Stream, maxLength: number): number {
  const count = Math.max(0, stream.length - maxLength);
  if (count > 0) stream.trim(count);
  return count;
}

/** Without entries nothing changes, or waiting consumers would wake each other. */
function deliver(
  group: ConsumerGroup,
  consumer: string,
  entries: readonly { id: StreamId; deliveries?: bigint }[],
  nowMs: number,
): void {
  if (entries.length === 0) return;
  group.setConsumer({ name: consumer, seenMs: nowMs, activeMs: nowMs });
  group.setPending(
    entries.map(({ id, deliveries = 0n }) => ({ id, consumer, deliveredMs: nowMs, deliveries: deliveries + 1n })),
  );
}

function pendingSince(group: ConsumerGroup, latestMs: number, limit: number): PendingEntry[] {
  const found: PendingEntry[] = [];
  for (let first = 0n; found.length < limit && first <= MAX_ID;) {
    const step = group.pending(first, MAX_ID, PENDING_PER_STEP);
    found.push(...step.filter(({ deliveredMs }) => deliveredMs <= latestMs));
    first = (step.at(-1)?.id ?? MAX_ID) + 1n;
  }
  return found.slice(0, limit);
}

/** Entries with rising ids under one key, as the X commands of Redis see them. The key stays when it has no entry. */
export class NodeStream {
  readonly #use: Use<Stream>;

  /** @internal */
  constructor(run: RunOnKey, key: Key) {
    this.#use = useOf(run, key, "stream", Stream);
  }

  /**
   * The number of entries.
   *
   * @example
   * ```js
   * await node.stream("events").size(); // => 0
   * ```
   */
  size(options?: ReadOptions): Promise<number>;
  size(): Promise<number> {
    return this.#use("read", ({ length }) => length);
  }

  /**
   * The highest id that was ever added. Read after it to get only new entries.
   *
   * @example
   * ```js
   * await node.stream("events").lastId(); // => "0-0"
   * ```
   */
  lastId(options?: ReadOptions): Promise<string>;
  lastId(): Promise<string> {
    return this.#use("read", ({ lastId }) => idText(lastId));
  }

  /**
   * Appends an entry, and returns its id. With `maxLength`, it also trims the stream.
   *
   * @example
   * ```js
   * const id = await node.stream("events").add({ kind: "paid", order: "7" }, { maxLength: 1000 });
   * ```
   */
  async add(fields: Fields, options: { readonly maxLength?: number | undefined } = {}): Promise<string> {
    checkOptions("add", options, { maxLength: true });
    const [words, maxLength] = [pairsOf(fields).flat(), wholeOf("maxLength", options.maxLength ?? Infinity)];
    if (words.length === 0) throw invalid("an entry has at least one field");
    return this.#use("write", (stream, nowMs) => {
      const id = stream.nextId(nowMs());
      if (id > MAX_ID) throw new PlogError("OVERFLOW", "the stream has used its highest id", "not-applied");
      stream.add(id, words);
      trimTo(stream, maxLength);
      return idText(id);
    });
  }

  /**
   * The entries in a range of ids.
   *
   * @example
   * ```js
   * const [newest] = await node.stream("events").range({ reverse: true, limit: 1 });
   * ```
   */
  range(options?: StreamRangeOptions & ReadOptions): Promise<NodeStreamEntry[]>;
  async range(options: StreamRangeOptions = {}): Promise<NodeStreamEntry[]> {
    checkOptions("range", options, { from: true, to: true, limit: true, reverse: true });
    const [first, last] = [
      idOf(options.from ?? "0"),
      options.to === undefined ? MAX_ID : idOf(options.to, MAX_ID_PART),
    ];
    const [limit, order] = [limitOf(options.limit), flagOf("reverse", options.reverse) ? "falling" : "rising"] as const;
    return (await this.#use("read", (stream) => stream.range(first, last, limit, order))).map(entryOf);
  }

  /**
   * The entries after an id. With `timeoutMs` or `signal`, it waits until there is one.
   *
   * @example
   * ```js
   * const events = node.stream("events");
   * const next = events.read(await events.lastId(), { timeoutMs: 60_000 });
   * const id = await events.add({ kind: "paid" });
   * (await next)[0].id; // => id
   * ```
   */
  async read(after: string, options: StreamReadOptions = {}): Promise<NodeStreamEntry[]> {
    checkOptions("read", options, READ_NAMES);
    const [first, limit] = [idOf(after) + 1n, limitOf(options.limit ?? READ_LIMIT)];
    return (await this.#use("read", (stream) => stream.range(first, MAX_ID, limit), waitingOf(options))).map(entryOf);
  }

  /**
   * Removes one entry or several, and returns how many existed.
   *
   * @example
   * ```js
   * await node.stream("events").delete("1-0"); // => 0
   * ```
   */
  async delete(ids: string | readonly string[], ...more: readonly string[]): Promise<number> {
    const all = idsOf(ids, more);
    return this.#use("write", (stream) => stream.delete(all));
  }

  /**
   * Keeps only the newest entries, and returns the number of removed ones.
   *
   * @example
   * ```js
   * await node.stream("events").trim(1000); // => 0
   * ```
   */
  async trim(maxLength: number): Promise<number> {
    const most = wholeOf("maxLength", maxLength);
    return this.#use("write", (stream) => trimTo(stream, most));
  }

  /**
   * Creates a group whose consumers share the entries after an id, by default all. False: it exists already.
   *
   * @example
   * ```js
   * await node.stream("events").createGroup("mailers"); // => true
   * ```
   */
  async createGroup(group: Bytes, options: { readonly after?: string | undefined } = {}): Promise<boolean> {
    checkOptions("createGroup", options, { after: true });
    const [name, lastId] = [textOf(group), idOf(options.after ?? "0")];
    return this.#use("write", (stream) => {
      const isNew = stream.group(name) === null;
      if (isNew) stream.createGroup(name, { lastId, entriesRead: null });
      return isNew;
    });
  }

  /**
   * True if the group existed.
   *
   * @example
   * ```js
   * await node.stream("events").deleteGroup("mailers"); // => false
   * ```
   */
  async deleteGroup(group: Bytes): Promise<boolean> {
    const name = textOf(group);
    return this.#use("write", (stream) => {
      const found = stream.group(name);
      found?.destroy();
      return found !== null;
    });
  }

  /**
   * Takes entries that no consumer of the group has received. They are pending until `acknowledge`. It waits like `read`.
   *
   * @example
   * ```js
   * const events = node.stream("events");
   * await events.createGroup("mailers");
   * await events.readGroup("mailers", "worker-1", { limit: 10, timeoutMs: 10 }); // => []
   * ```
   */
  async readGroup(group: Bytes, consumer: Bytes, options: StreamReadOptions = {}): Promise<NodeStreamEntry[]> {
    checkOptions("readGroup", options, READ_NAMES);
    const [name, reader, limit] = [textOf(group), textOf(consumer), limitOf(options.limit ?? READ_LIMIT)];
    const take = (stream: Stream, nowMs: () => number): StreamEntry[] => {
      const found = groupOf(stream, name);
      const entries = stream.range(found.position.lastId + 1n, MAX_ID, limit);
      if (entries.length > 0) found.position = stream.advance(found.position, entries);
      deliver(found, reader, entries, nowMs());
      return entries;
    };
    return (await this.#use("consume", take, waitingOf(options))).map(entryOf);
  }

  /**
   * Marks one entry or several as done, and returns how many were pending.
   *
   * @example
   * ```js
   * const events = node.stream("events");
   * await events.createGroup("mailers");
   * const id = await events.add({ kind: "paid" });
   * await events.readGroup("mailers", "worker-1");
   * await events.acknowledge("mailers", id); // => 1
   * ```
   */
  async acknowledge(group: Bytes, ids: string | readonly string[], ...more: readonly string[]): Promise<number> {
    const [name, all] = [textOf(group), idsOf(ids, more)];
    return this.#use("write", (stream) => groupOf(stream, name).acknowledge(all));
  }

  /**
   * The pending entries of a group, the oldest first.
   *
   * @example
   * ```js
   * const events = node.stream("events");
   * await events.createGroup("mailers");
   * await events.pending("mailers", { limit: 10 }); // => []
   * ```
   */
  pending(group: Bytes, options?: { readonly limit?: number | undefined } & ReadOptions): Promise<Delivery[]>;
  async pending(group: Bytes, options: { readonly limit?: number | undefined } = {}): Promise<Delivery[]> {
    checkOptions("pending", options, { limit: true });
    const [name, limit] = [textOf(group), limitOf(options.limit)];
    return this.#use("read", (stream, nowMs) =>
      groupOf(stream, name)
        .pending(0n, MAX_ID, limit)
        .map(({ id, consumer, deliveredMs, deliveries }) => ({
          id: idText(id),
          consumer: ownBytesOf(consumer),
          idleMs: Math.max(0, nowMs() - deliveredMs),
          deliveries: Number(deliveries),
        })),
    );
  }

  /**
   * Takes over entries that have been pending for `idleMs`, as after the death of their consumer. Those that were
   * deleted meanwhile are no longer pending. `limit` is 100 by default.
   *
   * @example
   * ```js
   * const events = node.stream("events");
   * await events.createGroup("mailers");
   * await events.claim("mailers", "worker-2", { idleMs: 60_000 }); // => []
   * ```
   */
  async claim(
    group: Bytes,
    consumer: Bytes,
    options: { readonly idleMs: number; readonly limit?: number | undefined },
  ): Promise<NodeStreamEntry[]> {
    checkOptions("claim", options, { idleMs: true, limit: true });
    const [name, reader] = [textOf(group), textOf(consumer)];
    const [idleMs, limit] = [wholeOf("idleMs", options.idleMs), limitOf(options.limit ?? READ_LIMIT)];
    return this.#use("consume", (stream, nowMs) => {
      const found = groupOf(stream, name);
      const due = pendingSince(found, idleMs === 0 ? Infinity : nowMs() - idleMs, limit);
      const contents = stream.fieldsOf(due.map(({ id }) => id));
      const entries = due.flatMap((one, at) => (contents[at] ? { ...one, fields: contents[at] } : []));
      found.acknowledge(due.map(({ id }) => id));
      deliver(found, reader, entries, nowMs());
      return entries.map(entryOf);
    });
  }
}

/** @internal */
export const STREAM_CALLS: StructureCalls<NodeStream> = {
  size: reads(0, "xlen"),
  lastId: reads(0, "xrevrange"),
  add: writes(2, "xadd"),
  range: reads(1, "xrange"),
  read: waiting(reads(2, "xrange")),
  delete: writes(Infinity, "xdel"),
  trim: writes(1, "xtrim"),
  createGroup: writes(2, "xgroup create"),
  deleteGroup: writes(1, "xgroup destroy"),
  readGroup: waiting(writes(3, "xreadgroup group g c streams")),
  acknowledge: writes(Infinity, "xack"),
  pending: reads(2, "xpending"),
  claim: writes(3, "xautoclaim"),
};
