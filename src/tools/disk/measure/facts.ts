/** What Linux reports about a disk and its file system. */
import { statfsSync, statSync } from "node:fs";
import { basename } from "node:path";
import { attributeOf, diskAt, lowestDisks, zonesOf } from "../../../storage/places/disks.ts";
import { isInMemory, mountOf, realPlaceOf } from "../../../storage/places/mounts.ts";
import { byteSize } from "../units.ts";
import type { Facts } from "./results.ts";

/** Such disks claim to rotate, whatever is behind them. */
const VIRTUAL = /^(vd|xvd|loop|nbd|rbd)|virtual|qemu|vmware|vbox|persistentdisk|elastic block/i;

export const SIMULATED_FACTS: Facts = {
  kind: "simulated",
  details: { model: "7,200 rpm, 4 TB, 180 MB/s", seeks: "1 to 16 ms", "write cache": "write back, 64 MiB" },
};

type Details = Record<string, string | undefined>;

/** Layers such as LVM have no model, and inherit the claim to rotate. So the disks below them are named too. */
export function deviceDetails(disk: string): Details {
  const read = (name: string): string | undefined => attributeOf(disk, name);
  const below = lowestDisks(disk).filter((one) => one !== disk);
  return {
    device: basename(disk),
    "disks below": below.map((one) => `${basename(one)} ${attributeOf(one, "device/model") ?? ""}`.trim()).join(", "),
    model: read("device/model"),
    firmware: read("device/firmware_rev") ?? read("device/rev"),
    capacity: byteSize(Number(read("size")) * 512),
    sectors: `${read("queue/logical_block_size") ?? "?"} B logical, ${read("queue/physical_block_size") ?? "?"} B physical`,
    "claims to rotate": read("queue/rotational") === "1" ? "yes" : "no",
    "write cache": read("queue/write_cache"),
    scheduler: read("queue/scheduler")?.replace(/.*\[(.*)\].*/, "$1"),
    zones: zonesOf(disk),
  };
}

export function factsOf(path: string): Facts {
  const disk = diskAt(path);
  let details: Details = {};
  if (!statSync(path).isBlockDevice()) {
    const { type, point, options } = mountOf(realPlaceOf(path));
    const { bavail, bsize } = statfsSync(path);
    details = {
      "file system": type,
      "mounted at": point,
      "mount options": options.join(", "),
      "free space": byteSize(bavail * bsize),
    };
  }
  if (disk !== null) details = { ...deviceDetails(disk), ...details };
  const known = Object.entries(details).flatMap(([name, value = ""]) => (value === "" ? [] : [[name, value] as const]));
  return { kind: kindOf(details), details: Object.fromEntries(known) };
}

export function kindOf(details: Details): Facts["kind"] {
  const {
    "claims to rotate": rotates,
    device = "",
    model = "",
    "disks below": below = "",
    "file system": type = "",
  } = details;
  if (isInMemory({ type, source: `/dev/${device}` })) return "memory";
  if (rotates === undefined) return "unknown";
  if ([`${device} ${model}`, ...below.split(", ")].some((name) => VIRTUAL.test(name))) return "virtual";
  return rotates === "yes" ? "rotating" : "solid state";
}
