/** The disks behind a file or device, as /sys describes them. A disk is named by its folder there. */
import { existsSync, readdirSync, realpathSync, type Stats, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { mountOf, realPlaceOf } from "./mounts.ts";
import { readText } from "./read-text.ts";

function wholeDisk(link: string): string {
  return existsSync(join(link, "partition")) ? dirname(realpathSync(link)) : realpathSync(link);
}

function linkOf(facts: Stats): string {
  const number = facts.isBlockDevice() ? facts.rdev : facts.dev;
  return `/sys/dev/block/${(number >>> 8) & 0xfff}:${(number & 0xff) | ((number >>> 12) & 0xfff00)}`;
}

function diskOf(facts: Stats): string | null {
  const link = linkOf(facts);
  return existsSync(link) ? wholeDisk(link) : null;
}

/** Null: unknown. */
export function deviceBytesOf(device: string): number | null {
  const sectors = attributeOf(linkOf(statSync(device)), "size");
  return sectors === undefined ? null : Number(sectors) * 512;
}

/** The number of a device's partition. 0: it is a whole disk. */
export function partitionOf(device: string): number {
  return Number(attributeOf(linkOf(statSync(device)), "partition") ?? 0);
}

/** The whole disk behind an existing path. Null: there is none, as for tmpfs or a pipe. */
export function diskAt(path: string): string | null {
  const own = diskOf(statSync(path));
  if (own !== null) return own;
  // Files of btrfs have the number of no device.
  const { source } = mountOf(realPlaceOf(path));
  return source.startsWith("/dev/") && existsSync(source) ? diskOf(statSync(source)) : null;
}

/** The device or partition behind an existing path. Null: there is none, or its file system does not name it. */
export function deviceAt(path: string): string | null {
  const link = linkOf(statSync(path));
  return existsSync(link) ? link : null;
}

/** The disks below all layers of LVM, encryption and RAID. Without such layers, the disk itself. */
export function lowestDisks(disk: string): string[] {
  const folder = join(disk, "slaves");
  const below = existsSync(folder) ? readdirSync(folder).map((name) => wholeDisk(join(folder, name))) : [];
  return below.length === 0 ? [disk] : [...new Set(below.flatMap(lowestDisks))];
}

/** For example `queue/write_cache`. */
export function attributeOf(disk: string | null, name: string): string | undefined {
  return disk === null ? undefined : readText(join(disk, name))?.trim();
}

/** "host-managed" or "host-aware" for a disk with zones, which is usually a shingled one. */
export function zonesOf(disk: string | null): string | undefined {
  const model = attributeOf(disk, "queue/zoned");
  return model === "none" ? undefined : model;
}

export const HOST_MANAGED = "a host-managed shingled or zoned disk, which refuses writes out of order";
