/** DUMP and RESTORE: the value of a key in Redis's format. */
import type { Key } from "../../base/key.ts";
import { LimitError } from "../../values/errors.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import { toBytes, toByteString } from "../../values/structures/byte-string.ts";
import { readEach } from "../../values/structures/elements.ts";
import { MAX_STRING_BYTES } from "../../values/structures/paged-string.ts";
import type { Tree } from "../../values/structures/tree.ts";
import { expiryTimeOf } from "../plans/arguments.ts";
import { DANGEROUS, entries, oneKey, VARYING } from "../plans/command-entry.ts";
import * as is from "../plans/traits.ts";
import { command, refuse, run, SYNTAX, type Words } from "../plans/words.ts";
import { DamagedRdb } from "../rdb/bytes.ts";
import { openPayload, payloadOf, PayloadWriter, rdbLength, rdbString } from "../rdb/payload.ts";
import { type RedisKind, type SourceStructure, STRUCTURE_TOO_LARGE } from "../rdb/source-structure.ts";
import { dialectOf, readStructure, TYPES } from "../rdb/types.ts";
import { firstWritten, rdbElement, rdbStructure, rdbType, VERSIONS } from "../rdb/writer.ts";
import { replyTooLarge } from "../resp/reply-writer.ts";
import { isInt64 } from "../../values/int64.ts";
import { defineTask } from "../../values/tasks/task.ts";
import { PAUSE } from "../../values/tasks/work.ts";

const BAD_FORMAT = "ERR Bad data format";
const STRING = 0;
/** The least that an element takes in a listpack. */
const ELEMENT_BYTES = 2;
const ELEMENTS_AT_ONCE = 2 ** 16;
/** The checksum of so many bytes takes as long as reading one element. */
const CHECKED_BYTES = 64;

/** Names the missing pages of all elements from this rank on at once (C8). */
function needFrom(tree: Tree, first: number): void {
  const length = Math.ceil((tree.size - first) / ELEMENTS_AT_ONCE);
  const ranks = Array.from({ length }, (_, at) => first + at * ELEMENTS_AT_ONCE);
  readEach(ranks, (rank) => tree.range(rank, rank + ELEMENTS_AT_ONCE).length);
}

interface Dumped {
  readonly kind: Exclude<RedisKind, "stream">;
  readonly maxBytes: number;
}

const DUMP_ELEMENTS = defineTask("dump elements", function* (work, { kind, maxBytes }: Dumped) {
  const tree = work.source();
  const first = firstWritten(kind, tree);
  const payload = new PayloadWriter().add(rdbType(kind, VERSIONS.plain) + rdbLength(tree.size - first));
  for (const batch of work.read(tree, first)) {
    payload.add(batch.map((element) => rdbElement(kind, element)).join(""));
    if (payload.bytes > maxBytes) throw replyTooLarge(maxBytes);
    yield PAUSE;
  }
  return payload.end(VERSIONS.plain);
});

function dumpOf(keyspace: Keyspace, key: Key, kind: RedisKind | "string", maxBytes: number): Uint8Array {
  const version = kind === "stream" ? VERSIONS.activeTimes : VERSIONS.plain;
  let body = rdbType(kind, version);
  if (kind === "string") {
    const text = keyspace.parts(key);
    if (text.length > maxBytes) throw replyTooLarge(maxBytes);
    keyspace.spend(text.length / CHECKED_BYTES);
    body += rdbString(toByteString(text.read(0, text.length)));
  } else {
    const tree = keyspace.tree(key, kind);
    if (kind !== "stream" && keyspace.isLong(tree.size))
      return keyspace.perform(DUMP_ELEMENTS, { kind, maxBytes }, [key]);
    needFrom(tree, firstWritten(kind, tree));
    for (const piece of rdbStructure(kind, tree, version))
      if ((body += piece).length > maxBytes) throw replyTooLarge(maxBytes);
  }
  return payloadOf(body, version);
}

const dump = command((words) => {
  const key = words.key(1);
  return run([key], (keyspace, out) => {
    const kind = keyspace.kindOf(key);
    if (kind === "log") refuse("ERR the format of DUMP has no logs; use plogdb backup");
    if (kind === null) out.null();
    else out.bulk(dumpOf(keyspace, key, kind, out.maxBytes));
  });
});

/** It takes the payloads of later versions too, if their type is known and nothing of it would be lost. */
function valueIn(payload: Uint8Array, keyspace: Keyspace): Buffer | SourceStructure {
  const { version, body } = openPayload(payload) ?? refuse("ERR DUMP payload version or checksum are wrong");
  let unpackedBytes = 0;
  body.onUnpack = (bytes) => {
    unpackedBytes += bytes;
    if (unpackedBytes > MAX_STRING_BYTES)
      throw new LimitError("the payload unpacks to more than 512 MiB; use plogdb import");
    keyspace.spend(bytes / ELEMENT_BYTES);
  };
  try {
    const number = body.u8();
    const type = number === STRING ? null : (TYPES[dialectOf(version)][number] ?? refuse(BAD_FORMAT));
    if (type !== null && "why" in type) refuse(`${BAD_FORMAT}: plogdb has no type "${type.why}"`);
    const value = type === null ? body.string() : checked(readStructure(body, type));
    return body.remaining > 0 ? refuse(BAD_FORMAT) : value;
  } catch (error) {
    if (error instanceof DamagedRdb) refuse(BAD_FORMAT);
    throw error;
  }
}

function checked(structure: SourceStructure): SourceStructure {
  const { isTooLarge, flaw, exists, fieldExpiries, losses } = structure;
  if (isTooLarge) throw new LimitError(`RESTORE takes no ${STRUCTURE_TOO_LARGE} in memory; use plogdb import`);
  if (flaw !== null || !exists) refuse(BAD_FORMAT);
  const [loss] = fieldExpiries.size > 0 ? ["single fields do not expire"] : losses;
  return loss === undefined ? structure : refuse(`${BAD_FORMAT}: in plogdb, ${loss}`);
}

function store(keyspace: Keyspace, key: Key, value: Buffer | SourceStructure): void {
  if (!(value instanceof Uint8Array)) {
    const tree = keyspace.create(key, value.kind);
    tree.meta = value.tree.meta;
    for (let rank = 0; rank < value.tree.size; rank += ELEMENTS_AT_ONCE)
      tree.addSorted(value.tree.range(rank, rank + ELEMENTS_AT_ONCE));
  } else if (value.length <= keyspace.maxValueBytes) keyspace.setString(key, value);
  else keyspace.parts(key).write(0, value);
}

/** IDLETIME and FREQ are checked and ignored, as in a Redis without eviction. */
function optionsOf(words: Words): ReadonlySet<string> {
  const options = new Set<string>();
  for (let at = 4; at < words.length; at++) {
    const option = words.oneOf(at, ["replace", "absttl", "idletime", "freq"]);
    if (options.add(option).has("idletime") && options.has("freq")) refuse(SYNTAX);
    const amount = option === "idletime" || option === "freq" ? words.integer(++at) : 0;
    if (option === "freq" && (amount < 0 || amount > 255)) refuse("ERR Invalid FREQ value, must be >= 0 and <= 255");
    if (amount < 0) refuse("ERR Invalid IDLETIME value, must be >= 0");
  }
  return options;
}

const restore = command((words, facts) => {
  const [key, ttl, options] = [words.key(1), words.text(2), optionsOf(words)];
  const from = options.has("absttl") ? "epoch" : "now";
  const planned =
    isInt64(ttl) && Number(ttl) > 0 ? expiryTimeOf(ttl, { unitMs: 1, from }, "restore", facts) : NO_EXPIRY;
  if (typeof planned !== "number") return planned;
  return run([key], (keyspace, out) => {
    if (!options.has("replace") && keyspace.kindOf(key) !== null) refuse("BUSYKEY Target key name already exists.");
    if (words.integer(2) < 0) refuse("ERR Invalid TTL value, must be >= 0");
    keyspace.spend(words.text(3).length / ELEMENT_BYTES);
    const value = valueIn(toBytes(words.text(3)), keyspace);
    const isDuration = planned !== NO_EXPIRY && from === "now";
    keyspace.delete(key);
    if (isDuration || planned === NO_EXPIRY || planned > keyspace.nowMs) {
      store(keyspace, key, value);
      keyspace.setExpiry(key, isDuration ? Math.min(keyspace.nowMs + Number(ttl), Number.MAX_SAFE_INTEGER) : planned);
      keyspace.notify(key, "g", "restore");
    }
    out.simple("OK");
  });
});

const RESTORED = { ...oneKey("OW update"), ...DANGEROUS };

export const DUMP_COMMANDS = [
  ...entries("generic", is.READS, [
    ["dump", 2, "2.6.0", "Returns the value in Redis's format.", dump, { ...is.READ, ...VARYING }],
  ]),
  ...entries("generic", is.GROWS, [["restore", -4, "2.6.0", "Sets the key to a value from DUMP.", restore, RESTORED]]),
];
