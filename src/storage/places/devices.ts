/** Judges the device below a volume by what /sys says about it. A start, `server --check` and `doctor` share this. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { attributeOf, deviceAt, diskAt, HOST_MANAGED, zonesOf } from "./disks.ts";
import { realPlaceOf } from "./mounts.ts";

const BLOCK_BYTES = 4096;
const SECTOR_BYTES = 512;
const STABLE_NAMES = "/dev/disk/by-id";
/** Linux gives these names in the order in which it finds the disks. */
const KERNEL_NAME = /^\/dev\/((sd|vd|xvd|hd)[a-z]+\d*|(nvme\d+n|mmcblk)\d+(p\d+)?|dm-\d+)$/;

export interface DeviceFacts {
  /** The volume is the device itself, and not a file on it. */
  readonly isRaw: boolean;
  readonly isReadOnly: boolean;
  readonly logicalSectorBytes: number;
  readonly physicalSectorBytes: number;
  /** The device or partition does not begin at a physical sector. */
  readonly isMisaligned: boolean;
  readonly zones: string | undefined;
}

export interface Flaw {
  /** No store can work there. */
  readonly isFatal: boolean;
  /** Completes a sentence that begins with the path. */
  readonly text: string;
  readonly action: string;
}

/** `path` exists. What /sys does not state counts as sound. */
export function deviceFactsOf(path: string): DeviceFacts {
  const device = deviceAt(path);
  const disk = diskAt(path);
  return {
    isRaw: statSync(path).isBlockDevice(),
    isReadOnly: attributeOf(device, "ro") === "1",
    logicalSectorBytes: Number(attributeOf(disk, "queue/logical_block_size") ?? SECTOR_BYTES),
    physicalSectorBytes: Number(attributeOf(disk, "queue/physical_block_size") ?? SECTOR_BYTES),
    isMisaligned: Number(attributeOf(device, "alignment_offset") ?? 0) !== 0,
    zones: zonesOf(disk),
  };
}

export function flawsOf(facts: DeviceFacts): Flaw[] {
  const { isRaw, logicalSectorBytes, physicalSectorBytes } = facts;
  const is = isRaw ? "is" : "is on";
  const flaws: Flaw[] = [];
  const endangers = "so writes are slow, and a power loss can damage data beside them";
  if (facts.isReadOnly) {
    const action = "find the cause in the kernel's log; blockdev --setrw makes it writable";
    flaws.push({ isFatal: isRaw, text: `${is} a read-only device`, action });
  }
  if (logicalSectorBytes > BLOCK_BYTES) {
    const text = `${is} a device with sectors of ${logicalSectorBytes} bytes, but a store writes blocks of ${BLOCK_BYTES}`;
    flaws.push({ isFatal: isRaw, text, action: "format the disk with smaller sectors, or use another one" });
  } else if (physicalSectorBytes > BLOCK_BYTES) {
    const text = `${is} a device with physical sectors of ${physicalSectorBytes} bytes, ${endangers}`;
    flaws.push({ isFatal: false, text, action: "test it with a power cut: see docs/operate/disks.md#cut-the-power" });
  }
  if (facts.isMisaligned) {
    const text = `${is} a misaligned device: it begins within a physical sector, ${endangers}`;
    flaws.push({ isFatal: false, text, action: "let the partition begin at a multiple of 1 MiB" });
  }
  return [...flaws, ...flawsOfZones(facts)];
}

/** A file system on a zoned disk puts the writes in order itself. */
function flawsOfZones({ zones, isRaw }: DeviceFacts): Flaw[] {
  if (zones === undefined) return [];
  if (zones === "host-managed" && isRaw)
    return [{ isFatal: true, text: `is ${HOST_MANAGED}`, action: "use another disk" }];
  const text = `is on a shingled or zoned disk (${zones}), so overwriting can stall for seconds`;
  return [{ isFatal: false, text, action: "test it with plogdb bench disk --steady, or use another disk" }];
}

/**
 * "write back": the disk can lose what it has acknowledged when the power fails. Null: unknown. A write to
 * `queue/write_cache` changes only the view of the kernel, so the disk's own setting counts too.
 */
export function writeCacheOf(disk: string | null): string | null {
  const folder = join(disk ?? "", "device/scsi_disk");
  const names = disk !== null && existsSync(folder) ? readdirSync(folder) : [];
  const isOn = names.some((name) => attributeOf(folder, `${name}/cache_type`)?.startsWith("write back") === true);
  return isOn ? "write back" : (attributeOf(disk, "queue/write_cache") ?? null);
}

/** For a store with durability "device". */
export function flawsOfCache(cache: string | null): Flaw[] {
  if (cache === "write through") return [];
  const text = "has durability device, and the disk does not say that its write cache is protected";
  const action = "set storage.durability: flush, unless you know that the cache survives a power cut";
  return [{ isFatal: false, text, action }];
}

export function isKernelName(path: string): boolean {
  return KERNEL_NAME.test(resolve(path));
}

export function isStableName(path: string): boolean {
  return resolve(path).startsWith(`${STABLE_NAMES}/`);
}

/** The block devices of this machine that have such a name. */
export function kernelNamedDevices(): string[] {
  return pathsIn("/dev").filter((path) => isKernelName(path) && isBlockDeviceAt(path));
}

export function isBlockDeviceAt(path: string): boolean {
  return existsSync(path) && statSync(path).isBlockDevice();
}

function pathsIn(folder: string): string[] {
  return (existsSync(folder) ? readdirSync(folder) : []).toSorted().map((name) => join(folder, name));
}

/** How to name a device so that the name stays with it. */
export function adviceOnName(device: string): string {
  const stable = pathsIn(STABLE_NAMES).find((link) => existsSync(link) && realPlaceOf(link) === realPlaceOf(device));
  return stable === undefined ? `name it by a link in ${STABLE_NAMES} or /dev/disk/by-path` : `name it ${stable}`;
}

export function flawsOfName(path: string): Flaw[] {
  if (!isKernelName(path)) return [];
  return [{ isFatal: false, text: "is a name that can pass to another disk at any boot", action: adviceOnName(path) }];
}
