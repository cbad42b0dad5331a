/**
 * Translates the engine's result of opening a store: into StoreFacts, or into a StoreOpenError that says what to do.
 * Ordinary and simulated stores share this file.
 */
import type { AddonFacts, AddonFailure, AddonOptions } from "./addon.ts";
import { LAYOUT } from "./layout.ts";
import { LOSS_REMEDY, type StoreOpenCode, StoreOpenError } from "../errors.ts";
import type { StoreFacts } from "../store.ts";

export const DURABILITY: Readonly<Record<StoreFacts["durability"], number>> = {
  flush: LAYOUT.durabilityFlush,
  device: LAYOUT.durabilityDevice,
  none: LAYOUT.durabilityNone,
};
const IO_MODES: readonly StoreFacts["volumes"][number]["ioMode"][] = ["direct", "buffered", "memory"];

export function toError(failure: AddonFailure, options: AddonOptions): StoreOpenError {
  const paths = options.volumes.map((volume) => volume.path).join(", ");
  const [code, remedy] = codeAndRemedy(failure.status);
  const text = `cannot open the store at ${paths}: ${failure.message}`;
  return new StoreOpenError(code, paths, remedy === "" ? text : `${text} (${remedy})`);
}

/** The error code for a status, and the remedy if the engine's message does not contain it. */
function codeAndRemedy(status: number): readonly [StoreOpenCode, string] {
  switch (status) {
    case LAYOUT.statusLocked:
      return ["locked", ""];
    case LAYOUT.statusForeign:
      return ["foreign", "check the paths, and keep these volumes: they may be another store's"];
    case LAYOUT.statusCorrupt:
      return ["corrupt-superblock", "keep the volume until its data are restored from a backup or from other nodes"];
    case LAYOUT.statusLostWrites:
      return ["corrupt", LOSS_REMEDY];
    case LAYOUT.statusDiskFull:
      return ["no-space", "free some space or configure a smaller store"];
    case LAYOUT.statusInvalidArgument:
      return ["bad-options", ""];
    default:
      return ["io", ""];
  }
}

export function toFacts(answer: AddonFacts, options: AddonOptions): StoreFacts {
  return {
    storageId: answer.storageId,
    fresh: answer.fresh,
    volumes: answer.volumes.map((volume) => ({
      path: volume.path,
      bytes: volume.bytes,
      extentBytes: volume.extentBytes,
      ioMode: IO_MODES[volume.ioMode] ?? "buffered",
      blockBytes: volume.blockBytes,
    })),
    durability:
      options.durability === LAYOUT.durabilityFlush
        ? "flush"
        : options.durability === LAYOUT.durabilityDevice
          ? "device"
          : "none",
    largeValueBytes: options.largeValueBytes,
    recoveredWatermark: answer.recoveredWatermark,
    recoveredKeys: answer.recoveredKeys,
    recoveryMs: answer.recoveryUs / 1000,
    unknownLosses: answer.unknownLosses,
    lostPlaces: answer.lostPlaces,
    corruptKeys: answer.corruptKeys,
    droppedRuns: answer.droppedRuns,
    timesCopied: answer.timesCopied,
  };
}
