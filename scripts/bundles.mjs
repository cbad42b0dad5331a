// Replaces the compiled modules at which a program begins by bundles: Node takes much longer for a thousand modules than
// for their code. Names and lines of code stay as they are, for stack traces. Packages stay outside, where npm can update them.
// @ts-check
import { readFileSync, rmSync } from "node:fs";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import { build } from "rolldown";
import { root } from "./steps.mjs";

const DIST = join(root, "dist");
const VERSION_CHECK = "storage/node-version.js";
/** They find other files by their own place, and hold no state. */
const IN_PLACE = ["storage/package-root.js", "redis/scripts/worker-file.js"];

/** @type {{ exports: Record<string, Record<string, string> | string> }} */
const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Paths in dist/, without their extension. */
export const LIBRARY_ENTRIES = Object.values(exports)
  .flatMap((conditions) => (typeof conditions === "string" ? [] : Object.values(conditions)))
  .flatMap((file) => /^\.\/dist\/(.*)\.js$/.exec(file)?.slice(1) ?? []);

/** @type {(file: string, importer: string) => string} Both are paths in dist/. */
const specifierOf = (file, importer) => `"./${relative(dirname(importer), file)}"`;

/** @type {import("rolldown").Plugin} The bundler's own relative paths are wrong for chunks in other folders. */
const leaveInPlace = {
  name: "leave-in-place",
  resolveId(id, importer = root) {
    const file = relative(DIST, resolve(dirname(importer), id));
    return IN_PLACE.includes(file) ? { id: `in-place:${file}`, external: true } : null;
  },
  renderChunk: (code, { fileName }) => code.replaceAll(/"in-place:(.*?)"/g, (_, file) => specifierOf(file, fileName)),
};

/**
 * @param {readonly string[]} entries
 * @param {import("rolldown").OutputOptions} output
 */
function bundle(entries, output) {
  return build({
    cwd: root,
    input: Object.fromEntries(entries.map((name) => [name, join(DIST, `${name}.js`)])),
    platform: "node",
    external: (id) => !id.startsWith(".") && !isAbsolute(id),
    plugins: [leaveInPlace],
    preserveEntrySignatures: "strict",
    experimental: { attachDebugInfo: "simple" }, // a comment names the module above its code
    output: { dir: DIST, keepNames: true, comments: false, minifyInternalExports: false, ...output },
  });
}

/** @param {{ name: string, isEntry: boolean }} chunk */
function firstImports({ name, isEntry }) {
  if (!isEntry) return "";
  // A tracer that begins at that entry must also meet the one that Node loads.
  const files = [VERSION_CHECK, ...(name === "for-bundlers" ? ["index.js"] : [])];
  return files.map((file) => `import ${specifierOf(file, name)};`).join("\n");
}

export async function bundleEntries() {
  rmSync(join(DIST, "bundled"), { recursive: true, force: true });
  // The command imports entries of the library, so it comes before those are replaced.
  await bundle(["cli/program"], { chunkFileNames: "bundled/command/[name].js" });
  await bundle(["redis/scripts/worker"], { codeSplitting: false });
  // These entries share their files, so each class exists once.
  await bundle(LIBRARY_ENTRIES, { chunkFileNames: "bundled/part.js", banner: firstImports });
}
