// Checks that dist/ was compiled from the present src/. Tests of the command and of real processes run dist/, and would
// otherwise judge old code. Contents are compared, because all files of a fresh clone have the same time.
// @ts-check
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "./steps.mjs";

/** The record is outside dist/, because the package contains all of dist/. */
const RECORD = "build/dist-source.sha256";

/** What dist/ depends on. */
export function sourceHash(folder = root) {
  const hash = createHash("sha256").update(readFileSync(join(folder, "tsconfig.json")));
  const names = readdirSync(join(folder, "src"), { recursive: true, encoding: "utf8" });
  for (const name of names.filter((one) => /\.(ts|js|css|html|svg)$/.test(one)).sort()) {
    hash.update(`\0${name}\0`).update(readFileSync(join(folder, "src", name)));
  }
  return hash.digest("hex");
}

/**
 * The build calls this when dist/ is complete.
 * @param {string} hash of the sources before the compiler read them
 */
export function recordSource(hash, folder = root) {
  mkdirSync(dirname(join(folder, RECORD)), { recursive: true });
  writeFileSync(join(folder, RECORD), `${hash}\n`);
}

/** Throws unless dist/ is what src/ compiles to. */
export function requireCurrentDist(folder = root) {
  if (!existsSync(join(folder, "dist"))) throw new Error("dist/ is missing: npm run build");
  if (!isDistCurrent(folder)) throw new Error("dist/ is older than src/: npm run build");
}

/** True if dist/ was compiled from the present sources. */
export function isDistCurrent(folder = root) {
  const record = join(folder, RECORD);
  if (!existsSync(join(folder, "dist")) || !existsSync(record)) return false;
  return readFileSync(record, "utf8").trim() === sourceHash(folder);
}
