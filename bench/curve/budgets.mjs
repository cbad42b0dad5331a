// @ts-check
// A processor budget for each node, as a cgroup of Linux. A node cannot use the time that another one leaves, so a death
// takes capacity away, and further nodes add some.
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The least that Linux allows. A longer quota would add its pauses to the latencies. */
const QUOTA_US = 1000;

/** The folder of this process's cgroup with the controller "cpu", in version 1 or 2. */
function ownGroup() {
  const rows = readFileSync("/proc/self/cgroup", "utf8")
    .trim()
    .split("\n")
    .map((line) => line.split(":"));
  const ofCpu = rows.find(([, controllers = ""]) => controllers.split(",").includes("cpu"));
  return join("/sys/fs/cgroup", ofCpu === undefined ? "" : "cpu", (ofCpu ?? rows.at(-1))?.[2] ?? "");
}

export class Budgets {
  /** @type {string[]} */
  #groups = [];
  #cores;
  #parent;

  /**
   * @param {number} cores of each node; 0: no budgets
   * @param {string} parent a cgroup in which this user may make others; empty: that of this process
   */
  constructor(cores, parent) {
    this.#cores = cores;
    this.#parent = parent;
  }

  /**
   * A machine whose processes share one budget, which does not apply yet.
   * @returns {import("../../test/support/cluster.mjs").Host}
   */
  addHost() {
    if (this.#cores === 0) return { address: "127.0.0.1", enter: [] };
    const group = join(this.#parent || ownGroup(), `plogdb-curve-${process.pid}-${this.#groups.length}`);
    try {
      mkdirSync(group);
      this.#groups.push(group);
      if (!["cpu.max", "cpu.cfs_quota_us"].some((file) => existsSync(join(group, file))))
        throw new Error("it lacks the controller cpu");
    } catch (cause) {
      throw new Error(`cannot use the cgroup ${group}; name another parent with --cgroup, or pass --unlimited`, {
        cause,
      });
    }
    const script = 'echo $$ > "$1"; shift; exec "$@"';
    return { address: "127.0.0.1", enter: ["sh", "-ec", script, "sh", join(group, "cgroup.procs")] };
  }

  /** The same for a process that runs already. @param {number} pid */
  addProcess(pid) {
    const procs = this.addHost().enter.at(-1);
    if (procs !== undefined) writeFileSync(procs, String(pid));
  }

  apply() {
    const periodUs = Math.round(Math.max(QUOTA_US, QUOTA_US / this.#cores));
    const quotaUs = Math.max(QUOTA_US, Math.round(periodUs * this.#cores));
    for (const group of this.#groups) {
      if (existsSync(join(group, "cpu.max"))) writeFileSync(join(group, "cpu.max"), `${quotaUs} ${periodUs}`);
      else {
        writeFileSync(join(group, "cpu.cfs_period_us"), String(periodUs));
        writeFileSync(join(group, "cpu.cfs_quota_us"), String(quotaUs));
      }
    }
  }

  /** Until the next call of `apply`, no budget applies. */
  lift() {
    for (const group of this.#groups) {
      if (existsSync(join(group, "cpu.max"))) writeFileSync(join(group, "cpu.max"), "max");
      else writeFileSync(join(group, "cpu.cfs_quota_us"), "-1");
    }
  }

  /** Call it when the nodes have ended. */
  remove() {
    for (const group of this.#groups.splice(0)) rmdirSync(group);
  }
}
