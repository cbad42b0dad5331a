/**
 * What load of plogdb a disk carries, in words. The engine is measured without a cache. A value in the cache is read
 * without the disk, so with all values there, only the writes count.
 */
import { type DiskResult, type Measurement, type Operation, percentileOf } from "../measure/results.ts";
import { byteSize, duration, figure, percent } from "../units.ts";

/** Nothing if the engine has not run at full speed. */
export function loadOf({ measurements }: DiskResult): string[] {
  const own = measurements.filter(({ tool, job, perSecond }) => tool === "engine" && job.rate === 0 && perSecond > 0);
  const writes = fastest(own.filter(({ job }) => job.readShare === 0));
  const withReads = fastest(own.filter(({ job }) => job.readShare > 0));
  if (writes === undefined && withReads === undefined) return [];
  return [
    writes === undefined
      ? "With the values in the cache, reads need no disk. This run has not measured writes alone: --reads 0 does."
      : `With the values in the cache, this disk carries ${rateOf(writes, "writes")}. Reads then need no disk.`,
    withReads === undefined
      ? "Without them, each read needs the disk too. This run has not measured that: --reads 100 does."
      : `Without them, it carries ${rateOf(withReads, withReads.job.readShare === 1 ? "reads" : "operations")}.`,
  ];
}

function fastest(all: readonly Measurement[]): Measurement | undefined {
  return all.toSorted((a, b) => b.perSecond - a.perSecond)[0];
}

function rateOf(one: Measurement, what: string): string {
  const { bytes, callers, readShare } = one.job;
  const mix = readShare > 0 && readShare < 1 ? `, ${percent(readShare)} reads` : "";
  const names: Record<Operation, string> = { read: "reads", write: "writes", flush: "fsyncs" };
  const tail = `99 % of the ${names[one.main]} within ${duration(percentileOf(one, 99))}`;
  const who = callers === 1 ? "1 caller" : `${figure(callers)} callers`;
  return `${figure(one.perSecond)} ${what} per second (values of ${byteSize(bytes)}, ${who}${mix}; ${tail})`;
}
