/**
 * `plogdb bench disk`: takes the steps of a run on all disks, and hands the results to the reports. `measure/` produces
 * the figures, `report/` judges and shows them, and `crash/` has the tests of durability. `verify/` runs the jobs of
 * fio that verify.
 */
import { rmSync, writeFileSync } from "node:fs";
import { availableParallelism, hostname, release } from "node:os";
import { PLOGDB_VERSION } from "../../services/common/version.js";
import { EXIT, type ExitCode, exitCodeOf } from "../common/exit.js";
import { type Output, visible } from "../common/output.js";
import { exitNow, type StopSignal, watchStopSignals } from "../common/stop-signal.js";
import type { Control, PlainJob } from "./measure/jobs.js";
import type { Run } from "./measure/results.js";
import { type SetupFlags, setUp } from "./measure/setup.js";
import { type Step, stepsOf } from "./measure/steps.js";
import { TestedDisk } from "./measure/tested-disk.js";
import { Progress } from "./progress.js";
import { printEvents } from "./report/events.js";
import { findingsOf } from "./report/findings.js";
import { FIO_JSON_START, fioJsonOf } from "./report/fio-json.js";
import { fioResultsOf, withTallies } from "./report/fio-results.js";
import { FIO_TERSE_START, fioTerseOf } from "./report/fio-terse.js";
import { PAGE_START, pageOf } from "./report/page.js";
import { printRun } from "./report/terminal.js";
import { checkResultFile, isBlockDevice } from "./target.js";
import { byteSize } from "./units.js";
import { Trigger } from "./verify/trigger.js";

export interface BenchDiskFlags extends SetupFlags {
  readonly seed: number;
  readonly report?: string;
  readonly output?: string;
  readonly outputFormat?: "normal" | "json" | "terse";
}

const REDRAW_MS = 250;
/** From this share of a step on, its speed replaces the estimate of its time. */
const TELLING_SHARE = 0.02;

export async function benchDisk(flags: BenchDiskFlags, given: Output): Promise<ExitCode> {
  const isTerse = flags.outputFormat === "terse";
  const printsAsFio = (isTerse || flags.outputFormat === "json") && flags.output === undefined;
  const output: Output = printsAsFio ? { ...given, line: () => undefined } : given;
  if (flags.report !== undefined) checkResultFile("--report", flags.report, PAGE_START, flags);
  if (flags.output !== undefined)
    checkResultFile("--output", flags.output, isTerse ? FIO_TERSE_START : FIO_JSON_START, flags);
  const { targets, size, workload, tools, fio, remarks = [] } = setUp(flags);
  const stop = watchStopSignals(exitNow);
  const startedAt = new Date().toISOString();
  const disks = targets.map((target) => new TestedDisk(target));
  const needsTallies = (printsAsFio || flags.output !== undefined) && tools.includes("plain");
  const plain = needsTallies ? withTallies(workload.plain) : workload.plain;
  const steps = stepsOf({ ...workload, plain }, tools);
  const where = targets.map(({ path }) => path).join(", ");
  output.line(
    `measuring ${byteSize(size)} of ${where} with ${tools.join(", ")}: about ${Math.ceil(secondsOf(steps))} s`,
  );
  const trigger = new Trigger(flags.fioOptions);
  const code = await takeSteps(steps, disks, flags.seed, { isWanted: () => stop.isWanted() || trigger.hasFired });
  const hasFailed = code !== EXIT.ok || disks.some(({ hasFault }) => hasFault);
  trigger.finish(hasFailed);
  if (trigger.hasFired)
    remarks.push({
      level: "note",
      text: hasFailed
        ? "A job has failed, so the trigger has run no command."
        : "The trigger has stopped the jobs. Check their writes with verify_state_load.",
    });
  await Promise.all(disks.map((disk) => disk.close()));
  const run: Run = {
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
  printRun(run, output);
  printEvents(run, disks[0]?.ioMode, output);
  const results = fioResultsOf(run, plain.flat());
  const asFio = (): string => (isTerse ? fioTerseOf(results) : fioJsonOf(run, results));
  if (printsAsFio) printForScript(run, asFio());
  for (const [file, textOf] of [
    [flags.output, asFio],
    [flags.report, pageOf],
  ] as const) {
    if (file === undefined) continue;
    writeFileSync(file, textOf(run));
    output.line(`saved in ${file}`);
  }
  for (const { kind, path } of targets) if (kind === "device") output.line(`erasing the test data on ${path}`);
  if (disks.some(({ hasFault }) => hasFault)) return EXIT.data;
  const isInDoubt = run.disks.some(({ verifications = [] }) => verifications.some(({ result }) => result !== "passed"));
  if (run.interrupted || (isInDoubt && code === EXIT.ok)) return EXIT.failed;
  if (code === EXIT.ok && !trigger.hasFired) unlinkFiles(workload.plain.flat());
  return code;
}

/** A script reads only the figures, so its user sees the remarks on stderr. */
function printForScript(run: Run, report: string): void {
  for (const { level, code, text } of findingsOf(run))
    if (code === "job" || level === "warning" || level === "problem")
      process.stderr.write(`plogdb: ${level}: ${visible(text)}\n`);
  process.stdout.write(report);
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
  stop: Pick<StopSignal, "isWanted">,
): Promise<ExitCode> {
  const progress = new Progress(1);
  const start = performance.now();
  let code: ExitCode = EXIT.ok;
  for (const [number, step] of steps.entries()) {
    if (stop.isWanted()) break;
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
      return { seed: seed + number, isStopped: stop.isWanted, onProgress: (share) => void (shares[i] = share) };
    };
    const onFailure = ({ result }: TestedDisk, error: unknown): void => {
      // A step that was cut short can fail for that reason, but not in a system call.
      if (result.error !== undefined || (stop.isWanted() && !(error instanceof Error && "syscall" in error))) return;
      result.error = `${step.label}: ${error instanceof Error ? error.message : String(error)}`;
      code = exitCodeOf(error);
      progress.clear();
      process.stderr.write(`plogdb: ${visible(`${result.path}: ${result.error}`)}\n`);
    };
    await step.run(disks, { newPart, onFailure });
    clearInterval(timer);
  }
  progress.clear();
  return disks.some(({ result }) => result.failures !== undefined) ? EXIT.io : code;
}
