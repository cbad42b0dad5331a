/** A server without ports for clients, for `openNode`. To the other nodes, it is a server like them. */
import type { Logger } from "pino";
import type { ServerConfig } from "../config/index.js";
import { certificatesOf } from "../services/monitoring/certificates.js";
import { CommandTable } from "../redis/plans/command-table.js";
import { limitsFrom } from "../redis/limits.js";
import { openRunningNode, type NodeSettings, type RunningNode } from "../services/replica.js";
import { ServerContext } from "./state/server-context.js";
import { attachNode } from "./server.js";

interface EmbeddedServer extends Pick<RunningNode, "service" | "failed" | "close"> {
  readonly server: ServerContext;
}

/** Rejects with an OpenError, and leaves nothing open then. */
export async function openEmbedded(settings: NodeSettings, maxPending: number, log: Logger): Promise<EmbeddedServer> {
  const config: ServerConfig = {
    ...settings,
    replica: settings.nodes.findIndex(({ id }) => id === settings.nodeId),
    listen: settings.peer,
    http: null,
    users: [],
    tls: null,
    httpTls: null,
    limits: { maxClients: 0, maxPending, maxOutputBytes: 0 },
    logLevel: "silent",
  };
  const server = new ServerContext(config, limitsFrom(config), new CommandTable([]));
  server.certificates = certificatesOf(config);
  const replica = await openRunningNode(settings, log);
  const detach = attachNode(server, replica, log);
  const close = (): Promise<void> => {
    detach();
    return replica.close();
  };
  return { server, service: replica.service, failed: replica.failed, close };
}
