/**
 * Doubles as text, with the digits and the notation of Redis 7.2. The text always reads back as the same double.
 *
 * The digits are those of Grisu2 (Loitsch, "Printing Floating-Point Numbers Quickly and Accurately with Integers",
 * 2010). JavaScript's own digits would differ from those of Redis for about one double in a thousand.
 */

/** Whole numbers up to this size are written in full. */
const MAX_WHOLE = 2 ** 62;

export function doubleText(value: number): string {
  if (Number.isNaN(value)) return "nan";
  if (value < 0 || Object.is(value, -0)) return `-${doubleText(-value)}`;
  if (Number.isSafeInteger(value)) return String(value);
  if (value === Number.POSITIVE_INFINITY) return "inf";
  if (Number.isInteger(value) && value <= MAX_WHOLE) return BigInt(value).toString();
  const { digits, power } = decimalOf(value);
  const exponent = power + digits.length - 1;
  if (power >= 0 && power < 8) return digits + "0".repeat(power);
  if (power < 0 && (power > -7 || Math.abs(exponent) < 4)) {
    const padded = digits.padStart(1 - power, "0");
    return `${padded.slice(0, power)}.${padded.slice(power)}`;
  }
  const fraction = digits.length > 1 ? `.${digits.slice(1)}` : "";
  return `${digits.charAt(0)}${fraction}e${exponent < 0 ? "" : "+"}${exponent}`;
}

/** A power of ten, rounded to `factor` * 2^`exponent` with a factor of 64 bits. */
interface Scale {
  readonly factor: bigint;
  readonly exponent: number;
}

/** By the power of ten. Only every eighth power is used, so there are fewer than a hundred. */
const scales = new Map<number, Scale>();

function scaleOf(power: number): Scale {
  let scale = scales.get(power);
  if (scale === undefined) {
    const exponent = Math.floor(power * Math.log2(10)) - 63;
    const ten = 10n ** BigInt(Math.abs(power));
    const twice = power < 0 ? (1n << BigInt(1 - exponent)) / ten : ten << BigInt(1 - exponent);
    scale = { factor: (twice + 1n) >> 1n, exponent };
    scales.set(power, scale);
  }
  return scale;
}

const BITS = new DataView(new ArrayBuffer(8));
const HIDDEN_BIT = 1n << 52n;
/** A scaled number has at most this many bits after its point. */
const MAX_FRACTION_BITS = 60;

/** A positive `value` as `digits` * 10^`power`. */
function decimalOf(value: number): { readonly digits: string; readonly power: number } {
  BITS.setFloat64(0, value);
  const biased = BITS.getUint16(0) >> 4;
  const mantissa = (BITS.getBigUint64(0) % HIDDEN_BIT) + (biased === 0 ? 0n : HIDDEN_BIT);
  const shift = biased === 0 ? 64 - mantissa.toString(2).length : 11;
  const exponent = Math.max(1, biased) - 1075 - shift;
  const tens = 8 * Math.ceil(((-MAX_FRACTION_BITS - 1 - exponent) * Math.log10(2) - 4) / 8) + 4;
  const scale = scaleOf(tens);
  const fractionBits = -(exponent + scale.exponent + 64);
  // Times 10^fractionBits, the scaled numbers are whole, and their decimal digits can be compared.
  const unit = 5n ** BigInt(fractionBits);
  const scaled = (quarters: bigint): bigint =>
    ((((4n * mantissa + quarters) << BigInt(shift - 2)) * scale.factor + (1n << 63n)) >> 64n) * unit;
  // Everything from `low` to `high` reads back as the value, whatever the scaling has rounded.
  const low = scaled(mantissa === HIDDEN_BIT ? -1n : -2n) + unit;
  const high = scaled(2n) - unit;
  const highDigits = String(high);
  // Redis stops at the digits of `low` itself only if none of them comes after the point.
  const isLowWhole = low % (unit << BigInt(fractionBits)) === 0n;
  const belowDigits = String(isLowWhole ? low - 1n : low).padStart(highDigits.length, "0");
  let common = 0;
  while (highDigits[common] === belowDigits[common]) common++;
  const dropped = highDigits.length - common - 1;
  const step = 10n ** BigInt(dropped);
  const nearest = (scaled(0n) + step / 2n) / step;
  const inside = nearest * step > high ? nearest - 1n : nearest * step < low ? nearest + 1n : nearest;
  return { digits: String(inside), power: dropped - fractionBits - tens };
}
