/**
 * Sequential reads at the beginning, in the middle and at the end of an HDD. The outer tracks come first, and hold about
 * twice as much as the inner ones. All other jobs stay within `--size`, so they see only the fastest part.
 */
import { deviceBytesOf, partitionOf } from "../../../storage/places/disks.ts";
import { isBlockDevice } from "../target.ts";
import { factsOf } from "./facts.ts";
import { inFile, type PlainJob, type TimedJob, withRegions } from "./jobs.ts";

/** `place`: 0 is the beginning of the disk, and 1 its end. */
export const TRACKS = [
  { name: "sequential reads, outer tracks", place: 0 },
  { name: "sequential reads, middle tracks", place: 0.5 },
  { name: "sequential reads, inner tracks", place: 1 },
] as const;

/** Far more than the cache of a disk holds, in case the reads begin again. */
const MOST_BYTES = 4 * 2 ** 30;
const MOST_SHARE = 1 / 8;

/** The place of a partition, or of a volume of LVM or RAID, on the platters is unknown. */
export function isWholeHdd(path: string): boolean {
  if (!isBlockDevice(path) || partitionOf(path) !== 0) return false;
  const { kind, details } = factsOf(path);
  return kind === "rotating" && details["disks below"] === undefined;
}

/** The job only reads, so it can leave the part of the device that `--size` names. */
export function jobOnTracks(reads: TimedJob, path: string, { name, place }: (typeof TRACKS)[number]): PlainJob {
  const wholeBlocks = (bytes: number): number => Math.floor(bytes / reads.bytes) * reads.bytes;
  const deviceBytes = deviceBytesOf(path) ?? 0;
  const regionBytes = wholeBlocks(Math.min(MOST_BYTES, deviceBytes * MOST_SHARE));
  const offset = wholeBlocks((deviceBytes - regionBytes) * place);
  return withRegions(inFile(path, { ...reads, name, regionBytes }), (region) => ({ ...region, offset }));
}
