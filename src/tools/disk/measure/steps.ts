/** The steps of a run, in their order. All disks take each step at the same time. */
import { DEFAULT_MERGE } from "../../../storage/store.ts";
import { byteSize, percent } from "../units.ts";
import { RECORD_BYTES } from "./engine.ts";
import { runGroup, type StepControl } from "./group-run.ts";
import { type Control, endOf, type PlainJob, regionsOf, type TimedJob, withRegions } from "./jobs.ts";
import { runPlain } from "./plain.ts";
import { measurementOf, titleOf, type Tool } from "./results.ts";
import type { TestedDisk } from "./tested-disk.ts";
import { jobOnTracks, TRACKS } from "./tracks.ts";
import type { Workload } from "./workloads.ts";

export interface Step {
  readonly label: string;
  /** An estimate. */
  readonly seconds: number;
  readonly run: (disks: readonly TestedDisk[], control: StepControl) => Promise<unknown>;
}

/** A step that each disk takes for itself. */
interface DiskStep extends Omit<Step, "run"> {
  readonly run: (disk: TestedDisk, control: Control) => Promise<void>;
}

const GUESSED_BYTES_PER_SECOND = 100 << 20;
const GUESSED_OPERATIONS_PER_SECOND = 2000;
const STEADY_SHARE = 0.8;
/** Share of the extents that merge empties before the first measurement. */
const AGED_SHARE = 0.5;
/**
 * Without --rate, the limits are compared at this share of the full speed. But a measurement writes at most this many
 * extents: merge ignores its limit when the spare ones are used up.
 */
const LOAD_SHARE = 0.25;
const LOAD_EXTENTS = 0.5;
/** Of the duration. Merge starts with a burst, which is no part of the steady state. */
const WARM_UP_SHARE = 0.1;
const FULL_SPEED = "steady state, full speed";

export function stepsOf({ plain, engine, mergeRates, tracks }: Workload, tools: readonly Tool[]): Step[] {
  const steps = plain.flatMap((group, number) =>
    tools.flatMap((tool) => (tool === "engine" ? [] : fileSteps(tool, group, number))),
  );
  if (tracks !== undefined && tools.includes("plain")) steps.push(...trackSteps(tracks).map(onEachDisk));
  if (!tools.includes("engine")) return steps;
  return [
    ...steps,
    ...engine
      .flatMap((job) => (mergeRates === undefined ? engineSteps(job) : steadySteps(job, mergeRates)))
      .map(onEachDisk),
  ];
}

function onEachDisk(step: DiskStep): Step {
  const take = (disk: TestedDisk, control: StepControl): Promise<void> =>
    step.run(disk, control.newPart()).catch((error: unknown) => control.onFailure(disk, error));
  return {
    ...step,
    run: (disks, control) => Promise.all(disks.filter(({ isHealthy }) => isHealthy).map((disk) => take(disk, control))),
  };
}

function secondsOf({ seconds, operations = Infinity, bytes, rate, rampSeconds = 0 }: PlainJob): number {
  const perSecond = rate > 0 ? rate : Math.min(GUESSED_OPERATIONS_PER_SECOND, GUESSED_BYTES_PER_SECOND / bytes);
  return rampSeconds + Math.min(seconds, operations / perSecond);
}

function fileSteps(tool: "fio" | "plain", group: readonly PlainJob[], number: number): Step[] {
  return [
    onEachDisk({
      label: `preparing ${byteSize(endOf(group.flatMap(regionsOf)))}`,
      seconds: 0,
      run: (disk, control) => disk.prepareFiles(number, control),
    }),
    {
      label: [...new Set(group.map((job) => titleOf({ job, tool })))].join(", "),
      seconds: Math.max(...group.map(secondsOf)),
      run: (disks, control) => runGroup(tool, group, disks, control),
    },
  ];
}

function trackSteps({ reads, hdds }: NonNullable<Workload["tracks"]>): DiskStep[] {
  return TRACKS.map((tracks) => ({
    label: tracks.name,
    seconds: reads.seconds,
    async run(disk, control) {
      if (!hdds.includes(disk.result.path)) return;
      const job = jobOnTracks(reads, disk.result.path, tracks);
      const recorded = withRegions(job, (region) => ({ ...region, failures: disk.failures }));
      for (const { timings, error } of await runPlain(recorded, control)) {
        disk.add(measurementOf("plain", job, timings));
        if (error instanceof Error) throw error;
      }
    },
  }));
}

function openStep(job: TimedJob): DiskStep {
  return { label: "opening a store", seconds: 0, run: (disk, control) => disk.prepareEngine(job, control) };
}

function engineSteps(job: TimedJob): DiskStep[] {
  const fill: DiskStep = {
    label: "writing records",
    seconds: job.regionBytes / GUESSED_BYTES_PER_SECOND,
    run: (disk, control) => disk.engine.load.fill(control),
  };
  return [
    openStep(job),
    ...(job.readShare > 0 ? [fill] : []),
    {
      label: titleOf({ job, tool: "engine" }),
      seconds: job.seconds,
      run: async (disk, control) => disk.add(measurementOf("engine", job, await disk.engine.load.run(job, control))),
    },
  ];
}

function steadySteps(job: TimedJob, limits: readonly number[]): DiskStep[] {
  const passSeconds = job.regionBytes / GUESSED_BYTES_PER_SECOND;
  const age: DiskStep = {
    label: "overwriting records, so that merge has work",
    seconds: 3 * passSeconds,
    run: (disk, control) => disk.engine.load.age(AGED_SHARE, control),
  };
  // All limits start from the same state.
  const restart: DiskStep = {
    label: "letting merge catch up",
    seconds: passSeconds / 2,
    async run({ engine }, control) {
      engine.store.setMerge({ rate: DEFAULT_MERGE.bytesPerSecond });
      await engine.load.rewindMerge(control);
    },
  };
  const measure = (name: string, limit: number, rateOn: (disk: TestedDisk) => number): DiskStep => ({
    label: name,
    seconds: job.seconds,
    async run(disk, control) {
      const { store, load } = disk.engine;
      const own = { ...job, name, rate: rateOn(disk) };
      store.setMerge({ rate: limit, paused: false });
      await load.run({ ...own, seconds: job.seconds * WARM_UP_SHARE }, { ...control, onProgress: () => undefined });
      const before = store.stats();
      const measurement = measurementOf("engine", own, await load.run(own, control));
      const { merge, space } = store.stats();
      const read = (merge.bytesRead - before.merge.bytesRead) / measurement.seconds;
      disk.add({
        ...measurement,
        merge: { limit, read, stalls: space.stalls - before.space.stalls, full: load.fullness() },
      });
    },
  });
  const fixedRate = ({ result, engine }: TestedDisk): number => {
    const fullSpeed = result.measurements.find((one) => one.job.name === FULL_SPEED)?.perSecond ?? 1;
    const puts = (LOAD_EXTENTS * (engine.store.facts.volumes[0]?.extentBytes ?? 0)) / (job.bytes + RECORD_BYTES);
    const most = puts / (1 - job.readShare) / job.seconds;
    return job.rate > 0 ? job.rate : Number(Math.min(fullSpeed * LOAD_SHARE, most).toPrecision(2));
  };
  return [
    openStep(job),
    {
      label: `filling the store to ${percent(STEADY_SHARE)}`,
      seconds: passSeconds,
      run: (disk, control) => disk.engine.load.fillTo(STEADY_SHARE, control),
    },
    age,
    measure(FULL_SPEED, DEFAULT_MERGE.bytesPerSecond, () => 0),
    ...limits.flatMap((limit) => [restart, measure(`merge limit ${byteSize(limit)}/s`, limit, fixedRate)]),
  ];
}
