/** Finds the cliffs of a line: the points at which a call costs much more than its work explains. */
import { type Count, COUNTS, NEGLIGIBLE } from "./counts.ts";
import type { Line } from "./lines.ts";
import type { Measurement } from "./measure.ts";

export interface Cliff {
  /** Of the line. */
  readonly name: string;
  readonly size: number;
  readonly text: string;
}

type Judged = Pick<Line, "name" | "axis" | "shapes"> & { readonly load: Pick<Line["load"], "isBlind" | "uses"> };

/** A cost may grow so much faster than the work. */
const MOST_EXCESS = { time: 3, other: 4 } as const;
/** For each key. A call that needs no old values may read a few hidden keys. Another one may read at each replica. */
const MOST_READS = { blind: 0.1, other: 4 } as const;
/** Intents need about so many for each key. Fewer are luck, as when a replica has just used the key, so their end is no cliff. */
const USUAL_LOOKUPS = 8;

export function cliffsOf(line: Judged, points: readonly Measurement[]): Cliff[] {
  const { name, axis, shapes, load } = line;
  const texts = points.map(({ failure }) => (failure === null ? [] : [`a call fails: ${failure}`]));
  for (const count of COUNTS) for (const { at, text } of stepsOf(line, points, count)) texts[at]?.push(text);
  for (const [at, { keys }] of shapes.entries()) {
    const reads = points[at]?.counts.reads ?? 0;
    const most = keys * MOST_READS[load.isBlind === true ? "blind" : "other"] + NEGLIGIBLE.reads;
    if (reads > most) texts[at]?.push(`${reads} reads for ${keys} keys`);
  }
  return axis.sizes.flatMap((size, at) => {
    const found = texts[at] ?? [];
    return found.length === 0 ? [] : { name, size, text: found.join("; ") };
  });
}

/**
 * Compares each point with all earlier ones since the last step, so it also finds a cost that grows with the square of the work.
 * Callers share their costs, but need not. So only their time is compared with more than that of a lone caller.
 */
function stepsOf(
  { axis, shapes, load }: Judged,
  points: readonly Measurement[],
  count: Count,
): { at: number; text: string }[] {
  const steps: { at: number; text: string }[] = [];
  const luckAt = (at: number): number =>
    count === "lookups" && load.uses !== "element" ? USUAL_LOOKUPS * (shapes[at]?.keys ?? 0) : 0;
  const costs = points.map(({ counts }, at) => Math.max(counts[count], luckAt(at)) + NEGLIGIBLE[count]);
  const hasMoreCallers = shapes[0]?.callers !== shapes[1]?.callers;
  const most = MOST_EXCESS[count === "ms" ? "time" : "other"];
  let best = 0;
  for (let at = 1; at < costs.length; at++) {
    const [from = 1, to = 1] = [best, at].map((index) => axis.sizes[index]);
    const growth = (costs[at] ?? 0) / (costs[best] ?? 1);
    const excess = growth / (axis.workAt(to) / axis.workAt(from));
    if (excess > most) steps.push({ at, text: `${count} ×${growth.toFixed(1)} from ${from}` });
    if (excess > most || (excess < 1 && (count === "ms" || !hasMoreCallers))) best = at;
  }
  return steps;
}
