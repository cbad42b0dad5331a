/** `--idle-prof`: how idle the cores were. fio measures that with a thread for each; here the kernel's counters say it. */
import { type CpuInfo, cpus } from "node:os";

/** Percentages. `cores` is empty unless they were asked for. */
export interface Idleness {
  readonly system: number;
  readonly cores: readonly number[];
}

function busyMsOf({ times: { user, nice, sys, irq } }: CpuInfo): number {
  return user + nice + sys + irq;
}

/** Returns a function that gives the idleness since this call. The wait for a disk counts as idle. */
export function watchIdleness(detail: "system" | "percpu"): () => Idleness {
  const before = cpus().map(busyMsOf);
  const begun = performance.now();
  return () => {
    const ms = performance.now() - begun;
    const cores = cpus().map((core, i) => 100 * Math.max(0, 1 - (busyMsOf(core) - (before[i] ?? 0)) / ms));
    const system = cores.reduce((sum, one) => sum + one, 0) / Math.max(1, cores.length);
    return { system, cores: detail === "percpu" ? cores : [] };
  };
}
