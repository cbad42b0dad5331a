/** Recognizes expiry times that a caller of the library or of the HTTP API cannot have meant. */

/** In 1982. Earlier times are durations of up to twelve years, or seconds since 1970. */
export const EARLIEST_EXPIRY_MS = 4e11;
const YEAR_MS = 365.25 * 86_400_000;

export const EXPIRY_ADVICE = "It counts milliseconds since 1970, not seconds; for a duration, use ttlMs";

/** Null: the time can be meant. */
export function whyTooEarly(atMs: number): string | null {
  if (atMs >= EARLIEST_EXPIRY_MS) return null;
  if (atMs <= 1) return `the expiry time ${atMs} can mean "never" or "at once"; give no time, or delete the key`;
  return `the expiry time ${atMs} lies in ${1970 + Math.floor(atMs / YEAR_MS)}. ${EXPIRY_ADVICE}`;
}
