/**
 * The options of `openNode`, and their conversion to the settings of a replica. An invalid option causes a PlogError
 * with code CONFIG that names the option.
 */
import { resolve } from "node:path";
import type { Logger } from "pino";
import { z } from "zod";
import { replicaOrder } from "../config/config.ts";
import type { Durability, NodeEntry } from "../config/index.ts";
import { isOptions, type OptionNames, warnOfDoubts, refuseUnknownOptions } from "../config/known-options.ts";
import { GROUPINGS, NO_PLACEMENT, placementOf } from "../map/placement.ts";
import { DEFAULT_SCRUB_BYTES_PER_SECOND, DEFAULT_SIZE_BYTES, largestValueBytes } from "../config/schema.ts";
import { isLoopback, parseName } from "../config/units.ts";
import { address, dialled, filePath, name, oneOf, read, sizeFrom } from "../config/value-shapes.ts";
import { DEFAULT_REPAIR } from "../replica/common/options.ts";
import type { NodeSettings } from "../services/replica.ts";
import { PlogError } from "../base/plog-error.ts";
import { StoreError } from "../storage/errors.ts";
import {
  MERGE_NAMES,
  type MergeSettings,
  mergeOptions,
  SCRUB_NAMES,
  type ScrubSettings,
  scrubOptions,
} from "../kv/options.ts";
import { memorySizes, nodesBeside, parseMemory } from "../config/cache-size.ts";
import { doubtsAboutNodes, doubtsAboutValues } from "../config/doubts.ts";
import { parseSecrets, SECRET_ADVICE } from "../config/secret.ts";
import { type Address, formatAddress } from "../config/server-config.ts";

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
    /** Continues on files that have lost writes which no other node has, or on a copy that not all nodes can confirm. */
    readonly acceptLoss?: boolean;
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
   * Nodes prove with it that they belong to the cluster, and encrypt their connections. Give all of them the same random text
   * of at least 16 characters. Any but a loopback address needs this or `peerTls`. Of a list, a node accepts each secret,
   * and tries each.
   */
  readonly secret?: string | readonly string[] | undefined;
  /** In place of `secret`: a file with it, or with one in each line. The node follows its changes. */
  readonly secretFile?: string | undefined;
  /** PEM files for TLS between the nodes, in place of `secret`: certificate (O = cluster, CN = node), key, and the common authority. */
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
  /** False: the whole network is trusted, so no port needs protection. */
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
    acceptLoss: true,
    durability: true,
    cache: true,
    memory: true,
    maxValue: true,
    merge: MERGE_NAMES,
    scrub: SCRUB_NAMES,
  },
  secret: true,
  secretFile: true,
  peerTls: { cert: true, key: true, ca: true },
  requestMs: true,
  repair: { keysPerSecond: true, bytesPerSecond: true, verifySeconds: true },
  http: true,
  httpTls: { cert: true, key: true, clientCa: true },
  protectedMode: true,
  probes: true,
  log: true,
};

const ADDRESS_NAMES: OptionNames<NodeAddress> = { peer: true, zone: true, client: true };

const DEFAULT_REQUEST_MS = 3000;
const BLOCK_BYTES = 4096;

const positive = z.int({ error: "is a whole number from 1" }).min(1);
const pem = filePath("./tls/n1.crt");

/** `merge`, `scrub` and the options of the HTTP port are checked where they are used. */
const optionsShape = z.object({
  cluster: name('"demo"'),
  data: z.preprocess(
    (given) => (typeof given === "string" ? [given] : given),
    z.array(filePath('"./data"'), { error: "name at least one directory or block device" }).min(1),
  ),
  nodes: z.record(
    z.string(),
    z.preprocess(
      (given) => (typeof given === "object" ? given : { peer: given }),
      z.object({
        peer: dialled('"10.0.0.1:7101"'),
        client: dialled('"10.0.0.1:7001"').optional(),
        zone: name('"a"').nullish(),
      }),
    ),
    { error: 'names each node with its address, as in { n1: "10.0.0.1:7101" }' },
  ),
  groups: oneOf(GROUPINGS).optional(),
  join: z
    .array(dialled('"10.0.0.1:7101"'), { error: 'is a list of addresses, such as ["10.0.0.1:7101"]' })
    .min(1)
    .optional(),
  zone: name('"a"').optional(),
  listen: address('"0.0.0.0:7101"').optional(),
  storage: z
    .object({
      size: sizeFrom(0, '"4GiB"').optional(),
      preallocate: z.boolean({ error: "is true or false" }).nullish(),
      acceptLoss: z.boolean({ error: "is true or false" }).nullish(),
      durability: oneOf(["flush", "device", "none"]).nullish(),
      cache: sizeFrom(0, '"256MiB"').optional(),
      memory: read(parseMemory, '"16GiB"').optional(),
      maxValue: sizeFrom(0, '"1MiB"').optional(),
    })
    .nullish(),
  secret: read(parseSecrets, "the output of `openssl rand -hex 24`").optional(),
  secretFile: filePath('"/run/secrets/plogdb"').optional(),
  peerTls: z.object({ cert: pem, key: pem, ca: pem }).optional(),
  requestMs: positive.nullish(),
  repair: z
    .object({
      keysPerSecond: positive.default(DEFAULT_REPAIR.keysPerSecond),
      bytesPerSecond: sizeFrom(1, '"64MiB"').default(DEFAULT_REPAIR.bytesPerSecond),
      verifySeconds: positive.default(DEFAULT_REPAIR.verifySeconds),
    })
    .nullish(),
});
type Checked = z.infer<typeof optionsShape>;

function refuse(option: string, problem: string): never {
  throw new PlogError("CONFIG", `${option}: ${problem}`);
}

function check(options: NodeOptions): Checked {
  if (!isOptions(options))
    throw new TypeError("the `options` of openNode are an object: { cluster, node, data, nodes }");
  refuseUnknownOptions("openNode", options, NODE_NAMES);
  const { data, error } = optionsShape.safeParse(options);
  if (data !== undefined) return data;
  const { path = [], message = "" } = error.issues[0] ?? {};
  // A node's address is usually written without the name `peer`.
  return refuse(path.join(".").replace(/\.peer$/, ""), message);
}

/** Throws a PlogError with code CONFIG. */
export function settingsOf(options: NodeOptions): NodeSettings {
  const given = check(options);
  const { join, peerTls } = given;
  const nodes = nodeEntries(given);
  for (const [id, entry] of Object.entries(options.nodes)) {
    if (typeof entry === "object") refuseUnknownOptions(`openNode: nodes.${id}`, entry, ADDRESS_NAMES);
  }
  warnOfDoubts("openNode", [...doubtsAboutValues(options), ...doubtsAboutNodes(nodes)]);
  if (join !== undefined && nodes.length > 1)
    refuse("nodes", "with join, the running cluster names the other nodes: list only this one");
  const placement = join === undefined ? placementOf(nodes, given.groups) : NO_PLACEMENT;
  if (typeof placement === "string") refuse("nodes", placement);
  const own = nodes.find((entry) => entry.id === options.node);
  if (own === undefined) {
    refuse("node", `${JSON.stringify(options.node)} is not among the nodes (${Object.keys(options.nodes).join(", ")})`);
  }
  if (given.zone !== undefined && given.zone !== own.zone) {
    refuse("zone", `all first nodes must know it: give it to each as nodes: { ${own.id}: { peer, zone }, ... }`);
  }
  const peer = given.listen ?? own.peer;
  checkProtection(options, peer);
  return {
    clusterId: given.cluster,
    nodeId: own.id,
    data: given.data.map((path) => resolve(path)),
    peer,
    ...(given.secret === undefined ? {} : { secret: given.secret }),
    ...(given.secretFile === undefined ? {} : { secretFile: resolve(given.secretFile) }),
    nodes,
    ...(join === undefined ? {} : { join }),
    placement,
    storage: {
      ...storageOf(given, nodesBeside(own.id, nodes)),
      merge: checked(() => mergeOptions(options.storage?.merge ?? {})),
      scrub: checked(() =>
        scrubOptions(options.storage?.scrub ?? {}, { bytesPerSecond: DEFAULT_SCRUB_BYTES_PER_SECOND }),
      ),
    },
    repair: given.repair ?? DEFAULT_REPAIR,
    timeouts: { requestMs: given.requestMs ?? DEFAULT_REQUEST_MS },
    peerTls:
      peerTls === undefined
        ? null
        : { cert: resolve(peerTls.cert), key: resolve(peerTls.key), ca: resolve(peerTls.ca) },
  };
}

function checkProtection(options: NodeOptions, peer: Address): void {
  const { protectedMode = true } = options;
  if (typeof protectedMode !== "boolean") refuse("protectedMode", "is true or false");
  const [proof, other] = (["secret", "secretFile", "peerTls"] as const).filter((key) => options[key] !== undefined);
  if (proof !== undefined && other !== undefined) refuse(proof, `${other} does the same; remove one of the two`);
  if (!protectedMode || isLoopback(peer.host) || proof !== undefined) return;
  const ways = `${SECRET_ADVICE}, or set protectedMode: false where the whole network is trusted`;
  refuse("secret", `is missing, so whoever reaches ${formatAddress(peer)} could read and change all keys; ${ways}`);
}

function storageOf({ storage, data }: Checked, nodes: number): Omit<NodeSettings["storage"], "merge" | "scrub"> {
  const { size, preallocate, acceptLoss, durability, memory, cache, maxValue } = storage ?? {};
  const sizeBytes = Math.floor((size ?? DEFAULT_SIZE_BYTES) / BLOCK_BYTES) * BLOCK_BYTES;
  const bound = largestValueBytes(sizeBytes, data.length);
  if (maxValue !== undefined && maxValue > bound) refuse("storage.maxValue", `is too large; use at most ${bound}`);
  return {
    sizeBytes,
    keepsSize: size === undefined,
    preallocate: preallocate ?? false,
    ...(acceptLoss === true ? { acceptLoss } : {}),
    durability: durability ?? "flush",
    ...memorySizes({ kind: "library", nodes, workers: 1 }, memory, cache),
    maxValueBytes: maxValue ?? bound,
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

function nodeEntries({ nodes, zone: ownZone }: Checked): readonly NodeEntry[] {
  const ids = replicaOrder(Object.keys(nodes));
  const loneZone = ids.length === 1 ? ownZone : undefined;
  return Object.entries(nodes)
    .map(([id, { peer, client = peer, zone }]): NodeEntry => {
      const parsed = parseName(id);
      if (!parsed.ok) refuse(`nodes.${id}`, parsed.problem);
      return { id, replica: ids.indexOf(id), peer, client, zone: zone ?? loneZone ?? id };
    })
    .sort((a, b) => a.replica - b.replica);
}
