/**
 * Decides to which disk each file of a run belongs, whether it is temporary, and how it is laid out. A disk is a device,
 * an existing file or a folder. guards.ts checks the result.
 */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { deviceBytesOf } from "../../../storage/places/disks.ts";
import { isWithin, realPlaceOf } from "../../../storage/places/mounts.ts";
import { isBlockDevice } from "../target.ts";
import { pathsOf } from "./fio-options.ts";
import { endOf, type PlainJob, type Region, regionsOf, withRegions, writes } from "./jobs.ts";

export type Groups = readonly (readonly PlainJob[])[];

export interface Use extends Region {
  readonly job: PlainJob;
  readonly group: number;
}

/** How a file gets its size before its first job. "grown": by the writes of that job. */
export interface Layout {
  readonly bytes: number;
  readonly how: "written" | "allocated" | "sparse" | "grown";
  /** Its options describe the content. */
  readonly job: PlainJob;
}

export interface JobFile {
  readonly path: string;
  readonly disk: string;
  /** The jobs get a new file in a temporary folder of the disk, and never touch `path`. */
  readonly isTemporary: boolean;
  readonly isVerified: boolean;
  /** Null: the file is large enough. */
  readonly layout: Layout | null;
  /** In the order of the jobs. */
  readonly uses: readonly Use[];
}

export interface Target {
  readonly path: string;
  /** "device": see UsedDevice. "as-is": a place without temporary files. */
  readonly kind: "directory" | "device" | "as-is" | "simulated";
  /** The part that a store may take. */
  readonly bytes: number;
  readonly files: readonly JobFile[];
}

/** Null: the path is no file or device. */
export function bytesAt(path: string): number | null {
  const facts = statSync(path, { throwIfNoEntry: false });
  return facts?.isFile() === true ? facts.size : facts?.isBlockDevice() === true ? deviceBytesOf(path) : null;
}

export function usesOf(groups: Groups): Use[] {
  return groups.flatMap((jobs, group) => jobs.flatMap((job) => regionsOf(job).map((one) => ({ ...one, job, group }))));
}

/** Names that lead to the same file become one name. The name of a folder stands for a new file in it. */
export function withUniqueNames(groups: Groups): Groups {
  const names = new Map<string, string>();
  const rename = (region: Region): Region => {
    const facts = statSync(region.path, { throwIfNoEntry: false, bigint: true });
    const path = facts?.isDirectory() === true ? join(region.path, "plogdb-bench-disk.dat") : region.path;
    const identity =
      facts === undefined ? realPlaceOf(path) : facts.isBlockDevice() ? `${facts.rdev}` : `${facts.dev} ${facts.ino}`;
    if (!names.has(identity)) names.set(identity, path);
    return { ...region, path: names.get(identity) ?? path };
  };
  return groups.map((jobs) => jobs.map((job) => withRegions(job, rename)));
}

/** Gives each of --dir a copy of all jobs. In a file or device, the files of a job follow each other. */
export function movedTo(dirs: readonly string[], groups: Groups): Groups {
  const verified = new Set(usesOf(groups).flatMap(({ job, path }) => (job.verifying === undefined ? [] : path)));
  const move = (job: PlainJob, dir: string): PlainJob => {
    if (bytesAt(dir) === null)
      return withRegions(job, (one) => ({
        ...one,
        path: join(resolve(dir), verified.has(one.path) ? basename(one.path) : one.path),
      }));
    const starts = new Map<string, number>();
    let start = 0;
    for (const [path, regions] of Map.groupBy(regionsOf(job), (one) => one.path)) {
      starts.set(path, start);
      const bytes = endOf(regions) - (regions[0]?.offset ?? 0);
      if (!verified.has(path)) start += bytes - (bytes % Math.min(job.bytes, ...(job.sizes ?? [])));
    }
    return withRegions(job, ({ path, offset, bytes }) => ({
      path: dir,
      offset: offset + (starts.get(path) ?? 0),
      bytes,
    }));
  };
  return groups.map((jobs) => dirs.flatMap((dir) => jobs.map((job) => ({ ...move(job, dir), dir }))));
}

function howOf({
  fresh,
  verifying,
  options: { fallocate = "", create_on_open: isLate } = {},
}: PlainJob): Layout["how"] {
  // With anything but its pattern in the file, such a job could not run again without --destroy.
  if (verifying?.hasHeaders === false) return "grown";
  if (fresh !== true) return "written";
  return isLate === "1" || /^(0|none)$/.test(fallocate) ? "grown" : fallocate === "truncate" ? "sparse" : "allocated";
}

/** As in fio, the last job that finds the file too short decides. */
function layoutOf(uses: readonly Use[], presentBytes: number): Layout | null {
  let [layout, size]: [Layout | null, number] = [null, presentBytes];
  for (const { job, offset, bytes } of uses) {
    const [end, how] = [offset + bytes, howOf(job)];
    if (end <= size || job.verifying?.onlyChecks === true || (how === "grown" && layout !== null)) continue;
    layout = { bytes: end, how, job };
    if (how !== "grown") size = end;
  }
  return layout;
}

/** New folders that `filename_format` makes below a job's directory are no disks. */
function folderOf(path: string, { options: { directory = ".", filename } = {} }: PlainJob): string {
  const folders = filename !== undefined || existsSync(dirname(path)) ? [] : pathsOf(directory);
  return folders.map((folder) => resolve(folder)).find((folder) => isWithin(path, folder)) ?? dirname(path);
}

function fileOf(path: string, uses: readonly Use[], first: PlainJob): JobFile {
  const [present, isVerified] = [bytesAt(path), uses.some(({ job }) => job.verifying !== undefined)];
  if (isBlockDevice(path) && (first.dir ?? path) === path) {
    // fio lays out no device. The workloads of this tool must not read blocks that were never written.
    const own = uses.filter(({ job }) => job.options === undefined && job.fresh !== true);
    return { path, disk: path, isTemporary: false, isVerified, layout: layoutOf(own, 0), uses };
  }
  const isNamed = uses.some(({ job }) => (job.options?.filename ?? job.options?.filename_format) !== undefined);
  const isOnlyRead = (present ?? 0) >= endOf(uses) && !uses.some(({ job }) => writes(job));
  const isTaken = first.dir === undefined ? existsSync(path) && (isNamed || isOnlyRead) : first.dir === path;
  const isAlone = uses.every(({ job }) => job.options?.filename !== undefined && job.shares[0]?.regions.length === 1);
  const isTemporary = !isTaken && !isVerified;
  const disk = first.dir ?? (isTaken && isAlone && !isVerified ? path : folderOf(path, first));
  return { path, disk, isTemporary, isVerified, layout: layoutOf(uses, isTemporary ? 0 : (present ?? 0)), uses };
}

export function filesOf(groups: Groups): JobFile[] {
  return [...Map.groupBy(usesOf(groups), ({ path }) => path)].flatMap(([path, uses]) =>
    uses.slice(0, 1).map(({ job }) => fileOf(path, uses, job)),
  );
}

export function targetsOf(all: readonly JobFile[]): Target[] {
  return [...Map.groupBy(all, ({ disk }) => disk)].map(([path, files]) => {
    const uses = files.flatMap((file) => file.uses);
    const bytes = endOf(uses.filter(({ job }) => writes(job)));
    // A job with an offset means to leave the beginning of a device alone.
    const isSpared = uses.some(({ job }) => job.verifying !== undefined || (job.options?.offset ?? "0") !== "0");
    if (isBlockDevice(path) && bytes > 0 && !isSpared) return { path, kind: "device", bytes, files };
    return { path, kind: files.some(({ isTemporary }) => isTemporary) ? "directory" : "as-is", bytes, files };
  });
}

/** The streams of a job that begin on different disks become jobs of their own. */
export function splitByDisk(groups: Groups, files: readonly JobFile[]): Groups {
  const disks = new Map(files.map(({ path, disk }) => [path, disk]));
  const split = (job: PlainJob): PlainJob[] => {
    const parts = [...Map.groupBy(job.shares, ({ regions }) => disks.get(regions[0]?.path ?? "")).values()];
    if (parts.length === 1) return [job];
    return parts.map((shares) => ({
      ...job,
      shares,
      callers: (job.callers / job.shares.length) * shares.length,
      rate: (job.rate / job.shares.length) * shares.length,
      options: { ...job.options, numjobs: String(shares.length) },
      ...(job.kept && { kept: job.kept.filter(({ path }) => shares.some(({ regions }) => regions[0]?.path === path)) }),
    }));
  };
  return groups.map((jobs) => jobs.flatMap(split));
}
