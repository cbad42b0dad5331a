/**
 * Writes structures in Redis's format, as pieces of a byte string. It uses the plain encodings, which every Redis since 5.0
 * reads and converts. Only streams have none.
 */
import { type Field, fieldOf, Hash } from "../../values/structures/hash.ts";
import { scoredOf } from "../../values/structures/sorted-set.ts";
import type { ConsumerGroup } from "../../values/structures/stream-group.ts";
import { idBytes, MAX_ID_PART, msOf, type StreamId } from "../../values/structures/stream-id.ts";
import { Stream, type StreamEntry } from "../../values/structures/stream.ts";
import type { Tree } from "../../values/structures/tree.ts";
import { rdbLength, rdbString } from "./payload.ts";
import { fieldsOf, inSlices, pendingOf } from "./slices.ts";
import type { RedisKind } from "./source-structure.ts";
import type { Element } from "../../values/structures/tree-range.ts";

/** The versions of the format in Redis 5.0, 7.0 and 7.2. Only the last one says when a consumer was last active. */
export const VERSIONS = { plain: 9, functions: 10, activeTimes: 11 } as const;

const TYPE_NUMBERS = { string: 0, list: 1, set: 2, hash: 4, zset: 5, stream: 21 };
const OLDER_STREAM = 19;
/** So many of the largest entries fit into a string. */
const NODE_ENTRIES = 30;
const SAME_FIELDS = 2;

/** Redis 8.8 and Valkey 9.1 write another width behind listpack elements of these sizes than earlier servers do. */
const DISPUTED_SIZES: readonly number[] = [2 ** 14 - 1, 2 ** 21 - 1, 2 ** 28 - 1];
const LONG_STRING_HEAD = 5;

const scratch = Buffer.alloc(8);

export function littleEndian(value: number | bigint, width = 8): string {
  scratch.writeBigUInt64LE(BigInt.asUintN(64, BigInt(value)));
  return scratch.toString("latin1", 0, width);
}

export function rdbType(kind: RedisKind | "string", version: number): string {
  return String.fromCharCode(kind === "stream" && version < VERSIONS.activeTimes ? OLDER_STREAM : TYPE_NUMBERS[kind]);
}

export function* rdbStructure(kind: RedisKind, tree: Tree, version: number): Generator<string> {
  if (kind === "stream") yield* rdbStream(new Stream(tree), version);
  else {
    const first = firstWritten(kind, tree);
    const elements = {
      size: tree.size - first,
      range: (from: number, to: number) => tree.range(first + from, first + to),
    };
    yield rdbLength(elements.size);
    if (kind === "hash" || kind === "set") for (const field of fieldsOf(new Hash(tree))) yield rdbField(kind, field);
    else for (const element of inSlices(elements)) yield rdbElement(kind, element);
  }
}

/** The rank in the tree. A sorted set has each member twice. */
export function firstWritten(kind: RedisKind, { size }: Tree): number {
  return kind === "zset" ? size / 2 : 0;
}

export function rdbElement(kind: Exclude<RedisKind, "stream">, element: Element): string {
  if (kind === "list") return rdbString(element[1]);
  if (kind !== "zset") return rdbField(kind, fieldOf(element));
  const [member, score] = scoredOf(element);
  return rdbString(member) + scratch.toString("latin1", 0, scratch.writeDoubleLE(score));
}

function rdbField(kind: "hash" | "set", [name, value]: Field): string {
  return rdbString(name) + (kind === "set" ? "" : rdbString(value));
}

const countedId = (id: StreamId): string => rdbLength(msOf(id)) + rdbLength(id & MAX_ID_PART);

function* rdbStream(stream: Stream, version: number): Generator<string> {
  const [{ length, lastId, firstId, maxDeletedId, entriesAdded }, groups] = [stream, stream.groups()];
  yield rdbLength(Math.ceil(length / NODE_ENTRIES));
  for (let from = 0; from < length; from += NODE_ENTRIES) yield streamNode(stream.slice(from, from + NODE_ENTRIES));
  yield rdbLength(length) + [lastId, firstId, maxDeletedId].map(countedId).join("") + rdbLength(entriesAdded);
  yield rdbLength(groups.length);
  for (const group of groups) yield* rdbGroup(group, version);
}

/** No bytes for such a stream suit all servers. This writer serves the earlier ones, and the later ones crash on it. */
export function hasDisputedSize(tree: Tree): boolean {
  const stream = new Stream(tree);
  const isDisputed = ({ length }: string): boolean => DISPUTED_SIZES.includes(length + LONG_STRING_HEAD);
  for (let from = 0; from < stream.length; from += NODE_ENTRIES)
    if (stream.slice(from, from + NODE_ENTRIES).some(({ fields }) => fields.some(isDisputed))) return true;
  return false;
}

function* rdbGroup(group: ConsumerGroup, version: number): Generator<string> {
  const [{ lastId, entriesRead }, consumers] = [group.position, group.workloads()];
  yield rdbString(group.name) +
    countedId(lastId) +
    rdbLength(entriesRead ?? MAX_ID_PART) +
    rdbLength(group.countPending());
  for (const { id, deliveredMs, deliveries } of pendingOf(group))
    yield idBytes(id) + littleEndian(deliveredMs) + rdbLength(deliveries);
  yield rdbLength(consumers.length);
  for (const { name, seenMs, activeMs, pendingCount } of consumers) {
    const active = version < VERSIONS.activeTimes ? "" : littleEndian(activeMs ?? -1);
    yield rdbString(name) + littleEndian(seenMs) + active + rdbLength(pendingCount);
    for (const { id } of pendingOf(group, name)) yield idBytes(id);
  }
}

/** stream.ts reads this layout. Entries with the fields of the first one have only their values. */
function streamNode(entries: readonly StreamEntry[]): string {
  const { id: base = 0n, fields: first = [] } = entries[0] ?? {};
  const common = first.filter((_, at) => at % 2 === 0);
  const words = entries.flatMap(({ id, fields }) => {
    const isSame = fields.length === first.length && common.every((name, at) => fields[2 * at] === name);
    const content = isSame ? fields.filter((_, at) => at % 2 === 1) : [fields.length / 2, ...fields];
    const entry = [isSame ? SAME_FIELDS : 0, msOf(id) - msOf(base), (id - base) & MAX_ID_PART, ...content];
    return [...entry, entry.length];
  });
  return rdbString(idBytes(base)) + rdbString(listpack([entries.length, 0, common.length, ...common, 0, ...words]));
}

function listpack(words: readonly (string | number | bigint)[]): string {
  const body = words
    .map(listpackElement)
    .map((element) => element + backwardSize(element.length))
    .join("");
  return `${littleEndian(body.length + 7, 4)}${littleEndian(Math.min(words.length, 0xffff), 2)}${body}\xff`;
}

function listpackElement(word: string | number | bigint): string {
  if (typeof word !== "string") return word < 128 ? String.fromCharCode(Number(word)) : `\xf4${littleEndian(word)}`;
  return word.length < 64
    ? String.fromCharCode(0x80 + word.length) + word
    : `\xf0${littleEndian(word.length, 4)}${word}`;
}

/** Redis takes a further byte one number earlier than it would have to, and its reader relies on that. */
function backwardSize(size: number): string {
  const width = 1 + [2 ** 7, ...DISPUTED_SIZES].filter((bound) => size >= bound).length;
  let text = String.fromCharCode(size >>> (7 * (width - 1)));
  for (let at = width - 2; at >= 0; at--) text += String.fromCharCode(128 + ((size >>> (7 * at)) & 127));
  return text;
}
