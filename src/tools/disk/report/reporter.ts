/** Decides which forms of a run's results go to stdout, to stderr and to files, at the end and as a status before it. */
import { writeFileSync } from "node:fs";
import { type Output, visible } from "../../common/output.ts";
import { describeBad } from "../bad-blocks.ts";
import { type Idleness, watchIdleness } from "../measure/idleness.ts";
import type { PlainJob } from "../measure/jobs.ts";
import type { Run } from "../measure/results.ts";
import { checkResultFile, type Consent } from "../target.ts";
import { printEvents } from "./events.ts";
import { findingsOf } from "./findings.ts";
import { FIO_JSON_START, fioJsonOf } from "./fio-json.ts";
import { type FioResult, fioResultsOf } from "./fio-results.ts";
import { FIO_TERSE_START, fioTerseOf } from "./fio-terse.ts";
import { FIO_TEXT_START, fioTextOf } from "./fio-text.ts";
import { PAGE_START, pageOf } from "./page.ts";
import { printRun } from "./terminal.ts";

export type Format = "normal" | "terse" | "json" | "json+";

export interface ReportFlags extends Consent {
  readonly report?: string;
  readonly output?: string;
  readonly outputFormat?: readonly Format[];
  readonly appendTerse?: boolean;
  readonly terseVersion?: string;
  readonly idleProf?: "system" | "percpu";
}

const OUTPUT_START = new RegExp(
  [FIO_JSON_START, FIO_TERSE_START, FIO_TEXT_START].map(({ source }) => source).join("|"),
  "m",
);

export class Reporter {
  /** Its lines vanish if a script reads stdout. */
  readonly output: Output;
  readonly #flags: ReportFlags;
  readonly #hasFioJobs: boolean;
  readonly #formats: ReadonlySet<Format>;
  readonly #printsForScript: boolean;
  #idleness: (() => Idleness) | undefined;

  /** Refuses files that it could not write. */
  constructor(flags: ReportFlags, workload: "jobs of fio" | "own", output: Output) {
    this.#flags = flags;
    this.#hasFioJobs = workload === "jobs of fio";
    const savesJson = flags.output !== undefined && (!this.#hasFioJobs || /\.json$/i.test(flags.output));
    const chosen: readonly Format[] = flags.outputFormat ?? [savesJson ? "json" : "normal"];
    this.#formats = new Set(flags.appendTerse === true ? [...chosen, "terse"] : chosen);
    this.#printsForScript = flags.output === undefined && [...this.#formats].some((one) => one !== "normal");
    this.output = this.#printsForScript ? { ...output, line: () => undefined } : output;
    if (flags.report !== undefined) checkResultFile("--report", flags.report, PAGE_START, flags);
    if (flags.output !== undefined) checkResultFile("--output", flags.output, OUTPUT_START, flags);
  }

  /** Call it when the first step begins. */
  begin(): void {
    if (this.#flags.idleProf !== undefined) this.#idleness = watchIdleness(this.#flags.idleProf);
  }

  /** The results so far. */
  printStatus(run: Run, jobs: readonly PlainJob[]): void {
    const results = fioResultsOf(run, jobs);
    const begun = results.filter(({ read, write, failures }) => read.count + write.count + failures > 0);
    const amountOf = ({ bytes, count, seconds }: FioResult["read"]): object => ({ bytes, count, seconds });
    this.output.event("status", {
      jobs: begun.map(({ name, read, write, failures }) => ({
        name,
        read: amountOf(read),
        write: amountOf(write),
        failures,
      })),
    });
    if (this.#printsForScript) process.stdout.write(this.#inFormats(run, results));
    else if (!this.output.json) process.stdout.write(fioTextOf(begun));
    for (const one of run.disks.flatMap(({ badBlocks = [] }) => badBlocks)) warn(`${one.file}: ${describeBad(one)}`);
  }

  printResults(run: Run, jobs: readonly PlainJob[], ioMode: string | undefined): void {
    const { output } = this;
    const results = fioResultsOf(run, jobs);
    const asFio = this.#inFormats(run, results);
    const wantsText = this.#hasFioJobs || this.#idleness !== undefined;
    if (this.#printsForScript) {
      warnOfFindings(run);
      process.stdout.write(asFio);
    } else if (wantsText && this.#flags.output === undefined && !output.json) process.stdout.write(asFio);
    printRun(run, output);
    printEvents(run, ioMode, output);
    const save = (file: string, text: string): void => {
      writeFileSync(file, text);
      output.line(`saved in ${file}`);
    };
    if (this.#flags.output !== undefined) save(this.#flags.output, asFio);
    if (this.#flags.report !== undefined) save(this.#flags.report, pageOf(run));
  }

  /** In fio's order. */
  #inFormats(run: Run, results: readonly FioResult[]): string {
    const formats = this.#formats;
    const idleness = this.#idleness?.();
    const hasBins = formats.has("json+");
    return [
      formats.has("terse") ? fioTerseOf(results, Number(this.#flags.terseVersion ?? 3)) : "",
      formats.has("json") || hasBins ? fioJsonOf(run, results, { hasBins, idleness }) : "",
      formats.has("normal") ? fioTextOf(results, idleness) : "",
    ].join("");
  }
}

function warn(text: string): void {
  process.stderr.write(`plogdb: ${visible(text)}\n`);
}

/** A script reads only the results, so its user sees the remarks, verdicts and bad blocks on stderr. */
function warnOfFindings(run: Run): void {
  for (const { level, code, text } of findingsOf(run))
    if (code === "job" || level === "warning" || level === "problem" || code === "verify") warn(`${level}: ${text}`);
}
