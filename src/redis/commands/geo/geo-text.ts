/** Points, units and distances in arguments and replies. */
import type { ReplyWriter } from "../../resp/reply-writer.ts";
import { refuse, type Words } from "../../plans/words.ts";
import { MAX_LATITUDE, MAX_LONGITUDE, type Point } from "./geometry.ts";

const METRES = new Map(Object.entries({ m: 1, km: 1000, ft: 0.3048, mi: 1609.34 }));

/** In metres. */
export function unitAt(words: Words, index: number): number {
  return METRES.get(words.option(index)) ?? refuse("ERR unsupported unit provided. please use M, KM, FT, MI");
}

export function pointAt(words: Words, index: number): Point {
  const [longitude, latitude] = [words.double(index), words.double(index + 1)];
  if (Math.abs(longitude) <= MAX_LONGITUDE && Math.abs(latitude) <= MAX_LATITUDE) return { longitude, latitude };
  const pair = `${longitude.toFixed(6)},${latitude.toFixed(6)}`.replaceAll("Infinity", "inf");
  return refuse(`ERR invalid longitude,latitude pair ${pair}`);
}

/** With up to 17 decimals. A tie is rounded to the even digit, as in C, where `toFixed` would round it up. */
function degreesText(degrees: number): string {
  const isTieAboveEven = Number.isInteger(degrees * 2 ** 18) && /[02468]5$/.test(degrees.toFixed(18));
  return (isTieAboveEven ? degrees.toFixed(18).slice(0, -1) : degrees.toFixed(17)).replace(/\.?0+$/, "");
}

export function writePoint(out: ReplyWriter, { longitude, latitude }: Point): void {
  out.array(2);
  for (const text of [longitude, latitude].map(degreesText)) {
    if (out.resp3) out.raw(Buffer.from(`,${text}\r\n`));
    else out.latin1(text);
  }
}

export const distanceText = (distance: number): string => distance.toFixed(4);
