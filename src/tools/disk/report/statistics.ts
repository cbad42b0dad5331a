/** What the timeline of a measurement says about its noise, and about a lasting drop of its speed. */
import { percentileOf, type Point, type Timings } from "../measure/results.ts";

export type Metric = "rate" | "p50" | "p99";

/** Neighbouring intervals depend on each other, so the noise comes from a few long parts (the method of batch means). */
const BATCHES = 5;
/** Student's t for 99 %, with the 8 degrees of freedom of two such measurements. */
const T_99 = 3.36;
/** Two runs differ in ways that neither shows by itself, such as the place of their files. */
const LEAST_NOISE: Readonly<Record<Metric, number>> = { rate: 0.1, p50: 0.1, p99: 0.2 };
export const CLIFF = { parts: 40, leastPartsAfter: 6, leastSeconds: 4, mean: 0.5, peak: 0.75 };

export function mean(values: readonly number[]): number {
  return values.length === 0 ? 0 : values.reduce((sum, value) => sum + value, 0) / values.length;
}

export function deviation(values: readonly number[]): number {
  const middle = mean(values);
  return Math.sqrt(values.reduce((sum, value) => sum + (value - middle) ** 2, 0) / Math.max(1, values.length - 1));
}

/** Splits a timeline into at most `count` parts of equal duration. */
export function partsOf(timeline: readonly Point[], count: number): Point[][] {
  const end = timeline.at(-1)?.at ?? 0;
  const parts = Array.from({ length: count }, (): Point[] => []);
  for (const point of timeline) parts[Math.ceil((point.at / end) * count - 1e-6) - 1]?.push(point);
  return parts.filter((part) => part.length > 0);
}

export function meanOf(points: readonly Point[], metric: Metric): number {
  return mean(points.flatMap((point) => (metric === "rate" ? point.perSecond : (point[metric] ?? []))));
}

export function valueOf(timings: Timings, metric: Metric): number {
  return metric === "rate" ? timings.perSecond : percentileOf(timings, metric === "p50" ? 50 : 99);
}

/** The relative standard error. NaN: the timeline is too short, or lacks the metric. */
function errorOf({ timeline, rateDeviation, perSecond }: Timings, metric: Metric): number {
  if (metric === "rate" && rateDeviation !== undefined) return rateDeviation / Math.sqrt(BATCHES) / perSecond;
  const values = partsOf(timeline, BATCHES).map((part) => meanOf(part, metric));
  return values.length < BATCHES ? NaN : deviation(values) / Math.sqrt(BATCHES) / mean(values);
}

export interface Difference {
  readonly ratio: number;
  /** By this share, the larger value can exceed the smaller one by chance. Null: unknown. */
  readonly noise: number | null;
  readonly result: "better" | "worse" | "within noise" | "noise unknown";
}

/** How `b` differs from `a`. */
export function differenceOf(a: Timings, b: Timings, metric: Metric): Difference {
  const ratio = valueOf(b, metric) / valueOf(a, metric);
  const noise = Math.max(LEAST_NOISE[metric], Math.expm1(T_99 * Math.hypot(errorOf(a, metric), errorOf(b, metric))));
  if (Number.isNaN(noise + ratio)) return { ratio, noise: null, result: "noise unknown" };
  if (Math.max(ratio, 1 / ratio) <= 1 + noise) return { ratio, noise, result: "within noise" };
  return { ratio, noise, result: ratio > 1 === (metric === "rate") ? "better" : "worse" };
}

export interface Cliff {
  readonly at: number;
  readonly before: number;
  readonly after: number;
}

/** The best fit of one step to the rates, if the rate falls there to less than half and never recovers. */
export function cliffOf({ timeline, seconds }: Timings): Cliff | null {
  if (seconds < CLIFF.leastSeconds) return null;
  const parts = partsOf(timeline, CLIFF.parts);
  const rates = parts.map((part) => meanOf(part, "rate"));
  const fits = rates.map((_, i) => i * (rates.length - i) * (mean(rates.slice(0, i)) - mean(rates.slice(i))) ** 2);
  const step = fits.indexOf(Math.max(...fits));
  const [before, rest] = [mean(rates.slice(0, step)), rates.slice(step)];
  const at = parts[step - 1]?.at(-1)?.at ?? 0;
  const lasts = rest.length >= CLIFF.leastPartsAfter && Math.max(...rest) < CLIFF.peak * before;
  return at >= 1 && lasts && mean(rest) < CLIFF.mean * before ? { at, before, after: mean(rest) } : null;
}
