/**
 * Checks of the machine: processors, swap, limits and the clock. The `judge` functions take plain values, so that
 * tests can call them without a real machine.
 */
import { spawnSync } from "node:child_process";
import { machineLimits } from "../../config/machine-limits.ts";
import { type Finding, note, ok, problem, unknown } from "./finding.ts";
import { readText } from "../../storage/places/read-text.ts";

/** Open files that a node needs besides its clients: sockets to other nodes, volumes, log and libraries. */
const OTHER_FILES = 128;

export function checkMachine(maxClients: number): Finding[] {
  return [
    judgeProcessors(machineLimits().processors),
    judgeSwap(readText("/proc/swaps")),
    judgeFiles(readText("/proc/self/limits"), maxClients),
    judgeClock(isClockSynchronized()),
  ];
}

export function judgeProcessors(usable: number): Finding {
  if (usable >= 2) return ok("processors", `${Math.round(usable * 10) / 10} usable`);
  const text = `only ${Math.round(usable * 10) / 10} usable`;
  return note(
    "processors",
    text,
    "give a node two: one for clients, and a spare one for the disk and for V8's compiler, which is busy after each start",
  );
}

/** `swaps`: /proc/swaps, whose first line is a heading. */
export function judgeSwap(swaps: string | null): Finding {
  const count = (swaps ?? "").trim().split("\n").length - 1;
  if (count <= 0) return ok("swap", "none");
  return note("swap", "in use", "turn it off (swapoff -a): to the other nodes, a node that is swapped out looks dead");
}

/** `limits`: /proc/self/limits. */
export function judgeFiles(limits: string | null, maxClients: number): Finding {
  const [, soft] = /^Max open files +(\S+)/m.exec(limits ?? "") ?? [];
  if (soft === undefined) return unknown("open files", "this machine does not tell the limit", "");
  const needed = maxClients + OTHER_FILES;
  if (soft === "unlimited" || Number(soft) >= needed) return ok("open files", `${soft} allowed`);
  const action = `allow ${needed} (ulimit -n, LimitNOFILE), or lower limits.maxClients`;
  return problem("open files", `${soft} allowed, fewer than ${maxClients} clients need`, action);
}

/** Null: timedatectl gives no answer. timedatectl reports the kernel's own flag, whichever program sets the clock. */
function isClockSynchronized(): boolean | null {
  const { stdout } = spawnSync("timedatectl", ["show", "--property=NTPSynchronized", "--value"], {
    encoding: "utf8",
    timeout: 5000,
  });
  const answer = typeof stdout === "string" ? stdout.trim() : "";
  return answer === "yes" ? true : answer === "no" ? false : null;
}

export function judgeClock(isSynchronized: boolean | null): Finding {
  if (isSynchronized === true) return ok("clock", "synchronized");
  const action = "run NTP (chrony or systemd-timesyncd): the times to live of keys follow the clocks of most nodes";
  if (isSynchronized === false) return problem("clock", "not synchronized", action);
  return unknown("clock", "timedatectl does not answer here; a container has the clock of its host", action);
}
