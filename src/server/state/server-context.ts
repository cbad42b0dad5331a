/** State that all connections of one server share. It is created once per server. */
import type { Logger } from "pino";
import type { Clock } from "../../base/clock.ts";
import { empty } from "../../base/lists.ts";
import type { ServerConfig } from "../../config/index.ts";
import { KnownMap } from "../../node/index.ts";
import type { KeyService, Now } from "../../replica/service.ts";
import { Admission } from "../../services/common/admission.ts";
import { realPlatform } from "../../services/common/platform.ts";
import { type Counts, NO_LOGIN, PEER_CLIENTS } from "../../services/monitoring/traffic.ts";
import { Vitals } from "../../services/monitoring/vitals.ts";
import type { Services } from "../../services/services.ts";
import { DEFAULT_ROUNDS } from "./round-tuning.ts";
import { zeroCounters } from "./server-counters.ts";
import { ChangeFeed } from "../../services/notifications/change-feed.ts";
import type { AnyClientFacts, Client } from "./client.ts";
import type { CommandTable } from "../../redis/plans/command-table.ts";
import { InputShare } from "./input-share.ts";
import { OutputBudget } from "./output-budget.ts";
import { LatencyEvents } from "./latency-events.ts";
import type { ConfigSource } from "../../services/common/lone-node.ts";
import { scriptMemoryBytes, type ServerLimits } from "../../redis/limits.ts";
import { Rates } from "../../services/monitoring/rates.ts";
import { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import { type ScriptHost, ScriptThread } from "../../redis/scripts/script-thread.ts";
import { Settings } from "./settings.ts";
import { SlowLog } from "./slow-log.ts";
import { REDIS_VERSION } from "../../services/common/version.ts";
import { Users } from "./users.ts";
import { SharedScripts } from "./shared-scripts.ts";
import { RefusedClients } from "./refused-clients.ts";
import { portableRule } from "../../redis/plans/command-rule.ts";
import { ClientList } from "./access/client-list.ts";
import { AccessLog } from "./access-log.ts";
import { ClusterClients } from "./cluster-clients.ts";
import { RestoreHold } from "./restore-hold.ts";
import { ClientPause } from "./client-pause.ts";
import { CommandGate } from "./command-gate.ts";
import { PastShares } from "./past-shares.ts";
import { Sentinel } from "./sentinel/sentinel.ts";
import { Tracking } from "./tracking.ts";
import { countFailures } from "./failures.ts";

export interface Flushable {
  /** Sends finished replies, and continues with delayed input. */
  flush(nowUs: number): void;
}

export class ServerContext {
  readonly config: ServerConfig;
  /** Null: a program has started the server. */
  readonly source: ConfigSource | null;
  limits: ServerLimits;
  readonly commands: CommandTable;
  readonly counters = zeroCounters();
  rounds = DEFAULT_ROUNDS;
  readonly clock: Clock;
  readonly vitals: Vitals;
  readonly settings: Settings;
  users: Users;
  readonly refusedClients: RefusedClients = new RefusedClients(this);
  log: Logger | null = null;
  readonly accessLog = new AccessLog();
  readonly clusterClients: ClusterClients = new ClusterClients(this);
  readonly rates = new Rates();
  readonly slowLog = new SlowLog();
  readonly latencyEvents = new LatencyEvents();
  readonly clients: ClientList;
  /** The connections that sent MONITOR. */
  readonly monitors = new Set<Client>();
  readonly tracking: Tracking;
  readonly pause: ClientPause = new ClientPause(this, () => this.gate.wakeAll());
  readonly gate: CommandGate = new CommandGate(this);
  readonly sentinel: Sentinel = new Sentinel(this);
  readonly pastShares = new PastShares();
  readonly restoreHold: RestoreHold;
  /** The most memory that was seen in use. */
  peakBytes = 0;
  /** The millisecond of the last TIME, and when it was first asked for. */
  readonly lastTime = { wallMs: 0, fineUs: 0 };
  /** Runs on SHUTDOWN and REPLICA RESTART; the server sets it. */
  shutdown: (command: "SHUTDOWN" | "REPLICA RESTART") => void = () => undefined;
  /** Writes the replies of the connection that is being served. */
  readonly out = new ReplyWriter();
  /** Writes replies that wait for earlier ones. */
  readonly scratch = new ReplyWriter();
  /** Null during recovery: commands that need keys are answered -LOADING. */
  node: Services | null = null;
  /** The nodes and groups of the cluster. During recovery, they are those of the configuration. */
  layout: KnownMap;
  /** The port in use. The configuration can contain 0. */
  port = 0;
  readonly admission: Admission;
  readonly feed: ChangeFeed;
  readonly scripts: ScriptThread;
  /** Where scripts run: `scripts`, except in a warm-up, which has only a cache of its own. */
  scriptRuns: ScriptThread;
  readonly sharedScripts: SharedScripts;
  readonly inputShare: InputShare;
  readonly outputBudget: OutputBudget;
  /** Bytes of commands queued for EXEC. */
  queuedBytes = 0;
  /** Bytes of incomplete commands. */
  partialBytes = 0;
  #dirty: Flushable[] = [];
  #spare: Flushable[] = [];
  #scheduled = false;

  constructor(
    config: ServerConfig,
    limits: ServerLimits,
    commands: CommandTable,
    source: ConfigSource | null = null,
    platform = realPlatform(),
  ) {
    this.clock = platform.clock;
    this.clients = new ClientList(this, config);
    this.tracking = new Tracking(this);
    this.inputShare = new InputShare(this.clock);
    this.vitals = new Vitals(platform);
    this.vitals.countClients = () => ({
      clients: this.clients.size,
      refusedBusy: this.counters.busy,
      flow: this.admission.report(),
    });
    this.vitals.countFailures = () => countFailures(this);
    this.config = config;
    this.source = source;
    this.layout = new KnownMap(config.nodes, config.placement);
    this.limits = limits;
    this.outputBudget = new OutputBudget(limits.sharedOutputBytes);
    this.commands = commands;
    this.settings = new Settings(limits, config.parameters);
    this.users = new Users(config.users, commands, config.timeouts.requestMs);
    this.restoreHold = new RestoreHold(config, this.clients.redis);
    this.feed = new ChangeFeed();
    this.feed.enable(this.settings.parameters["notify-keyspace-events"]);
    this.admission = new Admission({
      most: limits.maxInFlight,
      first: limits.firstInFlight,
      requestMs: config.timeouts.requestMs,
      overloadMs: config.timeouts.overloadMs,
      maxBytes: limits.maxInFlightBytes,
      clock: this.clock,
      soon: platform.soon,
      load: {
        leastWriteUs: () => this.service?.leastWriteUs ?? 0,
        commitsJointly: () => this.service?.commitsJointly?.() ?? false,
        hasAwaitedSpace: () => this.service?.hasAwaitedSpace === true,
      },
    });
    this.#followUsers();
    // Opening the store can lower the limit for values. The thread for scripts starts later, and reads the limits then.
    const settings: ScriptHost["settings"] = () => ({
      limits: this.limits,
      rules: commands.withSubcommands.map(({ rule }) => portableRule(rule)),
      noscript: commands.withSubcommands
        .filter(({ spec }) => spec.flags.includes("noscript"))
        .map(({ spec }) => spec.name),
      redisVersion: this.redisVersion,
      maxMemoryBytes: scriptMemoryBytes(limits),
    });
    this.scripts = new ScriptThread({
      settings,
      limits: config.limits,
      clock: this.clock,
      now: () => this.now(),
      receivers: () => this.node?.publisher.receivers.counts,
      maxWaitMs: config.timeouts.requestMs,
    });
    this.scriptRuns = this.scripts;
    this.sharedScripts = new SharedScripts(this.scripts.cache);
  }

  #followUsers(): void {
    this.users.onChange = () => {
      this.vitals.traffic.forgetUnless((name) => this.users.find(name) !== null);
      for (const client of this.clients) client.onUsersChanged();
    };
    this.restoreHold.onAnswer = () => this.gate.wakeAll();
    this.vitals.heldKeys = () =>
      this.restoreHold.keys === null ? undefined : this.restoreHold.isHeld ? "all" : "some";
    this.users.onDoubt = () => {
      this.gate.wakeAll();
      for (const client of this.clients) if (client.user?.isShared === true) client.onUsersDoubt();
    };
  }

  /** Where the requests of a client count, at any entrance. */
  trafficOf({ user, isPeer }: Pick<AnyClientFacts, "user" | "isPeer">): Counts {
    return this.vitals.traffic.of(user?.name ?? (isPeer ? PEER_CLIENTS : NO_LOGIN));
  }

  get service(): KeyService | null {
    return this.node?.service ?? null;
  }

  get redisVersion(): string {
    return this.config.redisVersion ?? REDIS_VERSION;
  }

  get cluster(): this {
    return this;
  }

  /** The time from which expiry times count. */
  now(): Now {
    return this.service?.now() ?? { wallMs: this.clock.wallMs(), refusal: null };
  }

  /** Microseconds on a monotonic clock. */
  nowUs(): number {
    return this.clock.microseconds();
  }

  /** Flushes the connection after the present callback: one tick serves all outcomes that arrived together. */
  schedule(connection: Flushable): void {
    this.#dirty.push(connection);
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.vitals.platform.soon(this.#flushAll);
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
