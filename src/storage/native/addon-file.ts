/**
 * Finds the compiled engine: a build from this machine comes first, then the binary that the package contains for this
 * processor and C library.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import bindings from "bindings";
import { PACKAGE_ROOT } from "../package-root.js";

const MAPPED_FILES = "/proc/self/maps";

/** The command that compiles the engine. It works in a checkout and in an installed package. */
export const COMPILE_COMMAND = `node ${join(PACKAGE_ROOT, "scripts/build-addon.mjs")}`;

export function addonFile(): string {
  const search = { bindings: "plogdb.node", module_root: PACKAGE_ROOT, path: true };
  try {
    return String(bindings(search));
  } catch (error) {
    const isNotCompiled = error instanceof Error && "tries" in error;
    if (!isNotCompiled) throw error;
    return join(PACKAGE_ROOT, "prebuilds", platformName(), "plogdb.node");
  }
}

/** For example "linux-x64" or "linuxmusl-arm64". */
export function platformName(): string {
  return `${process.platform}${usesMusl() ? "musl" : ""}-${process.arch}`;
}

/** Alpine's Node uses musl and needs binaries of its own. The memory map of the process names the C library. */
function usesMusl(): boolean {
  return existsSync(MAPPED_FILES) && /\/(ld-musl-|libc\.musl-)/.test(readFileSync(MAPPED_FILES, "latin1"));
}
