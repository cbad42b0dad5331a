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

/** Doubles add integers of up to this many characters exactly, and much faster than bigints. */
const EXACT_TEXT = 15;

/** Both are integers of 64 bits. Null: the sum is none. */
export function addInt64(a: string, b: string): string | null {
  if (a.length <= EXACT_TEXT && b.length <= EXACT_TEXT) return String(Number(a) + Number(b));
  const sum = BigInt(a) + BigInt(b);
  return fitsInt64(sum) ? String(sum) : null;
}
