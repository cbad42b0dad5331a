/**
 * `plogdb bench disk`: takes the steps of a run on all disks, and hands the results to the reports. `measure/` produces
 * the figures, `report/` judges and shows them, and `crash/` has the tests of durability. `verify/` runs the jobs of
 * fio that verify.
 */
import { rmSync } from "node:fs";
import { availableParallelism, constants, hostname, release } from "node:os";
import { PLOGDB_VERSION } from "../../services/common/version.ts";
import { EXIT, type ExitCode, exitCodeOf } from "../common/exit.ts";
import { type Output, visible } from "../common/output.ts";
import { exitNow, type StopSignal, watchStopSignals } from "../common/stop-signal.ts";
import { SystemCallError } from "./measure/failures.ts";
import { secondsOf as secondsIn } from "./measure/fio-options.ts";
import type { Control, PlainJob } from "./measure/jobs.ts";
import { checkLogs, withLogs } from "./measure/logs.ts";
import type { Run } from "./measure/results.ts";
import { hasFioJobs, type Setup, type SetupFlags, setUp } from "./measure/setup.ts";
import { type Step, stepsOf } from "./measure/steps.ts";
import { TestedDisk } from "./measure/tested-disk.ts";
import { Progress } from "./progress.ts";
import { withTallies } from "./report/fio-results.ts";
import { Reporter, type ReportFlags } from "./report/reporter.ts";
import { isBlockDevice } from "./target.ts";
import { byteSize } from "./units.ts";
import { releaseAll } from "./used-device.ts";
import { unchecked } from "./verify/check.ts";
import { Trigger } from "./verify/trigger.ts";

export interface BenchDiskFlags extends SetupFlags, ReportFlags {
  readonly seed: number;
}

const REDRAW_MS = 250;
/** From this share of a step on, its speed replaces the estimate of its time. */
const TELLING_SHARE = 0.02;
/** The longest delay of a timer. */
const MAX_TIMER_MS = 2 ** 31 - 1;

export async function benchDisk(flags: BenchDiskFlags, output: Output): Promise<ExitCode> {
  const reporter = new Reporter(flags, hasFioJobs(flags) ? "jobs of fio" : "own", output);
  const given = setUp(flags);
  const plain = given.tools.includes("plain")
    ? withLogs(withTallies(given.workload.plain), flags)
    : given.workload.plain;
  const setup = { ...given, workload: { ...given.workload, plain } };
  const stop = watchStopSignals(exitNow);
  const disks = setup.targets.map((target) => new TestedDisk(target));
  let code: ExitCode;
  let released: ExitCode;
  try {
    code = await measure(setup, flags, disks, stop, reporter);
  } finally {
    await Promise.allSettled(disks.map((disk) => disk.close()));
    const devices = disks.flatMap(({ device }) => device ?? []);
    released = await releaseAll(devices, stop, (line) => reporter.output.line(line));
  }
  return code === EXIT.ok ? released : code;
}

async function measure(
  setup: Setup,
  flags: BenchDiskFlags,
  disks: readonly TestedDisk[],
  stop: StopSignal,
  reporter: Reporter,
): Promise<ExitCode> {
  const { targets, size, workload, tools, remarks = [] } = setup;
  const jobs = workload.plain.flat();
  const steps = stepsOf(workload, tools);
  const where = targets.map(({ path }) => path).join(", ");
  reporter.output.line(
    `measuring ${byteSize(size)} of ${where} with ${tools.join(", ")}: about ${Math.ceil(secondsOf(steps))} s`,
  );
  const startedAt = new Date().toISOString();
  const runSoFar = (): Run => runOf({ ...setup, remarks }, startedAt, disks, stop);
  const progress = new Progress(1);
  const endStatus = onStatusWanted(jobs, () => {
    progress.clear();
    reporter.printStatus(runSoFar(), jobs);
  });
  const trigger = new Trigger(flags.fioOptions);
  reporter.begin();
  const isStopped = (): boolean => stop.isWanted() || trigger.hasFired;
  const code = await takeSteps(steps, disks, flags.seed, isStopped, progress);
  endStatus();
  progress.end();
  const hasFailed = code !== EXIT.ok || disks.some(({ hasFault }) => hasFault);
  trigger.finish(hasFailed);
  if (trigger.hasFired)
    remarks.push({
      level: "note",
      text: hasFailed
        ? "A job has failed, so the trigger has run no command."
        : "The trigger has stopped the jobs. Check their writes with verify_state_load.",
    });
  if (!hasFailed && !stop.isWanted()) noteMissingVerdicts(jobs, disks, trigger);
  await Promise.all(disks.map((disk) => disk.close()));
  const run = runSoFar();
  reporter.printResults(run, jobs, disks[0]?.ioMode);
  if (disks.some(({ hasFault }) => hasFault)) return EXIT.data;
  checkLogs(jobs);
  const isInDoubt = run.disks.some(({ verifications = [] }) => verifications.some(({ result }) => result !== "passed"));
  if (run.interrupted || (isInDoubt && code === EXIT.ok)) return EXIT.failed;
  if (code === EXIT.ok && !trigger.hasFired) unlinkFiles(jobs);
  return code;
}

function runOf({ fio, size, remarks }: Setup, startedAt: string, disks: readonly TestedDisk[], stop: StopSignal): Run {
  for (const disk of disks) disk.noteFailures();
  return {
    version: PLOGDB_VERSION,
    startedAt,
    command: ["plogdb", ...process.argv.slice(2).map(quoted)].join(" "),
    machine: `${hostname()}, Linux ${release()}, ${availableParallelism()} cores`,
    fio,
    bytes: size,
    interrupted: stop.isWanted(),
    remarks,
    disks: disks.map(({ result }) => result),
  };
}

/** After each SIGUSR1 and `--status-interval`. Returns the function that ends this. */
function onStatusWanted([first]: readonly PlainJob[], print: () => void): () => void {
  const ms = Math.min(MAX_TIMER_MS, secondsIn(first?.options?.["status-interval"]) * 1000);
  const timer = ms > 0 ? setInterval(print, ms) : undefined;
  process.on("SIGUSR1", print);
  return () => {
    clearInterval(timer);
    process.off("SIGUSR1", print);
  };
}

/** `exitall` or a trigger can end a run before one of its checks. After a trigger, a later run checks the writes. */
function noteMissingVerdicts(jobs: readonly PlainJob[], disks: readonly TestedDisk[], trigger: Trigger): void {
  for (const { name, verifying, kept = [], shares } of jobs) {
    if (verifying === undefined || !(verifying.onlyChecks || (verifying.readsBack && !trigger.hasFired))) continue;
    for (const [number, { path }] of kept.entries()) {
      const result = disks.find(({ files }) => files.has(path))?.result;
      if (result === undefined || result.verifications?.some(({ job, file }) => job === name && file === path))
        continue;
      (result.verifications ??= []).push(unchecked(name, path, `the run has ended before job ${name} began`));
      const tally = shares[number]?.tally;
      if (tally !== undefined) tally.error ||= constants.errno.ECANCELED;
    }
  }
}

function unlinkFiles(jobs: readonly PlainJob[]): void {
  for (const { options, verifying, kept = [] } of jobs) {
    if (options?.unlink !== "1" || verifying === undefined) continue;
    for (const { path } of kept) if (!isBlockDevice(path)) rmSync(path, { force: true });
  }
}

/** As a shell needs the word. */
function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

function secondsOf(steps: readonly Step[]): number {
  return steps.reduce((sum, { seconds }) => sum + seconds, 0);
}

/** A disk that fails takes no further steps, and the others continue. */
async function takeSteps(
  steps: readonly Step[],
  disks: readonly TestedDisk[],
  seed: number,
  isStopped: () => boolean,
  progress: Progress,
): Promise<ExitCode> {
  const start = performance.now();
  let code: ExitCode = EXIT.ok;
  for (const [number, step] of steps.entries()) {
    if (isStopped()) break;
    const shares: number[] = [];
    const begun = performance.now();
    const timer = setInterval(() => {
      const [now, share] = [performance.now(), Math.min(1, ...shares)];
      const spent = (now - begun) / 1000;
      const left =
        Math.max(0, (share < TELLING_SHARE ? step.seconds : spent / share) - spent) +
        secondsOf(steps.slice(number + 1));
      progress.show(step.label, (now - start) / (now - start + left * 1000), left);
    }, REDRAW_MS);
    const newPart = (): Control => {
      const i = shares.push(0) - 1;
      return { seed: seed + number, isStopped, onProgress: (share) => void (shares[i] = share) };
    };
    const onFailure = ({ result }: TestedDisk, error: unknown): void => {
      // A step that was cut short can fail for that reason, but not in a system call.
      const isOfCall = error instanceof SystemCallError || (error instanceof Error && "syscall" in error);
      if (result.error !== undefined || (isStopped() && !isOfCall)) return;
      result.error = `${step.label}: ${error instanceof Error ? error.message : String(error)}`;
      code = exitCodeOf(error);
      progress.clear();
      process.stderr.write(`plogdb: ${visible(`${result.path}: ${result.error}`)}\n`);
    };
    await step.run(disks, { newPart, onFailure });
    clearInterval(timer);
  }
  return disks.some(({ result }) => result.failures !== undefined) ? EXIT.io : code;
}
