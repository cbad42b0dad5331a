/**
 * One server: the RESP port, the HTTP port, and the replica. The ports answer during recovery (-LOADING, /livez), so
 * that the start can be observed. A function that opens the replica is passed in.
 */
import type { Logger } from "pino";
import { slotOfName } from "../base/hash-slot.js";
import { type Address, formatAddress, type ServerConfig } from "../config/index.js";
import { LeavingNodes } from "../node/index.js";
import type { KeyService } from "../replica/service.js";
import { listedSlots } from "./state/cluster-view.js";
import { CommandTable } from "../redis/plans/command-table.js";
import { COMMANDS } from "./commands/commands.js";
import { Dispatcher } from "./commands/dispatch.js";
import { HttpListener } from "./http/http.js";
import { limitsFrom, type ServerLimits } from "../redis/limits.js";
import { RespListener } from "./connection/listener.js";
import type { ConfigSource } from "../services/common/lone-node.js";
import type { OpenError } from "../services/common/open-error.js";
import type { NodeFacts, RunningNode } from "../services/replica.js";
import { type AttachedNode, ServerContext } from "./state/server-context.js";
import { SlotSizes } from "../services/orders/slot-sizes.js";
import { certificatesOf, checkRenewal } from "../services/monitoring/certificates.js";
import { ProbeListener } from "./http/probe-port.js";
import { failureOf } from "./log-output.js";
import { watchHealth } from "../services/monitoring/health-watch.js";
import { ClusterKeys } from "../services/keys/cluster-keys.js";
import { Flush } from "../services/keys/flush.js";
import { NodeCalls } from "../services/common/node-calls.js";
import { ClusterQueries } from "../services/monitoring/cluster-queries.js";
import { nodeReport } from "../services/monitoring/node-report.js";
import { CommandEvents } from "../services/notifications/command-events.js";
import { RemoteChanges } from "../services/notifications/remote-changes.js";
import { Publisher } from "../services/notifications/publisher.js";
import { whyNeeded } from "../services/orders/replace-machine.js";
import { BackupCalls } from "../services/backup/calls.js";
import { Orders } from "../services/orders/orders.js";
import { isReady } from "../services/monitoring/readiness.js";

/** The parts of a replica that a server uses. */
export type OpenNode = Pick<
  RunningNode,
  "layout" | "spares" | "map" | "relay" | "facts" | "failed" | "renewCertificates" | "close"
> & {
  readonly service: KeyService & Pick<AttachedNode, "executor" | "commits" | "pages">;
  readonly maxValueBytes?: number;
  readonly storeLimits?: RunningNode["storeLimits"];
};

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
  /** Resolves if a client sends SHUTDOWN. The caller must then close the server. */
  readonly shutdownAsked: Promise<string>;
  /**
   * Applies the parts of a new configuration that can change at run time: users and certificates. Throws an OpenError
   * and changes nothing if they are invalid.
   *
   * @example
   * ```js
   * import { loadConfig } from "plogdb";
   *
   * server.reload(loadConfig("n1.yaml", process.env, {}));
   * ```
   */
  reload(config: ServerConfig): void;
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
): Promise<RunningServer & Pick<RespListener, "adopt">> {
  const commands = new CommandTable(COMMANDS);
  const context = new ServerContext(config, limits, commands, source);
  const shutdownAsked = new Promise<string>((resolve) => {
    context.shutdown = () => resolve("a client sent SHUTDOWN");
  });
  logScripts(context, log);
  const resp = new RespListener(context, new Dispatcher(context, commands), log);
  const http = config.http === null ? null : new HttpListener(context, log);
  const probes = probesOf(context, log);
  context.certificates = certificatesOf(config);
  context.logFailure = () => failureOf(log);
  const [client = config.listen, clusterClients = null] = await resp.listen();
  context.port = client.port;
  let httpAddress: Address | null = null;
  let replica: OpenNode;
  try {
    if (http !== null && config.http !== null) httpAddress = await http.listen(config.http);
    await probes.listen();
    replica = await open(config, log);
  } catch (error) {
    await Promise.all([resp.close(), probes.close(), httpAddress === null ? undefined : http?.close()]);
    throw error;
  }
  const detach = attachNode(context, replica, log);
  log.info({ client: formatAddress(client), ...replica.facts }, "listening for clients");
  let closing: Promise<void> | null = null;
  const end = async (): Promise<void> => {
    detach();
    await Promise.all([resp.close(), probes.close()]);
    await http?.close();
    await context.scripts.close();
    await replica.close();
  };
  const close = (): Promise<void> => (closing ??= end());
  return {
    client,
    clusterClients,
    http: httpAddress,
    facts: replica.facts,
    failed: replica.failed,
    shutdownAsked,
    adopt: (socket) => resp.adopt(socket),
    reload: ({ users, tls, httpTls, peerTls }) => {
      context.certificates = checkRenewal(config, { ...config, tls, httpTls, peerTls });
      if (peerTls !== null) replica.renewCertificates(peerTls);
      if (tls !== null) resp.renewCertificates(tls);
      if (httpTls !== null) http?.renewCertificates(httpTls);
      context.users.replace(users);
      resp.closeRevoked();
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/**
 * Starts all parts of a server that need no port for clients. A node inside a program runs only these. Returns the
 * function that ends them.
 */
export function attachNode(context: ServerContext, replica: OpenNode, log: Logger): () => void {
  followLargestValue(context, replica, log);
  context.feed.attach(replica.service);
  context.layout = replica.layout;
  const calls = new NodeCalls(replica.relay);
  const node = (context.node = connectServers(context, replica, calls));
  const endWatch = watchHealth(context, replica.service, log);
  return () => {
    endWatch();
    context.feed.close(); // clients that wait for changes would delay the end
    node.flush.close();
    node.clusterKeys.close();
    node.orders.close();
    calls.close();
  };
}

function probesOf(context: ServerContext, log: Logger): ProbeListener {
  const onRejected = (): number => context.counters.rejectedConnections++;
  return new ProbeListener({ address: context.config.probes, isReady: () => isReady(context), onRejected }, log);
}

function logScripts({ scripts }: ServerContext, log: Logger): void {
  scripts.onLine = ({ level, text }) => {
    if (level >= SCRIPT_WARNING) log.warn({ script: true }, text);
    else log.debug({ script: true }, text);
  };
}

/**
 * A store keeps the extent size that it was created with. So the limit for values can be lower than the configured one,
 * and changes when nodes join or leave.
 */
function followLargestValue(context: ServerContext, replica: OpenNode, log: Logger): void {
  const configured = context.limits.maxValueBytes;
  const apply = (): void => {
    const maxValueBytes = Math.min(configured, replica.maxValueBytes ?? configured);
    if (maxValueBytes < context.limits.maxValueBytes) {
      log.warn(
        { maxValueBytes },
        "values are limited by the first size of a node's store; see storage.maxValue in the docs",
      );
    }
    context.limits = { ...context.limits, maxValueBytes };
  };
  apply();
  if (replica.storeLimits !== undefined) replica.storeLimits.onChange = apply;
}

/** Sets up the features that involve the servers of the other nodes. */
function connectServers(context: ServerContext, open: OpenNode, calls: NodeCalls): AttachedNode {
  const { relay, service, layout, map, spares, storeLimits } = open;
  const { config, source, admission, hotKeys, load } = context;
  const { nodeId } = config;
  const { executor, commits, pages } = service;
  const parts = { service, calls, admission, layout, nodeId };
  const findHolders = (): readonly string[] => layout.ranges.flatMap(({ group }) => layout.membersOf(group));
  const distanceTo = relay.distanceTo.bind(relay);
  connectFeed(context, service, calls, distanceTo);
  const queries = new ClusterQueries({ ...parts, hotKeys, load, report: () => nodeReport(context, service) });
  const slotSizes = new SlotSizes({ ...parts, storeLimits });
  map.whyNeeded = (node, done) => void whyNeeded({ map, queries }, node).then(done);
  return {
    ...{ service, map, spares, queries, slotSizes },
    ...{ executor, commits, pages },
    leaving: new LeavingNodes({ layout, findHolders, nowMs: () => performance.now() }),
    // A machine that was replaced can still have subscribers.
    publisher: new Publisher(context.feed, calls, () => layout.nodeIds.filter((id) => id !== nodeId)),
    flush: new Flush(parts),
    clusterKeys: new ClusterKeys({ ...parts, requestMs: config.timeouts.requestMs, distanceTo }),
    orders: new Orders({ config, source, layout, map, spares, queries, slotSizes }, calls),
    backups: new BackupCalls({ ...parts, commits, pages, mapVersion: () => map.map.version }),
  };
}

/** In a cluster of several groups, the port of a subscriber decides which keys it is notified of. */
function connectFeed(
  context: ServerContext,
  { executor }: OpenNode["service"],
  calls: NodeCalls,
  distanceTo: (nodeId: string) => number,
): void {
  const { feed, layout, config } = context;
  const parts = { calls, feed, executor, nodeId: config.nodeId };
  const changes = new RemoteChanges({ ...parts, layout, distanceTo });
  const events = new CommandEvents({ ...parts, others: () => layout.nodeIds.filter((id) => id !== config.nodeId) });
  feed.onInterest = () => {
    changes.watchAll();
    events.onInterest();
  };
  feed.onInterest();
  feed.isCommitting = (key) => executor.isBusy(key);
  feed.onChange = changes.onChange.bind(changes);
  layout.onChange(() => feed.waits?.onLayout());
  feed.isListed = (key) => listedSlots(context)?.[slotOfName(key)] !== false;
}
