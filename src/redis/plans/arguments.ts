/**
 * Reads arguments as Redis does: integers are strict and have 64 bits, and relative expiry times become absolute. An
 * invalid argument yields an ErrorPlan, which the handler returns.
 */
import { DATABASES, databaseKey, databaseNamespace, type Key, rawKey } from "../../base/key.ts";
import type { Now } from "../../replica/service.ts";
import { isInt64 } from "../../values/int64.ts";
import type { Arguments } from "../resp/stored-arguments.ts";
import { type ErrorPlan, error, failure, type DatabaseOwner, type DataFacts } from "./data-plan.ts";

export const NOT_INTEGER = error("ERR value is not an integer or out of range");
const BEYOND_INT = error("ERR value is out of range, value must between -2147483648 and 2147483647");
export const SYNTAX_ERROR = error("ERR syntax error");
export const BAD_NAME = error("ERR Client names cannot contain spaces, newlines or special characters.");

const MAX_INT64 = 2n ** 63n - 1n;
/** Up to this many characters an integer is within 64 bits and exact as a JavaScript number. */
const SAFE_DIGITS = 15;
const MAX_INTEGER_BYTES = 20;

/** The key at `index` in the client's database. The dispatcher has checked its length. */
export function keyAt(args: Arguments, index: number, { database }: DatabaseOwner): Key {
  if (args.prefixed === undefined) return databaseKey(database, args.latin1(index));
  return rawKey(args.prefixed(databaseNamespace(database), index));
}

export function databaseAt(args: Arguments, index: number): number | ErrorPlan {
  const digits = digitsAt(args, index);
  if (digits === null) return NOT_INTEGER;
  const database = Number(digits);
  if (database !== (database | 0)) return BEYOND_INT;
  return database < 0 || database >= DATABASES ? error("ERR DB index is out of range") : database;
}

/** The keys at `first`, `first + step` and so on. */
export function keysFrom(args: Arguments, first: number, step: number, client: DatabaseOwner): readonly Key[] {
  const keys: Key[] = [];
  for (let index = first; index < args.argc; index += step) keys.push(keyAt(args, index, client));
  return keys;
}

/** Null: the value at `index` is within its bound. */
export function refusedValue(args: Arguments, index: number, { limits }: DataFacts): ErrorPlan | null {
  const { maxValueBytes } = limits;
  const bytes = args.bytesOf(index);
  if (bytes <= maxValueBytes) return null;
  return failure(`ERR value is too long (${bytes} bytes; the limit is ${maxValueBytes})`);
}

/** The digits of a signed 64-bit integer. Null: the argument is something else. */
export function digitsAt(args: Arguments, index: number): string | null {
  if (args.bytesOf(index) > MAX_INTEGER_BYTES) return null;
  const text = args.latin1(index);
  return isInt64(text) ? text : null;
}

/** In milliseconds. */
export function timeoutAt(args: Arguments, index: number): number | ErrorPlan {
  const digits = digitsAt(args, index);
  if (digits === null) return error("ERR timeout is not an integer or out of range");
  if (digits.startsWith("-")) return error("ERR timeout is negative");
  return BigInt(digits) > MAX_INT64 - BigInt(LAST_EXPIRY_MS)
    ? error("ERR timeout is out of range")
    : Math.min(Number(digits), LAST_EXPIRY_MS);
}

/** A version of a key, 0 = absent. Null: the argument is not a version. */
export function versionAt(args: Arguments, index: number): number | null {
  const version = Number(digitsAt(args, index) ?? -1);
  return version >= 0 && version <= Number.MAX_SAFE_INTEGER ? version : null;
}

/** The place at which a list of keys continues. */
export function cursorAt(args: Arguments, index: number): bigint | ErrorPlan {
  const text = args.bytesOf(index) > MAX_INTEGER_BYTES ? "" : args.latin1(index);
  const cursor = /^[0-9]+$/.test(text) ? BigInt(text) : -1n;
  return cursor >= 0n && cursor < 2n ** 64n ? cursor : error("ERR invalid cursor");
}

export interface TimeForm {
  /** Milliseconds in a unit. */
  readonly unitMs: 1 | 1000;
  readonly from: "now" | "epoch";
}

/** Redis counts milliseconds in 64 bits with sign; an expiry time here is an exact JavaScript number. */
const LAST_EXPIRY_MS = Number.MAX_SAFE_INTEGER;
const LAST_SECONDS = MAX_INT64 / 1000n;

const EPOCH: Now = { wallMs: 0, refusal: null };

/**
 * Converts the digits to an expiry time in ms since 1970, at least 1. Redis refuses only a time that overflows 64
 * bits, so one beyond 2^53 ms becomes the last possible one. A relative time counts from the time of the cluster, not from the
 * clock of this machine.
 */
export function expiryTimeOf(
  digits: string,
  form: TimeForm,
  command: string,
  facts: Pick<DataFacts, "now">,
): number | ErrorPlan {
  const { wallMs: base, refusal } = form.from === "now" ? facts.now() : EPOCH;
  if (refusal !== null) return failure(`NOQUORUM ${refusal}`);
  if (digits.length < SAFE_DIGITS - 3) return Math.max(1, Number(digits) * form.unitMs + base);
  const amount = BigInt(digits);
  if (form.unitMs === 1000 && (amount > LAST_SECONDS || amount < -LAST_SECONDS)) return invalidExpire(command);
  const ms = amount * BigInt(form.unitMs) + BigInt(base);
  if (ms > MAX_INT64) return invalidExpire(command);
  return Math.min(LAST_EXPIRY_MS, Math.max(1, Number(ms)));
}

/** The duration that the digits name, if it is relative and lies ahead. See Expiring. */
export function ttlOf(digits: string, { from, unitMs }: TimeForm): number | undefined {
  const ttlMs = Number(digits) * unitMs;
  return from === "now" && ttlMs > 0 ? Math.min(ttlMs, LAST_EXPIRY_MS) : undefined;
}

export function invalidExpire(command: string): ErrorPlan {
  return error(`ERR invalid expire time in '${command}' command`);
}

export function wrongArity(command: string): ErrorPlan {
  return error(`ERR wrong number of arguments for '${command}' command`);
}

/** Cuts the text at its first zero byte, because Redis prints arguments as C strings. */
export function cString(text: string): string {
  const end = text.indexOf("\0");
  return end < 0 ? text : text.slice(0, end);
}

/** The arguments from `first` on, with one character per byte. */
export function wordsFrom(args: Arguments, first: number): string[] {
  const words: string[] = [];
  for (let index = first; index < args.argc; index++) words.push(args.latin1(index));
  return words;
}

/** Printable ASCII without spaces. */
export function isPlain(text: string): boolean {
  return /^[!-~]*$/.test(text);
}
