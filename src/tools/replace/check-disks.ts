/** The part of `plogdb server --check` that looks at the disks of this machine. */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ServerConfig } from "../../config/index.ts";
import { workerConfigs } from "../../config/workers.ts";
import { asOpenError } from "../../services/common/open-error.ts";
import { StoreOpenError } from "../../storage/errors.ts";
import type { VolumeList } from "../../storage/native/disk-tools.ts";
import { findVolumes } from "../../storage/native/find-volumes.ts";
import { inspectVolumes } from "../../storage/native/inspect-volumes.ts";
import { VOLUME_FILE } from "../../storage/native/open-native.ts";
import { mistakeAt, unmountedAt } from "../../storage/places/place.ts";
import { slipIn } from "../../storage/places/slips.ts";
import { CommandError, EXIT } from "../common/exit.ts";

/** `node`: a node or worker. Throws an OpenError for a path that no store can use. */
export function volumesOf({ data, storage, nodeId }: ServerConfig): VolumeList {
  try {
    return inspectVolumes({ volumes: data, sizeBytes: storage.sizeBytes, nodeId });
  } catch (error) {
    throw asOpenError(error);
  }
}

/** The disk is missing, not mounted or not readable. The node may run as another user, or on another machine. */
function isOutOfReach({ code, path }: StoreOpenError): boolean {
  if (code !== "bad-path") return code === "no-access" || code === "no-addon";
  if (slipIn(path) !== null || (existsSync(path) && !statSync(path).isDirectory())) return false;
  return (mistakeAt(path) ?? unmountedAt(join(path, VOLUME_FILE))) !== null;
}

function presentNamesOf({ data, nodeId }: ServerConfig): readonly string[] {
  try {
    return findVolumes(data, nodeId);
  } catch (error) {
    throw asOpenError(error);
  }
}

export interface CheckedDisks {
  /** The paths that a start would use. Empty: they cannot be checked here. */
  readonly data: readonly string[];
  readonly warnings: readonly string[];
}

/** Throws if a start would refuse the disks. */
export function checkDisks(config: ServerConfig): CheckedDisks {
  if (process.platform !== "linux") return { data: [], warnings: [] };
  try {
    const data = presentNamesOf(config);
    for (const node of workerConfigs({ ...config, data })) {
      const { refusal, volumes } = volumesOf(node);
      if (refusal === null) continue;
      const isOwn = volumes.some(({ format }) => format?.nodeId === node.nodeId);
      const fix = isOwn ? `. If you mean to change the disks, run plogdb cluster replace ${config.nodeId}` : "";
      throw new CommandError(EXIT.data, `a start would refuse the disks: ${refusal}${fix}`);
    }
    const renamed = data.filter((path) => !config.data.includes(path));
    return {
      data,
      warnings: renamed.map((path) => `${path} is not listed, but has a volume of this store, and would be used`),
    };
  } catch (error) {
    const cause = error instanceof Error ? error.cause : undefined;
    if (!(cause instanceof StoreOpenError) || !isOutOfReach(cause)) throw error;
    return { data: [], warnings: [`the disks were not checked: ${cause.message}`] };
  }
}
