/** Native stores on simulated disks. The event loop drives them, or the test does, step by step. */
import { VirtualTime } from "../../src/sim/virtual-time.ts";
import { EngineDisk, type EngineDiskOptions } from "../verification/swarm/engine-disk.ts";
import { type EngineStore, type EngineStoreOptions, openEngineStore } from "../verification/swarm/engine-store.ts";
import { StoreOpenError } from "../../src/storage/errors.ts";
import type { Place } from "./contract-tools.ts";
import { Recorder } from "./recorder.ts";

const STEP_US = 100;

/** A simulated disk whose stores run on the event loop. */
export function enginePlace(bytes: number): Place {
  const disk = new EngineDisk({ seed: 1, volumeBytes: bytes, extentBytes: 1 << 20 });
  let nowUs = 1;
  const schedule = (run: () => void): void => {
    setImmediate(() => {
      nowUs += STEP_US;
      run();
    });
  };
  return {
    open: (options, sink) =>
      new Promise((resolve, reject) => {
        const opened = openEngineStore({ disk, nodeId: "n1", nowUs: () => nowUs, schedule, ...options }, sink);
        if (opened instanceof StoreOpenError) reject(opened);
        else resolve(opened);
      }),
    corrupt: (_key, _position, value) => {
      // A large value has block headers between its parts, so search only for its start.
      if (disk.rot(value.subarray(0, 64)) === 0) throw new Error("the value is not on the disk");
    },
  };
}

/** A simulated machine: a disk, the process on it, and a clock that advances only on request. */
export class Machine {
  readonly time = new VirtualTime();
  readonly disk: EngineDisk;
  sink = new Recorder();
  powerLost = 0;

  constructor(disk: Partial<EngineDiskOptions> | EngineDisk = {}) {
    this.disk = disk instanceof EngineDisk ? disk : new EngineDisk({ seed: 1, ...disk });
  }

  tryOpen(options: Partial<EngineStoreOptions> = {}): EngineStore | StoreOpenError {
    this.sink = new Recorder();
    const { time, disk } = this;
    return openEngineStore(
      {
        disk,
        nodeId: "n1",
        nowUs: () => time.nowUs,
        schedule: (run) => time.after(STEP_US, run),
        after: (delayUs, run) => time.after(delayUs, run),
        onPowerLost: () => {
          this.powerLost++;
        },
        ...options,
      },
      this.sink,
    );
  }

  open(options: Partial<EngineStoreOptions> = {}): EngineStore {
    const opened = this.tryOpen(options);
    if (opened instanceof StoreOpenError) throw opened;
    return opened;
  }

  run(us: number): void {
    this.time.runUntil(this.time.nowUs + us);
  }
}
