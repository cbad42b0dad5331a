/** Commands on the entries of one stream: XADD, XTRIM, XDEL, XRANGE, XREVRANGE and XSETID. */
import type { Stream } from "../../../values/structures/stream.ts";
import { idText, MAX_ID, msOf, type StreamId } from "../../../values/structures/stream-id.ts";
import { wrongArity } from "../../plans/arguments.ts";
import { refuse, integerOf, type Options, readAllOptions, readOptions, refuseSyntax } from "../../plans/words.ts";
import { DONE, entryReply, NULL_ARRAY, type StreamCommand, type StreamKey } from "./stream-call.ts";
import { amountOf, firstOf, idOf, lastOf } from "./words.ts";

/** With "~", entries are trimmed in blocks, so most appends leave the oldest page alone. */
const BLOCK_ENTRIES = 100;
const DEFAULT_LIMIT = 100 * BLOCK_ENTRIES;

/** The options MAXLEN, MINID and LIMIT. */
class Trimming {
  /** How many entries a stream has too many. Null: no threshold was given. */
  #excessOf: ((stream: Stream) => number) | null = null;
  #isApproximate = false;
  #limit: number | null = null;

  /** Returns the position of the first word that is no option. */
  read(words: readonly string[], others: Options): number {
    const options = { limit: (word: string) => (this.#limit = sizeOf(word, "LIMIT")), ...others };
    for (let at = readOptions(words, 0, options); ; at = readOptions(words, at + 2, options)) {
      const name = words[at]?.toLowerCase();
      const sign = words[at + 1];
      if ((name !== "maxlen" && name !== "minid") || sign === undefined) return at;
      if (this.#excessOf !== null)
        refuse("ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
      if ((sign === "~" || sign === "=") && at + 2 < words.length) at++;
      this.#isApproximate = sign === "~";
      const threshold = name === "maxlen" ? sizeOf(words[at + 1], "MAXLEN") : idOf(words[at + 1]);
      this.#excessOf = (stream) =>
        typeof threshold === "number" ? stream.length - threshold : stream.countBelow(threshold);
    }
  }

  check(threshold: "optional" | "required"): void {
    if (this.#excessOf === null) {
      if ((this.#limit ?? 0) > 0)
        refuse("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
      if (threshold === "required") refuse("ERR syntax error, XTRIM must be called with a trimming strategy");
    }
    if (this.#limit !== null && !this.#isApproximate)
      refuse("ERR syntax error, LIMIT cannot be used without the special ~ option");
  }

  /** Returns the number of removed entries. */
  apply(at: StreamKey, stream: Stream): number {
    let count = this.#excessOf?.(stream) ?? 0;
    if (this.#isApproximate) {
      if (this.#limit !== 0) count = Math.min(count, this.#limit ?? DEFAULT_LIMIT);
      if (count < stream.length) count -= count % BLOCK_ENTRIES;
    }
    if (count <= 0) return 0;
    stream.trim(count);
    at.notify("xtrim");
    return count;
  }
}

function sizeOf(word: string | undefined, option: string): number {
  const size = integerOf(word);
  return size < 0n ? refuse(`ERR The ${option} argument must be >= 0.`) : Number(size);
}

export const xadd: StreamCommand = (at, words) => {
  const trimming = new Trimming();
  let mayCreate = true;
  const idIndex = trimming.read(words, { nomkstream: () => (mayCreate = false) });
  const word = words[idIndex] ?? "*";
  const hasOpenSequence = word.endsWith("-*");
  const given = word === "*" ? null : idOf(hasOpenSequence ? `${word.slice(0, -1)}0` : word);
  trimming.check("optional");
  const fields = words.slice(idIndex + 1);
  if (fields.length === 0 || fields.length % 2 !== 0) refuse(wrongArity("xadd").text);
  if (given === 0n && !hasOpenSequence) refuse("ERR The ID specified in XADD must be greater than 0-0");

  const stream = at.open();
  if (!stream.exists && !mayCreate) return null;
  const { lastId } = stream;
  if (lastId === MAX_ID) refuse("ERR The stream has exhausted the last possible ID, unable to add more items");
  let id = given ?? stream.nextId(at.nowMs);
  if (hasOpenSequence && msOf(id) === msOf(lastId + 1n)) id = lastId + 1n;
  if (id <= lastId) refuse("ERR The ID specified in XADD is equal or smaller than the target stream top item");
  stream.add(id, fields);
  at.notify("xadd");
  trimming.apply(at, stream);
  return idText(id);
};

export const xtrim: StreamCommand = (at, words) => {
  const trimming = new Trimming();
  if (trimming.read(words, {}) < words.length) refuseSyntax();
  trimming.check("required");
  return trimming.apply(at, at.open());
};

export const xdel: StreamCommand = (at, words) => {
  const stream = at.open();
  const count = stream.exists ? stream.delete(words.map((word) => idOf(word))) : 0;
  if (count > 0) at.notify("xdel");
  return count;
};

export const xlen: StreamCommand = (at) => at.open().length;

export function xrange(order: "rising" | "falling"): StreamCommand {
  return (at, words) => {
    const [low, high] = order === "rising" ? words : [words[1], words[0]];
    const [first, last] = [firstOf(low), lastOf(high)];
    let count = Infinity;
    readAllOptions(words, 2, { count: (word) => (count = amountOf(word)) });
    const stream = at.open();
    return stream.exists && count === 0 ? NULL_ARRAY : stream.range(first, last, count, order).map(entryReply);
  };
}

export const xsetid: StreamCommand = (at, words) => {
  const lastId = idOf(words[0]);
  const refuseBelow = (id: StreamId, what: string): void => {
    if (lastId < id) refuse(`ERR The ID specified in XSETID is smaller than ${what}`);
  };
  let added: bigint | undefined;
  let deleted = 0n;
  readAllOptions(words, 1, {
    entriesadded: (word) => {
      added = integerOf(word);
      if (added < 0n) refuse("ERR entries_added must be positive");
    },
    maxdeletedid: (word) => {
      deleted = idOf(word);
      refuseBelow(deleted, "the provided max_deleted_entry_id");
    },
  });
  const stream = at.openExisting();
  const { length, maxDeletedId } = stream;
  refuseBelow(maxDeletedId, "current max_deleted_entry_id");
  refuseBelow(stream.slice(length - 1, length)[0]?.id ?? 0n, "the target stream top item");
  const entriesAdded = added ?? stream.entriesAdded;
  if (entriesAdded < length)
    refuse("ERR The entries_added specified in XSETID is smaller than the target stream length");
  stream.setHistory({ lastId, entriesAdded, maxDeletedId: deleted === 0n ? maxDeletedId : deleted });
  at.notify("xsetid");
  return DONE;
};
