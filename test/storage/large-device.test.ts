/**
 * Goal: a disk of 24 TB takes a store.
 * Method: a loop device on a sparse file in memory, because ext4 has no file of that size.
 * @module-tag slow
 */
import { statSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { openStore } from "../../src/api/storage.ts";
import { unusedSpaceOf } from "../../src/services/common/unused-space.ts";
import { LoopDevice, loopDevicesWork } from "./loop-device.ts";

const BYTES = 24e12;

it.skipIf(!loopDevicesWork())(
  "a store uses the first 16 TiB of a larger device, and says so (needs root)",
  async () => {
    const device = new LoopDevice(BYTES, "/dev/shm");
    onTestFinished(() => device.remove());
    for (const recoveredKeys of [0, 1]) {
      const store = await openStore({ path: device.path, size: BYTES });
      await store.put("key", "value");
      await store.close();
      expect(store.facts).toMatchObject({ recoveredKeys });
      expect(unusedSpaceOf(store.facts.volumes, BYTES)).toEqual([
        expect.stringContaining("only 15.9TiB of the 21.8TiB"),
      ]);
    }
    expect(statSync(device.file).blocks * 512).toBeLessThan(16 << 20);
  },
);
