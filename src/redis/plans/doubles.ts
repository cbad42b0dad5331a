/** Reads doubles in the notations of C's strtod, which Redis uses: decimal, hexadecimal and infinite. NaN is refused. */
import { parseLongDouble } from "../../values/long-double.ts";
import { cString } from "./arguments.ts";

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
/** The texts that mean zero or infinity, and do not merely round to it. */
const ZERO_OR_INFINITE = /^[+-]?(?:inf|[0.]+(?:e|$)|0x[0.]+(?:p|$))/i;

function rounded(text: string): number | null {
  if (DECIMAL.test(text)) return Number(text);
  const exact = parseLongDouble(text);
  if (exact === null) return null;
  const magnitude = exact === "infinite" ? Infinity : (Number(exact.mantissa) / 2 ** 63) * 2 ** (exact.exponent + 63);
  return text.startsWith("-") ? -magnitude : magnitude;
}

/** Null: the text is no number, or its magnitude is too large or too small for a double. */
export function parseDouble(text: string): number | null {
  const value = rounded(text);
  return (value !== 0 && Number.isFinite(value)) || ZERO_OR_INFINITE.test(text) ? value : null;
}

/** The number within a text, where Redis is lenient: an empty text is 0, spaces may lead, and a zero byte ends it. */
export function leniently(text: string): string {
  const visible = cString(text);
  return visible === "" ? "0" : visible.replace(/^[ \t-\r]+/, "");
}

/** An end of a range of scores, of any magnitude. */
export function parseBound(text: string): number | null {
  return rounded(leniently(text));
}
