/**
 * The expiry of a key, as an option and in the header of its record. The header has the engine's expiry time in seconds
 * (D24), the exact time, and a mark that tells it from the headers of `putRecord`.
 */
import { type OptionNames, refuseUnknownOptions } from "../config/known-options.ts";
import { EXPIRY_AT, EXPIRY_FORMAT, HEADER_BYTES } from "../storage/store.ts";
import { NO_HEADER, type Write } from "./values.ts";
import { EARLIEST_EXPIRY_MS, whyTooEarly } from "../base/expiry-time.ts";

/** When a value expires. Give at most one of the two. */
export interface ExpiryOptions {
  /** Milliseconds from the moment at which the write takes effect. */
  readonly ttlMs?: number;
  /** Milliseconds since 1970, as from `Date.now()`. */
  readonly expiresAtMs?: number;
}

/** When a key expires. 0: it is absent. */
export type Expiry = number | "corrupt";

export const EXPIRY_NAMES: OptionNames<ExpiryOptions> = { ttlMs: true, expiresAtMs: true };
export const NEVER = Number.POSITIVE_INFINITY;
/** The first byte of the header of an expiring value. */
export const EXPIRING_CLASS = 0xe7;
export const LAST_SECOND = 2 ** 32 - 2;
const MARK = Uint8Array.of(EXPIRING_CLASS, 0x9c, EXPIRY_FORMAT, 0x5b, 0x74, 0x74, 0x6c, 0x01);
const EXACT_AT = 12;

/** The time that the options name. Undefined if they name none. */
export function expiryFrom({ ttlMs, expiresAtMs }: ExpiryOptions): number | undefined {
  if (ttlMs === undefined) return expiresAtMs === undefined ? undefined : timeOf(positive("expiresAtMs", expiresAtMs));
  if (expiresAtMs !== undefined) throw new TypeError("give either `ttlMs` or `expiresAtMs`, not both");
  return Date.now() + positive("ttlMs", ttlMs);
}

/** Like `expiryFrom`, for the last argument of a call. */
export function expiryOption(call: string, options: ExpiryOptions | null | undefined): number | undefined {
  if (options === undefined || options === null) return undefined;
  refuseUnknownOptions(call, options, EXPIRY_NAMES);
  return expiryFrom(options);
}

function timeOf(atMs: number): number {
  // The present is early too under the false clock of a test.
  const mistake = Date.now() < EARLIEST_EXPIRY_MS ? null : whyTooEarly(atMs);
  if (mistake !== null) throw new RangeError(`\`expiresAtMs\`: ${mistake}`);
  return atMs;
}

function positive(name: string, ms: unknown): number {
  if (typeof ms !== "number") throw new TypeError(`\`${name}\` is a number of milliseconds, not ${typeof ms}`);
  if (!(ms > 0)) throw new RangeError(`\`${name}\` is above 0, not ${ms}`);
  return ms;
}

export function headerWithExpiry(expiresAtMs = NEVER): Uint8Array {
  if (expiresAtMs === NEVER) return NO_HEADER;
  const header = Buffer.alloc(HEADER_BYTES);
  header.set(MARK);
  header.writeUInt32LE(Math.min(Math.ceil(expiresAtMs / 1000), LAST_SECOND), EXPIRY_AT);
  header.writeDoubleLE(expiresAtMs, EXACT_AT);
  return header;
}

export function expiryOf(header: Uint8Array): number {
  if (header[0] !== EXPIRING_CLASS || MARK.some((byte, at) => header[at] !== byte)) return NEVER;
  return new DataView(header.buffer, header.byteOffset).getFloat64(EXACT_AT, true);
}

/** The write with its duration counted from now. */
export function timedNow(write: Write): Write {
  return write.ttlMs === undefined ? write : { ...write, header: headerWithExpiry(Date.now() + write.ttlMs) };
}
