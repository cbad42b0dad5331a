/** Fits the jobs of fio to the limits of this tool, and says where they do not run exactly as in fio. */
import { isAbsolute } from "node:path";
import { byteSize } from "../units.ts";
import { bytesOf, directionsOf, misreadTimesOf, remarksOn, sizesOf, SYNCHRONOUS, valueFor } from "./fio-options.ts";
import { endOf, MAX_BUFFER_BYTES, MAX_CALLERS, MAX_QUEUED, type PlainJob, queueOf, regionsOf, writes } from "./jobs.ts";
import { bytesAt, type JobFile, type Target } from "./places.ts";
import { contentOf, opensAsItGoes, overlapOf } from "./plain-options.ts";
import type { Remark } from "./results.ts";

/** A sentence that follows the name of a job, and whether it applies. */
type Note = readonly [applies: boolean, text: string];
type Files = ReadonlyMap<string, JobFile>;

const UNUSED_BY_VERIFY =
  /^(random_.*|norandommap|percentage_random|blockalign|thinktime.*|rate_process|iodepth_.*|.*buffer.*|fadvise_hint|invalidate)$/;

export function largestOf({ options, bytes, readShare }: PlainJob): number {
  return options === undefined ? bytes : Math.max(...directionsOf(readShare).flatMap((one) => sizesOf(options, one)));
}

/** Lowers the depths of a group until its threads, queues and buffers fit. */
export function withinLimits(group: readonly PlainJob[], remarks: Remark[]): PlainJob[] {
  const sum = (of: (job: PlainJob) => number): number => group.reduce((total, job) => total + job.callers * of(job), 0);
  return group.map((job) => {
    const { name, callers, shares } = job;
    const depthWithin = (operations: number): number =>
      Math.max(
        1,
        Math.floor(
          (callers / shares.length) * Math.min(1, operations / sum(() => 1), MAX_BUFFER_BYTES / sum(largestOf)),
        ),
      );
    const most = queueOf(job) === "threads" ? MAX_CALLERS : MAX_QUEUED;
    const depth = depthWithin(most);
    const limit = `at most ${most} operations and ${byteSize(MAX_BUFFER_BYTES)} can be in flight`;
    if (depth * shares.length < callers)
      remarks.push({
        level: "warning",
        text: `"${name}" has iodepth=${depth} in place of ${callers / shares.length}: ${limit}. Its latencies are lower for that; fio runs the full depth.`,
      });
    return { ...job, callers: depth * shares.length, threadDepth: depthWithin(MAX_CALLERS) };
  });
}

/** Streams with the same region agree on its content, but these do not. */
function hasShiftedRegions(job: PlainJob): boolean {
  return [...Map.groupBy(regionsOf(job), ({ path }) => path).values()].some((own) =>
    own.some(({ offset, bytes }, i) => {
      const next = own[i + 1]?.offset ?? offset;
      return next > offset && next < offset + bytes;
    }),
  );
}

function onVerifying(job: PlainJob): Note[] {
  const { options = {}, verifying, callers, readShare, sizes, direct } = job;
  if (verifying === undefined)
    return [[options.do_verify === "1", "checks no data: do_verify needs verify, such as verify=crc32c."]];
  const { onlyChecks, isScan, readsBack, loadsState, hasHeaders } = verifying;
  const unused = Object.keys(options).filter((name) => UNUSED_BY_VERIFY.test(name));
  return [
    [
      true,
      "verifies, which can limit its speed. It uses threads with pread and pwrite, and gives the page cache no hints.",
    ],
    [
      callers > job.shares.length && job.order === "sequential",
      "has several threads for a file, whose operations can overtake each other.",
    ],
    [
      !onlyChecks && hasShiftedRegions(job),
      "has numjobs that overwrite each other, so a sound disk can fail, as with fio. Make offset_increment at least as large as size.",
    ],
    [unused.length > 0, `verifies each block once in a pass, and ignores ${unused.join(", ")}.`],
    [
      !direct && (onlyChecks || readsBack || readShare > 0),
      "reads with direct I/O, because the page cache would hide what the disk holds.",
    ],
    [
      readShare % 1 !== 0,
      "writes every block, and the reads of its mix come on top; fio divides the blocks between both.",
    ],
    [
      sizes !== undefined || `${options.bs}`.includes(","),
      "takes its block sizes in a fixed order, and the same ones for reads and writes.",
    ],
    [`${options.size}${options.offset}${options.offset_increment}`.includes("%"), "rounds percentages down to 4 KiB."],
    [!hasHeaders && !onlyChecks, "does not lay out its file, which grows with the writes."],
    [
      !hasHeaders && options.verify === undefined,
      "has blocks without headers, so a misplaced block goes unseen. Headers need version 0.7.0 as the writer, and multiples of 512 bytes.",
    ],
    [loadsState && readShare < 1 && options.verify_only !== "1", "loads a state, so it only checks."],
    [onlyChecks && !isScan, "reads each written block, whatever its runtime."],
    [
      onlyChecks && (readShare < 1 || loadsState) && options.loops !== undefined,
      "reads each written block once, whatever its loops.",
    ],
    [
      !onlyChecks && readsBack && Number.isFinite(job.seconds),
      "reads its last writes back after its runtime; fio leaves them unchecked.",
    ],
    [
      !onlyChecks && readsBack && (options.io_size ?? options.number_ios) !== undefined,
      "counts only writes towards io_size and number_ios; fio also counts the blocks that it reads back.",
    ],
    [!onlyChecks && readsBack && options.do_verify === "0", "reads its backlog back; with do_verify=0, fio does not."],
    [!onlyChecks && !readsBack, "does not read its blocks back: verify_only does that later."],
  ];
}

function onFiles(job: PlainJob, files: Files): Note[] {
  const { options = {}, regionBytes, verifying, dir, shares } = job;
  const [regions, least] = [regionsOf(job), Math.min(job.bytes, ...(job.sizes ?? []))];
  const own = [...new Set(regions.flatMap(({ path }) => files.get(path) ?? []))];
  const disks = new Set(own.map(({ disk }) => disk)).size;
  const sizeOf = (path: string): number => Math.max(bytesAt(path) ?? 0, endOf(files.get(path)?.uses ?? []));
  return [
    [(options.size ?? options.filesize) === undefined, `has no size, and uses ${byteSize(regionBytes)}.`],
    [/[-:]/.test(options.filesize ?? ""), "draws other sizes from the range of filesize than fio does."],
    [
      regions.some(({ path, offset, bytes }) => bytes % least !== 0 && sizeOf(path) > offset + bytes),
      "ends with its last whole block; fio can add one that reaches beyond the size.",
    ],
    [
      shares.length > 1 && options.group_reporting !== "1",
      "has one result for its numjobs in the table; fio's formats list each.",
    ],
    [
      shares.length > 1 && options.filename === undefined && options.filename_format?.includes("$jobnum") === false,
      "runs all its numjobs; without $jobnum in filename_format, fio 3.33 runs only one.",
    ],
    [
      job.order !== "sequential" &&
        options.percentage_random === "0" &&
        (options.openfiles ?? options.file_service_type) !== undefined,
      "leaves a file at its end; with percentage_random=0, fio can stay in it, and never reach the other files.",
    ],
    [disks > 1, `has a result for each of its ${disks} disks in the table; fio's formats have their sum.`],
    [
      own[0]?.path === dir && (options.filename === undefined ? regions.length > 1 : regions.length > shares.length),
      `uses ${dir} in place of all its files.`,
    ],
    [
      options.directory !== undefined && isAbsolute(options.filename ?? options.filename_format ?? ""),
      "has an absolute file name; fio would put the directory before it.",
    ],
    [
      dir === undefined && own.some(({ isTemporary, path }) => isTemporary && bytesAt(path) !== null),
      "works on new files, and spares those that have its name; choose them with filename.",
    ],
    [
      own.some(({ isTemporary, layout, path }) => !isTemporary && layout !== null && (bytesAt(path) ?? 0) > 0),
      "extends a file that is too short; fio would replace it.",
    ],
    [
      options.unlink === "1" &&
        own.some((file) => (!file.isTemporary && verifying === undefined) || file.uses.length > 1),
      "does not unlink a file that it has found, or that another job still needs.",
    ],
    [options.create_on_open === "1" && job.fresh !== true, "finds its new files filled, in spite of create_on_open."],
    [
      !opensAsItGoes(job) && (options.create_on_open === "1" || regions.length > shares.length),
      "creates and opens all its files before the clock starts; fio opens and closes them as it goes.",
    ],
  ];
}

function onFlushes(job: PlainJob): Note[] {
  const { options = {}, flushEvery, readShare, shares } = job;
  const flushes = flushEvery > 0 && writes(job);
  const isQueued = /^(io_uring|posixaio)$/.test(options.ioengine ?? "");
  return [
    [
      flushes && isQueued && Number(options.number_ios) > 0,
      "does not count flushes towards number_ios; fio counts those in its queue.",
    ],
    [flushes && readShare > 0, "counts only writes towards a flush; in a mix, fio 3.33 flushes more often."],
    [
      flushes && job.verifying !== undefined,
      "also flushes when its last write completes the count; fio omits that flush.",
    ],
    [
      flushes && options.ioengine === "libaio" && job.callers > shares.length,
      "makes every flush that is due; fio 3.33 skips some while its queue fills.",
    ],
    [
      isQueued && (flushes || (writes(job) && [options.end_fsync, options.fsync_on_close].includes("1"))),
      `waits for each flush; with ${options.ioengine}, fio 3.33 queues flushes, and can make more of them.`,
    ],
    [
      flushes && regionsOf(job).length > shares.length,
      "flushes the file of its last write; fio flushes the file whose turn is next.",
    ],
    [
      readShare === 1 && /rw|write/.test(options.rw ?? ""),
      "never writes, so it opens its files only for reading, and does not flush.",
    ],
  ];
}

/** A pass can take more than `size`: in a larger file, in a sequential mix, or if it visits blocks twice. */
function restartsEarlierInFio(job: PlainJob): boolean {
  const {
    options: { ioengine = "psync", size = "", percentage_random: random = "100" } = {},
    regionBytes,
    order,
    readShare,
    shares,
  } = job;
  const sizeBytes = Math.min(bytesOf(size) || Infinity, regionBytes);
  const isLonger = order === "sequential" ? readShare % 1 !== 0 : overlapOf(job) !== "never" || random !== "100";
  return (
    !SYNCHRONOUS.test(ioengine) && (shares[0]?.totalBytes ?? 0) > sizeBytes && (isLonger || sizeBytes < regionBytes)
  );
}

function onLoad(job: PlainJob): Note[] {
  const { options = {}, operations, rampSeconds = 0, sizes, verifying } = job;
  const isDeep = Number(options.iodepth) > 1;
  return [
    [
      isDeep && options.ioengine === "libaio" && !job.direct,
      "has no real depth, as in fio: libaio overlaps only direct I/O.",
    ],
    [
      isDeep && options.ioengine === "posixaio",
      "has one thread for each file, as posixaio has with glibc. For a deep queue, use libaio.",
    ],
    [
      job.callers > job.shares.length && /[1-9]/.test(options.thinktime ?? ""),
      "thinks after thinktime_blocks submissions; fio counts completions, and so fills its queue first.",
    ],
    [
      job.readShare % 1 !== 0 && contentOf(options).noiseBytes === 0,
      "gives every write the chosen content; in a mix, fio writes back what it has read.",
    ],
    [
      restartsEarlierInFio(job),
      "begins a new pass at the end of its region; with this ioengine, fio begins one when it has done size.",
    ],
    [
      isDeep && !opensAsItGoes(job) && Number(options.openfiles) < regionsOf(job).length / job.shares.length,
      "keeps its full depth; at the limit of openfiles, fio waits for its queue.",
    ],
    [
      job.order === 0 && Math.min(...sizesOf(options, "read")) !== Math.min(...sizesOf(options, "write")),
      "does its whole amount; with other block sizes for reads than for writes, fio can end a random pass early.",
    ],
    [options.time_based === "1" && operations !== undefined, "has no runtime, so time_based has no effect, as in fio."],
    [isDeep && options.ioengine === "vsync", "makes a call for each block; with vsync, fio can join neighbours."],
    [
      verifying === undefined && overlapOf(job) === "unlike fio",
      "can visit a block twice in a pass, as with norandommap.",
    ],
    [
      job.order !== "sequential" &&
        options.random_generator === "lfsr" &&
        directionsOf(job.readShare).some(
          (one) => bytesOf(valueFor(one, options.blockalign) ?? "") > Math.min(...sizesOf(options, one)),
        ),
      "stays in its region; with lfsr and a blockalign above bs, fio 3.33 draws offsets beyond it, and ends at the first one.",
    ],
    [Number(job.order) > 0, "has other popular blocks than fio, and only approximates Zipf's distribution."],
    [
      operations !== undefined && rampSeconds > 0,
      verifying === undefined
        ? "does its whole amount after ramp_time, and begins it with a new, empty queue."
        : "counts the work of ramp_time towards its amount.",
    ],
    [
      Number(options.loops) > 1 && bytesOf(options.io_size ?? "") > job.regionBytes,
      "multiplies io_size by loops; fio 3.33 does less.",
    ],
    [
      /[1-9]/.test(`${options.rate}${options.rate_iops}`) && verifying === undefined,
      "has a fixed rate, so its latencies count from the time when an operation was due; fio's formats leave that wait out.",
    ],
    [options.rate !== undefined && sizes !== undefined, "turns its rate into operations of the mean size."],
    [
      options.exitall === "1",
      "ends its own group when all numjobs of a section have ended; in fio, exitall ends each group with its first job.",
    ],
  ];
}

function onUnits({ options = {} }: PlainJob): Note {
  const names = misreadTimesOf(options).join(", ");
  return [names !== "", `has sec or min in ${names}; fio 3.33 takes these units for microseconds. Write s or m.`];
}

export function notesOnJobs(jobs: readonly PlainJob[], targets: readonly Target[]): Remark[] {
  const all = targets.flatMap((target) => target.files);
  const files = new Map(all.map((file) => [file.path, file]));
  const notes = jobs.flatMap((job) => {
    const own = [...onFiles(job, files), ...onVerifying(job), ...onFlushes(job), ...onLoad(job), onUnits(job)];
    return [...(job.notes ?? []), ...own.flatMap(([applies, text]) => (applies ? text : []))].map((text) => ({
      job,
      text,
    }));
  });
  const sentences = [...Map.groupBy(notes, ({ text }) => text)].map(([text, own]) => {
    const names = [...new Set(own.map(({ job }) => `"${job.name}"`))];
    return `${names.length > 1 ? "Each of " : ""}${names.join(", ")} ${text}`;
  });
  if (all.some(({ isTemporary }) => isTemporary))
    sentences.push("New files are in a temporary folder, and are removed after their last job; fio would keep them.");
  for (const { kind, path } of targets)
    if (kind === "device")
      sentences.push(
        `If ${path} was empty, the test data that a store would find are erased at the end; fio would leave them.`,
      );
  if (jobs.some(({ delaySeconds = 0 }) => delaySeconds > 0) && jobs.some(({ group = 0 }) => group > 0))
    sentences.push(
      "A startdelay counts from the start of its group, and stonewall waits for it. fio counts from the start of the run, and lets later groups overtake.",
    );
  const options = new Set(jobs.flatMap((job) => Object.keys(job.options ?? {})));
  return [...remarksOn(options), ...sentences].map((text) => ({ level: "note", text }));
}
