/** Runs one line, and judges it. */
import { type Cliff, cliffsOf } from "./cliffs.ts";
import type { Counts } from "./counts.ts";
import { causeOf } from "./known-cliffs.ts";
import type { Line } from "./lines.ts";
import { measure } from "./measure.ts";
import type { Product } from "./product.ts";
import { dearerCounts, type Recorded } from "./record.ts";

export interface Finding {
  readonly points: Map<number, Counts>;
  readonly newCliffs: readonly Cliff[];
  readonly knownCliffs: readonly Cliff[];
  readonly dearer: readonly string[];
}

export async function sweepLine(product: Product, line: Line, recorded: Recorded): Promise<Finding> {
  const measured = await measure(product, line);
  const points = new Map(measured.map(({ counts }, at) => [line.axis.sizes[at] ?? 0, counts]));
  const cliffs = cliffsOf(line, measured);
  // No cause excuses a call that fails.
  const hasFailed = measured.some(({ failure }) => failure !== null);
  const knownCliffs = hasFailed ? [] : cliffs.filter((cliff) => causeOf(cliff) !== undefined);
  const newCliffs = cliffs.filter((cliff) => !knownCliffs.includes(cliff));
  return { points, newCliffs, knownCliffs, dearer: dearerCounts(recorded.get(line.name), points) };
}
