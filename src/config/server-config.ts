/**
 * The complete and checked configuration of one node. It contains no defaults, units or relative paths. config.ts
 * creates it from file, variables and flags, and tests create it from literals.
 */
import type { Placement } from "../map/placement.ts";
import type { PasswordHash } from "./password.ts";
import type { CollectionOptions, RepairOptions } from "../replica/common/options.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import type { MergeOptions, ScrubOptions } from "../storage/store.ts";

export interface Address {
  readonly host: string;
  readonly port: number;
}

export type Durability = "flush" | "device" | "none";
export type LogLevel = "silent" | "error" | "warn" | "info" | "debug";

/** One node of the cluster, as in the file. */
export interface NodeEntry {
  readonly id: string;
  /**
   * The position of the id among all ids, sorted by bytes. In a cluster with one group, it is the replica number in
   * ballots.
   */
  readonly replica: ReplicaId;
  readonly peer: Address;
  readonly client: Address;
  /**
   * A second port at the host of `client`, to which cluster clients are sent. If it is set, `client` serves the clients
   * that know a single address, and lists the keys of the whole cluster to them. Default: one port for both kinds of
   * clients.
   */
  readonly clusterClientPort?: number;
  readonly zone: string;
}

/** `read`: commands that change nothing. `write`: also commands that write keys. `admin`: all commands. */
export type Role = "read" | "write" | "admin";

export interface UserEntry {
  readonly name: string;
  readonly role: Role;
  readonly password: PasswordHash;
  /** They are right too, so that a password can be replaced without a pause. */
  readonly otherPasswords?: readonly PasswordHash[];
  /** In the language of ACL SETUSER. They change what the role allows. */
  readonly rules?: string;
  /** File and line of the rules, for messages. */
  readonly rulesPlace?: string;
}

export interface TlsFiles {
  readonly cert: string;
  readonly key: string;
  /** Authority of the nodes' certificates, which the admin commands trust; null = none was named. */
  readonly ca?: string | null;
  /** Clients need a certificate of this authority; null = they need none. */
  readonly clientCa: string | null;
}

export interface PeerTlsFiles {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

/** What CONFIG SET changes, by the names of Redis. */
export interface ServerParameters {
  /** Entries of ACL LOG at one node. */
  readonly "acllog-max-len": number;
  /** The order in which the commands of a new connection take effect: on all keys, or only for each key. */
  readonly "command-order": "connection" | "key" | "declared";
  /** In ms. 0: LATENCY records nothing. */
  readonly "latency-monitor-threshold": number;
  readonly "latency-tracking": boolean;
  readonly "latency-tracking-info-percentiles": readonly number[];
  /** Letters for the changes that subscribers receive. */
  readonly "notify-keyspace-events": string;
  /** In microseconds. -1: no command counts as slow. */
  readonly "slowlog-log-slower-than": number;
  readonly "slowlog-max-len": number;
  /** A connection without commands is closed after so many seconds; 0 = never. */
  readonly timeout: number;
  /** Keys that CLIENT TRACKING remembers at one node; 0 = as many as its memory allows. */
  readonly "tracking-table-max-keys": number;
}

export type CommandOrderName = ServerParameters["command-order"];

export interface ServerConfig {
  /** About valid values that are probably not what was meant. Absent: there are none. */
  readonly warnings?: readonly string[];
  readonly clusterId: string;
  readonly nodeId: string;
  readonly replica: ReplicaId;
  /**
   * Number of nodes that `plogdb server` runs on this machine; absent = 1. With several, `nodes` and `placement` name the
   * workers, and the other fields describe the whole machine.
   */
  readonly workers?: number;
  /** Absolute paths, at least one: a directory or a block device per volume. */
  readonly data: readonly string[];
  /** Address for clients (RESP). Port 0 = any free port; the ready line contains it. */
  readonly listen: Address;
  /** Address on which this node listens for the other nodes. They connect to the address that `nodes` gives for it. */
  readonly peer: Address;
  /** Address for metrics, health and the key API; null = no HTTP. Port 0 = any free port. */
  readonly http: Address | null;
  /** Address for /livez and /readyz alone, always without TLS. Default: none. */
  readonly probes?: Address;
  /** Absolute path of a Unix socket that serves like `listen`, without TLS. Default: none. */
  readonly unixSocket?: string;
  /** What the port `listen` presents to Redis clients: a Redis Cluster, or a single server. Default: "cluster". */
  readonly mode?: "cluster" | "standalone";
  /** Which nodes of a single group cluster clients see as masters. Default: "one". */
  readonly masters?: "one" | "all";
  /** A port on the host of `listen` that presents only a Redis Sentinel. Default: none. */
  readonly sentinelPort?: number;
  /** "optional": `sentinelPort` names addresses to clients without a login. Default: "required". */
  readonly sentinelLogin?: "required" | "optional";
  /** A further port for data with the mode "standalone", which `sentinelPort` then names. Default: none. */
  readonly standalonePort?: number;
  /** The version of Redis that clients are told. Default: "7.2.0". */
  readonly redisVersion?: "7.2.0" | "7.4.0";
  /** All nodes of the cluster including this one, sorted by `replica`. */
  readonly nodes: readonly NodeEntry[];
  /**
   * Peer addresses of nodes whose cluster this node joins. If they are given, `nodes` contains only this node, and the
   * cluster map decides which groups the node is in. Absent for a node that starts its cluster.
   */
  readonly join?: readonly Address[];
  /** Assigns hash slots to groups, and groups to nodes. */
  readonly placement: Placement;
  /** Users of the RESP port and their roles. Empty: every connection may do everything. */
  readonly users: readonly UserEntry[];
  /** TLS 1.3 for clients, with absolute paths of PEM files; null = plain TCP. */
  readonly tls: TlsFiles | null;
  /** TLS 1.3 for the HTTP port, with absolute paths of PEM files; null = plain HTTP. */
  readonly httpTls: TlsFiles | null;
  /** TLS 1.3 between nodes, each with its own certificate; null = plain TCP. */
  readonly peerTls: PeerTlsFiles | null;
  /** TLS 1.3 between nodes without certificates. A node accepts each secret, and tries each; null = plain TCP. */
  readonly secret?: readonly (string | null)[];
  /** In place of `secret`. The node follows the changes of this file. */
  readonly secretFile?: string;
  readonly storage: {
    readonly sizeBytes: number;
    /** The size was not given, so an existing store keeps its own. */
    readonly keepsSize?: boolean;
    /** @internal The former disks were given up, so their volumes are not looked for. */
    readonly replacesDisks?: boolean;
    /** Allocates files completely at the start, instead of in steps. */
    readonly preallocate?: boolean;
    /** Continues on files that have lost writes which no other node has, or on a copy that not all nodes can confirm. */
    readonly acceptLoss?: boolean;
    readonly durability: Durability;
    readonly cacheBytes: number;
    /** Only if no size was given: the keys count against `cacheBytes`, but leave this much to the values. */
    readonly leastCacheBytes?: number;
    /** Near this size of the process, the cache yields, and then writes are refused. Default: no limit. */
    readonly memoryBytes?: number;
    /** Only if no limit was given: it follows the memory of machine and control group, which so many processes share. */
    readonly memoryShares?: { readonly machine: number; readonly group: number };
    readonly maxValueBytes: number;
    readonly merge: MergeOptions;
    readonly scrub: ScrubOptions;
  };
  /** Speed of anti-entropy, and the pause between two verifications (P26, P28). */
  readonly repair: RepairOptions;
  /**
   * The collection of deleted and expired keys: whether this node begins collections, and how long one pass over all
   * keys takes.
   */
  readonly collection?: Partial<CollectionOptions>;
  readonly timeouts: {
    /** Time limit of a request. A request that is not decided by then ends with an error. */
    readonly requestMs: number;
    /**
     * After this time without a majority, the node refuses requests at once and ends subscriptions and waits. 0 = never.
     * Default: 5000, or `requestMs` if that is longer.
     */
    readonly cutOffMs?: number;
    /** Until an overload has lasted this long, clients only wait. Default: 60000. */
    readonly overloadMs?: number;
  };
  readonly limits: {
    readonly maxClients: number;
    /** Commands under way at once, over all connections; further ones wait for their turn. */
    readonly maxPending: number;
    /** Limit for the replies that wait for one slow client. Beyond it, the connection is closed. */
    readonly maxOutputBytes: number;
    /** Keys of one command, transaction or script. Default: 1,000,000. */
    readonly maxCallKeys?: number;
    /** Bytes that one of them reads, and bytes that it writes. Default: 256 MiB. */
    readonly maxCallBytes?: number;
    /** Processor time of a script. It gets as much again for each 10,000 keys that it uses. Default: 1000. */
    readonly scriptMs?: number;
  };
  /** The values with which the parameters of CONFIG SET begin. */
  readonly parameters?: Partial<ServerParameters>;
  /** False turns off the fast path for uncontended reads and writes. Default: true. */
  readonly fastPath?: boolean;
  /** In a busy cluster, the server sends itself requests until V8 has compiled its code. Default: true only in `plogdb server`. */
  readonly warmUp?: boolean;
  /** True keeps clients out of a new cluster until `plogdb restore` has filled it. Default: false. */
  readonly awaitRestore?: boolean;
  readonly logLevel: LogLevel;
  /**
   * True: the file was checked for ports that other machines can reach without protection. The server only reports this
   * in CONFIG GET. If the field is absent, it reports whether `listen` is a loopback address.
   */
  readonly protectedMode?: boolean;
}

/** "host:port", with brackets around IPv6. */
export function formatAddress(address: Address): string {
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

/** False for a node inside a program (`openNode`), whose entry repeats its peer address. */
export function hasClientPort({ client, peer }: Pick<NodeEntry, "client" | "peer">): boolean {
  return client.host !== peer.host || client.port !== peer.port;
}
