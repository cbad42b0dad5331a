/** What Linux reports about a disk and its file system. */
import { realpathSync, statfsSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { mountOf } from "../../../cli/doctor/disk.js";
import { readText } from "../../../services/common/machine-limits.js";
import { diskOf } from "../target.js";
import { byteSize } from "../units.js";
import type { Facts } from "./results.js";

/** Such disks claim to rotate, whatever is behind them. */
const VIRTUAL = /^(vd|xvd|loop|nbd|rbd)|virtual|qemu|vmware|vbox|persistentdisk|elastic block/i;

export const SIMULATED_FACTS: Facts = {
  kind: "simulated",
  details: { model: "7,200 rpm, 4 TB, 180 MB/s", seeks: "1 to 16 ms", "write cache": "write back, 64 MiB" },
};

type Details = Record<string, string | undefined>;

function deviceDetails(disk: string): Details {
  const read = (name: string): string | undefined => readText(join(disk, name))?.trim();
  return {
    device: basename(disk),
    model: read("device/model"),
    firmware: read("device/firmware_rev") ?? read("device/rev"),
    capacity: byteSize(Number(read("size")) * 512),
    sectors: `${read("queue/logical_block_size") ?? "?"} B logical, ${read("queue/physical_block_size") ?? "?"} B physical`,
    "claims to rotate": read("queue/rotational") === "1" ? "yes" : "no",
    "write cache": read("queue/write_cache"),
    scheduler: read("queue/scheduler")?.replace(/.*\[(.*)\].*/, "$1"),
    zones: read("queue/zoned")?.replace("none", ""),
  };
}

export function factsOf(path: string): Facts {
  const target = statSync(path);
  let disk = diskOf(target);
  let details: Details = {};
  if (!target.isBlockDevice()) {
    const mounts = readText("/proc/self/mountinfo") ?? "";
    const { type, device } = mountOf(realpathSync(path), mounts);
    const fields =
      mounts
        .split("\n")
        .map((line) => line.split(" "))
        .find((line) => line[2] === device) ?? [];
    const options = new Set(`${fields[5] ?? ""},${fields.at(-1) ?? ""}`.split(","));
    const { bavail, bsize } = statfsSync(path);
    details = { "file system": type, "mount options": [...options].join(", "), "free space": byteSize(bavail * bsize) };
    // Files of btrfs have the number of no device.
    const source = statSync(fields.at(-2) ?? "", { throwIfNoEntry: false });
    if (source?.isBlockDevice() === true) disk ??= diskOf(source);
  }
  if (disk !== null) details = { ...deviceDetails(disk), ...details };
  const known = Object.entries(details).flatMap(([name, value = ""]) => (value === "" ? [] : [[name, value] as const]));
  return { kind: kindOf(details), details: Object.fromEntries(known) };
}

function kindOf({ "claims to rotate": rotates, device = "", model = "", "file system": type }: Details): Facts["kind"] {
  if (type === "tmpfs" || type === "ramfs" || /^z?ram/.test(device)) return "memory";
  if (rotates === undefined) return "unknown";
  if (VIRTUAL.test(`${device} ${model}`)) return "virtual";
  return rotates === "yes" ? "rotating" : "solid state";
}
