/**
 * Opens this node's replica, for the server and for `openNode`. Adapts src/node to these callers: settings become its
 * options, its callback becomes a promise, its errors become OpenErrors, and its events become log lines.
 */
import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import type { Logger } from "pino";
import { type ClusterMap, decodeMap, layoutOf, layoutOfMap, withAddresses } from "../map/index.js";
import { largestValueIn, type PeerTlsFiles, type ServerConfig } from "../config/index.js";
import type { GroupsOptions, KeyService, LayoutNode, NodeEvents, OpenedGroups } from "../node/index.js";
import { ClusterLayout, ClusterMapCache, openGroups, Relay } from "../node/index.js";
import { ClusterMapService } from "../node/cluster-map-service.js";
import { PAGE_SEED_BYTES } from "../values/structures/page-names.js";
import { asOpenError, OpenError } from "./open-error.js";
import { peerTlsOf } from "./tls.js";

/** The parts of a configuration that a replica needs. */
export type NodeSettings = Pick<
  ServerConfig,
  | "clusterId"
  | "nodeId"
  | "data"
  | "peer"
  | "nodes"
  | "join"
  | "placement"
  | "storage"
  | "repair"
  | "collection"
  | "timeouts"
  | "peerTls"
>;

/** Properties of an opened node, for ready lines and logs. */
export type NodeFacts = Readonly<Record<string, string | number | boolean | null>>;

/** A replica that has recovered its data and listens for its peers. */
export interface RunningNode {
  readonly service: KeyService;
  readonly map: ClusterMapService;
  /** The nodes and groups of the cluster, as of the newest map. */
  readonly layout: ClusterLayout;
  /** Nodes without a group that are connected to this one. */
  readonly spares: () => readonly LayoutNode[];
  /** Messages to the servers of other nodes. */
  readonly relay: Relay;
  readonly facts: NodeFacts;
  /** The largest value that all stores take; less than configured if one was created with a small size. */
  readonly maxValueBytes: number;
  readonly storeLimits?: OpenedGroups["limits"];
  /** Resolves if the node stops because of an error. */
  readonly failed: Promise<OpenError>;
  /** Uses new certificates for future connections with other nodes. Throws an OpenError. */
  renewCertificates(files: PeerTlsFiles): void;
  close(): Promise<void>;
}

/** `storage.maxValue` limits the clients of this node. From other nodes, the store takes all that its extents allow. */
const MAX_ENTRY_BYTES = 16 << 20;
/** The configuration epoch, which peers compare (P32). It is constant, as the cluster map has versions of its own. */
const EPOCH = 1;
/** The longest wait for the comparison of clocks. It exceeds the pause between two attempts to connect to a peer. */
const MOST_CLOCK_WAIT_MS = 600;
const CLOCK_POLL_MS = 5;

export async function openRunningNode(settings: NodeSettings, log: Logger): Promise<RunningNode> {
  let fail: (error: OpenError) => void = () => undefined;
  const failed = new Promise<OpenError>((resolve) => {
    fail = resolve;
  });
  const readMap = (bytes: Uint8Array): ClusterMap | null => {
    const map = decodeMap(bytes);
    return map === null ? null : withAddresses(map, settings.nodes);
  };
  const mapCache = new ClusterMapCache(readMap);
  const { placement, nodeId, nodes, timeouts } = settings;
  const layout = new ClusterLayout(layoutOf(nodes, placement));
  const relay = new Relay(layout.nodeIds, nodeId, layout.connections);
  layout.onChange(() => relay.follow(layout.nodeIds, layout.connections));
  // This listener comes before those of the replicas: see `reroute` in router/local-writes.ts.
  mapCache.listen(() => {
    const map = readMap(mapCache.bytes);
    const next = map === null ? null : layoutOfMap(map);
    if (next !== null) layout.adopt(next);
  });
  const opened = await openWith(settings, { map: mapCache, relay, layout, events: eventsTo(log, fail) });
  const { requestMs } = timeouts;
  const service = opened.node;
  const askProgress = service.askProgress.bind(service);
  const map = new ClusterMapService({ service, mapCache, placement, nodeId, nodes, requestMs, log, askProgress });
  map.start();
  await awaitClusterTime(service);
  return {
    service,
    map,
    layout,
    spares: opened.spares,
    relay,
    facts: factsOf(opened),
    get maxValueBytes() {
      return service.maxValueBytes;
    },
    storeLimits: opened.limits,
    failed,
    renewCertificates: (files) => opened.renewCertificates(peerTlsOf(files)),
    close: () =>
      new Promise((resolve) => {
        map.close();
        service.close(resolve);
      }),
  };
}

/**
 * Commands that set deadlines are refused until the clocks of a majority have been compared. If the other nodes run,
 * the comparison takes some milliseconds. The node waits for it before it serves, so clients see no such refusal.
 */
async function awaitClusterTime(service: KeyService): Promise<void> {
  for (let waitedMs = 0; waitedMs < MOST_CLOCK_WAIT_MS && service.now().refusal !== null; waitedMs += CLOCK_POLL_MS)
    await setTimeout(CLOCK_POLL_MS);
}

type Shared = Pick<GroupsOptions, "map" | "relay" | "layout" | "events">;

function openWith(settings: NodeSettings, shared: Shared): Promise<OpenedGroups> {
  return new Promise((resolve, reject) => {
    openGroups({ ...optionsOf(settings), ...shared }, (error, opened) => {
      if (opened !== null) resolve(opened);
      else reject(asOpenError(error ?? new OpenError("IO", "the node did not open")));
    });
  });
}

function optionsOf(settings: NodeSettings): Omit<GroupsOptions, keyof Shared> {
  const { clusterId, nodeId, data, peer, nodes, placement, storage, repair, collection = {}, timeouts } = settings;
  const { peerTls } = settings;
  const self = nodes.find(({ id }) => id === nodeId);
  if (self === undefined) throw new OpenError("CONFIG", `node ${nodeId} is not one of the nodes`);
  return {
    clusterId,
    nodeId,
    self,
    join: settings.join ?? [],
    listen: peer,
    epoch: EPOCH,
    placement: placement.digest,
    ...timeouts,
    repair,
    collection,
    maxValueBytes: (leastExtentBytes) => Math.min(storage.maxValueBytes, largestValueIn(leastExtentBytes)),
    pageSeed: randomBytes(PAGE_SEED_BYTES),
    ...(peerTls === null ? {} : { peerTls: peerTlsOf(peerTls) }),
    isOrdered: storage.ordered ?? false,
    seed: Math.floor(Math.random() * 0x1_0000_0000),
    storage: {
      volumes: data,
      sizeBytes: storage.sizeBytes,
      keepsSize: storage.keepsSize ?? false,
      preallocate: storage.preallocate ?? false,
      durability: storage.durability,
      cacheBytes: storage.cacheBytes,
      maxValueBytes: MAX_ENTRY_BYTES,
      merge: storage.merge,
      scrub: storage.scrub,
    },
  };
}

function eventsTo(log: Logger, fail: (error: OpenError) => void): NodeEvents {
  return {
    onBootstrapped: () => log.info("the node takes part in the cluster"),
    onFatal: (error) => {
      log.fatal({ code: error.code }, error.message);
      const converted = asOpenError(error);
      fail(converted instanceof OpenError ? converted : new OpenError("IO", error.message, error));
    },
    onAlarm: (text) => log.error({ alarm: true }, text),
    onWarning: (text) => log.warn(text),
    onPeer: (text) => log.info(text),
  };
}

function factsOf({ store, facts }: OpenedGroups): NodeFacts {
  const modes = new Set(facts.volumes.map((volume) => volume.ioMode));
  return {
    storageId: facts.storageId,
    fresh: facts.fresh,
    ioMode: [...modes].join(","),
    durability: facts.durability,
    volumes: facts.volumes.map((volume) => volume.path).join(","),
    bytes: facts.volumes.reduce((sum, volume) => sum + volume.bytes, 0),
    recoveredKeys: facts.recoveredKeys,
    recoveryMs: facts.recoveryMs,
    flushUs: store.stats().flushUs,
  };
}
