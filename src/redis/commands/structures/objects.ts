/**
 * OBJECT and MEMORY USAGE. Tools use them to tell small values from large ones. So an encoding has the name that Redis
 * would give a new value with this content, although every structure here is a tree.
 */
import type { Key } from "../../../base/key.ts";
import type { ShownKind } from "../../../values/content.ts";
import { isInt64 } from "../../../values/int64.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { toByteString } from "../../../values/structures/byte-string.ts";
import { areFewAnd, readEach } from "../../../values/structures/elements.ts";
import type { DataPlan } from "../../plans/data-plan.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";
import { ANY_TIME, entries, flags, help, oneKey, VARYING } from "../../plans/command-entry.ts";
import { HASH, LIST, SET, ZSET } from "./data-types.ts";
import * as is from "../../plans/traits.ts";
import { command, refuse, run, SYNTAX, type Words } from "../../plans/words.ts";

const EMBEDDED_BYTES = 44;
const COMPACT_LIST_BYTES = 8192;
/** About what an element takes beyond its own bytes. */
const ELEMENT_OVERHEAD_BYTES = 2;
const USUAL_SAMPLES = 16;
/** SAMPLES 0, and any larger number, mean this. */
const MAX_SAMPLES = 1024;

function ofValue(
  words: Words,
  answer: (out: ReplyWriter, keyspace: Keyspace, key: Key, kind: ShownKind) => void,
): DataPlan {
  const key = words.key(2);
  return run([key], (keyspace, out) => {
    const kind = keyspace.kindOf(key);
    if (kind === null) out.null();
    else answer(out, keyspace, key, kind);
  });
}

const ENCODINGS: Readonly<Record<ShownKind, (keyspace: Keyspace, key: Key) => string>> = {
  string(keyspace, key) {
    const value = keyspace.parts(key);
    if (value.length > EMBEDDED_BYTES) return "raw";
    return isInt64(toByteString(value.read(0, value.length))) ? "int" : "embstr";
  },
  list(keyspace, key) {
    let bytes = 0;
    const fits = ({ length }: string): boolean => (bytes += length + ELEMENT_OVERHEAD_BYTES) <= COMPACT_LIST_BYTES;
    return areFewAnd(LIST.open(keyspace, key), COMPACT_LIST_BYTES, fits) ? "listpack" : "quicklist";
  },
  set(keyspace, key) {
    const set = SET.open(keyspace, key);
    if (set.isFewIntegers()) return "intset";
    return set.isCompact() ? "listpack" : "hashtable";
  },
  hash: (keyspace, key) => (HASH.open(keyspace, key).isCompact() ? "listpack" : "hashtable"),
  zset: (keyspace, key) => (ZSET.open(keyspace, key).isCompact() ? "listpack" : "skiplist"),
  stream: () => "stream",
  log: () => "stream",
};

/** The size of a structure is estimated from elements at equal distances. */
function valueBytes(keyspace: Keyspace, key: Key, kind: ShownKind, samples: number): number {
  if (kind === "string") return keyspace.parts(key).length;
  const tree = keyspace.tree(key, kind);
  const length = Math.min(samples, tree.size);
  const ranks = Array.from({ length }, (_, at) => Math.floor(((at + 0.5) * tree.size) / length));
  let bytes = tree.meta.length;
  for (const [sortKey, value] of readEach(ranks, (rank) => tree.range(rank, rank + 1)).flat()) {
    bytes += ((sortKey.length + value.length + ELEMENT_OVERHEAD_BYTES) * tree.size) / length;
  }
  return Math.round(bytes);
}

const usage = command((words) => {
  let samples = USUAL_SAMPLES;
  for (let at = 3; at < words.length; at += 2) {
    words.oneOf(at, ["samples"]);
    const wanted = words.integer(at + 1);
    if (wanted < 0) refuse(SYNTAX);
    samples = wanted === 0 ? MAX_SAMPLES : Math.min(wanted, MAX_SAMPLES);
  }
  return ofValue(words, (out, keyspace, key, kind) =>
    out.integer(key.length + valueBytes(keyspace, key, kind, samples)),
  );
});

const NO_FREQUENCY = "ERR An LFU maxmemory policy is not selected, access frequency not tracked.";

const encoding = command((words) =>
  ofValue(words, (out, keyspace, key, kind) => out.latin1(ENCODINGS[kind](keyspace, key))),
);
const freq = command((words) => ofValue(words, (out) => out.error(NO_FREQUENCY)));
const idletime = command((words) => ofValue(words, (out) => out.integer(0)));
const refcount = command((words) => ofValue(words, (out) => out.integer(1)));

const INSPECTED = { ...oneKey("RO", 2), ...VARYING };

const OBJECT = [
  ...entries("generic", is.READS, [
    ["object|encoding", 3, "2.2.3", "Names the encoding that Redis would use for the value.", encoding, INSPECTED],
    ["object|freq", 3, "4.0.0", "Refused: accesses are not counted.", freq, INSPECTED],
    ["object|idletime", 3, "2.2.3", "Returns 0: times of access are not stored.", idletime, INSPECTED],
    ["object|refcount", 3, "2.2.3", "Returns 1: keys share no values.", refcount, INSPECTED],
  ]),
  ...entries("generic", ANY_TIME, [help("object", "6.2.0")]),
];

const MEMORY = [
  ...entries("server", is.READS, [
    ["memory|usage", -3, "4.0.0", "Estimates the stored bytes of key and value.", usage, oneKey("RO", 2)],
  ]),
  ...entries("server", ANY_TIME, [help("memory", "4.0.0")]),
];

export const OBJECT_COMMANDS = [
  ...entries("generic", flags(), [
    ["object", -2, "2.2.3", "Commands that describe a value.", null, { subcommands: OBJECT }],
  ]),
  ...entries("server", flags(), [["memory", -2, "4.0.0", "Commands about sizes.", null, { subcommands: MEMORY }]]),
];
