// @ts-check
// Ends started processes when this one ends, also by SIGKILL. A shell waits for the end of a pipe from this process, and then
// kills those of the last line that it has read.
import { spawn } from "node:child_process";

const REAPER = "while read -r line; do targets=$line; done; for one in $targets; do kill -s KILL -- $one; done";

/** As `kill` takes them: a negative number is a process group. @type {Set<number>} */
const targets = new Set();
/** @type {import("node:stream").Writable | undefined} */
let pipe;

function startReaper() {
  // In a session of its own, it survives a signal to the whole group.
  const reaper = spawn("/bin/sh", ["-c", REAPER], { cwd: "/", detached: true, stdio: ["pipe", "ignore", "ignore"] });
  reaper.unref();
  return reaper.stdin;
}

function tell() {
  (pipe ??= startReaper()).write(`${[...targets].join(" ")}\n`);
}

/**
 * @template {import("node:child_process").ChildProcess} Child
 * @param {Child} child
 * @param {"process" | "group"} extent "group" is for a detached child
 */
export function endWithUs(child, extent = "process") {
  if (child.pid === undefined) return child;
  const target = extent === "group" ? -child.pid : child.pid;
  targets.add(target);
  tell();
  // Its number can then be given to another process.
  child.once("exit", () => {
    targets.delete(target);
    tell();
  });
  return child;
}
