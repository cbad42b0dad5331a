// Runs before each file of tests. Notes the processor time of the file and of each test, for scripts/dearest-files.mjs
// and the reports in build/reports.
import { readFileSync } from "node:fs";
import { aroundAll, aroundEach } from "vitest";

/** Processor seconds. A started process counts once it has ended. */
export interface Cost {
  readonly own: number;
  readonly processes: number;
}

declare module "vitest" {
  interface TaskMeta {
    cost?: Cost;
  }
}

/** In hundredths of a second. */
function ticks(): [own: number, processes: number] {
  const stat = readFileSync("/proc/self/stat", "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return [Number(fields[11]) + Number(fields[12]), Number(fields[13]) + Number(fields[14])];
}

function costSince(before: ReturnType<typeof ticks>): Cost {
  const now = ticks();
  return { own: (now[0] - before[0]) / 100, processes: (now[1] - before[1]) / 100 };
}

const beforeLoading = ticks();

// oxlint-disable-next-line no-empty-pattern -- vitest reads the names of fixtures from this pattern
aroundAll(async (runFile, {}, file) => {
  await runFile();
  file.meta.cost = costSince(beforeLoading);
});

aroundEach(async (runTest, { task }) => {
  const before = ticks();
  await runTest();
  task.meta.cost = costSince(before);
});
