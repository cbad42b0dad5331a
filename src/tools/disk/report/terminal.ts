/** The short form of the report. */
import { type Output, table } from "../../common/output.ts";
import type { Measurement, Run } from "../measure/results.ts";
import { equalsOf, titleOfEquals } from "./equals.ts";
import { findingsOf, headlineOf } from "./findings.ts";
import { meanOf, type Metric, partsOf } from "./statistics.ts";
import { byJob, diskRows, FIGURES_HEAD, figureRows, legendOf, MERGE_HEAD, mergeRows } from "./tables.ts";

const BARS = "▁▂▃▄▅▆▇█";
const SPARK_COLUMNS = 10;

/** From zero to the highest value. */
function sparkline({ timeline }: Measurement, metric: Metric): string {
  const values = partsOf(timeline, SPARK_COLUMNS).map((part) => meanOf(part, metric));
  const top = Math.max(...values);
  return top > 0 ? values.map((value) => BARS[Math.round((value / top) * (BARS.length - 1))]).join("") : "";
}

function withSparklines(rows: readonly string[][], one: Measurement): string[][] {
  return rows.map((row, i) => (i === 0 ? [...row, sparkline(one, "rate"), sparkline(one, "p99")] : row));
}

function printFigures(sections: readonly (readonly [title: string, rows: string[][]])[], output: Output): void {
  if (sections.length === 0) return;
  const titles = new Map<number, string>();
  const rows: string[][] = [];
  for (const [title, own] of sections) {
    titles.set(rows.length, title);
    rows.push(...own);
  }
  const [head = "", ...lines] = table([[...FIGURES_HEAD, "ops/s →", "p99 →"], ...rows]);
  output.line(output.dim(`  ${head}`));
  for (const [i, line] of lines.entries()) {
    const title = titles.get(i);
    if (title !== undefined) output.line(output.bold(title));
    output.line(`  ${line}`.trimEnd());
  }
}

export function printRun(run: Run, output: Output): void {
  for (const disk of run.disks) {
    const { kind, details } = disk.facts;
    const facts = ["device", "model", "capacity", "write cache", "file system"].flatMap((name) => details[name] ?? []);
    output.line("");
    output.line(`${output.bold(disk.path)}: ${[kind, ...facts].join(", ")}`);
    printFigures(
      [...byJob(disk.measurements)].map(([name, own]) => [
        name,
        own.flatMap((one) => withSparklines(figureRows(one), one)),
      ]),
      output,
    );
    const merge = mergeRows(disk);
    if (merge.length > 0) for (const line of ["", ...table([MERGE_HEAD, ...merge])]) output.line(line);
  }
  if (run.disks.length > 1) {
    for (const line of ["", output.bold("All disks")]) output.line(line);
    printFigures(
      equalsOf(run.disks).map((equals) => [
        titleOfEquals(equals),
        equals.flatMap((entry) => withSparklines(diskRows(entry), entry.one)),
      ]),
      output,
    );
  }
  for (const line of ["", ...legendOf(run)]) output.line(output.dim(line));
  const findings = findingsOf(run);
  output.line("");
  output.line(output.bold(`Verdict: ${headlineOf(findings)}`));
  for (const line of table(
    findings.filter(({ code }) => code !== "verify").map(({ level, text }) => [`  ${level}`, text]),
  ))
    output.line(line);
  for (const { lines } of run.disks.flatMap(({ verifications = [] }) => verifications))
    for (const line of ["", ...lines]) output.line(line);
}
