// Goal: a restore reads a time as databases and logs print it, and takes no text for another time than it shows.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { beforeOf, nameAt, parseBefore } from "../../../src/backup/times.ts";

const seconds = fc.integer({ min: 0, max: 4_000_000_000 });
const offsetMinutes = fc.integer({ min: -12 * 4, max: 14 * 4 }).map((quarters) => 15 * quarters);
const two = (number: number): string => String(number).padStart(2, "0");

function printed(second: number, minutes: number): string[] {
  const local = new Date(1000 * (second + 60 * minutes));
  const [day, time] = [local.toISOString().slice(0, 10), local.toISOString().slice(11, 19)];
  const [weekday, date, month, year] = local.toUTCString().replace(",", "").split(" ");
  const hours = `${minutes < 0 ? "-" : "+"}${two(Math.floor(Math.abs(minutes) / 60))}`;
  const rest = two(Math.abs(minutes) % 60);
  const half = `${two(local.getUTCHours() % 12 || 12)}${time.slice(2)} ${local.getUTCHours() < 12 ? "AM" : "PM"}`;
  const utc = new Date(1000 * second);
  return [
    `${day}T${time}${hours}:${rest}`,
    `${day} ${time}.000000${hours}${rest === "00" ? "" : `:${rest}`}`,
    `${day} ${time},000 ${hours}${rest} CET`,
    `${weekday} ${day} ${time} UTC${hours}:${rest}`,
    `${weekday}, ${date} ${month} ${year} ${time} ${hours}${rest}`,
    `${date}/${month}/${year}:${time} ${hours}${rest}`,
    `${weekday} ${month} ${Number(date)} ${time} ${year} ${hours}${rest}`,
    `${weekday} ${month}  ${Number(date)} ${time} ${hours}${rest} ${year}`,
    `${weekday} ${month} ${date} ${year} ${time} GMT${hours}${rest} (Some Time)`,
    `${weekday} ${month} ${date} ${half} ${hours}${rest} ${year}`,
    `${weekday} ${date} ${month} ${year} ${half} ${hours}${rest}`,
    `${weekday} ${date} ${month} ${time} ${hours}${rest} ${year}`,
    `[${date}/${month}/${year}:${time} ${hours}${rest}]`,
    ` ${utc.toISOString().toLowerCase()}\r\n`,
    `${utc.toISOString().slice(0, 19).replace("T", " ")} GMT`,
    utc.toUTCString(),
    utc.toString(),
    Temporal.Instant.fromEpochMilliseconds(1000 * second)
      .toZonedDateTimeISO("Europe/Berlin")
      .toString(),
  ];
}

it("reads each form of a time as that time", async () => {
  await fc.assert(
    fc.property(seconds, offsetMinutes, (second, minutes) => {
      for (const text of printed(second, minutes)) expect(parseBefore(text), text).toBe(1000 * second);
      const name = nameAt(1000 * second);
      for (const text of [name, `/backups/${name}/`]) expect(parseBefore(text)).toEqual({ name });
    }),
  );
});

it("gives a time or null for any damaged text", async () => {
  await fc.assert(
    fc.property(seconds, offsetMinutes, fc.nat(45), fc.string({ maxLength: 2 }), (second, minutes, at, put) => {
      for (const text of printed(second, minutes)) {
        const parsed = parseBefore(text.slice(0, at) + put + text.slice(at + 1));
        expect(parsed === null || Number.isInteger(parsed)).toBe(true);
      }
    }),
  );
});

it.each([
  "",
  "2027-01-31",
  "Sun Jan 31 14:05:30 PM UTC 2027",
  "2027-01-31 02:05:30 +01 PM",
  "2027-01-31 14:05",
  "2027-01-31 14:05 CST",
  "2027-02-30T14:05Z",
  "2027-01-31T24:05Z",
  "2027-01-31T14:05+25",
  "2027-01-31T14:05+130",
  "2027-01-31T14:05+02:00[Europe/Berlin]",
  "01/02/2027 14:05Z",
  "1800000000",
])("refuses %j", (text) => {
  expect(parseBefore(text)).toBeNull();
  expect(() => beforeOf(text)).toThrow(TypeError);
});

it("takes the objects for times", () => {
  const instant = Temporal.Instant.fromEpochMilliseconds(5);
  expect([new Date(5), instant, instant.toZonedDateTimeISO("Asia/Tokyo")].map(beforeOf)).toEqual([5, 5, 5]);
  for (const wrong of [5, null, new Date(Number.NaN)]) expect(() => beforeOf(wrong)).toThrow(TypeError);
});
