// The API reference as TypeDoc reads it from the sources, for `npm run docs` and for the test of its examples.
// @ts-check
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Application } from "typedoc";
import { root } from "./steps.mjs";

/** The source of each entry point in package.json. */
function entryPoints() {
  /** @type {{ exports: Record<string, { types: string } | string> }} */
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  return Object.values(exports).flatMap((entry) =>
    typeof entry === "string" ? [] : join(root, entry.types.replace(/dist(.*)\.d\.ts$/, "src$1.ts")),
  );
}

export async function readReference() {
  const typedoc = await Application.bootstrap({
    entryPoints: entryPoints(),
    tsconfig: join(root, "tsconfig.json"),
    name: "plogdb",
    readme: join(root, "docs/reference/api.md"),
    excludeInternal: true,
    excludeExternals: true,
    disableSources: true,
    skipErrorChecking: true, // `npm run check` checks the types
    validation: { notExported: false },
    logLevel: "Warn",
  });
  const project = await typedoc.convert();
  if (project !== undefined) typedoc.validate(project);
  if (project === undefined || typedoc.logger.hasWarnings()) throw new Error("TypeDoc has reported problems");
  return { typedoc, project };
}
