/** The versions that the server reports. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { PACKAGE_ROOT } from "../../storage/package-root.ts";
import { RELEASES } from "../../base/levels.ts";

/** The Redis version whose replies the server imitates. Clients use it to choose their commands. */
export const REDIS_VERSION = "7.2.0";

const packageFile = z.object({ version: z.string() });

/** Version of the package. A bundle may run without its package.json. */
export const PLOGDB_VERSION: string = packageFile.parse(
  PACKAGE_ROOT === null ? RELEASES.at(-1) : JSON.parse(readFileSync(join(PACKAGE_ROOT, "package.json"), "utf8")),
).version;
