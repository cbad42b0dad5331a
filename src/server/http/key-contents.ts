/** A page of the contents of a key of any type, as rows of texts. Long texts are cut. */
import type { Key } from "../../base/key.ts";
import type { ShownKind as Kind } from "../../values/content.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { Hash } from "../../values/structures/hash.ts";
import { List } from "../../values/structures/list.ts";
import { Log } from "../../values/structures/log.ts";
import { MemberSet } from "../../values/structures/set.ts";
import { SortedSet } from "../../values/structures/sorted-set.ts";
import { idText } from "../../values/structures/stream-id.ts";
import { Stream } from "../../values/structures/stream.ts";
import type { ContentsReport } from "../../services/monitoring/cluster-report.ts";
import { encodeValue } from "./json-value.ts";
import type { ByteRanges } from "../../values/structures/paged-string.ts";

const PAGE_ROWS = 25;
const SHOWN_BYTES = 1024;
/** With long texts, the cells of a page share so many bytes. */
const LONG_PAGE_BYTES = 256 << 10;
/** The id of a stream's entry, and 32 fields with their values. */
const SHOWN_CELLS = 65;

type Row = readonly (string | ByteRanges)[];

/** Null: the key is absent. */
export function contentsOf(keyspace: Keyspace, key: Key, from: number, texts: "short" | "long"): ContentsReport | null {
  const type = keyspace.kindOf(key);
  if (type === null) return null;
  const [size, rows] = rowsOf(keyspace, key, type, from);
  const cells = rows.reduce((sum, row) => sum + Math.min(row.length, SHOWN_CELLS), 0);
  const shownBytes = Math.max(SHOWN_BYTES, texts === "long" ? Math.floor(LONG_PAGE_BYTES / cells) : 0);
  return {
    type,
    version: keyspace.stampOf(key),
    expiresAtMs: keyspace.expiryOf(key) || null,
    size,
    pageRows: PAGE_ROWS,
    groups: type === "stream" ? groupsOf(new Stream(keyspace.tree(key, type))) : undefined,
    rows: rows.map((row) => ({
      cells: row.slice(0, SHOWN_CELLS).map((text) => cellOf(text, shownBytes)),
      length: row.length,
    })),
  };
}

function rowsOf(keyspace: Keyspace, key: Key, kind: Kind, from: number): readonly [size: number, rows: readonly Row[]] {
  if (kind === "string") return [1, [[keyspace.parts(key)]].slice(from)];
  const [tree, to] = [keyspace.tree(key, kind), from + PAGE_ROWS];
  const numbered = (first: number, all: readonly string[]): Row[] => all.map((one, at) => [String(first + at), one]);
  switch (kind) {
    case "hash":
      return [
        tree.size,
        tree.size <= PAGE_ROWS ? new Hash(tree).entries().slice(from) : new Hash(tree).range(from, to),
      ];
    case "set":
      return [tree.size, new MemberSet(tree).range(from, to).map((member) => [member])];
    case "list":
      return [tree.size, numbered(from, new List(tree).range(from, to))];
    case "zset": {
      const sorted = new SortedSet(tree);
      return [sorted.size, sorted.range(from, to).map(([member, score]) => [member, String(score)])];
    }
    case "stream": {
      const stream = new Stream(tree);
      return [stream.length, stream.slice(from, to).map(({ id, fields }) => [idText(id), ...fields])];
    }
    case "log": {
      const log = new Log(tree);
      const { first, last } = log.head;
      return [last - first + 1, numbered(first + from, log.read(first + from, PAGE_ROWS, Infinity) ?? [])];
    }
  }
}

function cellOf(text: string | ByteRanges, shownBytes = SHOWN_BYTES): ContentsReport["rows"][number]["cells"][number] {
  const shown = typeof text === "string" ? Buffer.from(text.slice(0, shownBytes), "latin1") : text.read(0, shownBytes);
  return { ...encodeValue(shown), bytes: text.length };
}

function groupsOf(stream: Stream): ContentsReport["groups"] {
  const all = stream.groups();
  const first = all.slice(0, PAGE_ROWS).map((group) => {
    const lag = stream.lagOf(group.position);
    return {
      name: cellOf(group.name),
      consumers: group.consumers().length,
      pending: group.countPending(),
      lag: lag === null ? null : Number(lag),
      lastId: idText(group.position.lastId),
    };
  });
  return { total: all.length, first };
}
