/**
 * One server: the RESP port, the HTTP port, and the replica. The ports answer during recovery (-LOADING, /livez), so
 * that the start can be observed. A function that opens the replica is passed in.
 */
import type { Logger } from "pino";
import { slotOfName } from "../base/hash-slot.ts";
import { type Address, formatAddress, type ServerConfig } from "../config/index.ts";
import { openServices, type ServedNode, type Services, followLargestValue } from "../services/services.ts";
import { listedSlots } from "./state/cluster-view.ts";
import { slowCallsOf } from "./state/slow-log.ts";
import { watchShares } from "./state/share-watch.ts";
import { CommandTable } from "../redis/plans/command-table.ts";
import { guestCalls } from "./calls/program-call.ts";
import { COMMANDS } from "./commands/commands.ts";
import { Dispatcher } from "./commands/dispatch.ts";
import { HttpListener } from "./http/http.ts";
import { limitsFrom, type ServerLimits } from "../redis/limits.ts";
import { RespListener } from "./connection/listener.ts";
import type { ConfigSource } from "../services/common/lone-node.ts";
import { OpenError } from "../services/common/open-error.ts";
import type { NodeFacts, RunningNode } from "../services/replica.ts";
import { ServerContext } from "./state/server-context.ts";
import { certificatesOf } from "../services/monitoring/certificates.ts";
import { type Probe, ProbeListener } from "./http/probe-port.ts";
import { clientLogins } from "./client-rights.ts";
import { followSettings } from "./reload.ts";
import { failureOf } from "./log-output.ts";
import { isReady, settledCheck } from "../services/monitoring/readiness.ts";
import { drillTakeovers } from "./warm-up/drill.ts";
import { rehearseVisit } from "./warm-up/rehearsal.ts";
import { WarmUp } from "./warm-up/warm-up.ts";
import type { HostedNode } from "../services/hosted-node.ts";
import { isPeerPortOpen, mayDemandLogins, OPEN_PEER_PORT } from "./state/access/peer-guard.ts";

/** The parts of a replica that a server uses. */
export type OpenNode = ServedNode &
  Pick<
    RunningNode,
    "facts" | "failed" | "renewCertificates" | "secrets" | "closePeerPortIf" | "port" | "sockets" | "close"
  >;

/** Opens the replica of a configuration. Rejects with an OpenError. */
export type NodeOpener = (config: ServerConfig, log: Logger) => Promise<OpenNode>;

export interface RunningServer {
  /** The address in use for clients. */
  readonly client: Address;
  /** The address for cluster clients; null = the same one. */
  readonly clusterClients: Address | null;
  readonly http: Address | null;
  readonly facts: NodeFacts;
  /** Resolves if the node stops because of an error: its disk failed, or has lost state. */
  readonly failed: Promise<OpenError>;
  /** Resolves with the reason if a client sends SHUTDOWN or REPLICA RESTART. The caller must then close the server. */
  readonly shutdownAsked: Promise<string>;
  /**
   * Applies the parts of a new configuration that can change at run time: users, certificates, the addresses of other nodes,
   * `logLevel` and `limits.maxClients`. Returns the changed keys by their names in the file. Throws an OpenError and changes
   * nothing if they are invalid.
   *
   * @example
   * ```js
   * import { loadConfig } from "plogdb";
   *
   * server.reload(loadConfig("n1.yaml", process.env, {}));
   * ```
   */
  reload(config: ServerConfig): { readonly applied: readonly string[]; readonly needsRestart: readonly string[] };
  /**
   * Completes pending requests, then closes the ports and the replica. It may be called again.
   *
   * @example
   * ```js
   * await server.close();
   * ```
   */
  close(): Promise<void>;
  /**
   * `await using` closes at the end of the block.
   *
   * @example
   * ```js
   * await server[Symbol.asyncDispose](); // what `await using` calls
   * ```
   */
  [Symbol.asyncDispose](): Promise<void>;
}

/** The level redis.LOG_WARNING. */
const SCRIPT_WARNING = 3;

export async function startServer(
  config: ServerConfig,
  log: Logger,
  open: NodeOpener,
  limits: ServerLimits = limitsFrom(config),
  source: ConfigSource | null = null,
): Promise<RunningServer & Pick<RespListener, "adopt"> & { readonly hosted: HostedNode }> {
  const commands = new CommandTable(COMMANDS);
  const context = new ServerContext(config, limits, commands, source);
  const shutdownAsked = new Promise<string>((resolve) => {
    context.shutdown = (command) => resolve(`a client sent ${command}`);
  });
  logScripts(context, log);
  if (source?.startsScripts === true) context.scripts.warmUp();
  context.log = context.refusedClients.log = log;
  const resp = new RespListener(context, new Dispatcher(context, commands), log);
  const http = config.http === null ? null : new HttpListener(context, log);
  const probes = probesOf(context, log);
  context.vitals.certificates = certificatesOf(config);
  context.vitals.logFailure = () => failureOf(log);
  const [client = config.listen, clusterClients = null] = await resp.listen();
  context.port = client.port;
  context.gate.beginStart();
  let httpAddress: Address | null = null;
  let replica: OpenNode;
  try {
    if (http !== null && config.http !== null) httpAddress = await http.listen(config.http);
    await probes.listen();
    replica = await open(config, log);
  } catch (error) {
    await Promise.all([
      resp.close(),
      probes.close(),
      context.scripts.close(),
      httpAddress === null ? undefined : http?.close(),
    ]);
    throw error;
  }
  const { services, detach } = await attachWithSettings(context, replica, log);
  log.info({ client: formatAddress(client), ...replica.facts }, "listening for clients");
  let closing: Promise<void> | null = null;
  const end = async (): Promise<void> => {
    await Promise.all([resp.close(detach), probes.close()]);
    await http?.close();
    await context.scripts.close();
    await replica.close();
  };
  const close = (): Promise<void> => (closing ??= end());
  if (context.users.restrictsAnyone && !mayDemandLogins(context)) {
    await close();
    throw new OpenError("CONFIG", `secret: ${OPEN_PEER_PORT}`);
  }
  guardPeerPort(context, replica);
  if (!isPeerPortOpen(config)) resp.serveTools(replica.sockets);
  return {
    client,
    clusterClients,
    http: httpAddress,
    facts: replica.facts,
    failed: replica.failed,
    shutdownAsked,
    hosted: { ...hostedBy(context, services, replica, resp), failed: replica.failed, http: httpAddress, close },
    adopt: (socket) => resp.adopt(socket),
    reload: followSettings({ context, replica, resp, http, log }),
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** A port that asks for no proof takes no peers while a single node restricts its clients. */
export function guardPeerPort(context: ServerContext, replica: Pick<OpenNode, "closePeerPortIf">): void {
  if (!isPeerPortOpen(context.config)) return;
  replica.closePeerPortIf?.(() => (context.users.restrictsAnyone && mayDemandLogins(context) ? OPEN_PEER_PORT : null));
}

/** Ends the recovery once the stored users are known. `detach` ends the node's services. */
async function attachWithSettings(
  context: ServerContext,
  replica: OpenNode,
  log: Logger,
): Promise<{ readonly services: Services; readonly detach: () => void }> {
  const { users, feed, sharedScripts, pause, restoreHold, tracking } = context;
  const services = connectNode(context, replica, log);
  const host = { ...services, service: replica.service, notes: replica.notes };
  await Promise.all([users.open(host), pause.open(host), restoreHold.open(host)]);
  context.node = services;
  services.executor.unpack = guestCalls(context);
  const warmUp =
    (context.config.warmUp ?? context.source?.startsScripts) === true ? new WarmUp(context, services) : null;
  const drill = warmUp === null ? null : drillTakeovers(services, log, () => rehearseVisit(context, services));
  context.sentinel.open(services);
  const detach = (): void => {
    warmUp?.close();
    drill?.cancel();
    services.executor.unpack = null;
    // Clients that wait for changes would delay the end.
    for (const part of [
      context.sentinel,
      context.gate,
      feed,
      users,
      pause,
      restoreHold,
      tracking,
      sharedScripts,
      services,
    ])
      part.close();
  };
  return { services, detach };
}

/** Opens the services of a node for a server. Commands reach them once they are its `node`. */
export function connectNode(context: ServerContext, replica: ServedNode, log: Logger): Services {
  const { config, source, admission, feed, vitals, clock } = context;
  followLargestValue(replica, context.limits.maxValueBytes, log, (maxValueBytes) => {
    context.limits = { ...context.limits, maxValueBytes };
  });
  context.layout = replica.layout;
  feed.attach(replica.service, clock);
  // In a cluster of several groups, the port of a subscriber decides which keys it is notified of.
  feed.isListed = (key) => listedSlots(context)?.[slotOfName(key)] !== false;
  const { requestMs } = config.timeouts;
  const onCutOff = (): void => closeSubscribers(context, log);
  const services = openServices(replica, { config, source, requestMs, admission, feed, vitals, log, onCutOff });
  context.sharedScripts.attach(services);
  services.backups.needsLogin = () => context.users.initial === null;
  context.clusterClients.attach(services);
  context.tracking.attach(services);
  watchShares(context, services);
  services.entrance.noteDuration = slowCallsOf(context);
  return services;
}

export function hostedBy(
  context: ServerContext,
  services: Services,
  { port }: Pick<RunningNode, "port">,
  resp: RespListener,
): Omit<HostedNode, "failed" | "http" | "close"> {
  const { feed, config, restoreHold } = context;
  return {
    services,
    feed,
    restoreHold,
    serveClients: (accept) => {
      if (port !== undefined) port.onClient = (wire) => accept(wire, "peer");
      resp.onClient = (wire) => accept(wire, "redis");
    },
    logIn: clientLogins(context),
    requestMs: config.timeouts.requestMs,
    maxValueBytes: () => context.limits.maxValueBytes,
  };
}

export function probesOf(context: ServerContext, log: Logger): ProbeListener {
  const onRejected = (): number => context.counters.rejectedConnections++;
  const passes = (probe: Probe): boolean =>
    probe === "/livez" || (isReady(context.node) && (probe === "/readyz" || settledCheck(context.node).ok));
  return new ProbeListener({ address: context.config.probes, passes, onRejected }, log);
}

function logScripts({ scripts }: ServerContext, log: Logger): void {
  scripts.onLine = ({ level, text }) => {
    if (level >= SCRIPT_WARNING) log.warn({ script: true }, text);
    else log.debug({ script: true }, text);
  };
}

/** Client libraries answer a closed connection by subscribing again. They do not expect an error without a command. */
function closeSubscribers({ clients }: ServerContext, log: Logger): void {
  const subscribers = [...clients.redis].filter(({ subscriptions }) => subscriptions > 0);
  for (const client of subscribers) client.destroy();
  if (subscribers.length > 0) log.debug({ subscribers: subscribers.length }, "closed subscribers: the node is cut off");
}
