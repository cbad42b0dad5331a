// @ts-check
// The compiled package, for tests that run it. The import fails if dist/ is stale, and the error names the remedy.
import { join } from "node:path";
import { requireCurrentDist } from "../../scripts/dist.mjs";
import { root } from "../../scripts/steps.mjs";

requireCurrentDist();

/** Folder of the compiled modules. */
export const DIST = join(root, "dist");
/** The bundled command, for `node COMMAND ...`. */
export const COMMAND = join(DIST, "cli/main.js");
