/** Checks every place of a run of jobs before anything is written: other data, other users, and free space. */
import { accessSync, closeSync, constants, existsSync, statfsSync, statSync } from "node:fs";
import { formatSize } from "../../../config/index.ts";
import { loadAddon } from "../../../storage/native/addon.ts";
import { existingAbove } from "../../../storage/places/mounts.ts";
import { contentOf, mistakeAt } from "../../../storage/places/place.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { checkTarget, type Consent, isBlockDevice, openTarget, usage } from "../target.ts";
import { holdsTestData } from "../verify/streams.ts";
import { endOf, writes } from "./jobs.ts";
import { bytesAt, type JobFile, type Target } from "./places.ts";

/** Of the free space of a file system, for temporary files. */
export const MAX_SPACE_SHARE = 0.4;

export function tooLittleSpace(bytes: number, where: string): never {
  throw new CommandError(
    EXIT.io,
    `the benchmark needs ${formatSize(bytes)}, and takes at most ${MAX_SPACE_SHARE * 100} % of the free space of ${where}`,
  );
}

export function freeBytesAt(path: string): number {
  const { bavail, bsize, blocks } = statfsSync(existingAbove(path));
  return blocks === 0 ? Infinity : bavail * bsize;
}

export function fileSystemOf(path: string): number {
  return statSync(existingAbove(path)).dev;
}

function checkOverwriting(file: string, { destroy }: Consent): void {
  if (destroy !== true)
    usage(`${file} exists, and the job would overwrite it: add --destroy. It contains ${contentOf(file).description}`);
  const fd = openTarget(file, constants.O_RDWR);
  const isFree = loadAddon().tryLock(fd);
  closeSync(fd);
  if (!isFree) throw new CommandError(EXIT.data, `${file} is in use; nothing was written`);
}

function checkNew({ path, uses, isVerified }: JobFile): void {
  const { options = {}, verifying, kept = [], dir } = uses[0]?.job ?? {};
  if (verifying?.onlyChecks === true && kept.some((one) => one.path === path && !one.lacksState))
    usage(`there is no ${path} to verify; check its name and its disk`);
  if (dir !== undefined && !isVerified) return;
  const mistake = options.filename === undefined ? null : mistakeAt(path);
  if (mistake !== null) usage(mistake);
  if (options.allow_file_create === "0" && !existsSync(path)) usage(`allow_file_create=0: there is no ${path}`);
}

/** A file of an earlier verifying job may be overwritten without consent, and so may an empty one. */
function checkExisting({ path, uses, layout, isVerified }: JobFile, consent: Consent): void {
  const bytes = bytesAt(path) ?? usage(`${path} is neither a file nor a block device`);
  const [end, writers] = [endOf(uses), uses.filter(({ job }) => writes(job))];
  if (isBlockDevice(path) ? bytes < end : layout !== null && writers.length === 0)
    usage(`${path} is smaller than the job's size of ${formatSize(end)}`);
  if (writers.length === 0) accessSync(path, constants.R_OK);
  else if (isBlockDevice(path)) checkTarget(path, end, consent);
  else if (
    !isVerified ||
    (bytes > 0 && (consent.destroy === true || !writers.every((use) => holdsTestData(use, use.job))))
  )
    checkOverwriting(path, consent);
}

/** The space that a file takes from its file system during the run. */
function growthOf({ path, uses, layout, isTemporary, isVerified }: JobFile): number {
  if (layout === null && !isVerified) return 0;
  let end = layout?.how === "written" || layout?.how === "allocated" ? layout.bytes : 0;
  let taken = end;
  for (const { offset, bytes } of uses.filter(({ job }) => writes(job)).sort((a, b) => a.offset - b.offset)) {
    taken += Math.max(0, offset + bytes - Math.max(offset, end));
    end = Math.max(end, offset + bytes);
  }
  return isTemporary ? taken : Math.max(0, taken - 512 * (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0));
}

/** Files that stay may take all free space, since a user may want to verify all of a disk. */
function checkSpace(where: string, files: readonly JobFile[]): void {
  const byGroup = new Map<number, number>();
  let kept = 0;
  for (const file of files) {
    const [bytes, first, last] = [growthOf(file), file.uses[0]?.group ?? 0, file.uses.at(-1)?.group ?? 0];
    if (!file.isTemporary) kept += bytes;
    else for (let group = first; group <= last; group++) byGroup.set(group, (byGroup.get(group) ?? 0) + bytes);
  }
  const [temporary, free] = [Math.max(0, ...byGroup.values()), freeBytesAt(where)];
  if (temporary > free * MAX_SPACE_SHARE) tooLittleSpace(temporary, where);
  if (temporary + kept > free)
    throw new CommandError(
      EXIT.io,
      `the jobs' files need ${formatSize(temporary + kept)}, which is more than the free space of ${where}`,
    );
}

export function checkPlaces(targets: readonly Target[], consent: Consent): void {
  const isNew = (file: JobFile): boolean => file.isTemporary || !existsSync(file.path);
  for (const { path, files } of targets) {
    for (const file of files) (isNew(file) ? checkNew : checkExisting)(file, consent);
    if (!files.some((file) => isNew(file) && file.layout !== null)) continue;
    checkTarget(path, 0, consent);
    accessSync(existingAbove(path), constants.W_OK);
  }
  const mounted = targets.filter(({ path }) => !isBlockDevice(path));
  for (const own of Map.groupBy(mounted, ({ path }) => fileSystemOf(path)).values())
    checkSpace(
      own[0]?.path ?? ".",
      own.flatMap(({ files }) => files),
    );
}
