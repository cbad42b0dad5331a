// Goal: after a job, a device is safe for a store, and has no zeros that this does not need. Method: loop devices.
import { randomBytes } from "node:crypto";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { WrittenPlaces } from "../../../src/tools/disk/used-device.ts";
import { edgesOf, samplesOf } from "../../../src/tools/disk/zeros.ts";
import { closed } from "../../storage/contract-tools.ts";
import { LoopDevice, loopDevicesWork } from "../../storage/loop-device.ts";
import { openStore } from "../../storage/native-place.ts";
import { Recorder } from "../../storage/recorder.ts";
import { runCommand } from "../command.ts";

const MIB = 2 ** 20;
const GIB = 2 ** 30;

it("a block is erased if and only if it was written, and a store looks at it", async () => {
  const size = 5 * GIB;
  const needed = [...edgesOf(size), ...samplesOf(size)];
  const property = fc.property(fc.nat(2 ** 18 - 600), fc.integer({ min: 1, max: 500 }), (first, blocks) => {
    const offset = 4 * GIB - MIB + first * 4096;
    const written = new WrittenPlaces(size);
    written.add(offset, blocks * 4096);
    const erased = written.ranges();
    const around = Array.from({ length: blocks + 80 }, (_, i) => offset + (i - 40) * 4096);
    return around.every((at) => {
      const has = ({ from, to }: { from: number; to: number }): boolean => from <= at && at < to;
      return erased.some(has) === (has({ from: offset, to: offset + blocks * 4096 }) && needed.some(has));
    });
  });
  await fc.assert(property, { numRuns: 15 });
});

describe.runIf(loopDevicesWork())("a job on a device (needs root)", () => {
  function newDevice(bytes: number): LoopDevice {
    const device = new LoopDevice(bytes);
    onTestFinished(() => device.remove());
    return device;
  }
  const bench = ({ path }: LoopDevice, line: string) =>
    runCommand(["bench", "disk", ...`destroy direct=1 filename=${path} ${line}`.split(" ").map((word) => `--${word}`)]);
  const storeOn = ({ path }: LoopDevice, sizeBytes: number) =>
    openStore({ volumes: [path], sizeBytes, nodeId: "n1" }, new Recorder());

  it("leaves an empty device fit for a store, without writing much", { tags: "slow" }, async () => {
    const device = newDevice(16 * GIB);
    expect(await bench(device, "name=a rw=randwrite size=100% number_ios=500 name=b rw=write size=1m")).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("can become a volume"),
    });
    expect(statSync(device.file).blocks * 512).toBeLessThan(16 * MIB);
    for (const fresh of [true, false]) {
      const store = await storeOn(device, 16 * GIB);
      expect(store.facts).toMatchObject({ fresh, unknownLosses: 0 });
      await closed(store);
    }
  });

  it("leaves other data that it has only read", async () => {
    const device = newDevice(16 * MIB);
    const data = randomBytes(16 * MIB);
    writeFileSync(device.path, data, { flush: true });
    expect(await bench(device, "bs=1m name=scan rw=read name=a stonewall rw=write size=1m")).toMatchObject({ code: 0 });
    expect(readFileSync(device.file).subarray(MIB).equals(data.subarray(MIB))).toBe(true);
  });

  it.each(["a volume", "other data"])("keeps stores from %s whose beginning it has zeroed", async (content) => {
    const device = newDevice(16 * MIB);
    if (content === "a volume") await closed(await storeOn(device, 16 * MIB));
    else writeFileSync(device.path, "label", { flush: true });
    expect(await bench(device, "name=a rw=write size=64k zero_buffers")).toMatchObject({ code: 0 });
    await expect(storeOn(device, 16 * MIB)).rejects.toThrow("plogdb erase");
  });
});
