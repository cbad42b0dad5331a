// The engine's binaries that the package ships, in prebuilds/. `npm run binaries` makes portable ones for a release. Without
// them, the package gets the binary that this machine compiled: so does an installation from a git URL.
// @ts-check
import { createHash } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { platformName } from "../src/storage/native/addon-file.ts";
import { root } from "./steps.mjs";

const SHIPPED = join(root, "prebuilds");
/** Hash of the sources that the portable binaries were made from. */
const RECORD = join(SHIPPED, "sources.sha256");
/** Folders of native/ that the product does not contain. */
const NOT_SHIPPED = /^(sim|test|bench|build.*)\b/;

/** Sources of the engine and its binding, as paths in native/. */
function engineSources() {
  const names = readdirSync(join(root, "native"), { recursive: true, encoding: "utf8" });
  return names.filter((name) => /\.(cc|h)$/.test(name) && !NOT_SHIPPED.test(name)).sort();
}

function engineHash() {
  const hash = createHash("sha256");
  for (const name of engineSources()) hash.update(`\0${name}\0`).update(readFileSync(join(root, "native", name)));
  return `${hash.digest("hex")}\n`;
}

/**
 * Where the binary for a platform belongs.
 * @param {string} platform as in "linux-x64"
 */
export function shippedFile(platform) {
  mkdirSync(join(SHIPPED, platform), { recursive: true });
  return join(SHIPPED, platform, "plogdb.node");
}

/** Called before new portable binaries are made. */
export function removeShipped() {
  rmSync(SHIPPED, { recursive: true, force: true });
}

/** Called when they are complete. They stay until the sources change. */
export function recordPortable() {
  writeFileSync(RECORD, engineHash());
}

/** True if there are portable binaries of the present sources. */
export function hasPortable() {
  return existsSync(RECORD) && readFileSync(RECORD, "utf8") === engineHash();
}

/** Ships the binary compiled on this machine, unless there are portable ones of the same sources. */
export function shipLocal() {
  if (hasPortable()) return;
  removeShipped();
  copyFileSync(join(root, "build/Release/plogdb.node"), shippedFile(platformName()));
}
