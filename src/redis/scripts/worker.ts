/**
 * The thread that runs the scripts of a server, so that slow scripts do not delay the node. The server ends the thread
 * when a script takes too long.
 */
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/assert.js";
import type { WorkerSettings } from "./protocol.js";
import { ScriptRuns } from "./script-runs.js";
import type { Packed } from "./packing.js";

const port = parentPort;
assert(port !== null, "this module runs in a thread of its own");
const runs = new ScriptRuns(workerData as WorkerSettings);

port.on("message", (message: Packed) => port.postMessage(runs.answer(message)));

port.postMessage("ready");
