/** Reads the arguments of stream commands. Each function throws a Refusal with the text of Redis. */
import { clientBytes } from "../../../base/key.js";
import { isInt64 } from "../../../values/int64.js";
import type { ConsumerGroup } from "../../../values/structures/stream-group.js";
import { MAX_ID, MAX_ID_PART, parseId, type StreamId } from "../../../values/structures/stream-id.js";
import { cString, NOT_INTEGER, SYNTAX_ERROR } from "../../plans/arguments.js";
import { refuse, type StreamKey } from "./stream-call.js";

export function refuseSyntax(): never {
  return refuse(SYNTAX_ERROR.text);
}

export function refuseSubcommand(container: string, name: string): never {
  return refuse(`ERR unknown subcommand or wrong number of arguments for '${name}'. Try ${container} HELP.`);
}

export function integerOf(word = "", problem = NOT_INTEGER.text): bigint {
  return isInt64(word) ? BigInt(word) : refuse(problem);
}

/** A negative number counts as 0. */
export function amountOf(word: string | undefined, problem?: string): number {
  return Math.max(0, Number(integerOf(word, problem)));
}

export function idOf(word = "", sequence = 0n): StreamId {
  return parseId(word, sequence) ?? refuse("ERR Invalid stream ID specified as stream command argument");
}

/** Also takes "-" and "+". */
export function boundOf(word: string, sequence = 0n): StreamId {
  if (word === "-") return 0n;
  return word === "+" ? MAX_ID : idOf(word, sequence);
}

/** The first id of an interval. "(" excludes the given one. */
export function firstOf(word = ""): StreamId {
  const id = word.startsWith("(") ? idOf(word.slice(1)) + 1n : boundOf(word);
  return id > MAX_ID ? refuse("ERR invalid start ID for the interval") : id;
}

export function lastOf(word = ""): StreamId {
  const id = word.startsWith("(") ? idOf(word.slice(1), MAX_ID_PART) - 1n : boundOf(word, MAX_ID_PART);
  return id < 0n ? refuse("ERR invalid end ID for the interval") : id;
}

/** By lower-case name. An option takes as many words as its function has parameters. */
export type Options = Readonly<Record<string, (...values: string[]) => unknown>>;

/** Reads options from `from` on. Returns the position of the first word that begins no complete option. */
export function readOptions(words: readonly string[], from: number, options: Options): number {
  for (let at = from; ; ) {
    const name = words[at]?.toLowerCase() ?? "";
    const option = Object.hasOwn(options, name) ? options[name] : undefined;
    if (option === undefined || at + option.length >= words.length) return at;
    option(...words.slice(at + 1, at + 1 + option.length));
    at += 1 + option.length;
  }
}

export function readAllOptions(words: readonly string[], from: number, options: Options): void {
  if (readOptions(words, from, options) < words.length) refuseSyntax();
}

/** For the commands of consumers. */
export function groupOf(at: StreamKey, name: string, context = ""): ConsumerGroup {
  return (
    at.open().group(name) ??
    refuse(`NOGROUP No such key '${cString(clientBytes(at.key))}' or consumer group '${cString(name)}'${context}`)
  );
}

/** For XGROUP and XINFO, which have another error for a missing key. */
export function refuseGroup(at: StreamKey, name: string): never {
  return refuse(`NOGROUP No such consumer group '${cString(name)}' for key name '${cString(clientBytes(at.key))}'`);
}
