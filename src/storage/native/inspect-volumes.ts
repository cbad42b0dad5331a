/** Finds out what an opening would make of a list of volumes. It writes nothing, and works while the store is open. */
import { loadAddon } from "./addon.ts";
import type { VolumeList } from "./disk-tools.ts";
import { checkList, type ListOptions, volumePaths } from "./open-native.ts";

/** Throws a StoreOpenError for a path that no store can use, whatever it contains. */
export function inspectVolumes(options: ListOptions): VolumeList {
  const bytes = checkList(options);
  return loadAddon().inspectVolumes(volumePaths(options.volumes, "inspect"), bytes, options.nodeId);
}
