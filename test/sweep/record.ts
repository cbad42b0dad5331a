/** The recorded counts of all points, and what has become dearer since. */
import { readFileSync, writeFileSync } from "node:fs";
import { COUNTS, type Counts, countsBy, NEGLIGIBLE } from "./counts.ts";

/** By the name of a line, the counts at each of its sizes. */
export type Recorded = Map<string, Map<number, Counts>>;

const FILE = new URL("counts.tsv", import.meta.url);

/** Any change of the code reorders events, and so moves the counts of contended points by chance. These factors are beyond that. */
const MOST_GROWTH = { line: 1.4, point: 2.5 } as const;

export function readRecord(): Recorded {
  const recorded: Recorded = new Map();
  for (const row of readFileSync(FILE, "utf8").trimEnd().split("\n").slice(1)) {
    const [name = "", size, ...cells] = row.split("\t");
    const counts = countsBy((count) => Number(cells[COUNTS.indexOf(count)]));
    recorded.getOrInsert(name, new Map()).set(Number(size), counts);
  }
  return recorded;
}

export function writeRecord(recorded: Recorded): void {
  const rows = [...recorded].flatMap(([name, points]) =>
    [...points].map(([size, counts]) => [name, size, ...COUNTS.map((count) => counts[count])]),
  );
  writeFileSync(FILE, [["line", "size", ...COUNTS], ...rows].map((cells) => `${cells.join("\t")}\n`).join(""));
}

/** Names each count that is clearly higher than before: in the geometric mean of the line, or at one point. */
export function dearerCounts(
  before: ReadonlyMap<number, Counts> | undefined,
  now: ReadonlyMap<number, Counts>,
): string[] {
  if (before === undefined || [...before.keys()].join() !== [...now.keys()].join()) return ["the line is not recorded"];
  return COUNTS.flatMap((count) => {
    const costAt = (points: typeof now, size: number): number => (points.get(size)?.[count] ?? 0) + NEGLIGIBLE[count];
    const growths = [...now.keys()].map((size) => ({ size, growth: costAt(now, size) / costAt(before, size) }));
    const mean = growths.reduce((product, { growth }) => product * growth, 1) ** (1 / growths.length);
    if (mean > MOST_GROWTH.line) return `${count} ×${mean.toFixed(2)}`;
    return growths
      .filter(({ growth }) => growth > MOST_GROWTH.point)
      .map(({ size, growth }) => `${count} ×${growth.toFixed(2)} at ${size}`);
  });
}
