/**
 * Places on a sphere as scores of a sorted set, with the constants of Redis. Longitude and latitude are cut into 2^26
 * cells each, and the score interleaves the bits of both (a geohash). So a square of cells is one range of scores.
 */

/** In degrees. */
export interface Point {
  readonly longitude: number;
  readonly latitude: number;
}

/** In metres. */
export type Shape = { readonly radius: number } | { readonly width: number; readonly height: number };

export const MAX_LONGITUDE = 180;
/** The edge of the Web Mercator map. */
export const MAX_LATITUDE = 85.05112878;
const EARTH_RADIUS = 6372797.560856;
const CELLS = 2 ** 26;
const RADIANS = Math.PI / 180;

/** The upper edge itself has the cell 2^26. */
const cellOf = (degrees: number, edge: number): number => Math.floor(((degrees + edge) / (2 * edge)) * CELLS);

function middleOf(cell: number, edge: number): number {
  const border = (index: number): number => (index / CELLS) * (2 * edge) - edge;
  return Math.min(edge, (border(cell) + border(cell + 1)) / 2);
}

function interleaved(column: number, row: number): number {
  let score = 0;
  for (let bit = 26; bit >= 0; bit--) score = score * 4 + (((column >> bit) & 1) * 2 + ((row >> bit) & 1));
  return score;
}

export function scoreOf({ longitude, latitude }: Point, maxLatitude = MAX_LATITUDE): number {
  return interleaved(cellOf(longitude, MAX_LONGITUDE), cellOf(latitude, maxLatitude));
}

/** The bits 0, 2, 4 and so on of 32, side by side. */
function evenBits(word: number): number {
  word &= 0x55555555;
  word = (word | (word >> 1)) & 0x33333333;
  word = (word | (word >> 2)) & 0x0f0f0f0f;
  word = (word | (word >> 4)) & 0x00ff00ff;
  return (word | (word >> 8)) & 0xffff;
}

export function pointOf(score: number): Point {
  const low = score | 0;
  const high = Math.floor(Math.trunc(score) / 2 ** 32) & 0x3fffff;
  const column = evenBits(low >> 1) | (evenBits(high >> 1) << 16);
  const row = evenBits(low) | (evenBits(high) << 16);
  return { longitude: middleOf(column, MAX_LONGITUDE), latitude: middleOf(row, MAX_LATITUDE) };
}

const BASE_32 = "0123456789bcdefghjkmnpqrstuvwxyz";

/** The usual geohash, whose latitudes reach the poles. As in Redis, the eleventh letter is always 0. */
export function geohashOf(point: Point): string {
  const score = scoreOf(point, 90);
  return `${Array.from({ length: 10 }, (_, at) => BASE_32.charAt(Math.floor(score / 2 ** (47 - 5 * at)) % 32)).join("")}0`;
}

/** In metres, by the haversine formula. */
export function distance(a: Point, b: Point): number {
  const [from, to] = [a.latitude * RADIANS, b.latitude * RADIANS];
  if (a.longitude === b.longitude) return EARTH_RADIUS * Math.abs(to - from);
  const north = Math.sin((to - from) / 2);
  const east = Math.sin((b.longitude * RADIANS - a.longitude * RADIANS) / 2);
  return (
    2 * EARTH_RADIUS * Math.asin(Math.sqrt(Math.min(1, north * north + Math.cos(from) * Math.cos(to) * east * east)))
  );
}

/** The width of a box is measured at the latitude of the point. */
export function contains(centre: Point, shape: Shape, point: Point): boolean {
  if ("radius" in shape) return distance(centre, point) <= shape.radius;
  const corner = { longitude: centre.longitude, latitude: point.latitude };
  return distance(centre, corner) <= shape.height / 2 && distance(point, corner) <= shape.width / 2;
}

/** How many degrees a point of the shape can be away from the centre. */
function reachOf(centre: Point, shape: Shape): Point {
  const [east, north] = "radius" in shape ? [shape.radius, shape.radius] : [shape.width / 2, shape.height / 2];
  const latitude = north / EARTH_RADIUS / RADIANS;
  // Meridians are closest to each other at the edge that is nearest to a pole.
  const narrowing = Math.cos(Math.min(MAX_LATITUDE, Math.abs(centre.latitude) + latitude) * RADIANS);
  const sine = Math.sin(Math.min(Math.PI, east / EARTH_RADIUS) / 2) / narrowing;
  return { latitude, longitude: (2 * Math.asin(Math.min(1, sine))) / RADIANS };
}

const MAX_SQUARES = 16;

/** Half-open ranges of scores, ascending and disjoint, that contain all points of the shape. */
export function coverOf(centre: Point, shape: Shape): (readonly [low: number, high: number])[] {
  const reach = reachOf(centre, shape);
  const west = cellOf(centre.longitude - reach.longitude, MAX_LONGITUDE) - 1;
  const east = cellOf(centre.longitude + reach.longitude, MAX_LONGITUDE) + 1;
  const south = Math.max(0, cellOf(centre.latitude - reach.latitude, MAX_LATITUDE) - 1);
  const north = Math.min(CELLS, cellOf(centre.latitude + reach.latitude, MAX_LATITUDE) + 1);
  let shift = 1;
  while (((east >> shift) - (west >> shift) + 1) * ((north >> shift) - (south >> shift) + 1) > MAX_SQUARES) shift++;
  const lows = new Set<number>();
  for (let x = west >> shift; x <= east >> shift; x++) {
    const column = (x << shift) & (CELLS - 1);
    for (let y = south >> shift; y <= north >> shift; y++) {
      lows.add(interleaved(column, y << shift));
      // 180 degrees east has a column of its own, and is the same meridian as 180 degrees west.
      if (column === 0) lows.add(interleaved(CELLS, y << shift));
    }
  }
  return [...lows].sort((a, b) => a - b).map((low) => [low, low + 4 ** shift]);
}
