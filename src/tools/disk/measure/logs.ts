/** The log files of a run: which stream has which, whether they may be written, and whether they are complete. */
import { writeFileSync } from "node:fs";
import { CommandError, EXIT } from "../../common/exit.ts";
import { checkResultFile, type Consent, usage } from "../target.ts";
import { type PlainJob, regionsOf } from "./jobs.ts";
import { KINDS, type LogFile, StreamLogs } from "./stream-logs.ts";

const LOG_START = /^\d+, \d+, \d/;

function filesOf(jobs: readonly PlainJob[]): LogFile[] {
  return jobs.flatMap(({ shares }) => shares.flatMap(({ logs }) => [...(logs?.files.values() ?? [])]));
}

/** Gives the streams their logs, and creates the files. With `per_job_logs=0`, a file keeps its lines, as in fio. */
export function withLogs(groups: readonly (readonly PlainJob[])[], consent: Consent): PlainJob[][] {
  const dirs = [...new Set(groups.flat().map(({ dir }) => dir))];
  const streamsPerDir = groups.flat().reduce((sum, { shares }) => sum + shares.length, 0) / dirs.length;
  const logged = (job: PlainJob): PlainJob => {
    const { options = {}, dir } = job;
    if (KINDS.every(([, option]) => options[option] === undefined)) return job;
    const first = 1 + dirs.indexOf(dir) * streamsPerDir;
    const shares = job.shares.map((share) => ({
      ...share,
      logs: new StreamLogs(options, first + (share.number ?? 0)),
    }));
    return { ...job, shares };
  };
  const all = groups.map((jobs) => jobs.map(logged));
  const dataFiles = new Set(all.flat().flatMap((job) => regionsOf(job).map(({ path }) => path)));
  for (const { path } of filesOf(all.flat())) {
    if (dataFiles.has(path)) usage(`${path} is a log, and also the file of a job`);
    checkResultFile("the log", path, LOG_START, consent);
  }
  for (const job of all.flat())
    for (const { path } of filesOf([job]))
      writeFileSync(path, "", { flag: job.options?.per_job_logs === "0" ? "a" : "w" });
  return all;
}

/** Throws if a log could not be written. */
export function checkLogs(jobs: readonly PlainJob[]): void {
  const failures = filesOf(jobs).flatMap(({ failure }) => failure ?? []);
  if (failures.length > 0) throw new CommandError(EXIT.io, [...new Set(failures)].join("\n"));
}
