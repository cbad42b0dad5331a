// Builds the programs that contain the model of the disk.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const NATIVE = fileURLToPath(new URL("../../native", import.meta.url));
const BUILD = join(NATIVE, "build", "bench");

export function stop(message) {
  console.error(`bench:hdd: ${message}`);
  process.exit(1);
}

/** Returns the path of the program. */
export function build(target) {
  const steps = [
    ["-S", NATIVE, "-B", BUILD],
    ["--build", BUILD, "--parallel", "2", "--target", target],
  ];
  // With a slow clock, make would find that its files are from the future.
  const env = { ...process.env, LD_PRELOAD: "" };
  for (const args of steps) {
    const { status, error } = spawnSync("cmake", args, { env, stdio: ["ignore", "ignore", "inherit"] });
    if (error) stop(`cmake is not installed (Debian: apt-get install cmake g++ make)`);
    if (status !== 0) stop("the model could not be built");
  }
  return join(BUILD, target);
}
