/** State that all connections of one server share. It is created once per server. */
import { empty } from "../../base/lists.js";
import { Random } from "../../base/random.js";
import type { Role, ServerConfig } from "../../config/index.js";
import { KnownMap, type LeavingNodes } from "../../node/index.js";
import type { KeyService, Now } from "../../replica/service.js";
import { Admission } from "../../services/common/admission.js";
import type { ClusterKeys } from "../../services/keys/cluster-keys.js";
import type { Flush } from "../../services/keys/flush.js";
import { zeroCounters } from "./server-counters.js";
import { ChangeFeed } from "../../services/notifications/change-feed.js";
import type { Publisher } from "../../services/notifications/publisher.js";
import type { Client } from "./client.js";
import type { CommandTable } from "../../redis/plans/command-table.js";
import type { ClusterQueries } from "../../services/monitoring/cluster-queries.js";
import { Histogram } from "../../services/monitoring/histogram.js";
import { HotKeys } from "../../services/monitoring/hot-keys.js";
import { InputShare } from "./input-share.js";
import { LatencyEvents } from "./latency-events.js";
import type { ClusterMapService } from "../../node/cluster-map-service.js";
import type { ConfigSource } from "../../services/common/lone-node.js";
import type { MapNode } from "../../map/index.js";
import { scriptMemoryBytes, type ServerLimits } from "../../redis/limits.js";
import { machineLimits } from "../../services/common/machine-limits.js";
import type { CertificateReport } from "../../services/monitoring/cluster-report.js";
import { LoadHistory } from "../../services/monitoring/load-history.js";
import { Rates } from "../../services/monitoring/rates.js";
import { ReplyWriter } from "../../redis/resp/reply-writer.js";
import type { ReachedParts } from "../../executor/reach.js";
import { type ScriptHost, ScriptThread } from "../../redis/scripts/script-thread.js";
import { Settings } from "./settings.js";
import type { SlotSizes } from "../../services/orders/slot-sizes.js";
import { SlowLog } from "./slow-log.js";
import { REDIS_VERSION } from "../../services/common/version.js";
import { Users } from "./users.js";
import type { BackupCalls } from "../../services/backup/calls.js";
import type { Orders } from "../../services/orders/orders.js";

export interface Flushable {
  /** Sends finished replies, and continues with delayed input. */
  flush(nowUs: number): void;
}

/** An open node, with the parts of a server that need it. */
export interface AttachedNode extends ReachedParts {
  readonly service: KeyService;
  readonly map: ClusterMapService;
  /** Running nodes without keys, which can replace others. */
  readonly spares: () => readonly MapNode[];
  readonly leaving: LeavingNodes;
  readonly publisher: Publisher;
  readonly flush: Flush;
  readonly clusterKeys: ClusterKeys;
  readonly queries: ClusterQueries;
  readonly orders: Orders;
  readonly backups: BackupCalls;
  readonly slotSizes: SlotSizes;
}

export class ServerContext {
  readonly config: ServerConfig;
  /** Null: a program has started the server. */
  readonly source: ConfigSource | null;
  limits: ServerLimits;
  readonly commands: CommandTable;
  readonly counters = zeroCounters();
  readonly readLatency = new Histogram();
  readonly writeLatency = new Histogram();
  readonly settings: Settings;
  readonly users: Users;
  readonly rates = new Rates();
  readonly load = new LoadHistory();
  readonly memoryLimitBytes = machineLimits().memoryBytes;
  /** The certificates in use. */
  certificates: readonly CertificateReport[] = [];
  /** Why the log cannot be written, null = it can. */
  logFailure: () => string | null = () => null;
  readonly hotKeys = new HotKeys(new Random(Math.floor(Math.random() * 0x1_0000_0000)));
  readonly slowLog = new SlowLog();
  readonly latencyEvents = new LatencyEvents();
  /** Every open connection, oldest first. */
  readonly clients = new Set<Client>();
  /** The connections that sent MONITOR. */
  readonly monitors = new Set<Client>();
  /** Runs on SHUTDOWN; the server sets it. */
  shutdown: () => void = () => undefined;
  /** Writes the replies of the connection that is being served. */
  readonly out = new ReplyWriter();
  /** Writes replies that wait for earlier ones. */
  readonly scratch = new ReplyWriter();
  readonly startedAtMs = Date.now();
  /** Null during recovery: commands that need keys are answered -LOADING. */
  node: AttachedNode | null = null;
  /** The nodes and groups of the cluster. During recovery, they are those of the configuration. */
  layout: KnownMap;
  /** The port in use. The configuration can contain 0. */
  port = 0;
  readonly admission: Admission;
  readonly feed: ChangeFeed;
  readonly scripts: ScriptThread;
  readonly inputShare = new InputShare(() => this.nowUs());
  /** Bytes of commands queued for EXEC. */
  queuedBytes = 0;
  /** Bytes of incomplete commands. */
  partialBytes = 0;
  /** Number of processed batches of input, over all connections. */
  batch = 0;
  #dirty: Flushable[] = [];
  #spare: Flushable[] = [];
  #scheduled = false;

  constructor(config: ServerConfig, limits: ServerLimits, commands: CommandTable, source: ConfigSource | null = null) {
    this.config = config;
    this.source = source;
    this.layout = new KnownMap(config.nodes, config.placement);
    this.limits = limits;
    this.commands = commands;
    this.settings = new Settings(limits, config.parameters);
    this.users = new Users(config.users);
    this.feed = new ChangeFeed();
    this.feed.enable(this.settings.parameters["notify-keyspace-events"]);
    this.admission = new Admission({
      most: limits.maxInFlight,
      requestMs: config.timeouts.requestMs,
      maxBytes: limits.maxInFlightBytes,
      nowUs: () => this.nowUs(),
    });
    const namesFor = (...roles: readonly Role[]): readonly string[] =>
      commands.withSubcommands.filter(({ role }) => roles.includes(role)).map(({ spec }) => spec.name);
    // Opening the store can lower the limit for values. The thread for scripts starts later, and reads the limits then.
    const settings: ScriptHost["settings"] = () => ({
      limits: this.limits,
      commands: namesFor("read", "write", "admin"),
      forbidden: { read: namesFor("write", "admin"), write: namesFor("admin"), admin: [] },
      redisVersion: REDIS_VERSION,
      maxMemoryBytes: scriptMemoryBytes(limits),
    });
    this.scripts = new ScriptThread({ settings, now: () => this.now(), maxWaitMs: config.timeouts.requestMs });
  }

  get service(): KeyService | null {
    return this.node?.service ?? null;
  }

  get cluster(): this {
    return this;
  }

  /** The time from which expiry times count. */
  now(): Now {
    return this.service?.now() ?? { wallMs: Date.now(), refusal: null };
  }

  /** Microseconds on a monotonic clock. */
  nowUs(): number {
    return Math.round(performance.now() * 1000);
  }

  /** Flushes the connection after the present callback: one tick serves all outcomes that arrived together. */
  schedule(connection: Flushable): void {
    this.#dirty.push(connection);
    if (this.#scheduled) return;
    this.#scheduled = true;
    process.nextTick(this.#flushAll);
  }

  readonly #flushAll = (): void => {
    this.#scheduled = false;
    const ready = this.#dirty;
    this.#dirty = this.#spare;
    this.#spare = ready;
    const nowUs = this.nowUs();
    for (const connection of ready) connection.flush(nowUs);
    empty(ready);
  };
}
