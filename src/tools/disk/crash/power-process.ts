/**
 * The process that simulates power cuts: a VolatileDisk, a loop device on it, and a file system on that. It removes all
 * of them when its parent ends, even by SIGKILL. It serves the disk itself, so all its calls to the device are made by
 * other programs. It has a mount namespace of its own, which others reach through /proc.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, openSync, realpathSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ignoreDebugSignal } from "../../common/stop-signal.ts";
import { hasCode } from "../target.ts";
import { serveFile } from "./fuse-file.ts";
import { type Defect, VolatileDisk } from "./volatile-disk.ts";

ignoreDebugSignal();

export interface PowerOptions {
  readonly bytes: number;
  readonly seed: number;
  /** "none": the bare device. */
  readonly fs: string;
  readonly mountOptions?: string | undefined;
  readonly defect?: Defect | undefined;
}

export type PowerRequest =
  | { readonly do: "start"; readonly options: PowerOptions }
  | { readonly do: "cut"; readonly pid: number }
  | { readonly do: "restore" };
/** `path`: the directory or device to test. `unmountable`: the message of a mount that failed after a cut. */
export type PowerReply = { readonly path: string; readonly unmountable?: string } | { readonly error: string };

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** `fds` become the descriptors from 3 on. */
async function run(command: string, args: readonly string[], fds: readonly number[] = []): Promise<string> {
  const child = spawn(command, args, { stdio: ["ignore", "pipe", "pipe", ...fds] });
  const printed = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const)
    child[name]?.on("data", (chunk) => (printed[name] += String(chunk)));
  await once(child, "close").catch((error: unknown) => {
    throw hasCode(error, "ENOENT") ? new Error(`${command} is not installed`) : error;
  });
  if (child.exitCode !== 0) throw new Error(`${command} failed: ${printed.stderr.trim().replaceAll(/\s+/g, " ")}`);
  return printed.stdout.trim();
}

class Machine {
  readonly #options: PowerOptions;
  readonly #disk: VolatileDisk;
  readonly #home = mkdtempSync(join(realpathSync(tmpdir()), "plogdb-power-"));
  readonly #image = join(this.#home, "disk");
  readonly #point = join(this.#home, "mounted");
  #served: Promise<void> | null = null;
  #loop = "";
  #isMounted = false;

  constructor(options: PowerOptions) {
    this.#options = options;
    this.#disk = new VolatileDisk(options.bytes, options.seed, options.defect);
    writeFileSync(this.#image, "");
    mkdirSync(this.#point);
  }

  get path(): string {
    return this.#options.fs === "none" ? this.#loop : `/proc/${process.pid}/root${this.#point}`;
  }

  async start(): Promise<void> {
    const { fs, bytes } = this.#options;
    const fd = openSync("/dev/fuse", "r+");
    await run(
      "mount",
      ["-i", "-n", "-c", "-t", "fuse", "-o", "fd=3,rootmode=100000,user_id=0,group_id=0", "plogdb", this.#image],
      [fd],
    );
    this.#served = serveFile(fd, this.#disk, bytes);
    this.#loop = await run("losetup", ["--find", "--show", this.#image]);
    if (fs !== "none") await run(`mkfs.${fs}`, [this.#loop]);
    this.#disk.flush();
    await this.mount();
  }

  async mount(): Promise<void> {
    const { fs, mountOptions = "defaults" } = this.#options;
    if (fs === "none") return;
    await run("mount", ["-t", fs, "-o", mountOptions, this.#loop, this.#point]);
    this.#isMounted = true;
  }

  /** No request is served between the two steps, so the writer cannot log a flush that came after the cut. */
  cut(pid: number): void {
    process.kill(pid, "SIGKILL");
    this.#disk.cutPower();
  }

  async restore(): Promise<void> {
    if (this.#isMounted) await run("umount", [this.#point]);
    this.#isMounted = false;
    // The kernel must forget the blocks that it has cached: first the changed ones, then any that were read meanwhile.
    await run("blockdev", ["--flushbufs", this.#loop]);
    this.#disk.restorePower();
    await run("blockdev", ["--flushbufs", this.#loop]);
  }

  /** Each step takes effect when the last user is gone. */
  async remove(): Promise<void> {
    if (this.#isMounted) await run("umount", ["--lazy", this.#point]);
    if (this.#loop !== "") await run("losetup", ["--detach", this.#loop]);
    if (this.#served !== null) await run("umount", ["--lazy", this.#image]);
    await this.#served;
    rmSync(this.#image);
    rmdirSync(this.#point);
    rmdirSync(this.#home);
  }
}

let machine: Machine | undefined;
let work = Promise.resolve();

async function perform(request: PowerRequest): Promise<PowerReply> {
  if (request.do === "start") machine = new Machine(request.options);
  if (machine === undefined) throw new Error("the disk was not started");
  if (request.do === "start") await machine.start();
  else if (request.do === "cut") machine.cut(request.pid);
  else {
    await machine.restore();
    try {
      await machine.mount();
    } catch (error) {
      return { path: machine.path, unmountable: messageOf(error) };
    }
  }
  return { path: machine.path };
}

process.on("message", (request: PowerRequest) => {
  work = work.then(async () => {
    const reply = await perform(request).catch((error: unknown) => ({ error: messageOf(error) }));
    process.send?.(reply, undefined, {}, () => undefined); // the parent can have ended
  });
});
process.once("disconnect", () => void work.then(() => machine?.remove()));
process.on("SIGTERM", () => {
  if (process.connected) process.disconnect?.();
});
