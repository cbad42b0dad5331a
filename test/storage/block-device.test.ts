/**
 * Goal: a block device works as a volume like a file. It passes the same contract, and foreign data on it stay unchanged.
 * Method: loop devices. If none can be attached, the tests are skipped, and their name says so.
 * @module-tag slow
 */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { NativeStoreOptions } from "../../src/storage/native/open-native.ts";
import { storeContract } from "./contract.ts";
import { closed, type Place } from "./contract-tools.ts";
import { LoopDevice, loopDevicesWork } from "./loop-device.ts";
import { breakBytes, openStore } from "./native-place.ts";
import { Recorder } from "./recorder.ts";

const works = loopDevicesWork();
const note = works ? "" : " (skipped: needs root and loop devices)";
const BYTES = 64 << 20;

function blockDevicePlace(bytes: number): Place {
  const device = new LoopDevice(bytes);
  onTestFinished(() => device.remove());
  const base: NativeStoreOptions = { volumes: [device.path], sizeBytes: bytes, nodeId: "n1" };
  return {
    open: (options, sink) => openStore({ ...base, ...options }, sink),
    corrupt: (_key, _position, value) => {
      if (breakBytes(device.path, value) === 0) throw new Error("the value is not on the device");
    },
  };
}

if (works) storeContract({ name: "NativeStore on a block device", makePlace: blockDevicePlace });

describe.skipIf(!works)(`a block device as a volume${note}`, () => {
  let device: LoopDevice;
  let options: NativeStoreOptions;
  beforeEach(() => {
    device = new LoopDevice(BYTES);
    onTestFinished(() => device.remove());
    options = { volumes: [device.path], sizeBytes: BYTES, nodeId: "n1" };
  });

  it("is accessed with O_DIRECT", async () => {
    const store = await openStore(options, new Recorder());
    expect(store.facts).toMatchObject({ fresh: true, durability: "flush" });
    expect(store.facts.volumes).toMatchObject([{ path: device.path, ioMode: "direct", blockBytes: 4096 }]);
    await closed(store);
  });

  it("is refused if it contains other data, which stay unchanged (D9)", async () => {
    const text = "somebody's file system";
    const fd = openSync(device.path, "r+");
    writeSync(fd, text, 1024);
    closeSync(fd);
    await expect(openStore(options, new Recorder())).rejects.toMatchObject({ code: "foreign", path: device.path });
    expect(readFileSync(device.file).toString("latin1", 1024, 1024 + text.length)).toBe(text);
  });

  it("is refused if it is smaller than the requested size", async () => {
    const opened = openStore({ ...options, sizeBytes: 2 * BYTES }, new Recorder());
    await expect(opened).rejects.toMatchObject({ name: "StoreOpenError", path: device.path });
  });
});
