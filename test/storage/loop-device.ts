/**
 * Block devices for tests: each is a loop device with a file in its own directory. Only root can attach one, and not in
 * every container; `loopDevicesWork` tells whether it is possible here.
 */
import { spawnSync } from "node:child_process";
import { closeSync, ftruncateSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export class LoopDevice {
  /** The device itself, such as /dev/loop3. */
  readonly path: string;
  /** The file behind the device. Writes to it appear on the device. */
  readonly file: string;
  readonly #directory: string;

  constructor(bytes: number, parent = tmpdir()) {
    this.#directory = mkdtempSync(join(parent, "plogdb-loop-"));
    this.file = join(this.#directory, "device.img");
    const fd = openSync(this.file, "w");
    ftruncateSync(fd, bytes);
    closeSync(fd);
    const { status, stdout, stderr } = spawnSync("losetup", ["--find", "--show", this.file], { encoding: "utf8" });
    if (status !== 0) {
      rmSync(this.#directory, { recursive: true });
      throw new Error(`losetup: ${stderr}`);
    }
    this.path = stdout.trim();
  }

  remove(): void {
    spawnSync("losetup", ["--detach", this.path]);
    rmSync(this.#directory, { recursive: true });
  }
}

export function loopDevicesWork(): boolean {
  if (process.getuid?.() !== 0 || spawnSync("losetup", ["--version"]).status !== 0) return false;
  try {
    new LoopDevice(1 << 20).remove();
    return true;
  } catch {
    return false;
  }
}
