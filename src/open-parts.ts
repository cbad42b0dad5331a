/** Joins the library and the server, which do not know each other. open.ts loads this at the first call. */
import { type Logger, pino } from "pino";
import { openServing, serveHosted, type ServingNode } from "./api/node/serving.ts";
import { openWithPorts, type PortOptions } from "./server/embedded.ts";
import type { NodeSettings } from "./services/replica.ts";

export { openServer as openPorts } from "./server/index.ts";
export { serveHosted };

export function openEmbedded(
  settings: NodeSettings,
  ports: PortOptions,
  log: Logger | undefined,
): Promise<ServingNode> {
  return openServing(settings, log ?? pino({ level: "silent" }), openWithPorts.bind(null, ports));
}
