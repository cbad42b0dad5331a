/** `plogdb bench disk compare`: which differences between two saved runs exceed the noise. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { z } from "zod";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.ts";
import { type Output, table } from "../../common/output.ts";
import { type Measurement, type Run, runShape, titleOf } from "../measure/results.ts";
import { usage } from "../target.ts";
import { byteSize, duration, figure, percent } from "../units.ts";
import { SAVED_IN_PAGE } from "./page.ts";
import { differenceOf, valueOf } from "./statistics.ts";
import { describe, operationName } from "./tables.ts";
import { FROM_FIO, runOfFio } from "./fio-run.ts";
import { caveatsOf } from "./caveats.ts";

const MAX_FILE_BYTES = 256 << 20;
const savedShape = z.object({ plogdb: runShape });

/** Reads a file of --report or --output, the lines of --json, or the JSON of fio. */
export function readRun(file: string): Run {
  if (!existsSync(file)) usage(`there is no ${file}`);
  const facts = statSync(file);
  if (!(facts.isFile() || facts.isFIFO()) || facts.size > MAX_FILE_BYTES)
    usage(`${file} is no file of at most ${byteSize(MAX_FILE_BYTES)}`);
  const text = readFileSync(file, "utf8");
  try {
    if (text.includes('"fio version"') && !text.includes('"plogdb":')) return runOfFio(text, file);
    return savedShape.parse(
      JSON.parse(
        SAVED_IN_PAGE.exec(text)?.[1] ??
          /^\{"event":"summary".*/m.exec(text)?.[0] ??
          /^\{$.*^\}/ms.exec(text)?.[0] ??
          text,
      ),
    ).plogdb;
  } catch (error) {
    if (error instanceof CommandError) throw error;
    return usage(
      `${file} is no saved run of plogdb bench disk; save one with --report, --output or --json, or with fio's --output-format=json`,
    );
  }
}

/** A job that fio has run alone is paired with our run of fio, or else with that of plain I/O. */
function comparableTo(other: Run, run: Run): Run {
  const tools = other.disks.flatMap(({ measurements }) => measurements.map(({ tool }) => tool));
  if (run.version !== FROM_FIO || tools.includes("fio")) return run;
  const asPlain = (one: Measurement): Measurement => ({ ...one, tool: "plain" });
  return { ...run, disks: run.disks.map((disk) => ({ ...disk, measurements: disk.measurements.map(asPlain) })) };
}

/** Disks are paired by their paths if both runs have the same ones, and otherwise by their order. */
function byTitle({ disks }: Run, other: Run): Map<string, Measurement> {
  const samePaths =
    disks.length === other.disks.length && disks.every(({ path }) => other.disks.some((one) => one.path === path));
  const entries = disks.flatMap(({ path, measurements }, i) => {
    const disk = Math.max(disks.length, other.disks.length) === 1 ? "" : `${samePaths ? path : `disk ${i + 1}`}: `;
    return measurements.map((one) => [disk + titleOf(one), one] as const);
  });
  return new Map(entries);
}

export function compare(fileA: string, fileB: string, output: Output): ExitCode {
  const [runA, runB] = [readRun(fileA), readRun(fileB)];
  const [allA, allB] = [byTitle(comparableTo(runB, runA), runB), byTitle(comparableTo(runA, runB), runA)];
  const rows: string[][] = [];
  const notes: string[] = [];
  const warnings: string[] = [];
  const counts = { better: 0, worse: 0, "within noise": 0, "noise unknown": 0 };
  for (const title of new Set([...allA.keys(), ...allB.keys()])) {
    const [a, b] = [allA.get(title), allB.get(title)];
    if (a === undefined || b === undefined) {
      notes.push(`${title} is only in ${a === undefined ? "B" : "A"}`);
      continue;
    }
    const [jobA, jobB] = [describe(a.job), describe(b.job)];
    if (jobA !== jobB) notes.push(`${title} is not the same job. A: ${jobA}. B: ${jobB}.`);
    for (const [side, one] of Object.entries({ A: a, B: b }))
      for (const { level, text } of caveatsOf(one)) if (level === "warning") warnings.push(`In ${side}, ${text}`);
    for (const metric of a.main === b.main ? (["rate", "p50", "p99"] as const) : (["rate"] as const)) {
      const { ratio, noise, result } = differenceOf(a, b, metric);
      const values = [valueOf(a, metric), valueOf(b, metric)];
      if (values.includes(0)) continue; // fio can omit percentiles
      counts[result]++;
      output.event("difference", { measurement: title, metric, a: values[0], b: values[1], ratio, noise, result });
      rows.push([
        ...(metric === "rate"
          ? [title, "ops/s", ...values.map(figure)]
          : ["", `${operationName(a)} ${metric}`, ...values.map(duration)]),
        (ratio >= 1 ? "+" : "") + percent(ratio - 1),
        noise === null ? "" : `${percent(1 / (1 + noise) - 1)} to +${percent(noise)}`,
        result === "better" || result === "worse" ? output.bold(`B is ${result}`) : output.dim(result),
      ]);
    }
  }
  if (rows.length === 0) usage(`${fileA} and ${fileB} have no measurement in common`);
  const about = (run: Run): string =>
    `${run.disks.map(({ path }) => path).join(", ")} on ${run.machine}; ${run.startedAt}${run.interrupted ? "; stopped early" : ""}`;
  const head = ["measurement", "", "A", "B", "change", "noise", "result"];
  for (const line of [
    `A: ${about(runA)}`,
    `B: ${about(runB)}`,
    "",
    ...table([head, ...rows]),
    "",
    ...notes,
    ...warnings,
  ])
    output.line(line);
  const { better, worse, "within noise": within, "noise unknown": unknown } = counts;
  output.line(
    `Differences beyond the noise: ${better} better in B, ${worse} worse. Within the noise: ${within}.${unknown > 0 ? ` Not judged: ${unknown}.` : ""}`,
  );
  output.event("summary", { better, worse, within, unknown, notes, warnings });
  return EXIT.ok;
}
