/** `openNode` and `openServer`. A program that calls neither, such as a client, loads no replica and no server. */
import type { Logger } from "pino";
import { asPlogError } from "./api/errors.ts";
import { PlogNode } from "./api/node.ts";
import { type NodeOptions, settingsOf } from "./api/options.ts";
import type { ServerConfig } from "./config/index.ts";
import { refuseSurplus } from "./callers/no-options.ts";
import type { ConfigSource, RunningServer as Ports } from "./server/index.ts";

export interface RunningServer extends Ports {
  /** The calls of the library on this node. No rule for clients applies to them. Closing it closes the server. */
  readonly node: PlogNode;
}

/**
 * Opens one replica of a cluster in this process. Rejects with a PlogError and leaves nothing open. It does not wait for the
 * other nodes. Calls do, for up to `requestMs`, and so does {@link PlogNode.ready}, without a limit.
 *
 * @example
 * ```js
 * import { openNode } from "plogdb";
 *
 * const node = await openNode({ cluster: "demo", node: "n1", data: "data/n1", nodes: { n1: "127.0.0.1:7101" } });
 * await node.set("greeting", "hello");
 * await node.close();
 * ```
 */
export async function openNode(options: NodeOptions): Promise<PlogNode> {
  // oxlint-disable-next-line prefer-rest-params -- a rest parameter would let the compiler accept them
  refuseSurplus("openNode", arguments, 1);
  const settings = settingsOf(options);
  const { http, httpTls, probes, protectedMode, log } = options;
  const ports = { http, httpTls, probes, protectedMode };
  const { openEmbedded } = await import("./open-parts.ts");
  try {
    return new PlogNode(await openEmbedded(settings, ports, log));
  } catch (error) {
    throw asPlogError(error);
  }
}

/**
 * Opens the replica of a configuration and serves it. Rejects with an OpenError; nothing is left open then.
 *
 * Without `log` nothing is logged, as with openNode. Damage to data is reported in the log, with `alarm: true`. So in
 * production, pass a pino logger or watch /metrics. The command `plogdb server` logs JSON lines to stderr in this way.
 *
 * `source` reads the configuration that the next start will use. Pass it if that configuration can change while the
 * server runs.
 *
 * @example
 * ```js
 * import { loadConfig, openServer } from "plogdb";
 *
 * const server = await openServer(loadConfig("n1.yaml", process.env, {}));
 * console.log(`Redis clients connect to port ${server.client.port}`);
 * await server.node.set("greeting", "hello");
 * await server.close();
 * ```
 */
export async function openServer(
  config: ServerConfig,
  log?: Logger,
  source?: ConfigSource | null,
): Promise<RunningServer> {
  const { openPorts, serveHosted } = await import("./open-parts.ts");
  const { hosted, ...server } = await openPorts(config, log, source);
  const node = new PlogNode(serveHosted(hosted));
  const close = (): Promise<void> => node.close();
  return { ...server, node, close, [Symbol.asyncDispose]: close };
}
