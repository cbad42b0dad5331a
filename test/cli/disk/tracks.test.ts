// Goal: the usual run on a whole HDD reads its outer, middle and inner tracks, and judges their speeds. Method: a loop
// device, which the test declares to be an HDD.
import { readFileSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import type { DiskResult, Run } from "../../../src/tools/disk/measure/results.ts";
import { setUp } from "../../../src/tools/disk/measure/setup.ts";
import { isWholeHdd, jobOnTracks, TRACKS } from "../../../src/tools/disk/measure/tracks.ts";
import { workloadOf } from "../../../src/tools/disk/measure/workloads.ts";
import { findingsOf } from "../../../src/tools/disk/report/findings.ts";
import { LoopDevice, loopDevicesWork } from "../../storage/loop-device.ts";
import { runJobs } from "./run-jobs.ts";

const MIB = 2 ** 20;

function newDevice(): LoopDevice {
  const device = new LoopDevice(128 * MIB);
  onTestFinished(() => device.remove());
  return device;
}

function tracksOf(path: string) {
  const { tracks } = workloadOf({ seconds: 0.2 }, 64 * MIB, [path]);
  if (tracks === undefined) throw new Error("the usual workload has no tracks");
  return tracks;
}

function verdictOn(disk: DiskResult, speeds: readonly number[]) {
  const measurements = disk.measurements.map((one, at) => ({ ...one, perSecond: speeds[at] ?? 0 }));
  const run = { disks: [{ ...disk, measurements }], interrupted: false } as unknown as Run;
  return findingsOf(run).find(({ code }) => code === "tracks");
}

describe.runIf(loopDevicesWork())("the tracks of a device", () => {
  it("are its first, middle and last part, whatever the size of the run", () => {
    const { path } = newDevice();
    expect(TRACKS.map((tracks) => jobOnTracks(tracksOf(path).reads, path, tracks).shares[0]?.regions)).toEqual(
      [0, 56, 112].map((offset) => [{ path, offset: offset * MIB, bytes: 16 * MIB }]),
    );
  });

  it("are only read, and get a verdict", async () => {
    const { path, file } = newDevice();
    const setup = setUp({ dir: [path], size: 64 * MIB, destroy: true, tools: ["plain"] });
    const [disk] = await runJobs({ ...setup, workload: { plain: [], engine: [], tracks: tracksOf(path) } });
    if (disk === undefined) throw new Error("no result");
    expect(disk.measurements.map(({ job }) => job.name)).toEqual(TRACKS.map(({ name }) => name));
    expect(readFileSync(file).equals(Buffer.alloc(128 * MIB))).toBe(true);
    expect(verdictOn(disk, [240, 190, 120])).toMatchObject({
      level: "note",
      text: expect.stringContaining("240 MiB/s on the outer tracks, 190 MiB/s in the middle, and 120 MiB/s"),
    });
    expect(verdictOn(disk, [500, 500, 490])).toMatchObject({ level: "warning" });
  });

  it("are left out on a virtual disk, in a folder, and in other workloads", () => {
    const { path } = newDevice();
    expect([isWholeHdd(path), isWholeHdd(".")]).toEqual([false, false]);
    expect(workloadOf({ reads: 50 }, 64 * MIB, [path]).tracks).toBeUndefined();
  });
});
