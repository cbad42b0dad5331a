/**
 * Finds the compiled engine: a build from this machine comes first, then the binary that the package contains for this
 * processor and C library. A bundle without the package has the engine beside it.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { StoreOpenError } from "../errors.ts";
import { OWN_FILE, PACKAGE_ROOT } from "../package-root.ts";

const MAPPED_FILES = "/proc/self/maps";

const NAME = "plogdb.node";

/** Throws StoreOpenError `no-addon` on a system for which there is no engine. */
export function requireLinux(): void {
  if (process.platform === "linux") return;
  const compose = join(PACKAGE_ROOT ?? "plogdb", "deploy", "compose.yaml");
  const text = `the storage engine needs Linux, so run this in a container (see ${compose}), or on Windows in WSL 2`;
  throw new StoreOpenError("no-addon", addonFile(), text);
}

/** What to do if the engine cannot be loaded. */
export function addonRemedy(): string {
  return PACKAGE_ROOT === null
    ? `plogdb is bundled: leave it out of the bundle, or copy plogdb/prebuilds/${platformName()}/${NAME} to that path`
    : `compile it with \`node ${join(PACKAGE_ROOT, "scripts/build-addon.mjs")}\`, which needs g++, make and python3`;
}

export function addonFile(): string {
  const root = PACKAGE_ROOT;
  if (root === null) return join(dirname(OWN_FILE), NAME);
  const compiled = ["Debug", "Release"].map((build) => join(root, "build", build, NAME));
  return compiled.find((path) => existsSync(path)) ?? join(root, "prebuilds", platformName(), NAME);
}

/** For example "linux-x64" or "linuxmusl-arm64". */
export function platformName(): string {
  return `${process.platform}${usesMusl() ? "musl" : ""}-${process.arch}`;
}

/** Alpine's Node uses musl and needs binaries of its own. The memory map of the process names the C library. */
function usesMusl(): boolean {
  return existsSync(MAPPED_FILES) && /\/(ld-musl-|libc\.musl-)/.test(readFileSync(MAPPED_FILES, "latin1"));
}
