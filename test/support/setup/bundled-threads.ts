// Runs before each file of tests. Servers in this process then start their threads for scripts from the bundle of
// scripts/bundles/command.mjs, and not from a hundred modules.
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import threads from "node:worker_threads";

const ENTRY = "redis/scripts/worker.js";
const command = process.env["PLOGDB_TEST_COMMAND"];

if (command !== undefined && threads.Worker.name !== "BundledWorker") {
  const bundled = join(command, "../..", ENTRY);
  const compiled = new URL(`../../../dist/${ENTRY}`, import.meta.url).href;
  threads.Worker = class BundledWorker extends threads.Worker {
    constructor(file: string | URL, options?: threads.WorkerOptions) {
      super(String(file) === compiled ? bundled : file, options);
    }
  };
  syncBuiltinESMExports();
}
