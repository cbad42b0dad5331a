/**
 * The thread that runs the scripts of a server, so that slow scripts do not delay the node. The server ends the thread
 * when a script takes too long.
 */
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/assert.ts";
import type { WorkerSettings } from "./protocol.ts";
import { ScriptRuns } from "./script-runs.ts";
import type { Packed } from "./packing.ts";

const port = parentPort;
assert(port !== null, "this module runs in a thread of its own");
const runs = new ScriptRuns(workerData as WorkerSettings);

port.on("message", (message: Packed) => port.postMessage(runs.answer(message)));

port.postMessage("ready");
