/** What a verdict depends on besides the data: whether this is the disk of the writes, and whether the machine has restarted. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { attributeOf, diskAt, partitionOf } from "../../../storage/places/disks.ts";
import { mountOf, realPlaceOf } from "../../../storage/places/mounts.ts";
import { contentOf, mistakeAt } from "../../../storage/places/place.ts";
import { isBlockDevice } from "../target.ts";
import type { WrittenPlace } from "./rounds.ts";

const IDENTIFIERS = ["wwid", "device/wwid", "serial", "device/serial", "dm/uuid", "md/uuid", "loop/backing_file"];

export function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

/** Unlike a name in /dev, it survives a restart. A file system is also known by the time of its creation. Empty: unknown. */
function identityOf(path: string): string {
  if (!existsSync(path)) return "";
  const disk = diskAt(path);
  const id = IDENTIFIERS.map((name) => attributeOf(disk, name)).find(Boolean) ?? "";
  if (isBlockDevice(path)) return id === "" ? "" : `${id} ${partitionOf(path)}`;
  return `${id} ${statSync(path).birthtimeMs}`;
}

export function placeOf(dir: string): WrittenPlace {
  const path = realPlaceOf(dir);
  const mountedAt = mountOf(path).point;
  return { path, mountedAt, identity: identityOf(isBlockDevice(path) ? path : mountedAt), boot: bootId() };
}

/** Null: as far as is known, both are the same place. */
export function differenceOf(then: WrittenPlace, now: WrittenPlace): string | null {
  if (now.path !== then.path) return `the data were written to ${then.path}, and are not in ${now.path}; check --dir`;
  if (now.mountedAt !== then.mountedAt) return `the data were written to a disk at ${then.mountedAt}; mount it again`;
  if (then.identity === undefined || now.identity === undefined || then.identity === now.identity) return null;
  return `${now.path} now leads to another disk or file system than the tested one; names in /dev/disk/by-id do not change`;
}

/** Absent data prove a loss only at the place where they were written. Null: `dir` is that place. */
export function otherPlace(place: WrittenPlace | undefined, dir: string): string | null {
  const difference = place === undefined ? null : differenceOf(place, placeOf(dir));
  if (!isBlockDevice(dir)) return mistakeAt(dir) ?? difference;
  const { kind, description } = contentOf(dir);
  if (difference !== null || ((place?.identity ?? "") !== "" && kind !== "foreign")) return difference;
  return `${dir} contains ${description}, and not the data of this test; another disk may have got its name`;
}

export function hasRestarted({ boot }: WrittenPlace): boolean {
  return boot !== undefined && boot !== bootId();
}

/** What a success says about power cuts. `places`: those of all rounds, in their order. */
export function scopeOf(places: readonly (WrittenPlace | undefined)[]): string {
  if (places.some((place) => place?.boot === undefined)) return "it is not known whether the power was cut";
  const restarts = new Set([...places.map((place) => place?.boot), bootId()]).size - 1;
  if (restarts === 0)
    return "the machine has not restarted, so a power cut was NOT TESTED, unless the disk alone lost power";
  return `the machine has restarted after ${restarts} of ${places.length} rounds, which tests the disk only if that cut its power`;
}
