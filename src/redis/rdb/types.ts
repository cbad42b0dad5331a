/** The types of values in RDB files other than strings: how to read them, or at least to find their end. */
import { Hash } from "../../values/structures/hash.ts";
import { List } from "../../values/structures/list.ts";
import { MemberSet } from "../../values/structures/set.ts";
import { SortedSet } from "../../values/structures/sorted-set.ts";
import { type RedisKind, SourceStructure } from "./source-structure.ts";
import type { RdbBytes } from "./bytes.ts";
import { readIntset, readListpack, readZiplist, readZipmap } from "./packed.ts";
import { readStream } from "./stream.ts";

/** Redis and Valkey give the numbers from 22 on different meanings. */
export type Dialect = "redis" | "valkey";

/** The first version of Valkey's own format. */
const VALKEY_VERSION = 80;

export function dialectOf(version: number): Dialect {
  return version >= VALKEY_VERSION ? "valkey" : "redis";
}

type Read = (bytes: RdbBytes, into: SourceStructure) => void;
export interface StructureType {
  readonly kind: RedisKind;
  readonly read: Read;
}
/** A cluster has no such type. */
interface OtherType {
  readonly why: string;
  readonly skip: (bytes: RdbBytes) => void;
}

/** A member or field; its score or value; the expiry time of a field, if above 0. */
type Element = readonly (string | number)[];

const PLAIN_NODE = 1;
const PACKED_NODE = 2;

export function addElement(into: SourceStructure, [first = "", second = "", expiry = 0]: Element): void {
  const [{ kind, tree }, name] = [into, String(first)];
  if (!into.admits(name.length + (kind === "hash" ? String(second).length : 0))) return;
  const { size } = tree;
  if (kind === "list") new List(tree).push("right", name);
  else if (kind === "set") new MemberSet(tree).add(name);
  else if (kind === "hash") new Hash(tree).add(name, String(second));
  else {
    const score = typeof second === "number" ? second : Number(second.replace(/inf$/, "Infinity"));
    if (Number.isNaN(score)) into.flaw ??= "a score is not a number";
    else new SortedSet(tree).set(name, score);
  }
  if (tree.size === size) into.flaw ??= "a member or field occurs twice";
  if (Number(expiry) > 0) into.fieldExpiries.set(name, Number(expiry));
}

/** A count, and then each element. */
function counted(read: (bytes: RdbBytes) => Element): Read {
  return (bytes, into) => bytes.each(() => addElement(into, read(bytes)));
}

/** One string, with `width` words for each element. */
function packed(read: (bytes: Buffer) => string[] | null, width = 1): Read {
  return (bytes, into) => {
    const text = bytes.string();
    const words = into.isTooLarge || into.flaw !== null ? [] : read(text);
    if (words === null || words.length % width !== 0) into.flaw ??= "its elements are damaged";
    else for (let at = 0; at < words.length; at += width) addElement(into, words.slice(at, at + width));
  };
}

function streamOf(format: number): StructureType {
  return { kind: "stream", read: (bytes, into) => readStream(bytes, into, format) };
}

type Types = Readonly<Record<number, StructureType | OtherType>>;

/** By type number. */
const COMMON: Types = {
  1: { kind: "list", read: counted((bytes) => [bytes.text()]) },
  2: { kind: "set", read: counted((bytes) => [bytes.text()]) },
  3: { kind: "zset", read: counted((bytes) => [bytes.text(), textScore(bytes)]) },
  4: { kind: "hash", read: counted((bytes) => [bytes.text(), bytes.text()]) },
  5: { kind: "zset", read: counted((bytes) => [bytes.text(), bytes.take(8).readDoubleLE()]) },
  7: { why: "module", skip: skipModule },
  9: { kind: "hash", read: packed(readZipmap, 2) },
  10: { kind: "list", read: packed(readZiplist) },
  11: { kind: "set", read: packed(readIntset) },
  12: { kind: "zset", read: packed(readZiplist, 2) },
  13: { kind: "hash", read: packed(readZiplist, 2) },
  14: { kind: "list", read: (bytes, into) => bytes.each(() => packed(readZiplist)(bytes, into)) },
  15: streamOf(1),
  16: { kind: "hash", read: packed(readListpack, 2) },
  17: { kind: "zset", read: packed(readListpack, 2) },
  18: { kind: "list", read: (bytes, into) => bytes.each(() => readListNode(bytes, into)) },
  19: streamOf(2),
  20: { kind: "set", read: packed(readListpack) },
  21: streamOf(3),
};

export const TYPES: Readonly<Record<Dialect, Types>> = {
  redis: {
    ...COMMON,
    22: { kind: "hash", read: (bytes, into) => readExpiringHash(bytes, into, 1) },
    23: { kind: "hash", read: packed(readListpack, 3) },
    24: { kind: "hash", read: (bytes, into) => readExpiringHash(bytes, into, bytes.timeMs()) },
    25: { kind: "hash", read: readPackedExpiringHash },
    26: streamOf(4),
    27: streamOf(5),
    28: { why: "array", skip: skipArray },
  },
  valkey: { ...COMMON, 22: { kind: "hash", read: counted((bytes) => [bytes.text(), bytes.text(), bytes.timeMs()]) } },
};

export function readStructure(bytes: RdbBytes, { kind, read }: StructureType): SourceStructure {
  const structure = new SourceStructure(kind);
  read(bytes, structure);
  return structure;
}

function textScore(bytes: RdbBytes): string | number {
  const length = bytes.u8();
  return [Number.NaN, Infinity, -Infinity][length - 253] ?? bytes.take(length).toString("latin1");
}

function readListNode(bytes: RdbBytes, into: SourceStructure): void {
  const form = bytes.length();
  if (form === PLAIN_NODE) addElement(into, [bytes.text()]);
  else if (form === PACKED_NODE) packed(readListpack)(bytes, into);
  else throw bytes.damaged("a node of a list has an unknown form");
}

/** Each field begins with its expiry time: 0 for none, 1 for `earliestMs`, and so on. */
function readExpiringHash(bytes: RdbBytes, into: SourceStructure, earliestMs: number): void {
  bytes.each(() => {
    const offset = bytes.length();
    addElement(into, [bytes.text(), bytes.text(), offset === 0 ? 0 : earliestMs + offset - 1]);
  });
}

function readPackedExpiringHash(bytes: RdbBytes, into: SourceStructure): void {
  bytes.timeMs(); // the earliest expiry time
  packed(readListpack, 3)(bytes, into);
}

/** The number of elements, the index of the last insertion if there is one, and each element with its index and form. */
function skipArray(bytes: RdbBytes): void {
  const count = bytes.length();
  if (bytes.length() !== 0) bytes.length();
  for (let left = count; left > 0; left--) {
    bytes.length();
    const form = bytes.length();
    if (form === 0 || form === 3) bytes.skipString();
    else if (form === 1 || form === 2)
      bytes.skip(8); // an integer or a double
    else throw bytes.damaged("an element of an array has an unknown form");
  }
}

export function skipModule(bytes: RdbBytes): void {
  bytes.length();
  skipModuleParts(bytes);
}

export function skipModuleParts(bytes: RdbBytes): void {
  for (let kind = bytes.length(); kind !== 0; kind = bytes.length()) {
    if (kind === 1 || kind === 2) bytes.length();
    else if (kind === 3) bytes.skip(4);
    else if (kind === 4) bytes.skip(8);
    else if (kind === 5) bytes.skipString();
    else throw bytes.damaged("a module's value has an unknown form");
  }
}
