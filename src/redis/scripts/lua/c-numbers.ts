/**
 * Conversions of numbers as a C program makes them on x86-64. Where C leaves the result open, this is the result of that
 * processor, so all nodes compute the same as most Redis servers.
 */

const MIN_LONG = -(2 ** 63);

/** `(long) value`. Every result is exact as a double. */
export function toLong(value: number): number {
  return Math.abs(value) < -MIN_LONG ? Math.trunc(value) : MIN_LONG;
}

/** `(int) (long) value`. */
export function toInt(value: number): number {
  return toLong(value) | 0;
}

/** `(unsigned long) value`. */
export function toUnsignedLong(value: number): bigint {
  if (value >= 2 ** 64) return 0n;
  return BigInt.asUintN(64, BigInt(value > 0 ? Math.trunc(value) : toLong(value)));
}

/** All digits of a whole number. */
export function wholeText(whole: number): string {
  return Number.isSafeInteger(whole) ? String(whole) : BigInt(whole).toString();
}

/** Significant digits of Lua's `tostring`. */
export const LUA_DIGITS = 14;

/** `printf("%.*g", digits, value)` for at most LUA_DIGITS digits. */
export function generalText(value: number, digits: number): string {
  if (Number.isNaN(value)) return "nan";
  if (value < 0 || Object.is(value, -0)) return `-${generalText(-value, digits)}`;
  if (value === Number.POSITIVE_INFINITY) return "inf";
  const shortest = String(value);
  if (shortest.length <= digits && (value === 0 || (value >= 1e-4 && value < 1e21))) return shortest;
  const rounded = roundedToEven(value, digits);
  const [mantissa = "", exponent = ""] = rounded.split("e");
  const power = Number(exponent);
  if (power >= -4 && power < digits) return String(Number(rounded));
  return `${Number(mantissa)}e${power < 0 ? "-" : "+"}${String(Math.abs(power)).padStart(2, "0")}`;
}

/** In exponential form. JavaScript rounds an exact half up, and C rounds it to the even digit. */
function roundedToEven(value: number, digits: number): string {
  const longer = value.toExponential(digits);
  const isHalf = /[02468]\.?5e/.test(longer) && value.toExponential(100).replace(/0+e/, "e") === longer;
  return isHalf ? longer.replace("5e", "e") : value.toExponential(digits - 1);
}
