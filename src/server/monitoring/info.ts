/**
 * INFO: the fields that clients and exporters read, and a section `Plogdb` with all statistics of the node. Fields of
 * Redis for which plogdb has no true value are omitted.
 */
import { arch, platform, release, totalmem } from "node:os";
import { DATABASES } from "../../base/key.ts";
import type { NodeStats } from "../../replica/service.ts";
import { countKeys } from "../state/key-counts.ts";
import type { ServerContext } from "../state/server-context.ts";
import { PLOGDB_VERSION } from "../../services/common/version.ts";
import type { RedisMode } from "../state/client.ts";
import { getHeapStatistics } from "node:v8";
import { shownMemoryLimit } from "./memory-limit.ts";

type Fields = readonly (readonly [name: string, value: string | number])[];
type Section = readonly [title: string, fields: (context: ServerContext, mode: RedisMode) => Fields];

const SECTIONS: readonly Section[] = [
  ["Server", serverFields],
  ["Clients", clientFields],
  ["Memory", memoryFields],
  ["Persistence", persistenceFields],
  ["Stats", statsFields],
  ["Replication", replicationFields],
  ["CPU", cpuFields],
  ["Modules", () => []],
  ["Commandstats", commandFields],
  ["Errorstats", errorFields],
  ["Latencystats", latencyFields],
  ["Cluster", clusterFields],
  ["Keyspace", keyspaceFields],
  ["Background", backgroundFields],
  ["Plogdb", plogdbFields],
];

/** These sections appear only if requested by name, or with "all" or "everything", as in Redis. */
const ON_REQUEST: ReadonlySet<string> = new Set(["commandstats", "latencystats"]);

/** The requested sections, by their names in lower case. Without names, or with "default", the usual ones. */
export function infoText(
  context: ServerContext,
  names: readonly string[],
  mode: RedisMode = context.config.mode ?? "cluster",
): string {
  const usual = names.length === 0 || names.includes("default");
  const everything = names.includes("all") || names.includes("everything");
  const parts: string[] = [];
  for (const [title, fields] of SECTIONS) {
    const name = title.toLowerCase();
    if (!everything && !names.includes(name) && !(usual && !ON_REQUEST.has(name))) continue;
    const lines = fields(context, mode).map(([key, value]) => `${key}:${value}\r\n`);
    parts.push(`# ${title}\r\n${lines.join("")}`);
  }
  return parts.join("\r\n");
}

function uptimeSeconds(context: ServerContext): number {
  return Math.floor((Date.now() - context.vitals.startedAtMs) / 1000);
}

function serverFields(context: ServerContext, mode: RedisMode): Fields {
  const stats = context.service?.stats();
  const uptime = uptimeSeconds(context);
  return [
    ["redis_version", context.redisVersion],
    ["redis_mode", mode],
    ["plogdb_version", PLOGDB_VERSION],
    ["os", `${platform()} ${release()} ${arch()}`],
    ["arch_bits", 64],
    ["multiplexing_api", "libuv"],
    ["process_id", process.pid],
    ["run_id", (stats?.storageId ?? "").padStart(40, "0")],
    ["tcp_port", context.port],
    ["server_time_usec", Date.now() * 1000],
    ["uptime_in_seconds", uptime],
    ["uptime_in_days", Math.floor(uptime / 86_400)],
    ["executable", process.execPath],
  ];
}

function clientFields(context: ServerContext): Fields {
  return [
    ["connected_clients", context.clients.size],
    ["cluster_connections", 0],
    ["maxclients", context.limits.maxClients],
    [
      "blocked_clients",
      (context.feed.waits?.waiting ?? 0) + (context.node?.executor.waiting ?? 0) + context.gate.waiting.size,
    ],
    ["pubsub_clients", context.feed.subscriptions.clients],
    ["tracking_clients", context.tracking.clients.size],
    ["monitor_clients", context.monitors.size],
  ];
}

function humanBytes(bytes: number): string {
  const units = ["B", "K", "M", "G", "T"];
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return unit === 0 ? `${bytes}B` : `${value.toFixed(2)}${units[unit] ?? ""}`;
}

/** The memory of JavaScript. Each call also renews its peak. */
export function usedBytes(context: ServerContext): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  context.peakBytes = Math.max(context.peakBytes, heap + external);
  return heap + external;
}

function memoryFields(context: ServerContext): Fields {
  const { cache } = context.scripts;
  const [used, rss] = [usedBytes(context), process.memoryUsage.rss()];
  const total = totalmem();
  const limit = shownMemoryLimit(context) ?? 0;
  return [
    ["used_memory", used],
    ["used_memory_human", humanBytes(used)],
    ["used_memory_rss", rss],
    ["used_memory_rss_human", humanBytes(rss)],
    ["used_memory_peak", context.peakBytes],
    ["used_memory_peak_human", humanBytes(context.peakBytes)],
    ["total_system_memory", total],
    ["total_system_memory_human", humanBytes(total)],
    ["used_memory_scripts", cache.bytes],
    ["number_of_cached_scripts", cache.size],
    ["maxmemory", limit],
    ["maxmemory_human", humanBytes(limit)],
    ["maxmemory_policy", "noeviction"],
    ["mem_fragmentation_ratio", (rss / Math.max(1, used)).toFixed(2)],
    ...(context.service === null ? [] : partsOfMemory(context.service.stats(), rss)),
  ];
}

function partsOfMemory({ indexBytes, cacheBytes, idleBytes }: NodeStats, residentBytes: number): Fields {
  return [
    ["mem_index", indexBytes],
    ["mem_cache", cacheBytes],
    ["mem_idle", idleBytes],
    ["mem_other", Math.max(0, residentBytes - indexBytes - cacheBytes - idleBytes)],
  ];
}

function persistenceFields(context: ServerContext): Fields {
  return [
    ["loading", context.service === null || !context.users.areKnown || context.restoreHold.isHeld ? 1 : 0],
    ["async_loading", 0],
    ["rdb_changes_since_last_save", 0],
    ["rdb_bgsave_in_progress", 0],
    [
      "rdb_last_save_time",
      Math.floor(
        (context.config.storage.durability === "none" ? context.vitals.startedAtMs : context.now().wallMs) / 1000,
      ),
    ],
    ["rdb_last_bgsave_status", "ok"],
    ["rdb_last_bgsave_time_sec", -1],
    ["rdb_current_bgsave_time_sec", -1],
    ["aof_enabled", 1],
    ["aof_rewrite_in_progress", 0],
    ["aof_rewrite_scheduled", 0],
    ["aof_last_rewrite_time_sec", -1],
    ["aof_current_rewrite_time_sec", -1],
    ["aof_last_bgrewrite_status", "ok"],
    ["aof_last_write_status", context.service?.stats().state === "failed" ? "err" : "ok"],
  ];
}

function statsFields(context: ServerContext): Fields {
  const { counters, rates } = context;
  return [
    ["total_connections_received", counters.connections],
    ["total_commands_processed", counters.commands],
    ["instantaneous_ops_per_sec", rates.commandsPerSecond],
    ["total_net_input_bytes", counters.inputBytes],
    ["total_net_output_bytes", counters.outputBytes],
    ["instantaneous_input_kbps", (rates.inputBytesPerSecond / 1024).toFixed(2)],
    ["instantaneous_output_kbps", (rates.outputBytesPerSecond / 1024).toFixed(2)],
    ["rejected_connections", counters.rejectedConnections],
    ["failed_tls_handshakes", counters.failedHandshakes],
    ["client_output_buffer_limit_disconnections", counters.outputOverruns],
    ["expired_keys", context.service?.stats().expiredKeys ?? 0],
    ["evicted_keys", 0],
    ["keyspace_hits", counters.readHits],
    ["keyspace_misses", counters.readMisses],
    ["pubsub_channels", context.feed.subscriptions.names("channel").length],
    ["pubsub_patterns", context.feed.subscriptions.names("pattern").length],
    ["pubsubshard_channels", context.feed.subscriptions.names("shard").length],
    ...Object.entries(context.tracking.totals).map(([name, count]) => [`tracking_total_${name}`, count] as const),
    ["acl_access_denied_auth", counters.failedLogins],
    ["acl_access_denied_cmd", counters.deniedCommands],
    ["acl_access_denied_key", counters.deniedKeys],
    ["acl_access_denied_channel", counters.deniedChannels],
    ["total_error_replies", [...errorCounts(context).values()].reduce((sum, count) => sum + count, 0)],
  ];
}

/** All replicas accept reads and writes, so each one reports the role of a master. */
function replicationFields(context: ServerContext): Fields {
  const stats = context.service?.stats();
  return [
    ["role", "master"],
    ["connected_slaves", 0],
    ["master_failover_state", "no-failover"],
    ["master_replid", (stats?.storageId ?? "").padStart(40, "0")],
    ["master_repl_offset", 0],
    ["master_replid2", "0".repeat(40)],
    ["second_repl_offset", -1],
    ["repl_backlog_active", 0],
  ];
}

function cpuFields(): Fields {
  const { system, user } = process.cpuUsage();
  return [
    ["used_cpu_sys", (system / 1e6).toFixed(6)],
    ["used_cpu_user", (user / 1e6).toFixed(6)],
  ];
}

function commandFields(context: ServerContext): Fields {
  return context.commands.withSubcommands
    .filter((command) => command.calls > 0 || command.rejected > 0)
    .map(({ spec, calls, totalUs, rejected, failed }) => [
      `cmdstat_${spec.name}`,
      `calls=${calls},usec=${Math.round(totalUs)},usec_per_call=${(totalUs / Math.max(1, calls)).toFixed(2)},` +
        `rejected_calls=${rejected},failed_calls=${failed}`,
    ]);
}

function latencyFields({ commands, settings: { parameters } }: ServerContext): Fields {
  if (!parameters["latency-tracking"]) return [];
  const percents = parameters["latency-tracking-info-percentiles"];
  return commands.withSubcommands.flatMap(({ spec, durations }): Fields => {
    if (durations === null) return [];
    const values = percents.map((percent) => `p${percent}=${durations.percentileUs(percent).toFixed(3)}`);
    return [[`latency_percentiles_usec_${spec.name}`, values.join(",")]];
  });
}

/** Error replies, counted by their first word. */
function errorCounts(context: ServerContext): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const { errorCodes } of [context.out, context.scratch]) {
    for (const [code, count] of errorCodes) sums.set(code, (sums.get(code) ?? 0) + count);
  }
  return sums;
}

function errorFields(context: ServerContext): Fields {
  return [...errorCounts(context)].map(([code, count]) => [`errorstat_${code}`, `count=${count}`]);
}

function backgroundFields({ service, vitals }: ServerContext): Fields {
  if (service === null) return [];
  const { ownWaitUs, waitUs, share, brakeMs, work } = service.budget.figures();
  const { refused, unknown } = vitals.countFailures();
  return [
    ["failed_requests", `refused=${refused},unknown=${unknown}`],
    ["input_wait_us", ownWaitUs],
    ["group_input_wait_us", waitUs],
    ["background_share", share.toFixed(2)],
    ["write_brake_ms", brakeMs],
    ...work.map(
      (one) =>
        [
          `background_${one.kind}`,
          `share=${one.share.toFixed(3)},debt=${one.debt},urgency=${one.urgency.toFixed(2)}`,
        ] as const,
    ),
  ];
}

function clusterFields(context: ServerContext, mode: RedisMode): Fields {
  const map = context.node?.map.map;
  return [
    ["cluster_enabled", mode === "cluster" ? 1 : 0],
    ["cluster_map_version", map?.version ?? 0],
    ["cluster_drained", map?.drained.join(",") ?? ""],
  ];
}

/** An `avg_ttl` of 0 says that there is no estimate, as at a replica of Redis. */
function keyspaceFields(context: ServerContext): Fields {
  const fields: [string, string][] = [];
  // Usually database 0 has all keys, and then the others need not be counted.
  let left = context.service?.countKeys() ?? 0;
  for (let database = 0; database < DATABASES && left > 0; database++) {
    const { keys, expires } = countKeys(context, database);
    if (keys > 0) fields.push([`db${database}`, `keys=${keys},expires=${expires},avg_ttl=0`]);
    left -= keys;
  }
  return fields;
}

function plogdbFields(context: ServerContext): Fields {
  const stats = context.service?.stats();
  if (stats === undefined) return [["state", "loading"]];
  return [
    ...numbersAndNames(stats),
    ["waiting_for", stats.waitingFor.join(",")],
    ["loss_open", stats.lossOpen ? "yes" : "no"],
    ["restoring", stats.restoring ? "yes" : "no"],
    ["unfenced", stats.unfenced.join(",")],
    ...Object.entries(stats.sweepFound).map(([what, count]): [string, number] => [`found_${snakeCase(what)}`, count]),
    ...stats.peers.map((peer): readonly [string, string] => [
      `peer_${peer.nodeId}`,
      `state=${peer.state},replica=${peer.replica},incarnation=${peer.incarnation},rtt_us=${peer.rttUs}`,
    ]),
    ...[...(context.node?.commits.figures.ways ?? [])].map(([way, reasons]): readonly [string, string] => [
      `way_${way}`,
      [...reasons].map(([reason, count]) => `${reason}=${count}`).join(),
    ]),
    ["requests_in_flight", context.admission.inFlight],
    ["requests_in_flight_bound", context.admission.bound],
    ["requests_refused_busy", context.counters.busy],
    ["read_p99_us", context.vitals.readLatency.quantileUs(0.99)],
    ["write_p99_us", context.vitals.writeLatency.quantileUs(0.99)],
    ["clients_waiting", context.admission.waiting],
    ...Object.entries(context.admission.report()).map(([name, text]) => [`flow_${name}`, text] as const),
  ];
}

/** All numbers and strings among the node's statistics. An infinite time becomes "never", and any other infinite number "unlimited". */
function numbersAndNames(stats: NodeStats): [string, string | number][] {
  const fields: [string, string | number][] = [];
  for (const [name, value] of Object.entries(stats)) {
    const infinite = /seconds|ticks|ms$/i.test(name) ? "never" : "unlimited";
    if (typeof value === "number") fields.push([snakeCase(name), Number.isFinite(value) ? value : infinite]);
    else if (typeof value === "string") fields.push([snakeCase(name), value]);
  }
  return fields;
}

/** For example, clusterId becomes cluster_id. */
export function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
