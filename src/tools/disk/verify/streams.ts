/** Gives verifying jobs their streams and states, and recognizes the data of earlier runs in their files. */
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { resolve } from "node:path";
import { SECTOR_BYTES } from "../crash/blocks.ts";
import { type PlainJob, type Region, regionsOf, type Stream, writes } from "../measure/jobs.ts";
import { hasCode, usage } from "../target.ts";
import { type Content, examine } from "./sectors.ts";
import { type Block, type Geometry, Sequence } from "./sequence.ts";
import { loadState } from "./state.ts";

/** So many blocks show whether a file has headers. */
const SAMPLED_BLOCKS = 64;
const HEADERS: Content = { pattern: null, hasHeaders: true };

export function geometryOf(
  { regionBytes, bytes, sizes = [bytes], order }: PlainJob,
  { offset }: Pick<Region, "offset">,
): Geometry {
  return { offset, bytes: regionBytes - (regionBytes % Math.min(...sizes)), sizes, isRandom: order !== "sequential" };
}

/** Version 0.6.0 took `verify_pattern` without `verify` for a pattern without headers. Null: this is no such job. */
function oldContentOf({ options, verifying }: PlainJob): Content | null {
  return verifying === undefined || options?.verify !== undefined
    ? null
    : { pattern: verifying.pattern, hasHeaders: false };
}

/** A loaded state knows who has written the blocks. Otherwise the first blocks show it. */
function hasOldBlocks(job: PlainJob, region: Region, stateFile: string): boolean {
  const content = oldContentOf(job);
  if (content === null || !existsSync(region.path)) return false;
  if (job.verifying?.loadsState === true) return existsSync(stateFile) && loadState(stateFile).hasHeaders !== true;
  let [count, isOld] = [0, false];
  for (const [data, block] of blocksOf(region, job)) {
    if (count++ === SAMPLED_BLOCKS) break;
    if (data === null) continue;
    if (data.length % SECTOR_BYTES === 0 && examine(data, block, HEADERS).isOurs) return false;
    // Zeros are also what a disk shows that has lost everything.
    isOld ||= examine(data, block, content).isOurs && data.some((byte) => byte !== 0);
  }
  return isOld;
}

function partsOf(groups: readonly (readonly PlainJob[])[]) {
  let count = 0;
  return groups.flatMap((jobs, group) =>
    jobs.flatMap((job) =>
      job.shares.flatMap(({ regions }) => {
        const index = count++ + (job.skippedStreams ?? 0);
        const name = `local-${(job.options?.name ?? "").replaceAll("/", ".")}-${index}-verify.state`;
        const stateFile = resolve(job.options?.["aux-path"] ?? ".", name);
        return regions.map((region) => ({ ...region, job, group, stateFile, end: region.offset + region.bytes }));
      }),
    ),
  );
}

function withOldContent(groups: readonly (readonly PlainJob[])[]): PlainJob[][] {
  const written = new Set(
    groups
      .flat()
      .filter(writes)
      .flatMap(regionsOf)
      .map(({ path }) => path),
  );
  const old = partsOf(groups).filter((one) => !written.has(one.path) && hasOldBlocks(one.job, one, one.stateFile));
  return groups.map((jobs) =>
    jobs.map((job) =>
      job.verifying !== undefined && old.some((one) => one.job === job)
        ? { ...job, verifying: { ...job.verifying, hasHeaders: false } }
        : job,
    ),
  );
}

/** Adds `kept` to the jobs that verify. */
export function withStreams(given: readonly (readonly PlainJob[])[]): PlainJob[][] {
  const groups = withOldContent(given);
  const all = partsOf(groups);
  type Part = (typeof all)[number];
  const writersAt = (own: Part): Part[] =>
    all.filter(
      (one) =>
        one !== own && one.job.readShare < 1 && one.path === own.path && one.offset < own.end && own.offset < one.end,
    );
  const loaders = all.filter(({ job }) => job.verifying?.loadsState === true);
  const saved = loaders.filter(({ stateFile }) => existsSync(stateFile));
  // Without any state, the name or the folder is wrong, and loading says so.
  const runs = new Map((saved.length > 0 ? saved : loaders).map((one) => [one, loadState(one.stateFile).run]));
  const unreached = new Set(
    loaders.filter((own) => {
      const run = runs.get(own);
      return run === undefined || writersAt(own).some((one) => one.group < own.group && (runs.get(one) ?? 0) > run);
    }),
  );
  const streamOf = (own: Part): Stream => {
    const { job, group, path, offset, stateFile } = own;
    const others = writersAt(own).filter((one) => !unreached.has(one));
    const beside = others.filter((one) => one.group === group);
    const contentOf = ({ verifying, options }: PlainJob): string =>
      `${verifying?.hasHeaders} ${options?.verify_pattern}`;
    const spoiler = beside.find((one) => writes(one.job) && (!writes(job) || contentOf(one.job) !== contentOf(job)));
    if (spoiler !== undefined)
      usage(`job ${job.name} would verify blocks while job ${spoiler.job.name} changes them; add stonewall`);
    return {
      path,
      offset,
      stateFile,
      isShared: beside.length > 0,
      isOverwritten: others.some((one) => one.group > group),
      later: others.flatMap((one) =>
        one.group > group && !writes(job) && one.job.verifying?.onlyChecks === true
          ? [{ offset: one.offset, end: one.end, content: one.job.verifying }]
          : [],
      ),
      lacksState: unreached.has(own),
    };
  };
  return groups.map((jobs) =>
    jobs.map((job) =>
      job.verifying === undefined ? job : { ...job, kept: all.filter((one) => one.job === job).map(streamOf) },
    ),
  );
}

/** The blocks of a region up to the end of its file. Null: unreadable. */
function* blocksOf(region: Region, job: PlainJob): Generator<[Buffer | null, Block]> {
  const sequence = new Sequence({ ...geometryOf(job, region), isRandom: false });
  const [buffer, fd] = [Buffer.alloc(Math.max(...sequence.geometry.sizes)), openSync(region.path, "r")];
  try {
    for (let serial = 0; serial < sequence.blocks; serial++) {
      const block = sequence.at(serial);
      try {
        const bytes = readSync(fd, buffer, 0, block.bytes, block.offset);
        if (bytes === 0) return;
        yield [buffer.subarray(0, bytes), block];
      } catch (error) {
        if (!hasCode(error, "EIO", "ENODATA", "EILSEQ")) throw error;
        yield [null, block];
      }
    }
  } finally {
    closeSync(fd);
  }
}

/** True if an earlier run has written the region. One header shows that, but other files can begin with a bare pattern. */
export function holdsTestData(region: Region, job: PlainJob): boolean {
  const [sector, fd] = [Buffer.alloc(SECTOR_BYTES), openSync(region.path, "r")];
  try {
    readSync(fd, sector, 0, SECTOR_BYTES, region.offset);
  } finally {
    closeSync(fd);
  }
  if (examine(sector, region, HEADERS).isOurs) return true;
  const content = job.verifying?.hasHeaders === false ? job.verifying : oldContentOf(job);
  if (content === null || sector.every((byte) => byte === 0)) return false;
  for (const [data, block] of blocksOf(region, job))
    if (data === null || examine(data, block, content).damage !== null) return false;
  return true;
}
