/** The part of `plogdb server --check` that looks at the disks of this machine. */
import type { ServerConfig } from "../../config/index.js";
import { workerConfigs } from "../../config/workers.js";
import { asOpenError } from "../../services/common/open-error.js";
import { StoreOpenError } from "../../storage/errors.js";
import type { VolumeList } from "../../storage/native/disk-tools.js";
import { inspectVolumes } from "../../storage/native/inspect-volumes.js";
import { CommandError, EXIT } from "../common/exit.js";

/** `node`: a node or worker. Throws an OpenError for a path that no store can use. */
export function volumesOf({ data, storage, nodeId }: ServerConfig): VolumeList {
  try {
    return inspectVolumes({ volumes: data, sizeBytes: storage.sizeBytes, nodeId });
  } catch (error) {
    throw asOpenError(error);
  }
}

/** Throws if a start would refuse the disks. Returns warnings. */
export function checkDisks(config: ServerConfig): string[] {
  if (process.platform !== "linux") return [];
  try {
    for (const node of workerConfigs(config)) {
      const { refusal, volumes } = volumesOf(node);
      if (refusal === null) continue;
      const isOwn = volumes.some(({ format }) => format?.nodeId === node.nodeId);
      const fix = isOwn ? `. If you mean to change the disks, run plogdb cluster replace ${config.nodeId}` : "";
      throw new CommandError(EXIT.data, `a start would refuse the disks: ${refusal}${fix}`);
    }
    return [];
  } catch (error) {
    const cause = error instanceof Error ? error.cause : undefined;
    // The node may run as another user, or on another machine.
    if (!(cause instanceof StoreOpenError) || (cause.code !== "no-access" && cause.code !== "no-addon")) throw error;
    return [`the disks were not checked: ${cause.message}`];
  }
}
