/** Runs the jobs of one group at the same time, and gives each disk its results. A failed disk takes no further jobs. */
import { setTimeout } from "node:timers/promises";
import { runVerifying } from "../verify/run.ts";
import { runFio } from "./fio.ts";
import { type Control, type PlainJob, regionsOf, withRegions } from "./jobs.ts";
import { emptyShareOf } from "./layout.ts";
import { type Outcome, runPlain } from "./plain.ts";
import { measurementOf, type Verification } from "./results.ts";
import type { TestedDisk } from "./tested-disk.ts";

/** Connects a step with the user. */
export interface StepControl {
  /** Call it once for each part of the step that runs beside others. */
  readonly newPart: () => Control;
  readonly onFailure: (disk: TestedDisk, error: unknown) => void;
}

interface Task {
  readonly job: PlainJob;
  readonly disks: readonly TestedDisk[];
  /** For each disk: see Measurement. */
  readonly empty: readonly { readonly emptyShare?: number }[];
}

const DELAY_POLL_MS = 20;
/** Keeps the seeds of a group's jobs apart from those of other steps. */
const SEED_STRIDE = 2 ** 32;
/** Identifies the writes of the last group of verifying jobs. */
let lastRun = 0;

async function emptinessOf(job: PlainJob, disk: TestedDisk): Promise<Task["empty"][number]> {
  const regions = regionsOf(job).filter(({ path }) => disk.files.has(path));
  const isFilled = regions.every(({ path }) => disk.files.get(path)?.layout?.how === "written");
  if (job.readShare === 0 || job.verifying !== undefined || isFilled) return {};
  // An unreadable block is for the job to find, which may want to continue.
  return emptyShareOf(regions.map((one) => ({ ...one, path: disk.pathOf(one.path) }))).then(
    (emptyShare) => ({ emptyShare }),
    () => ({}),
  );
}

async function outcomesOf(
  tool: "fio" | "plain",
  { job, disks }: Task,
  run: number,
  control: Control,
): Promise<Outcome[]> {
  const numbers = new Map<string, number>();
  const placed = withRegions(job, (region) => {
    const number = disks.findIndex(({ files }) => files.has(region.path));
    const path = disks[number]?.pathOf(region.path) ?? region.path;
    numbers.set(path, number);
    return { ...region, path, failures: disks[number]?.failures, written: disks[number]?.device?.written };
  });
  if (job.verifying !== undefined) {
    const report = (one: Verification): void => {
      for (const { result } of disks) (result.verifications ??= []).push(one);
    };
    return [await runVerifying(placed, job.verifying, run, control, report)];
  }
  return tool === "fio"
    ? [{ timings: await runFio(placed, control) }]
    : runPlain(placed, control, (path) => numbers.get(path) ?? 0);
}

function record(tool: "fio" | "plain", { job, disks, empty }: Task, outcomes: readonly Outcome[]): void {
  const perSecond = outcomes.reduce((sum, { timings }) => sum + timings.perSecond, 0);
  for (const [i, { timings }] of outcomes.entries()) {
    const disk = disks[i];
    if (disk === undefined) continue;
    disk.noteFailures();
    const rate = job.rate * (timings.perSecond / perSecond || 0);
    disk.add({ ...measurementOf(tool, { ...job, rate }, timings), ...empty[i] });
  }
}

export async function runGroup(
  tool: "fio" | "plain",
  group: readonly PlainJob[],
  all: readonly TestedDisk[],
  step: StepControl,
): Promise<void> {
  const tasks: Task[] = [];
  for (const job of group) {
    const disks = all.filter(({ files }) => regionsOf(job).some(({ path }) => files.has(path)));
    const direct = job.direct && disks.every(({ allowsDirect }) => allowsDirect);
    if (disks.every(({ isHealthy }) => isHealthy))
      tasks.push({
        job: { ...job, direct },
        disks,
        empty: await Promise.all(disks.map((disk) => emptinessOf(job, disk))),
      });
  }
  const has = (option: string): boolean => group.some(({ options }) => options?.[option] === "1");
  const run = (lastRun = Math.max(lastRun + 1, Date.now()));
  const endedDirs = new Set<string | undefined>();
  const failedDirs = new Set<string | undefined>();
  const runs = tasks.map(async (task, number) => {
    const [{ job, disks }, part] = [task, step.newPart()];
    const isStopped = (): boolean => failedDirs.has(job.dir) || part.isStopped();
    const isEnded = (): boolean => endedDirs.has(job.dir);
    const dueMs = performance.now() + (job.delaySeconds ?? 0) * 1000;
    while (performance.now() < dueMs && !isStopped() && !isEnded()) await setTimeout(DELAY_POLL_MS);
    let outcomes: Outcome[] = [];
    try {
      if (!isStopped() && !isEnded())
        outcomes = await outcomesOf(tool, task, run, {
          ...part,
          isStopped,
          isEnded,
          seed: part.seed + number * SEED_STRIDE,
        });
    } catch (error) {
      for (const disk of disks) step.onFailure(disk, error);
    }
    for (const [i, disk] of disks.entries())
      if (outcomes[i]?.error !== undefined) step.onFailure(disk, outcomes[i].error);
    if (has("exitall")) endedDirs.add(job.dir);
    if (has("exitall_on_error") && !disks.every(({ isHealthy }) => isHealthy)) failedDirs.add(job.dir);
    part.onProgress(1);
    return { task, outcomes };
  });
  for (const { task, outcomes } of await Promise.all(runs)) record(tool, task, outcomes);
}
