/** Signed 64-bit integers as text, by the strict rules of Redis. */

/** No plus sign, no leading zeros, no spaces. */
const CANONICAL = /^(?:0|-?[1-9][0-9]{0,18})$/;
/** An integer of up to this many characters is within 64 bits. */
const SHORT_TEXT = 18;

export function fitsInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value;
}

export function isInt64(text: string): boolean {
  return CANONICAL.test(text) && (text.length <= SHORT_TEXT || fitsInt64(BigInt(text)));
}
