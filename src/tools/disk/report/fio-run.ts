/** Turns the JSON of fio itself into a run, so that `compare` can read it. */
import { type FioJob, parseFioReport, timingsOf } from "../measure/fio.ts";
import { jobOfFio } from "../measure/job-file.ts";
import { type Measurement, measurementOf, percentileOf, type Run } from "../measure/results.ts";
import { usage } from "../target.ts";

/** In place of the version of plogdb. */
export const FROM_FIO = "none";
const LEAST_SAMPLES = 5;

/** Without group_reporting, fio lists each of `numjobs`. Their rates add up, and the latencies are those of the slowest. */
function measurementOfCopies(copies: readonly FioJob[], global: Record<string, string>, name: string): Measurement {
  const job = jobOfFio({ ...global, ...copies[0]?.["job options"] }, name);
  const all = copies.map((one) => timingsOf(one, job, []));
  const slowest = all.reduce((a, b) => (percentileOf(b, 99) > percentileOf(a, 99) ? b : a));
  const perSecond = all.reduce((sum, one) => sum + one.perSecond, 0);
  const sides = copies.flatMap(({ read, write }) => [read, write]).filter(({ iops }) => iops > 0);
  const rateDeviation = sides.reduce((sum, side) => sum + side.iops_stddev, 0);
  const isSampled = slowest.seconds >= LEAST_SAMPLES / 2 && sides.every((side) => side.iops_samples >= LEAST_SAMPLES);
  return measurementOf("fio", job, { ...slowest, perSecond, ...(isSampled ? { rateDeviation } : {}) });
}

/** Throws if the text is no report of fio. */
export function runOfFio(text: string, file: string): Run {
  const { "fio version": fio, timestamp, "global options": global, jobs } = parseFioReport(text);
  const failed = jobs.find(({ error }) => error !== 0);
  if (failed !== undefined) usage(`${file}: the job ${failed.jobname} has ended with error ${failed.error}`);
  const measurements: Measurement[] = [];
  for (const copies of Map.groupBy(jobs, (one) =>
    JSON.stringify([one.groupid, one.jobname, one["job options"]]),
  ).values()) {
    const name = copies[0]?.jobname ?? "";
    const isTaken = measurements.some(({ job }) => job.name === name);
    measurements.push(measurementOfCopies(copies, global, isTaken ? `${name} #${measurements.length + 1}` : name));
  }
  return {
    version: FROM_FIO,
    startedAt: new Date(timestamp * 1000).toISOString(),
    command: "fio",
    machine: `a machine with ${fio}`,
    fio,
    bytes: 0,
    interrupted: false,
    disks: [
      {
        path: file,
        facts: { kind: "unknown", details: {} },
        measurements: measurements.filter(({ perSecond }) => perSecond > 0),
      },
    ],
  };
}
