/** Describes the volumes that use only a part of their disk, or of the configured size. */
import { statSync } from "node:fs";
import { formatSize } from "../../config/index.ts";
import { deviceBytesOf } from "../../storage/places/disks.ts";
import type { StoreFacts } from "../../storage/store.ts";

/** Of a volume (D1). */
const MOST_EXTENTS = 262_143;

/** `sizeBytes`: the configured size of the store. */
export function unusedSpaceOf(volumes: StoreFacts["volumes"], sizeBytes: number): string[] {
  return volumes.flatMap(({ path, bytes, extentBytes }) => {
    const isLargest = bytes >= MOST_EXTENTS * extentBytes;
    const deviceBytes =
      statSync(path, { throwIfNoEntry: false })?.isBlockDevice() === true ? deviceBytesOf(path) : null;
    const offered = deviceBytes ?? (isLargest ? sizeBytes / volumes.length : 0);
    if (offered - bytes <= 2 * extentBytes) return [];
    const fix = isLargest
      ? "this volume can have no more: see docs/operate/disks.md#large-disks"
      : "raise storage.size to use more";
    return `the store uses only ${formatSize(bytes)} of the ${formatSize(offered)} of ${path}; ${fix}`;
  });
}
