/**
 * Finds the root folder of the package, and its programs. A fixed relative path does not work: the bundler of a user moves
 * this code out of the package. The package's own bundles leave this module in its place.
 */
import { readFileSync } from "node:fs";
import { dirname, extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { readText } from "./places/read-text.ts";

/** This module, or the bundle that contains it. A bundle in CommonJS has no `import.meta`. */
export const OWN_FILE = typeof import.meta.url === "string" ? fileURLToPath(import.meta.url) : __filename;

/** A file of src/ or of dist/, whichever runs. */
export function ownFile(path: string): string {
  return join(dirname(OWN_FILE), "..", path);
}

/** The same for a module that runs as a process, such as "cli/main". */
export function ownProgram(name: string): string {
  return ownFile(name + extname(OWN_FILE));
}

/** Null: a bundle runs without the package. */
export const PACKAGE_ROOT = findRoot(dirname(OWN_FILE));

/** The name in package.json can be another one, as in a private registry. So this looks for the command. */
function isRoot(folder: string): boolean {
  return /"plogdb":\s*"[^"]*cli\/main\.js"|"name":\s*"plogdb"/.test(readText(join(folder, "package.json")) ?? "");
}

function findRoot(folder: string): string | null {
  const found = [folder, join(folder, "node_modules", "plogdb")].find(isRoot);
  return found ?? (dirname(folder) === folder ? null : findRoot(dirname(folder)));
}

/**
 * Never called. Tracers, such as that of Next.js, copy only files whose paths they can compute from the text, with a
 * wildcard for each unknown part.
 */
export function tracedFiles(platform: string): Buffer[] {
  return [
    readFileSync(join(__dirname, "../../prebuilds", platform, "plogdb.node")),
    readFileSync(join(__dirname, "../../build/Release/plogdb.node")),
  ];
}
