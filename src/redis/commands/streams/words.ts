/** Reads the ids, amounts and groups in stream commands. Each function refuses with the text of Redis. */
import { clientBytes } from "../../../base/key.ts";
import type { ConsumerGroup } from "../../../values/structures/stream-group.ts";
import { MAX_ID, MAX_ID_PART, parseId, type StreamId } from "../../../values/structures/stream-id.ts";
import { cString } from "../../plans/arguments.ts";
import { refuse, integerOf } from "../../plans/words.ts";
import type { StreamKey } from "./stream-call.ts";

export function refuseSubcommand(container: string, name: string): never {
  return refuse(`ERR unknown subcommand or wrong number of arguments for '${name}'. Try ${container} HELP.`);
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
