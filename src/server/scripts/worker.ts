/**
 * The thread that runs the scripts of a server, so that slow scripts do not delay the node. The server ends the thread
 * when a script takes too long.
 */
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/assert.js";
import type { Run, RunResult, WorkerSettings } from "./protocol.js";
import { ScriptMachine } from "./script-machine.js";

const port = parentPort;
assert(port !== null, "this module runs in a thread of its own");
const machine = new ScriptMachine(workerData as WorkerSettings);

port.on("message", (run: Run) => port.postMessage(compact(machine.run(run))));

/** Copies all values, because postMessage sends the whole buffer of which a value is a part. */
function compact(result: RunResult): RunResult {
  const { next, replies } = result;
  return {
    ...result,
    next: next === null ? null : { ...next, value: new Uint8Array(next.value) },
    replies: replies.map((reply) =>
      reply.kind === "reply" ? { ...reply, bytes: new Uint8Array(reply.bytes) } : reply,
    ),
  };
}

port.postMessage("ready");
