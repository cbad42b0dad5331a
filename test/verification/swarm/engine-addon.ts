/** Loads and types the simulator's addon (native/sim): the engine on simulated disks. The product does not use it. */
import { join } from "node:path";
import { PACKAGE_ROOT } from "../../../src/storage/package-root.ts";
import {
  type AddonFacts,
  type AddonFailure,
  type AddonOptions,
  requireAddon,
  type StoreCalls,
} from "../../../src/storage/native/addon.ts";

/** native/sim/disk_object.h describes the methods. */
export interface DiskHandle {
  copyFrom(disk: DiskHandle): void;
  losePower(seed: number): void;
  arm(fault: number, inCalls: number, seed: number, volume: number): void;
  armPowerCut(inCalls: number, when: number, seed: number): void;
  disarm(): void;
  hits(): number[];
  powerIsOff(): boolean;
  locked(): boolean;
  fingerprint(): string;
  discard(): void;
  flip(bytes: ArrayBuffer, at: number): number;
  flipAt(offset: number): void;
}

/** native/sim/store_object.h describes the methods. */
export interface SteppedHandle extends StoreCalls {
  open(options: AddonOptions, disk: DiskHandle, seed: number, nowUs: number): AddonFacts | AddonFailure;
  step(nowUs: number): number;
  close(nowUs: number): void;
  crash(): void;
}

interface SimAddon {
  readonly constants: Readonly<Record<string, unknown>>;
  readonly DiskHandle: new (volumes: number, volumeBytes: number, extentBytes: number) => DiskHandle;
  readonly StoreHandle: new () => SteppedHandle;
}

const ADDON_PATH = join(PACKAGE_ROOT ?? ".", "build/Release/plogdb_sim.node");

let loaded: SimAddon | null = null;

/** The addon, loaded once. Throws StoreOpenError `no-addon`. */
export function loadSimAddon(): SimAddon {
  loaded ??= requireAddon(ADDON_PATH) as SimAddon; // typed here, checked by the comparison of constants
  return loaded;
}
