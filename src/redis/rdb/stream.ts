/** Reads a stream from an RDB file. Each of the five formats has more fields than the one before it. */
import type { ConsumerGroup, PendingEntry } from "../../values/structures/stream-group.ts";
import { ID_BYTES, idAt, MAX_ID_PART, msOf, type StreamId, streamId } from "../../values/structures/stream-id.ts";
import { Stream, type StreamEntry } from "../../values/structures/stream.ts";
import type { SourceStructure } from "./source-structure.ts";
import type { RdbBytes } from "./bytes.ts";
import { readListpack } from "./packed.ts";

const DELETED = 1n;
const SAME_FIELDS = 2n;
const LAST_TIME_MS = 2 ** 48 - 1;
/** A pending entry takes two elements of the tree. */
const PENDING_BYTES = 96;

const countedId = (bytes: RdbBytes): StreamId => streamId(bytes.uint64(), bytes.uint64());
const rawId = (bytes: RdbBytes): StreamId => idAt(bytes.take(ID_BYTES).toString("latin1"), 0);
const timeOf = (bytes: RdbBytes): number => Math.max(0, Math.min(LAST_TIME_MS, bytes.timeMs()));

export function readStream(bytes: RdbBytes, into: SourceStructure, format: number): void {
  const stream = new Stream(into.tree);
  let [count, highest] = [0, 0n];
  bytes.each(() => {
    for (const { id, fields } of readNode(bytes, into)) {
      if (id <= highest) into.flaw ??= "the ids of the stream do not rise";
      if (into.admits(fields.reduce((sum, { length }) => sum + length + 4, 0))) stream.add(id, fields);
      [count, highest] = [count + 1, id];
    }
  });
  const [length, lastId] = [bytes.length(), countedId(bytes)];
  if (length !== count || lastId < highest) into.flaw ??= "the stream has other entries than it states";
  if (format === 1) stream.setHistory({ lastId, maxDeletedId: 0n, entriesAdded: BigInt(length) });
  else {
    countedId(bytes); // of the first entry
    stream.setHistory({ lastId, maxDeletedId: countedId(bytes), entriesAdded: bytes.uint64() });
  }
  bytes.each(() => {
    const [name, id] = [bytes.text(), countedId(bytes)];
    const read = format === 1 ? entriesUpTo(stream, id) : bytes.uint64();
    readGroup(
      bytes,
      into,
      stream.createGroup(name, { lastId: id, entriesRead: read === MAX_ID_PART ? null : read }),
      format,
    );
  });
  if (format >= 4) skipProducers(bytes, into);
}

/** The first format does not say how many entries a group has read. As in Redis, that is known at the ends of the stream. */
function entriesUpTo({ length, firstId, lastId }: Stream, id: StreamId): bigint {
  if (length === 0 || id === lastId) return BigInt(length);
  return id <= firstId ? BigInt(id === firstId) : MAX_ID_PART;
}

class DamagedNode extends Error {}

function readNode(bytes: RdbBytes, into: SourceStructure): readonly StreamEntry[] {
  const [key, words] = [bytes.text(), readListpack(bytes.string())];
  try {
    return [...entriesOfNode(key, words ?? [])];
  } catch (error) {
    if (!(error instanceof DamagedNode)) throw error;
    into.flaw ??= "a node of the stream is damaged";
    return [];
  }
}

/** A node begins with two counts and the fields that most of its entries have. Ids are relative to that of the node. */
function* entriesOfNode(key: string, words: readonly string[]): Generator<StreamEntry> {
  let at = 0;
  const take = (count: bigint): string[] => {
    if (count < 0n || count > words.length - at) throw new DamagedNode();
    at += Number(count);
    return words.slice(at - Number(count), at);
  };
  const integer = (): bigint => {
    const word = words[at++] ?? "";
    if (!/^-?\d{1,19}$/.test(word)) throw new DamagedNode();
    return BigInt(word);
  };
  if (key.length !== ID_BYTES) throw new DamagedNode();
  const base = idAt(key, 0);
  take(2n);
  const common = take(integer());
  take(1n);
  while (at < words.length) {
    const flags = integer();
    const id = streamId((msOf(base) + integer()) & MAX_ID_PART, (base + integer()) & MAX_ID_PART);
    const fields =
      (flags & SAME_FIELDS) === 0n
        ? take(2n * integer())
        : take(BigInt(common.length)).flatMap((value, i) => [common[i] ?? "", value]);
    take(1n); // the number of the entry's words
    if ((flags & DELETED) === 0n) yield { id, fields };
  }
}

function readGroup(bytes: RdbBytes, into: SourceStructure, group: ConsumerGroup, format: number): void {
  // Keyed by text, because V8 hashes only the lowest 64 bits of a bigint.
  const unowned = new Map<string, Omit<PendingEntry, "consumer">>();
  bytes.each(() => {
    const id = rawId(bytes);
    unowned.set(String(id), { id, deliveredMs: timeOf(bytes), deliveries: bytes.uint64() });
  });
  const assignNext = (consumer: string): void => {
    const id = String(rawId(bytes));
    const entry = unowned.get(id);
    unowned.delete(id);
    if (entry === undefined) into.flaw ??= "a consumer has an entry that is not pending";
    else if (into.admits(PENDING_BYTES + 2 * (group.name.length + consumer.length)))
      group.setPending([{ ...entry, consumer }]);
  };
  bytes.each(() => {
    const [name, seenMs] = [bytes.text(), timeOf(bytes)];
    const activeMs = format >= 3 ? timeOf(bytes) : seenMs;
    group.setConsumer({ name, seenMs, activeMs: activeMs === 0 ? null : activeMs });
    bytes.each(() => assignNext(name));
  });
  if (format >= 5) {
    bytes.each(() => {
      into.losses.add("entries that XNACK has released get a consumer with an empty name");
      if (group.consumer("") === null) group.setConsumer({ name: "", seenMs: 0, activeMs: null });
      assignNext("");
    });
  }
  if (unowned.size > 0) into.flaw ??= "a pending entry has no consumer";
}

export const PRODUCERS_LOST = "the ids of XADD IDMP are not kept";

/** What a stream remembers to recognize repeated XADDs: two limits, the ids of each producer, and two counters. */
function skipProducers(bytes: RdbBytes, into: SourceStructure): void {
  bytes.skipLengths(2);
  bytes.each(() => {
    into.losses.add(PRODUCERS_LOST);
    bytes.skipString();
    bytes.each(() => {
      bytes.skipString();
      countedId(bytes);
    });
  });
  bytes.skipLengths(2);
}
