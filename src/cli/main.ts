#!/usr/bin/env node
/** Starts the plogdb command. An older Node could not even parse the program, so that is loaded only after the check. */
try {
  await import("../storage/node-version.ts");
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(2);
}
await import("./program.ts");
