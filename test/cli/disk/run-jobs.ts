// Runs a command line of fio in the test's process, with the steps of the real command.
import type { Control } from "../../../src/tools/disk/measure/jobs.ts";
import type { DiskResult } from "../../../src/tools/disk/measure/results.ts";
import { type Setup, type SetupFlags, setUp } from "../../../src/tools/disk/measure/setup.ts";
import { stepsOf } from "../../../src/tools/disk/measure/steps.ts";
import { TestedDisk } from "../../../src/tools/disk/measure/tested-disk.ts";

export const CONTROL: Control = { seed: 1, isStopped: () => false, onProgress: () => undefined };

/** `line` has options without their dashes. */
export function planOf(line: string, flags: Partial<SetupFlags> = {}): Setup {
  const words = line.split(" ").map((word) => word.split("="));
  return setUp({ size: 1 << 20, fioOptions: words.map(([name = "", value = "1"]) => [name, value]), ...flags });
}

export async function runJobs({ targets, workload, tools }: Setup, control = CONTROL): Promise<DiskResult[]> {
  const disks = targets.map((target) => new TestedDisk(target));
  const onFailure = (_: TestedDisk, error: unknown): never => {
    throw error;
  };
  for (const step of stepsOf(workload, tools)) await step.run(disks, { newPart: () => control, onFailure });
  return disks.map(({ result }) => result);
}
