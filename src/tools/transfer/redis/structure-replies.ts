/**
 * Reads a structure of a Redis server with ordinary commands, where DUMP is forbidden or has an unknown encoding. One
 * command returns all elements, so they are those of one moment.
 */
import { parseId, type StreamId } from "../../../values/structures/stream-id.ts";
import { Stream } from "../../../values/structures/stream.ts";
import { listOf, type Reply, ReplyError } from "../../common/reply-parser.ts";
import { PRODUCERS_LOST } from "../../../redis/rdb/stream.ts";
import { addElement } from "../../../redis/rdb/types.ts";
import { type RedisKind, SourceStructure } from "../../../redis/rdb/source-structure.ts";

type Call = (...words: readonly string[]) => Promise<Reply>;
type Fields = Readonly<Record<string, Reply>>;

const FIELDS_AT_ONCE = 1000;
const COMMANDS: Readonly<Record<RedisKind, (key: string) => readonly string[]>> = {
  hash: (key) => ["HGETALL", key],
  list: (key) => ["LRANGE", key, "0", "-1"],
  set: (key) => ["SMEMBERS", key],
  zset: (key) => ["ZRANGE", key, "0", "-1", "WITHSCORES"],
  stream: (key) => ["XINFO", "STREAM", key, "FULL", "COUNT", "0"],
};

export function isRedisKind(type: string): type is RedisKind {
  return Object.hasOwn(COMMANDS, type);
}

const textOf = (reply: Reply | undefined): string =>
  Buffer.isBuffer(reply) ? reply.toString("latin1") : String(reply);
const idOf = (reply: Reply | undefined): StreamId => parseId(textOf(reply)) ?? 0n;
const countOf = (reply: Reply | undefined): bigint | null =>
  typeof reply === "number" && reply >= 0 ? BigInt(reply) : null;
const timeOf = (reply: Reply | undefined): number => Math.min(2 ** 48 - 1, Number(countOf(reply) ?? 0));

function fieldsOf(reply: Reply): Fields {
  const words = listOf(reply);
  return Object.fromEntries(
    words.flatMap((word, at) => (at % 2 === 0 ? [] : [[textOf(words[at - 1]), word] as const])),
  );
}

/** Rejects with the error of the server. */
export async function readWithCommands(kind: RedisKind, key: string, call: Call): Promise<SourceStructure> {
  const [structure, reply] = [new SourceStructure(kind), await call(...COMMANDS[kind](key))];
  if (kind === "stream") {
    addStream(structure, fieldsOf(reply));
    return structure;
  }
  const [words, width] = [listOf(reply).map(textOf), kind === "hash" || kind === "zset" ? 2 : 1];
  for (let at = 0; at < words.length; at += width) addElement(structure, words.slice(at, at + width));
  if (kind === "hash")
    await noteFieldExpiries(
      structure,
      key,
      words.filter((_, at) => at % 2 === 0),
      call,
    );
  return structure;
}

async function noteFieldExpiries(
  into: SourceStructure,
  key: string,
  fields: readonly string[],
  call: Call,
): Promise<void> {
  try {
    for (let at = 0; at < fields.length; at += FIELDS_AT_ONCE) {
      const some = fields.slice(at, at + FIELDS_AT_ONCE);
      const times = listOf(await call("HPEXPIRETIME", key, "FIELDS", String(some.length), ...some)).map(timeOf);
      for (const [i, ms] of times.entries()) if (ms > 0) into.fieldExpiries.set(some[i] ?? "", ms);
    }
  } catch (error) {
    // No field expires at a server that lacks the command.
    if (!(error instanceof ReplyError) || !/unknown command/i.test(error.message)) throw error;
  }
}

function addStream(into: SourceStructure, info: Fields): void {
  const [stream, lastId] = [new Stream(into.tree), idOf(info["last-generated-id"])];
  for (const [id, words] of listOf(info.entries).map(listOf)) {
    const fields = listOf(words).map(textOf);
    if (idOf(id) <= stream.lastId || idOf(id) > lastId) into.flaw ??= "the ids of the stream do not rise";
    if (into.admits(fields.reduce((sum, { length }) => sum + length, 0))) stream.add(idOf(id), fields);
  }
  if (listOf(info.entries).length !== info.length) into.flaw ??= "the stream has other entries than it states";
  const entriesAdded = countOf(info["entries-added"]) ?? BigInt(stream.length);
  stream.setHistory({ lastId, entriesAdded, maxDeletedId: idOf(info["max-deleted-entry-id"]) });
  if (Number(info["iids-tracked"]) > 0) into.losses.add(PRODUCERS_LOST);
  for (const group of listOf(info.groups)) addGroup(into, stream, fieldsOf(group));
}

function addGroup(into: SourceStructure, stream: Stream, info: Fields): void {
  const position = { lastId: idOf(info["last-delivered-id"]), entriesRead: countOf(info["entries-read"]) };
  const group = stream.createGroup(textOf(info.name), position);
  for (const { name, "seen-time": seen, "active-time": active = seen } of listOf(info.consumers).map(fieldsOf))
    group.setConsumer({
      name: textOf(name),
      seenMs: timeOf(seen),
      activeMs: timeOf(active) === 0 ? null : timeOf(active),
    });
  for (const [id, owner, delivered, deliveries] of listOf(info.pending).map(listOf)) {
    const consumer = textOf(owner);
    if (group.consumer(consumer) === null) into.flaw ??= "a pending entry has no consumer";
    if (into.admits(2 * (group.name.length + consumer.length)))
      group.setPending([
        { id: idOf(id), consumer, deliveredMs: timeOf(delivered), deliveries: countOf(deliveries) ?? 0n },
      ]);
  }
}
