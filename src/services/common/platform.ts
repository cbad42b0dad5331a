/** The time, random numbers and measurements that the services take from their process. */
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import { SystemClock } from "../../node/system-clock.ts";
import { groupFreeMemory, machineLimits } from "../../config/machine-limits.ts";
import { nextTick } from "../../storage/real-timers.ts";
import type { MachineMemory } from "../../node/memory-watch.ts";
import { type MemorySizes, presentMemoryLimit } from "../../config/cache-size.ts";
import { readText } from "../../storage/places/read-text.ts";

/** All that differs between a real process and a simulated one. */
export interface Platform {
  readonly clock: Clock;
  /** Runs `run` after the present callback, and before further input. */
  readonly soon: (run: () => void) => void;
  /** From 0 to below 1. */
  readonly random: () => number;
  readonly memoryLimitBytes: number;
  readonly residentBytes: () => number;
  readonly processorMs: () => number;
}

export function realPlatform(clock: Clock = new SystemClock()): Platform {
  const memoryLimitBytes = machineLimits().memoryBytes;
  return { clock, soon: nextTick, random: Math.random, memoryLimitBytes, residentBytes, processorMs };
}

/** It uses no memory and no processor, so that a seed repeats its reports. */
export function simulatedPlatform(clock: Clock, random: Random): Platform {
  return {
    clock,
    soon: (run) => void clock.after(0, run),
    random: () => random.next32() / 2 ** 32,
    memoryLimitBytes: Number.MAX_SAFE_INTEGER,
    residentBytes: () => 0,
    processorMs: () => 0,
  };
}

/** The limits of control groups can change while the process runs. They are read again after this time. */
const LIMITS_MS = 1000;

export function realMemory(sizes: MemorySizes, clock: Clock): MachineMemory {
  // A program may have replaced `memoryBytes` in a configuration that it has loaded.
  const { memoryShares: _, ...given } = sizes;
  const wanted = presentMemoryLimit(sizes) === sizes.memoryBytes ? sizes : given;
  const read = () => ({
    atMs: clock.tick(),
    limitBytes: presentMemoryLimit(wanted),
    groupFree: groupFreeMemory(),
  });
  let limits = read();
  return () => {
    // Without a free descriptor, it would seem that no group has a limit.
    if (clock.tick() >= limits.atMs + LIMITS_MS && readText("/proc/self/cgroup") !== null) limits = read();
    return { limitBytes: limits.limitBytes, residentBytes: residentBytes(), groupFreeBytes: limits.groupFree() };
  };
}

export function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    return process.resourceUsage().maxRSS * 1024; // no descriptor is left to read /proc with
  }
}
