/** The native engine on simulated devices, as a medium of simulated clusters. */
import { assert } from "../../../src/base/assert.ts";
import { RECORD_HASH_OFFSET } from "../../../src/codec/record.ts";
import type { Medium } from "../../../src/sim/medium.ts";
import { memoryMedium } from "../../../src/sim/memory-medium.ts";
import { StoreOpenError } from "../../../src/storage/errors.ts";
import { LARGE_VALUE_BYTES } from "../../../src/storage/store.ts";
import { EngineDisk } from "./engine-disk.ts";
import { openEngineStore } from "./engine-store.ts";

export interface EngineMediumOptions {
  /** Volumes of each disk, which share its capacity. Default 1. */
  readonly volumes?: 1 | 2;
  /** The smallest size of an extent. Default: that of EngineDisk. */
  readonly extentBytes?: number;
  /** As in StoreFacts. Default: that of the product. */
  readonly largeValueBytes?: number;
  /** As in EngineStoreOptions. */
  readonly isEager?: boolean;
}

const BLOCK_BYTES = 4096;

export function engineMedium(options: EngineMediumOptions = {}): Medium {
  const { volumes = 1, extentBytes, largeValueBytes = LARGE_VALUE_BYTES, isEager = false } = options;
  return {
    newDisk: ({ seed, replica, starts, capacityBytes }) =>
      new EngineDisk({
        seed: seed * 1_000_000 + replica * 10_000 + starts + 1,
        volumes,
        ...(capacityBytes === undefined ? {} : { volumeBytes: wholeBlocks(capacityBytes / volumes) }),
        ...(extentBytes === undefined ? {} : { extentBytes }),
      }),
    openStore: (disk, host, sink) => {
      assert(disk instanceof EngineDisk, "the disk is of this medium");
      const ofReplica = { digestOffset: RECORD_HASH_OFFSET, guardsVotes: true };
      const opened = openEngineStore({ ...host, ...ofReplica, disk, largeValueBytes, isEager }, sink);
      if (!(opened instanceof StoreOpenError)) return opened;
      if (!disk.powerIsOff) throw opened;
      return null;
    },
  };
}

function wholeBlocks(bytes: number): number {
  return Math.floor(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}

/** Both media, for tests that run on each. */
export const MEDIA = { memory: memoryMedium(), native: engineMedium() };
