/** The times of backups as text: in manifests, in the names of a folder's backups, and as people pass them to a restore. */
// Builds of Node.js with the system's ICU, or without Rust, have no Temporal.
import { z } from "zod";

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const WEEKDAY = "(?:(?:mon|tue|wed|thu|fri|sat|sun),? +)?";
const MONTH = `(?<month>${MONTHS.join("|")})`;
const TIME = String.raw`(?<hour>\d\d)(?<rest>:\d\d(?::\d\d(?:[.,]\d{1,9})?)?)(?: (?<half>AM|PM))?`;
/** Abbreviations such as CST stand for several zones, so they count only as a comment behind an offset. */
const OFFSET = String.raw`(?:UTC|GMT)?(?<sign>[+-])(?<hours>\d\d|\d(?!\d))(?::?(?<minutes>\d\d))?(?: [a-z]{3,5})?`;
const ZONE = String.raw`(?:Z|UTC|GMT|${OFFSET})(?:\[(?<region>[\w/+-]+)\])?`;

const FORMS = [
  // ISO 8601, PostgreSQL, journalctl, Go
  String.raw`${WEEKDAY}(?<year>\d{4})[-/](?<month>\d\d)[-/](?<day>\d\d)[T ]${TIME} ?${ZONE}`,
  // HTTP, mail, the logs of Redis and of web servers
  String.raw`${WEEKDAY}(?<day>\d\d?)[ /]${MONTH}[ /](?<year>\d{4})[ :]${TIME} ?${ZONE}`,
  // date(1), in American and in British English
  String.raw`${WEEKDAY}${MONTH} +(?<day>\d\d?) ${TIME} ${ZONE} (?<year>\d{4})`,
  String.raw`${WEEKDAY}(?<day>\d\d?) ${MONTH} ${TIME} ${ZONE} (?<year>\d{4})`,
  // git, Date.prototype.toString
  String.raw`${WEEKDAY}${MONTH} +(?<day>\d\d?) (?:${TIME} (?<year>\d{4})|(?<year>\d{4}) ${TIME}) ${ZONE}(?: \([^()]*\))?`,
].map((form) => new RegExp(`^${form}$`, "i"));

/** Alone, or at the end of a path. */
const NAME = /(?:^|[\\/])(\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z)[\\/]?$/;

const isoTime = z.iso.datetime({ offset: true });
/** Such as a Temporal.Instant. */
const instant = z.object({ epochMilliseconds: z.int() });

export const TIME_ADVICE =
  "give a day, a time and a zone, such as 2027-01-31T14:05Z or 2027-01-31 15:05:30+01, or the name of a backup";

/** A time in ms since 1970, or the name of a backup in a folder. */
export type Before = number | { readonly name: string };

/** Null: no valid time. One without a zone is none, because a machine in another zone than its operator would take another backup. */
export function parseBefore(given: string): Before | null {
  const text = given.trim().replace(/^\[(.*)\]$/, "$1"); // web servers put brackets around it
  const name = NAME.exec(text)?.[1];
  if (name !== undefined) return { name };
  const parts = FORMS.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined);
  if (parts === undefined) return null;
  const { year, month = "", day = "", hour, rest = "", half, sign, hours = "", minutes = "00", region = "" } = parts;
  const two = (digits: string): string => digits.padStart(2, "0");
  const date = `${year}-${two(month.length === 2 ? month : String(MONTHS.indexOf(month.toLowerCase()) + 1))}-${two(day)}`;
  if (half !== undefined && (Number(hour) < 1 || Number(hour) > 12)) return null;
  const ofDay = half === undefined ? hour : two(String((Number(hour) % 12) + (/pm/i.test(half) ? 12 : 0)));
  const offset = sign === undefined ? "Z" : `${sign}${two(hours)}:${minutes}`;
  const iso = `${date}T${ofDay}${rest.replace(",", ".").padEnd(6, ":00")}${offset}`;
  if (!isoTime.safeParse(iso).success) return null;
  const ms = Date.parse(iso);
  return region === "" || fitsRegion(ms, offset, region) ? ms : null;
}

/** The offset decides the time. A region with another offset at that time shows a mistake. */
function fitsRegion(ms: number, offset: string, timeZone: string): boolean {
  try {
    const shown = new Date(ms).toLocaleString("en", { timeZone, timeZoneName: "longOffset" });
    return offset === "Z" || shown.replace(/GMT$/, "GMT+00:00").endsWith(offset);
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
}

/** For the option of the library. Throws a TypeError. */
export function beforeOf(before: unknown): Before | undefined {
  if (before === undefined) return undefined;
  if (before instanceof Date && Number.isFinite(before.getTime())) return before.getTime();
  const parsed =
    typeof before === "string" ? parseBefore(before) : (instant.safeParse(before).data?.epochMilliseconds ?? null);
  if (parsed !== null) return parsed;
  throw new TypeError(`\`before\` is a valid Date, a Temporal.Instant, or a text: ${TIME_ADVICE}`);
}

export function timeText(ms: number): string {
  return new Date(Math.floor(ms)).toISOString();
}

/** For the text of `timeText`. */
export function msOf(text: string): number {
  return Date.parse(text);
}

/** The name of a backup that begins at this time. */
export function nameAt(ms: number): string {
  return timeText(ms).replaceAll(":", "-");
}
