/** Decides what a run measures, where, and with which tools. It refuses all that it can before anything is written. */
import { formatSize } from "../../../config/index.ts";
import { LAYOUT } from "../../../storage/native/layout.ts";
import { realPlaceOf } from "../../../storage/places/mounts.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { checkTarget, type Consent, isBlockDevice, spelledOut, usage } from "../target.ts";
import { withStreams } from "../verify/streams.ts";
import { FIO_MISSING, fioVersion } from "./fio.ts";
import { LOG_OPTION } from "./fio-options.ts";
import { checkPlaces, fileSystemOf, freeBytesAt, MAX_SPACE_SHARE, tooLittleSpace } from "./guards.ts";
import { type FioOption, parseJobFiles, readJobFile } from "./job-file.ts";
import { largestOf, notesOnJobs, withinLimits } from "./job-remarks.ts";
import { endOf, inFile, MAX_BUFFER_BYTES, MAX_CALLERS, type PlainJob, queueOf, regionsOf } from "./jobs.ts";
import {
  bytesAt,
  filesOf,
  type JobFile,
  movedTo,
  splitByDisk,
  type Target,
  targetsOf,
  usesOf,
  withUniqueNames,
} from "./places.ts";
import { type Remark, type Tool, TOOLS } from "./results.ts";
import { isWholeHdd } from "./tracks.ts";
import { type Workload, type WorkloadFlags, workloadOf } from "./workloads.ts";

export interface SetupFlags extends WorkloadFlags, Consent {
  readonly dir?: readonly string[];
  readonly size: number;
  readonly isSizeNamed?: boolean;
  readonly jobFiles?: readonly string[];
  readonly fioOptions?: readonly FioOption[];
  readonly tools?: readonly Tool[];
  readonly simulate?: string;
}

export interface Setup {
  readonly targets: readonly Target[];
  readonly size: number;
  readonly workload: Workload;
  readonly tools: readonly Tool[];
  readonly fio: string | null;
  readonly remarks?: Remark[];
}

const MIB = 2 ** 20;
const MAX_SIMULATED_BYTES = 4096 * MIB;
/** A smaller store reserves too much of its space to be filled to 80 %. */
const LEAST_STEADY_BYTES = 64 * MIB;

export function hasFioJobs({ jobFiles = [], fioOptions }: SetupFlags): boolean {
  return jobFiles.length > 0 || fioOptions !== undefined;
}

export function setUp(flags: SetupFlags): Setup {
  if (flags.seconds === 0) usage("--seconds: a measurement needs at least 1");
  const dirs = flags.dir?.map(spelledOut);
  if (dirs !== undefined && new Set(dirs.map(realPlaceOf)).size < dirs.length) usage("--dir: one place is named twice");
  const plan = hasFioJobs(flags) ? fromJobs(flags, dirs) : fromFlags(flags, dirs);
  const { tools, fio } = toolsOf(flags, plan.workload);
  checkLimits(plan.workload, plan.size, tools);
  return { ...plan, tools, fio };
}

/** The space that every disk can give. Directories on one file system share theirs. */
function spaceOf(dirs: readonly string[]): number {
  const sharers = Map.groupBy(
    dirs.filter((path) => !isBlockDevice(path)),
    fileSystemOf,
  );
  const spaces = [...sharers.values()].map((own) => (freeBytesAt(own[0] ?? ".") * MAX_SPACE_SHARE) / own.length);
  return Math.floor(Math.min(...spaces) / MIB) * MIB;
}

function fromFlags(flags: SetupFlags, dirs = [spelledOut(".")]): Omit<Setup, "tools" | "fio"> {
  if (flags.simulate !== undefined) {
    if (flags.size > MAX_SIMULATED_BYTES)
      usage(`--size: the simulated disk is in memory, and takes at most ${formatSize(MAX_SIMULATED_BYTES)}`);
    const target: Target = { path: "simulated mechanical disk", kind: "simulated", bytes: flags.size, files: [] };
    return { targets: [target], size: flags.size, workload: workloadOf(flags, flags.size) };
  }
  const size = Math.min(flags.size, spaceOf(dirs));
  if (size < LAYOUT.minVolumeBytes) tooLittleSpace(LAYOUT.minVolumeBytes, dirs.join(", "));
  const workload = workloadOf(flags, size, dirs.filter(isWholeHdd));
  for (const path of dirs) checkTarget(path, size, flags);
  const plain = movedTo(dirs, workload.plain);
  const targets = targetsOf(filesOf(plain)).map(
    (target): Target => ({ ...target, kind: isBlockDevice(target.path) ? "device" : "directory", bytes: size }),
  );
  return { targets, size, workload: { ...workload, plain } };
}

function fromJobs(flags: SetupFlags, dirs?: readonly string[]): Omit<Setup, "tools" | "fio"> {
  const texts = (flags.jobFiles ?? []).map((file) => ({ file, text: readJobFile(file) }));
  const remarks: Remark[] = [];
  if (texts.length > 1 && flags.fioOptions?.some(([name]) => name !== "section") === true)
    remarks.push({ level: "note", text: "The options of the command line hold for all job files." });
  const sizeOf = (path: string): number | null =>
    Math.min(...(dirs ?? [path]).map((one) => bytesAt(one) ?? 0), flags.isSizeNamed === true ? flags.size : Infinity) ||
    null;
  const parsed = parseJobFiles(texts, flags.size, flags.fioOptions, sizeOf).map((jobs) => withinLimits(jobs, remarks));
  if ((dirs?.length ?? 0) > 1 && parsed.flat().some(({ verifying }) => verifying !== undefined))
    usage("--dir: a job that verifies takes one disk; give each disk a section");
  const groups = withStreams(dirs === undefined ? withUniqueNames(parsed) : movedTo(dirs, parsed));
  const files = filesOf(groups);
  const [plain, targets] = [splitByDisk(groups, files), targetsOf(files)];
  if (flags.tools?.includes("fio") === true) checkForFio(plain.flat(), files);
  const wantsLogs = plain.flat().some(({ options = {} }) => Object.keys(options).some((name) => LOG_OPTION.test(name)));
  if (wantsLogs && flags.tools?.includes("plain") === false)
    remarks.push({ level: "warning", text: "No logs are written: they need the tool plain in --tools." });
  checkPlaces(targets, flags);
  remarks.push(...notesOnJobs(groups.flat(), targets));
  return { targets, size: endOf(usesOf(plain)), workload: { plain, engine: [] }, remarks };
}

/** fio gives one result for a job, and takes one offset and size for all files of a stream. */
function checkForFio(jobs: readonly PlainJob[], files: readonly JobFile[]): void {
  const disks = new Map(files.map(({ path, disk }) => [path, disk]));
  for (const { name, verifying, shares } of jobs) {
    if (verifying !== undefined) usage("--tools: run a job that verifies with fio itself");
    if (
      shares.some(
        ({ regions }) => new Set(regions.map((one) => `${one.offset} ${one.bytes} ${disks.get(one.path)}`)).size > 1,
      )
    )
      usage(`--tools: the files of job ${name} differ in size or disk; run it with fio itself`);
  }
}

/** By default, fio runs beside our own workloads at full speed. At a fixed rate, its latencies would omit the waiting. */
function toolsOf(flags: SetupFlags, { engine, mergeRates }: Workload): Pick<Setup, "tools" | "fio"> {
  const possible = TOOLS.filter((tool) => (tool === "engine" ? engine.length > 0 : flags.simulate === undefined));
  const wantsFio =
    flags.tools?.includes("fio") ?? (!hasFioJobs(flags) && (flags.rate ?? flags.simulate ?? mergeRates) === undefined);
  const fio = wantsFio ? fioVersion() : null;
  const tools = flags.tools ?? possible.filter((tool) => tool !== "fio" || fio !== null);
  if (tools.length === 0 || tools.some((tool) => !possible.includes(tool))) {
    usage("the simulated disk runs only the engine; job files and --preset etcd run only fio and plain");
  }
  if (tools.includes("fio") && fio === null) throw new CommandError(EXIT.failed, FIO_MISSING);
  return { tools, fio };
}

function checkLimits({ plain, engine, mergeRates }: Workload, size: number, tools: readonly Tool[]): void {
  const need = (bytes: number, what: string): void => {
    if (size < bytes) usage(`${what} needs a --size of ${formatSize(bytes)} or more; this run has ${formatSize(size)}`);
  };
  if (mergeRates !== undefined) need(LEAST_STEADY_BYTES, "--steady");
  for (const { bytes } of engine)
    need(Math.ceil(bytes / 1024) * 1024 * (tools.includes("engine") ? 256 : 8), `a value of ${formatSize(bytes)}`);
  for (const job of plain.flat()) need(endOf(regionsOf(job)), job.name);
  const byDir = plain.flatMap((group) => [...Map.groupBy(group, ({ dir }) => dir).values()]);
  for (const group of [...byDir, ...engine.map((job) => [inFile("", job)])]) {
    if (
      group.reduce((sum, job) => sum + (queueOf(job) === "threads" ? job.callers : job.shares.length), 0) > MAX_CALLERS
    )
      usage(`at most ${MAX_CALLERS} callers can run at once`);
    if (group.reduce((sum, job) => sum + job.callers * largestOf(job), 0) > MAX_BUFFER_BYTES) {
      usage(`the blocks or values of all callers can have at most ${formatSize(MAX_BUFFER_BYTES)} together`);
    }
  }
}
