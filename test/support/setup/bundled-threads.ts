// Runs before each file of tests. Servers in this process then start their threads for scripts from the bundle in dist/,
// and not from a hundred modules. In watch mode that bundle can be stale.
import { syncBuiltinESMExports } from "node:module";
import threads from "node:worker_threads";
import { workerFile } from "../../../src/redis/scripts/worker-file.ts";

const BUNDLED = new URL("../../../dist/redis/scripts/worker.js", import.meta.url);

if (process.env["VITEST_MODE"] === "RUN" && threads.Worker.name !== "BundledWorker") {
  threads.Worker = class BundledWorker extends threads.Worker {
    constructor(file: string | URL, options?: threads.WorkerOptions) {
      super(String(file) === workerFile().href ? BUNDLED : file, options);
    }
  };
  syncBuiltinESMExports();
}
