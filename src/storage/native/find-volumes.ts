/**
 * Looks for the volumes of a store whose disks have changed their names (D9). The engine takes the listed devices in any
 * order. This file covers a disk that now has a name outside the list. It reads other disks only if a listed name such
 * as /dev/sdb lacks a volume of the store.
 */
import { closeSync, constants, existsSync, openSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { loadAddon } from "./addon.ts";
import type { FoundVolume } from "./disk-tools.ts";
import { LAYOUT } from "./layout.ts";
import { StoreOpenError } from "../errors.ts";
import { adviceOnName, isKernelName, kernelNamedDevices } from "../places/devices.ts";
import { realPlaceOf } from "../places/mounts.ts";

export const VOLUME_FILE = "volume.plog";
const SIGNATURE = "PLOGSB1\0";

type Format = NonNullable<FoundVolume["format"]>;

export interface Member extends Pick<Format, "number" | "count"> {
  readonly path: string;
  readonly storeId: string;
}

/**
 * Returns the list with the present names of the volumes. Throws a StoreOpenError if no listed path has a volume of
 * this name, but another disk has: an empty disk may have taken its place.
 */
export function findVolumes(listed: readonly string[], nodeId: string): readonly string[] {
  if (!listed.some(isKernelName)) return listed;
  const present = listed.flatMap((path) => memberAt(path, nodeId));
  const vacant = listed.filter((path) => isKernelName(path) && !present.some((member) => member.path === path));
  if (vacant[0] === undefined) return listed;
  const places = listed.map(realPlaceOf);
  const others = kernelNamedDevices()
    .filter((device) => !places.includes(device))
    .flatMap((device) => memberAt(device, nodeId));
  if (present.length > 0) return completeList(listed, present, others);
  // A name alone proves nothing: other clusters have an n1 too. So the operator decides.
  const likely = others.find(({ path }) => !isInUse(path));
  if (likely === undefined) return listed;
  throw new StoreOpenError(
    "foreign",
    vacant[0],
    `${vacant[0]} has no volume of "${nodeId}", but ${likely.path} has one: the disks may have changed their names. ` +
      `Nothing was written. To use ${likely.path}, ${adviceOnName(likely.path)}. ` +
      `To start empty on ${vacant[0]}, ${adviceOnName(vacant[0])}`,
  );
}

/** Puts each missing volume in the place of a name without one. Unless each is there exactly once, the list stays. */
export function completeList(
  listed: readonly string[],
  present: readonly Member[],
  others: readonly Member[],
): readonly string[] {
  const [first] = present;
  if (first?.count !== listed.length) return listed;
  const missing = others.filter(
    ({ storeId, number }) => storeId === first.storeId && !present.some((member) => member.number === number),
  );
  const vacant = listed.filter((path) => !present.some((member) => member.path === path));
  const areDistinct = new Set(missing.map(({ number }) => number)).size === missing.length;
  if (!areDistinct || missing.length !== vacant.length || !vacant.every(isKernelName)) return listed;
  return listed.map((path) => missing[vacant.indexOf(path)]?.path ?? path);
}

function memberAt(path: string, nodeId: string): Member[] {
  const file = existsSync(path) && statSync(path).isDirectory() ? join(path, VOLUME_FILE) : path;
  if (!hasSignature(file)) return [];
  const format = loadAddon().inspectVolumes([file], LAYOUT.minVolumeBytes, nodeId).volumes[0]?.format;
  if (format?.nodeId !== nodeId) return [];
  return [{ path, storeId: format.storeId.join(), number: format.number, count: format.count }];
}

/** One read decides, because the whole inspection of an empty disk takes seconds. */
function hasSignature(file: string): boolean {
  const head = Buffer.alloc(SIGNATURE.length);
  const isRead = tryOpen(file, constants.O_NONBLOCK, (fd) => readSync(fd, head, 0, head.length, 0));
  return isRead && head.toString("latin1") === SIGNATURE;
}

function isInUse(device: string): boolean {
  return !tryOpen(device, constants.O_EXCL, () => undefined);
}

/** False: the file is missing, forbidden, busy or unreadable. If it is listed, the opening reports that. */
function tryOpen(file: string, flags: number, use: (fd: number) => unknown): boolean {
  let fd: number | null = null;
  try {
    fd = openSync(file, constants.O_RDONLY | flags);
    use(fd);
    return true;
  } catch {
    return false;
  } finally {
    if (fd !== null) closeSync(fd);
  }
}
