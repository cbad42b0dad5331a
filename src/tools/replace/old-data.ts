/** The data that `plogdb cluster replace` finds on the disks of its machine. This file knows nothing of other nodes. */
import {
  existsSync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  readdirSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { formatSize, type ServerConfig } from "../../config/index.ts";
import { countInDirectory, workerConfigs } from "../../config/workers.ts";
import { makeDirectory } from "../../storage/make-directory.ts";
import type { FoundVolume } from "../../storage/native/disk-tools.ts";
import { VOLUME_FILE } from "../../storage/native/open-native.ts";
import { deviceBytesOf } from "../../storage/places/disks.ts";
import { existingAbove, mountOf, realPlaceOf } from "../../storage/places/mounts.ts";
import type { Output } from "../common/output.ts";
import { isBlockDevice } from "../disk/target.ts";
import { clearForVolume, withProgress } from "../disk/zeros.ts";
import { volumesOf } from "./check-disks.ts";
import { type LockedVolumes, refuse } from "./old-volumes.ts";

/** A file that grows must have space for ten free extents (D12). */
const RESERVE_BYTES = 640 << 20;
/** A repair writes each key twice. */
const REPAIR_FACTOR = 2;

function allocatedBytes({ path }: FoundVolume): number {
  return (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
}

/** Whether all file systems have space for new volumes beside the old ones. Throws if they do not even fit in their place. */
function fitsTwice(files: readonly FoundVolume[], { preallocate }: ServerConfig["storage"]): boolean {
  const grownBytes = REPAIR_FACTOR * Math.max(...files.map(allocatedBytes)) + RESERVE_BYTES;
  const mostBytes = preallocate === true ? Infinity : grownBytes;
  let fits = true;
  for (const [, some] of Map.groupBy(files, ({ path }) => statSync(existingAbove(path)).dev)) {
    const path = some[0]?.path ?? "";
    const { bavail, bfree, blocks, bsize } = statfsSync(existingAbove(path));
    const needed = some.reduce((sum, one) => sum + Math.min(one.wantedBytes, mostBytes), 0);
    const atMost = some.reduce((sum, one) => sum + allocatedBytes(one), bfree * bsize);
    if (blocks === 0 || needed <= bavail * bsize) continue; // some file systems report no sizes
    if (preallocate === true && needed > atMost)
      refuse(`the file system of ${path} has ${formatSize(atMost)} for ${formatSize(needed)}; lower storage.size`);
    if (some.some((one) => allocatedBytes(one) > 0)) fits = false;
  }
  return fits;
}

function checkOwner(volumes: readonly FoundVolume[], nodeId: string): void {
  const first = volumes.find(({ format }) => format !== undefined);
  const fix = "check the path, or remove these data yourself";
  for (const { path, refusal, format } of volumes) {
    if (refusal !== null) refuse(refusal);
    if (format === undefined) continue;
    if (format.nodeId !== nodeId) refuse(`${path} belongs to node "${format.nodeId}"; ${fix}`);
    if (format.storeId.join() !== first?.format?.storeId.join())
      refuse(`${path} belongs to another store than ${String(first?.path)}; ${fix}`);
  }
}

/**
 * The volumes that must be deleted before a new store fits: all that exist, or none. Throws if one of them is not provably
 * this machine's own, or if the new store would be refused anyway.
 */
export function volumesInTheWay(config: ServerConfig): readonly FoundVolume[] {
  const stores = workerConfigs(config).map((node) => ({ nodeId: node.nodeId, volumes: volumesOf(node).volumes }));
  const all = stores.flatMap(({ volumes }) => volumes);
  for (const { path, wantedBytes } of all) {
    if (isBlockDevice(path) && (deviceBytesOf(path) ?? Infinity) < wantedBytes)
      refuse(`${path} is smaller than its share of storage.size, ${formatSize(wantedBytes)}`);
  }
  // Only a directory can be set aside.
  const isFixed = all.some(
    ({ path, refusal, format }) => config.data.includes(path) && (refusal ?? format) !== undefined,
  );
  const files = all.filter(({ path }) => !isBlockDevice(path));
  if (fitsTwice(files, config.storage) && !isFixed) return [];
  for (const { volumes, nodeId } of stores) checkOwner(volumes, nodeId);
  return all.filter(({ path }) => existsSync(path));
}

/** The store that a node or worker would get. */
export interface NewStore {
  readonly nodeId: string;
  /** As configured: of its smallest volume. */
  readonly volumeBytes: number;
  /** What its volumes can take together when the old data are gone. Their file systems may have less than is configured. */
  readonly totalBytes: number;
  /** The least extent size among the readable volumes of its old store. Infinity: there is none. */
  readonly oldExtentBytes: number;
}

/** The second and the fourth superblock begin extents whose numbers have no common divisor (`PlaceOfCopy` in superblock.cc). */
function oldExtentBytesOf({ format }: FoundVolume, nodeId: string): number {
  if (format?.nodeId !== nodeId) return Infinity;
  const [, second = 0, , fourth = 0] = format.superblocks;
  return greatestDivisor(second, fourth);
}

function greatestDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestDivisor(b, a % b);
}

export function newStoresOf(config: ServerConfig): NewStore[] {
  const stores = workerConfigs(config).map((node) => ({ nodeId: node.nodeId, volumes: volumesOf(node).volumes }));
  const files = stores.flatMap(({ volumes }) => volumes).filter(({ path }) => !isBlockDevice(path));
  const fileSystemOf = ({ path }: FoundVolume): number => statSync(existingAbove(path)).dev;
  const bytesOf = (volume: FoundVolume): number => {
    if (!files.includes(volume)) return volume.wantedBytes;
    const { bavail, blocks, bsize } = statfsSync(existingAbove(volume.path));
    const sharing = files.filter((one) => fileSystemOf(one) === fileSystemOf(volume));
    const atMost = sharing.reduce((sum, one) => sum + allocatedBytes(one), bavail * bsize);
    return blocks === 0 ? volume.wantedBytes : Math.min(volume.wantedBytes, atMost / sharing.length);
  };
  return stores.map(({ nodeId, volumes }) => ({
    nodeId,
    volumeBytes: Math.min(...volumes.map(({ wantedBytes }) => wantedBytes)),
    totalBytes: volumes.reduce((sum, volume) => sum + bytesOf(volume), 0),
    oldExtentBytes: Math.min(...volumes.map((volume) => oldExtentBytesOf(volume, nodeId))),
  }));
}

/** A file that `data` names itself stays, with a length of 0. */
export async function deleteVolumes(
  volumes: readonly FoundVolume[],
  { descriptors }: LockedVolumes,
  data: readonly string[],
  output: Output,
): Promise<void> {
  const locked = volumes.map((volume) => ({
    ...volume,
    fd: descriptors.get(volume.path) ?? refuse(`${volume.path} has vanished, or can no longer be read`),
  }));
  for (const { path, wantedBytes, format, fd } of locked) {
    if (!isBlockDevice(path)) ftruncateSync(fd, 0);
    else if (format !== undefined)
      await withProgress(
        `erasing ${path}`,
        () => false,
        (newPart) => clearForVolume(path, wantedBytes, newPart()),
      );
    fsyncSync(fd);
    if (!data.includes(path) && lstatSync(path).isFile()) rmSync(path);
    if (format === undefined) continue;
    output.event("deleted", { path });
    output.line(`the old data in ${path} are deleted`);
  }
}

export function setAside(path: string, output: Output): void {
  // A link or mount point must stay, or the new data would land on the disk above it.
  const real = realPlaceOf(path);
  const stays = lstatSync(path).isSymbolicLink() || mountOf(real).point === real;
  const stem = stays ? join(path, "replaced") : `${path}.replaced`;
  let number = 1;
  while (existsSync(`${stem}-${number}`)) number++;
  const aside = `${stem}-${number}`;
  if (stays) {
    makeDirectory(aside);
    const isOfStore = (name: string): boolean =>
      name === VOLUME_FILE || name === `${VOLUME_FILE}.mark` || countInDirectory(name) !== null;
    // The volume goes after its mark, because its lock keeps other runs away from both.
    const names = readdirSync(path).filter(isOfStore).sort().reverse();
    for (const name of names) renameSync(join(path, name), join(aside, name));
  } else renameSync(path, aside);
  output.event("set-aside", { from: path, to: aside });
  output.line(`the old data are in ${aside}; delete them when the node votes`);
}
