/**
 * The Redis commands that create a structure. They are also its canonical form: two structures count as equal if their
 * commands are, however they are stored.
 */
import { createHash } from "node:crypto";
import type { StructureKind } from "../../../values/content.ts";
import { Hash } from "../../../values/structures/hash.ts";
import { List } from "../../../values/structures/list.ts";
import { SortedSet } from "../../../values/structures/sorted-set.ts";
import { idText, MAX_ID, type StreamId } from "../../../values/structures/stream-id.ts";
import { Stream } from "../../../values/structures/stream.ts";
import type { Tree } from "../../../values/structures/tree.ts";
import { fieldsOf, inSlices, pendingOf } from "../../../redis/rdb/slices.ts";

type Command = readonly string[];
type Kind = Exclude<StructureKind, "log" | "paged">;

const COMMAND_BYTES = 16 << 10;

/** `order` applies to hashes and sets. The key must be absent before the commands. */
export function structureCommands(
  key: string,
  kind: Kind,
  tree: Tree,
  order: "insertion" | "canonical",
): Iterable<Command> {
  switch (kind) {
    case "hash":
    case "set": {
      const hash = new Hash(tree);
      const fields = order === "insertion" ? fieldsOf(hash) : inSlices(hash);
      return kind === "hash"
        ? joined(["HSET", key], fields, (pair) => pair)
        : joined(["SADD", key], fields, ([one]) => [one]);
    }
    case "list":
      return joined(["RPUSH", key], inSlices(new List(tree)), (element) => [element]);
    case "zset":
      return joined(["ZADD", key], inSlices(new SortedSet(tree)), ([member, score]) => [
        String(score).replace("Infinity", "inf"),
        member,
      ]);
    case "stream":
      return streamCommands(key, new Stream(tree));
  }
}

export function digestOfStructure(kind: Kind, tree: Tree): Buffer {
  const hash = createHash("sha256");
  for (const command of structureCommands("", kind, tree, "canonical")) hash.update(JSON.stringify(command));
  return hash.digest();
}

function* joined<T>(head: Command, all: Iterable<T>, wordsOf: (one: T) => Command): Generator<Command> {
  let [words, bytes] = [[...head], 0];
  for (const one of all) {
    for (const word of wordsOf(one)) {
      words.push(word);
      bytes += word.length + 1;
    }
    if (bytes < COMMAND_BYTES) continue;
    yield words;
    [words, bytes] = [[...head], 0];
  }
  if (bytes > 0) yield words;
}

/** The ids that are pending, although their entries are gone; the highest first. */
function pendingButGone(stream: Stream): StreamId[] {
  const gone = new Set<StreamId>();
  for (const group of stream.groups()) {
    for (const { id } of pendingOf(group)) if (stream.fieldsOf([id])[0] === null) gone.add(id);
  }
  return [...gone].sort((a, b) => Number(b - a));
}

/** XCLAIM needs an entry, so each pending id without one gets an entry for a moment. No command sets a consumer's times. */
function* streamCommands(key: string, stream: Stream): Generator<Command> {
  const { length, firstId, lastId, entriesAdded, maxDeletedId } = stream;
  const gone = pendingButGone(stream);
  const left = [...gone];
  function* fillBelow(id: StreamId): Generator<Command> {
    while ((left.at(-1) ?? id) < id) yield ["XADD", key, idText(left.pop() ?? 0n), "", ""];
  }
  if (length === 0) {
    yield ["XGROUP", "CREATE", key, "-", "0", "MKSTREAM"];
    yield ["XGROUP", "DESTROY", key, "-"];
  }
  for (const { id, fields } of inSlices({ size: length, range: (from, to) => stream.slice(from, to) })) {
    yield* fillBelow(id);
    yield ["XADD", key, idText(id), ...fields];
  }
  yield* fillBelow(MAX_ID + 1n);
  for (const group of stream.groups()) {
    yield ["XGROUP", "CREATE", key, group.name, "0"];
    for (const { name } of group.consumers()) yield ["XGROUP", "CREATECONSUMER", key, group.name, name];
    for (const { id, consumer, deliveredMs, deliveries } of pendingOf(group)) {
      const state = ["TIME", String(deliveredMs), "RETRYCOUNT", String(deliveries)];
      yield ["XCLAIM", key, group.name, consumer, "0", idText(id), ...state, "FORCE", "JUSTID"];
    }
  }
  yield* joined(
    ["XDEL", key],
    gone.filter((id) => length > 0 && id > firstId),
    (id) => [idText(id)],
  );
  if (gone.length > 0) yield ["XTRIM", key, "MAXLEN", String(length)];
  yield ["XSETID", key, idText(lastId), "ENTRIESADDED", String(entriesAdded), "MAXDELETEDID", idText(maxDeletedId)];
  for (const { name, position } of stream.groups()) {
    yield ["XGROUP", "SETID", key, name, idText(position.lastId), "ENTRIESREAD", String(position.entriesRead ?? -1)];
  }
}
