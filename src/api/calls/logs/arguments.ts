/** Checks the arguments of `node.logs`, and converts them to the byte strings of the modules below. */
import { ownBytesOf } from "../../../buffers/kept-buffers.ts";
import { clientBytes, type Key, userKey } from "../../../base/key.ts";
import { PROTOCOL_20 } from "../../../base/levels.ts";
import { PlogError } from "../../../base/plog-error.ts";
import { type Bytes, bytesOf } from "../../../callers/bytes.ts";
import type { Append, Appended } from "../../../values/structures/log.ts";
import { appendError, upgradeError } from "../../errors.ts";
import { invalid, MAX_KEY_BYTES } from "../arguments.ts";
import type { AppendOptions, TrimOptions } from "./types.ts";

/** Indexes and ids have 48 bits. */
export const MAX_NUMBER = 2 ** 48 - 1;
export const MAX_SNAPSHOT_BYTES = 256 << 20;
export const MAX_REQUEST_ID_BYTES = 256;
/** Of one call of the executor, so that a long read does not hold up the node. */
export const MAX_PAGE_ENTRIES = 4096;

export function wholeOf(name: string, given: unknown, least: number, most = MAX_NUMBER): number {
  if (typeof given !== "number") throw new TypeError(`\`${name}\` is a number, not ${typeof given}`);
  if (Number.isInteger(given) && given >= least && given <= most) return given;
  throw new RangeError(`\`${name}\` is a whole number from ${least} to ${most}, not ${given}`);
}

export function byteStringOf(name: string, given: Bytes, maxBytes: number): string {
  const { buffer, byteOffset, length } = bytesOf(given, "value");
  checkLength(name, length, maxBytes);
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}

export function checkLength(name: string, length: number, maxBytes: number): void {
  if (length <= maxBytes) return;
  throw new PlogError("TOO_LARGE", `\`${name}\` has at most ${maxBytes} bytes, not ${length}`, "not-applied");
}

export const APPEND_NAMES = { expectedIndex: true, requestId: true, after: true, maxLength: true } as const;

export function checkedAppend(entry: Bytes, options: AppendOptions, maxValueBytes: number): Append {
  const { expectedIndex, requestId, after, maxLength } = options;
  if (requestId !== undefined && (typeof requestId !== "string" || requestId === ""))
    throw new TypeError("`requestId` is a text that is not empty");
  if (after !== undefined && requestId === undefined) throw new TypeError("`after` needs a `requestId`");
  return {
    entry: byteStringOf("entry", entry, maxValueBytes),
    expectedIndex: expectedIndex === undefined ? undefined : wholeOf("expectedIndex", expectedIndex, 1),
    requestId: requestId === undefined ? undefined : byteStringOf("requestId", requestId, MAX_REQUEST_ID_BYTES),
    after: after === undefined ? undefined : wholeOf("after", after, 0),
    // A node of the previous release refuses the field, even without a value.
    ...(maxLength !== undefined && { maxLength: wholeOf("maxLength", maxLength, 1) }),
  };
}

export function wordsOfTrim({ upTo, maxLength }: TrimOptions): string[] {
  if ((upTo === undefined) === (maxLength === undefined))
    throw new TypeError("a trim takes either `upTo` or `maxLength`");
  return upTo === undefined ? ["", String(wholeOf("maxLength", maxLength, 0))] : [String(wholeOf("upTo", upTo, 0))];
}

/** The followers at a node of the previous release rely on a snapshot for each trimmed entry. Throws a PlogError. */
export function checkMayTrim(level: number): void {
  if (level < PROTOCOL_20) throw upgradeError("trimming a log");
}

/** Distinguishes the requests of one batch or transaction. Each log has its own ids. */
export function requestName(key: Key, requestId: string): string {
  return `${key.length} ${key}${requestId}`;
}

export function repeatedIdError(): PlogError {
  return invalid("two appends to this log have the same `requestId`; give each its own");
}

/** Null: the entry would not get its expected index. Throws a PlogError for the other refusals. */
export function indexOf(appended: Appended): number | null {
  if (typeof appended === "number") return appended;
  if (appended === "conflict") return null;
  throw appendError(appended);
}

export function snapshotOf(given: Bytes): string {
  return byteStringOf("snapshot", given, MAX_SNAPSHOT_BYTES);
}

export function bufferOf(byteString: string): Buffer {
  return ownBytesOf(byteString);
}

export function keyOf(prefix: string, entity: unknown, name = "entity"): Key {
  if (typeof entity !== "string" || !entity.isWellFormed()) throw new TypeError(`\`${name}\` is well-formed text`);
  return userKey(byteStringOf(name, prefix + entity, MAX_KEY_BYTES));
}

export function entityOf(prefix: string, key: Key): string {
  return bufferOf(clientBytes(key)).toString().slice(prefix.length);
}
