/** Finds the measurements in which different disks have done the same work, also under different names. */
import { type DiskResult, type Measurement, titleOf } from "../measure/results.ts";

export interface Entry {
  readonly disk: DiskResult;
  readonly one: Measurement;
}

/** The options that change the speed, and have no field of their own in a job. */
const OF_SPEED =
  /^(ioengine|sync|fsync.*|end_fsync|overwrite|fallocate|verify|do_verify|thinktime.*|percentage_random|blockalign|rate(_iops)?|iodepth_.*|.*buffer.*)$/;

function workOf(one: Measurement): string {
  const { options, bytes, callers, readShare, order, flushEvery, direct } = one.job;
  if (options === undefined) return titleOf(one);
  const more = Object.entries(options).filter(([name]) => OF_SPEED.test(name));
  return JSON.stringify([one.tool, bytes, callers, readShare, order, flushEvery, direct, more.sort()]);
}

/** Each list has a disk at most once. If disks repeat a work, its first runs belong together, and so on. */
export function equalsOf(disks: readonly DiskResult[]): Entry[][] {
  const all = disks.flatMap((disk) =>
    [...Map.groupBy(disk.measurements, workOf)].flatMap(([work, own]) =>
      own.map((one, i) => ({ disk, one, key: `${i} ${work}` })),
    ),
  );
  return [...Map.groupBy(all, ({ key }) => key).values()];
}

export function titleOfEquals(equals: readonly Entry[]): string {
  return `${[...new Set(equals.map(({ one }) => one.job.name))].join(", ")} (${equals[0]?.one.tool})`;
}
