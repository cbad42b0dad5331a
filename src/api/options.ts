/**
 * The options of `openNode`, and their conversion to the settings of a replica. An invalid option causes a PlogError
 * with code CONFIG that names the option.
 */
import { resolve } from "node:path";
import type { Logger } from "pino";
import { replicaOrder } from "../config/config.js";
import type { Address, Durability, NodeEntry } from "../config/index.js";
import { type OptionNames, warnOfDoubts, refuseUnknownOptions } from "../config/known-options.js";
import { GROUPINGS, NO_PLACEMENT, placementOf } from "../map/placement.js";
import { DEFAULT_SCRUB_BYTES_PER_SECOND, DEFAULT_SIZE_BYTES, largestValueBytes } from "../config/schema.js";
import { parseAddress, type Parsed, parseName, parseSize } from "../config/units.js";
import { DEFAULT_REPAIR } from "../replica/common/options.js";
import type { NodeSettings } from "../services/replica.js";
import { PlogError } from "../base/plog-error.js";
import { StoreError } from "../storage/errors.js";
import {
  MERGE_NAMES,
  type MergeSettings,
  mergeOptions,
  SCRUB_NAMES,
  type ScrubSettings,
  scrubOptions,
} from "../kv/options.js";
import { memorySizes, nodesBeside, parseMemory } from "../config/cache-size.js";
import { doubtsAboutNodes, doubtsAboutValues } from "../config/doubts.js";

/** A node of the cluster, with more than its address. */
export interface NodeAddress {
  /** The address on which it listens for the other nodes. */
  readonly peer: string;
  /** Nodes that can fail together share a zone. The copies of a key are in different zones. Default: the node's name. */
  readonly zone?: string;
  /** The address of its Redis port, if it is a server. */
  readonly client?: string;
}

export interface NodeOptions {
  /** Name of the cluster. Nodes of other clusters are rejected. */
  readonly cluster: string;
  /** Name of this node, one of `nodes`. */
  readonly node: string;
  /** A directory or block device per volume. */
  readonly data: string | readonly string[];
  /**
   * All nodes of the cluster, each with the address on which it listens for the others: { n1: "10.0.0.1:7101" }. With
   * 1, 3, 5 or 7 nodes, each holds all keys. With 6, 9, 12 and so on, they form groups of three, and each group holds a
   * part of the keys. All these nodes need the same list, and keep it when the cluster changes. With `join`, the list
   * has only this node.
   */
  readonly nodes: Readonly<Record<string, string | NodeAddress>>;
  /** How six or more `nodes` form their first groups. "separate" is faster. Default: "overlapping". Never change it. */
  readonly groups?: "separate" | "overlapping";
  /** Addresses of some nodes of a running cluster. This node gets keys when it is added, or replaces another one. */
  readonly join?: readonly string[];
  /** The zone of a node that is alone in `nodes`, as with `join`. Otherwise give each node its zone in `nodes`. */
  readonly zone?: string;
  /** Address on which this node listens, if it differs from its address in `nodes`, such as "0.0.0.0:7101". */
  readonly listen?: string;
  readonly storage?: {
    /**
     * Size up to which the store may grow: a number of bytes, or text such as "4GiB". Default 4 GiB. A larger size at a
     * later opening enlarges the store.
     */
    readonly size?: number | string;
    /** Allocates files completely when the node opens, instead of in steps. Default: false. */
    readonly preallocate?: boolean;
    /** Has no effect: every node indexes its keys by name. */
    readonly ordered?: boolean;
    /** When a write is acknowledged. "flush", the default: when a majority has flushed it to disk. */
    readonly durability?: Durability;
    /** Memory for cached values. By default, keys and values share a quarter of the memory. */
    readonly cache?: number | string;
    /**
     * Memory for the whole process, your program included. Near it the cache yields, and then writes that add data
     * fail with the code "OOM". Default: "off".
     */
    readonly memory?: number | string;
    /** Longest value; default 16 MiB, or less in a small store. */
    readonly maxValue?: number | string;
    readonly merge?: MergeSettings;
    /** Default: 4 MiB per second. */
    readonly scrub?: ScrubSettings;
  };
  /**
   * PEM files for TLS between the nodes: certificate (O = cluster, CN = node), key, and the common authority. Default:
   * plain TCP.
   */
  readonly peerTls?: { readonly cert: string; readonly key: string; readonly ca: string };
  /** Time limit of a request in ms; default 3000. A request that is not decided by then ends with an error. */
  readonly requestMs?: number;
  /**
   * Limits of anti-entropy, which keeps the data of all nodes equal: keys fetched per second (default 320,000), bytes
   * fetched per second (default "64MiB"), and seconds between two verifications as long as they find no differences
   * (default 60).
   */
  readonly repair?: {
    readonly keysPerSecond?: number;
    readonly bytesPerSecond?: number | string;
    readonly verifySeconds?: number;
  };
  /**
   * Address for the HTTP port of a server: metrics, probes, the console and the HTTP API. It gives access to all keys, so
   * any but a loopback address needs `httpTls` with `clientCa`, or `protectedMode: false`. Default: none.
   */
  readonly http?: string | undefined;
  /** PEM files for TLS at `http`. With `clientCa`, each client needs a certificate. */
  readonly httpTls?: { readonly cert: string; readonly key: string; readonly clientCa?: string };
  /** False: the network of `http` is trusted. */
  readonly protectedMode?: boolean;
  /** Address for /livez and /readyz alone, which needs no protection. Default: none. */
  readonly probes?: string | undefined;
  /** A pino logger. By default nothing is logged. */
  readonly log?: Logger;
}

const NODE_NAMES: OptionNames<NodeOptions> = {
  cluster: true,
  node: true,
  data: true,
  nodes: true,
  groups: true,
  join: true,
  zone: true,
  listen: true,
  storage: {
    size: true,
    preallocate: true,
    ordered: true,
    durability: true,
    cache: true,
    memory: true,
    maxValue: true,
    merge: MERGE_NAMES,
    scrub: SCRUB_NAMES,
  },
  peerTls: { cert: true, key: true, ca: true },
  requestMs: true,
  repair: { keysPerSecond: true, bytesPerSecond: true, verifySeconds: true },
  http: true,
  httpTls: { cert: true, key: true, clientCa: true },
  protectedMode: true,
  probes: true,
  log: true,
};

const DEFAULT_REQUEST_MS = 3000;
const BLOCK_BYTES = 4096;

function refuse(option: string, problem: string): never {
  throw new PlogError("CONFIG", `${option}: ${problem}`);
}

function take<T>(option: string, parsed: Parsed<T>): T {
  return parsed.ok ? parsed.value : refuse(option, parsed.problem);
}

function sizeOf(option: string, given: number | string | undefined, otherwise: number): number {
  return given === undefined ? otherwise : take(option, parseSize(given));
}

/** Throws a PlogError with code CONFIG. */
export function settingsOf(options: NodeOptions): NodeSettings {
  if (!isObject(options))
    throw new TypeError("the `options` of openNode are an object: { cluster, node, data, nodes }");
  refuseUnknownOptions("openNode", options, NODE_NAMES);
  const nodes = nodeEntries(options);
  warnOfDoubts("openNode", [...doubtsAboutValues(options), ...doubtsAboutNodes(nodes)]);
  const join = options.join === undefined ? undefined : joinOf(options.join, nodes);
  if (options.groups !== undefined && !GROUPINGS.includes(options.groups))
    refuse("groups", `is ${GROUPINGS.join(" or ")}`);
  const placement = join === undefined ? placementOf(nodes, options.groups) : NO_PLACEMENT;
  if (typeof placement === "string") refuse("nodes", placement);
  const own = nodes.find((entry) => entry.id === options.node);
  if (own === undefined) {
    refuse("node", `${JSON.stringify(options.node)} is not among the nodes (${Object.keys(options.nodes).join(", ")})`);
  }
  if (options.zone !== undefined && options.zone !== own.zone) {
    refuse("zone", `all first nodes must know it: give it to each as nodes: { ${own.id}: { peer, zone }, ... }`);
  }
  const data = typeof options.data === "string" ? [options.data] : options.data;
  if (!isList(data) || data.length === 0) refuse("data", "name at least one directory or block device");
  const requestMs = options.requestMs ?? DEFAULT_REQUEST_MS;
  if (!Number.isSafeInteger(requestMs) || requestMs < 1)
    refuse("requestMs", "is a whole number of milliseconds from 1");
  return {
    clusterId: take("cluster", parseName(options.cluster)),
    nodeId: own.id,
    data: data.map((path) => resolve(path)),
    peer: options.listen === undefined ? own.peer : take("listen", parseAddress(options.listen)),
    nodes,
    ...(join === undefined ? {} : { join }),
    placement,
    storage: storageOf(options.storage ?? {}, data.length, nodesBeside(own.id, nodes)),
    repair: repairOf(options.repair ?? {}),
    timeouts: { requestMs },
    peerTls:
      options.peerTls === undefined
        ? null
        : {
            cert: resolve(options.peerTls.cert),
            key: resolve(options.peerTls.key),
            ca: resolve(options.peerTls.ca),
          },
  };
}

function repairOf(given: NonNullable<NodeOptions["repair"]>): NodeSettings["repair"] {
  const { keysPerSecond, verifySeconds } = { ...DEFAULT_REPAIR, ...given };
  for (const [option, value] of Object.entries({ keysPerSecond, verifySeconds })) {
    if (!Number.isSafeInteger(value) || value < 1) refuse(`repair.${option}`, "is a whole number from 1");
  }
  const bytesPerSecond = sizeOf("repair.bytesPerSecond", given.bytesPerSecond, DEFAULT_REPAIR.bytesPerSecond);
  if (bytesPerSecond < 1) refuse("repair.bytesPerSecond", "must be at least 1");
  return { keysPerSecond, bytesPerSecond, verifySeconds };
}

function storageOf(
  given: NonNullable<NodeOptions["storage"]>,
  volumes: number,
  nodes: number,
): NodeSettings["storage"] {
  if (!["flush", "device", "none"].includes(given.durability ?? "flush"))
    refuse("storage.durability", "must be flush, device or none");
  if (typeof (given.ordered ?? false) !== "boolean") refuse("storage.ordered", "is true or false");
  const size = sizeOf("storage.size", given.size, DEFAULT_SIZE_BYTES);
  const sizeBytes = Math.floor(size / BLOCK_BYTES) * BLOCK_BYTES;
  const bound = largestValueBytes(sizeBytes, volumes);
  const maxValueBytes = sizeOf("storage.maxValue", given.maxValue, bound);
  if (maxValueBytes > bound) refuse("storage.maxValue", `is too large; use at most ${bound}`);
  return {
    sizeBytes,
    keepsSize: given.size === undefined,
    preallocate: given.preallocate ?? false,
    ordered: given.ordered ?? false,
    durability: given.durability ?? "flush",
    ...memorySizes(
      { kind: "library", nodes, workers: 1 },
      given.memory === undefined ? undefined : take("storage.memory", parseMemory(given.memory)),
      given.cache === undefined ? undefined : take("storage.cache", parseSize(given.cache)),
    ),
    maxValueBytes,
    merge: checked(() => mergeOptions(given.merge ?? {})),
    scrub: checked(() => scrubOptions(given.scrub ?? {}, { bytesPerSecond: DEFAULT_SCRUB_BYTES_PER_SECOND })),
  };
}

/** Runs a check of the storage API and converts its errors to those of this API. */
function checked<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof StoreError) throw new PlogError("CONFIG", `storage.${error.message}`, undefined, error);
    throw error;
  }
}

const isList = (given: unknown): boolean => Array.isArray(given);
const isObject = (given: unknown): boolean => typeof given === "object" && given !== null;

function dialled(option: string, given: unknown): Address {
  const address = take(option, parseAddress(given));
  return address.port === 0 ? refuse(option, "has no port; the other nodes need it to connect") : address;
}

function joinOf(join: readonly string[], nodes: readonly NodeEntry[]): readonly Address[] {
  if (!isList(join) || join.length === 0) refuse("join", 'is a list of addresses, such as ["10.0.0.1:7101"]');
  if (nodes.length > 1) refuse("nodes", "with join, the running cluster names the other nodes: list only this one");
  return Array.from(join, (address) => dialled("join", address));
}

function nodeEntries({ nodes, zone: ownZone }: NodeOptions): readonly NodeEntry[] {
  if (!isObject(nodes)) refuse("nodes", 'names each node with its address, as in { n1: "10.0.0.1:7101" }');
  const ids = replicaOrder(Object.keys(nodes));
  const loneZone = ids.length === 1 && ownZone !== undefined ? take("zone", parseName(ownZone)) : undefined;
  return ids.map((id, replica): NodeEntry => {
    const option = `nodes.${id}`;
    take(option, parseName(id));
    const given = nodes[id] ?? "";
    const entry: NodeAddress = typeof given === "object" ? given : { peer: given };
    refuseUnknownOptions(`openNode: ${option}`, entry, { peer: true, zone: true, client: true });
    const peer = dialled(option, entry.peer);
    const client = entry.client === undefined ? peer : dialled(`${option}.client`, entry.client);
    return { id, replica, peer, client, zone: take(`${option}.zone`, parseName(entry.zone ?? loneZone ?? id)) };
  });
}
