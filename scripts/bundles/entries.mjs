// Replaces the compiled entries of the package by bundles: Node takes much longer for a thousand modules than for their
// code. The entries share the files of dist/bundled/, so each class exists once. Names and lines of code stay as they
// are, for stack traces. Dependencies stay outside. The command, its threads and the tests use the single modules.
// @ts-check
import { readFileSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { root } from "../steps.mjs";

const DIST = join(root, "dist");
/** They find other files by their own place, and hold no state. */
const IN_PLACE = ["storage/package-root.js", "redis/scripts/worker-file.js"].map((name) => join(DIST, name));

/** @type {{ exports: Record<string, Record<string, string> | string> }} */
const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Paths in dist/ and src/, without their extension. */
export const ENTRIES = Object.values(exports)
  .flatMap((conditions) => (typeof conditions === "string" ? [] : Object.values(conditions)))
  .flatMap((file) => /^\.\/dist\/(.*)\.js$/.exec(file)?.slice(1) ?? []);

export async function bundleEntries() {
  const { build } = await import("rolldown"); // those who only want ENTRIES need no binary of the bundler
  await build({
    cwd: root,
    input: Object.fromEntries(ENTRIES.map((name) => [name, join(DIST, `${name}.js`)])),
    platform: "node",
    external: (id) => IN_PLACE.includes(id) || !(id.startsWith(".") || isAbsolute(id)),
    makeAbsoluteExternalsRelative: true,
    preserveEntrySignatures: "strict",
    experimental: { attachDebugInfo: "simple" }, // a comment names the module above its code
    output: {
      dir: DIST,
      chunkFileNames: "bundled/part.js",
      // A tracer that begins at that entry must also meet the one that Node loads.
      banner: ({ name }) => (name === "for-bundlers" ? 'import "./index.js";' : ""),
      keepNames: true,
      comments: false,
      minifyInternalExports: false,
    },
  });
}
