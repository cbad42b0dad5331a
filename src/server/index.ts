/**
 * The server: one node of a cluster behind a Redis port. connection/connection.ts parses the bytes of a client;
 * commands/dispatch.ts finds the handler of a command, which turns its arguments into a plan (calls/plan.ts). There
 * is one file per family of commands. connection/pipeline.ts carries out the plans: it hands operations to the node,
 * and renders the outcomes as replies in the order of the commands. The pipeline creates no promise for an operation.
 * redis/limits.ts has the limits of connections, keys and values. Other limits are defined beside the code that applies them.
 *
 * Clients can rely on this: `-UNKNOWN` means that the outcome of a write is unknown; every other error means that it
 * was not applied and never will be. MSET, DEL and MULTI to EXEC are atomic over any keys, within the limits of a transaction.
 *
 * The tables of docs/reference/commands.md follow the list of commands.
 */
import { type Logger, pino } from "pino";
import { CONFIG_NAMES, type ServerConfig } from "../config/index.ts";
import { refuseUnknownOptions } from "../config/known-options.ts";
import type { ConfigSource } from "../services/common/lone-node.ts";
import { OpenError } from "../services/common/open-error.ts";
import { openRunningNode } from "../services/replica.ts";
import { startServer } from "./server.ts";

export type { ConfigSource } from "../services/common/lone-node.ts";
export { OpenError } from "../services/common/open-error.ts";
export type { NodeFacts } from "../services/replica.ts";
export type { RunningServer } from "./server.ts";
export { checkConfig } from "./check-config.ts";

/** Opens the replica of a configuration and serves it. src/open.ts has the public form. */
export async function openServer(
  config: ServerConfig,
  log: Logger = pino({ level: "silent" }),
  source: ConfigSource | null = null,
): ReturnType<typeof startServer> {
  refuseUnknownOptions("openServer", config, CONFIG_NAMES);
  if ((config.workers ?? 1) > 1) {
    throw new OpenError("CONFIG", "workers: each needs a process of its own; use plogdb server");
  }
  return startServer(config, log, openRunningNode, undefined, source);
}
