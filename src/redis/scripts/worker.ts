/**
 * The thread that runs the scripts of a server, so that slow scripts do not delay the node. The server ends the thread
 * when a script takes too long.
 */
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/assert.js";
import type { RunsMessage, WorkerSettings } from "./protocol.js";
import { ScriptRuns } from "./script-runs.js";
import type { PortableCall } from "../calls/program.js";

const port = parentPort;
assert(port !== null, "this module runs in a thread of its own");
const runs = new ScriptRuns(workerData as WorkerSettings);

port.on("message", (message: RunsMessage<PortableCall>) => port.postMessage(runs.runFirst(message)));

port.postMessage("ready");
