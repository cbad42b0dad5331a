/**
 * The parts of a server around a node that a program has opened: the HTTP port and the probes, if it wants them. It has no Redis
 * port. The commands of operators reach it through the port of its peers, with their proof.
 */
import type { Logger } from "pino";
import { type Clock, every } from "../base/clock.ts";
import { configOfValues } from "../config/config.ts";
import { type Address, ConfigError, type ServerConfig } from "../config/index.ts";
import { limitsFrom } from "../redis/limits.ts";
import { CommandTable } from "../redis/plans/command-table.ts";
import { OpenError } from "../services/common/open-error.ts";
import { realPlatform } from "../services/common/platform.ts";
import type { HostedNode } from "../services/hosted-node.ts";
import { watchCertificates } from "../services/monitoring/certificate-watch.ts";
import { certificatesOf, type Files } from "../services/monitoring/certificates.ts";
import { type NodeSettings, openRunningNode, type RunningNode } from "../services/replica.ts";
import { COMMANDS } from "./commands/commands.ts";
import { Dispatcher } from "./commands/dispatch.ts";
import { RespListener } from "./connection/listener.ts";
import { HttpListener } from "./http/http.ts";
import { connectNode, guardPeerPort, hostedBy, probesOf } from "./server.ts";
import { ServerContext } from "./state/server-context.ts";

/** As in a configuration file. */
export type PortOptions = Readonly<Record<"http" | "httpTls" | "probes" | "protectedMode", unknown>>;

const FADE_MS = 1000;
/** What the schema needs besides the ports. The settings of the node replace it. */
const [PEER, CLIENT] = ["127.0.0.1:1", "127.0.0.1:2"];
const BARE = {
  cluster: "c",
  node: "n",
  data: ["d"],
  listen: CLIENT,
  peer: PEER,
  nodes: { n: { peer: PEER, client: CLIENT } },
};

/** The ports answer during recovery. Rejects with an OpenError, and leaves nothing open then. */
export async function openWithPorts(
  ports: PortOptions,
  settings: NodeSettings,
  log: Logger,
  clock: Clock,
): Promise<HostedNode> {
  const config = configOf(ports, settings);
  const commands = new CommandTable(COMMANDS);
  const context = new ServerContext(config, limitsFrom(config), commands, null, realPlatform(clock));
  const { users, pause, restoreHold, feed, sharedScripts, vitals } = context;
  context.log = context.refusedClients.log = log;
  vitals.certificates = certificatesOf(config);
  const [http, probes] = [new HttpListener(context, log), probesOf(context, log)];
  const closePorts = (): Promise<unknown> => Promise.all([http.close(), probes.close()]);
  let address: Address | null;
  let replica: RunningNode;
  try {
    address = config.http && (await http.listen(config.http));
    await probes.listen();
    replica = await openRunningNode(settings, log, { clock });
  } catch (error) {
    await closePorts();
    throw error;
  }
  const services = connectNode(context, replica, log);
  // Without such a proof, clients of the library come in at the port of the peers.
  const demandsProof = (config.secret ?? config.secretFile) !== undefined || config.peerTls !== null;
  if (address === null && (demandsProof || replica.port === undefined)) services.backups.needsLogin = null;
  // Servers of the cluster can have stored users, whose rules hold at this port too.
  await Promise.all([users, pause, restoreHold].map((part) => part.open({ ...services, notes: replica.notes })));
  context.node = services;
  const resp = new RespListener(context, new Dispatcher(context, commands), log);
  guardPeerPort(context, replica);
  resp.serveTools(replica.sockets);
  const renew = ({ httpTls, peerTls }: Files): void => {
    if (peerTls !== null) replica.renewCertificates(peerTls);
    if (httpTls !== null) http.renewCertificates(httpTls);
  };
  watchCertificates({ config: () => config, renew, secrets: replica.secrets, vitals, log, clock: services.background });
  every(services.background, FADE_MS, () => vitals.age());
  const close = async (): Promise<void> => {
    feed.close();
    resp.dropAll();
    await closePorts();
    await services.leave();
    for (const part of [users, pause, restoreHold, sharedScripts, services]) part.close();
    await context.scripts.close();
    await replica.close();
  };
  return { ...hostedBy(context, services, replica, resp), failed: replica.failed, http: address, close };
}

/** The schema of a server checks the ports, and gives all defaults. */
function configOf(ports: PortOptions, settings: NodeSettings): ServerConfig {
  try {
    const replica = settings.nodes.findIndex(({ id }) => id === settings.nodeId);
    return {
      ...configOfValues({ ...BARE, ...ports }, "openNode"),
      ...settings,
      replica,
      listen: settings.peer,
    };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new OpenError("CONFIG", error.problems.map(({ key, message }) => `${key}: ${message}`).join("; "));
  }
}
