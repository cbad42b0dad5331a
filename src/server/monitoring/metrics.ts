/**
 * /metrics: the statistics of server and node in the text format of Prometheus. There is no client library, because it
 * would only copy numbers that exist elsewhere. Only the series of the load name users and prefixes.
 */
import { SICKNESSES } from "../../base/health.ts";
import { NUMBERS } from "../../node/index.ts";
import type { Rights } from "../../redis/access/rights.ts";
import type { Histogram } from "../../services/monitoring/histogram.ts";
import { snakeCase } from "./info.ts";
import { RULES } from "../../services/monitoring/problems.ts";
import { isReady } from "../../services/monitoring/readiness.ts";
import { replicaStatus } from "../../services/monitoring/replica-status.ts";
import type { ServerContext } from "../state/server-context.ts";
import { PLOGDB_VERSION } from "../../services/common/version.ts";
import { SERVER_COUNTERS } from "../state/server-counters.ts";
import { shownMemoryLimit } from "./memory-limit.ts";
import { labelOf } from "./readable-name.ts";
import { shownLoad } from "./shown-load.ts";

type Kind = "counter" | "gauge";

class Page {
  readonly lines: string[] = [];

  head(name: string, kind: Kind | "histogram", help: string): void {
    this.lines.push(`# HELP ${name} ${help}`, `# TYPE ${name} ${kind}`);
  }

  one(name: string, kind: Kind, help: string, value: number): void {
    this.head(name, kind, help);
    this.lines.push(`${name} ${value === Number.POSITIVE_INFINITY ? "+Inf" : String(value)}`);
  }

  labelled(name: string, labels: Readonly<Record<string, string>>, value: number): void {
    const text = Object.entries(labels).map(([label, text]) => `${label}="${escapeLabel(text)}"`);
    this.lines.push(`${name}{${text.join(",")}} ${value}`);
  }

  histogram(name: string, help: string, histogram: Histogram): void {
    this.head(name, "histogram", help);
    histogram.cumulative((boundUs, count) => this.labelled(`${name}_bucket`, { le: String(boundUs / 1e6) }, count));
    this.labelled(`${name}_bucket`, { le: "+Inf" }, histogram.count);
    this.lines.push(`${name}_sum ${histogram.sumUs / 1e6}`, `${name}_count ${histogram.count}`);
  }
}

function escapeLabel(text: string): string {
  return text.replaceAll(/["\\\n]/g, (character) => (character === "\n" ? "\\n" : `\\${character}`));
}

interface LoadViewer {
  readonly rights: Rights;
  /** A prefix can identify a customer, and a monitoring system keeps its labels. So only a scraper that asks gets them. */
  readonly wantsPrefixes: boolean;
}

/** `viewer` is null if the scraper may not see the causes of the load. */
export function metricsText(context: ServerContext, viewer: LoadViewer | null): string {
  const page = new Page();
  serverMetrics(page, context);
  if (viewer !== null) loadMetrics(page, context, viewer);
  nodeMetrics(page, context);
  backgroundMetrics(page, context);
  healthMetrics(page, context);
  processMetrics(page);
  return `${page.lines.join("\n")}\n`;
}

function serverMetrics(page: Page, context: ServerContext): void {
  const { counters, commands } = context;
  page.head("plogdb_build_info", "gauge", "1 for the version of the program.");
  page.labelled("plogdb_build_info", { version: PLOGDB_VERSION, node: process.version }, 1);
  page.head("plogdb_cluster_info", "gauge", "1 for the name of the cluster.");
  page.labelled("plogdb_cluster_info", { name: context.config.clusterId }, 1);
  page.one("plogdb_clients", "gauge", "Connections of clients that are open.", context.clients.size);
  for (const [name, help] of SERVER_COUNTERS) {
    page.one(`plogdb_server_${snakeCase(name)}_total`, "counter", help, counters[name]);
  }
  page.one("plogdb_requests_in_flight", "gauge", "Operations at the node.", context.admission.inFlight);
  const { bound } = context.admission;
  page.one("plogdb_requests_in_flight_bound", "gauge", "Operations that the node admits at once.", bound);
  page.one("plogdb_clients_waiting", "gauge", "Clients that wait to be admitted.", context.admission.waiting);
  page.one("plogdb_request_bytes_in_flight", "gauge", "Bytes of values at the node.", context.admission.inFlightBytes);
  page.head("plogdb_flow_state", "gauge", "1 for the present state of flow control: normal, crowded or shedding.");
  page.labelled("plogdb_flow_state", context.admission.report(), 1);
  page.head("plogdb_failed_requests_total", "counter", "Requests that have failed for a reason of the cluster.");
  const failures = context.vitals.countFailures();
  for (const outcome of ["refused", "unknown"] as const)
    page.labelled("plogdb_failed_requests_total", { outcome }, failures[outcome]);
  page.head("plogdb_commands_total", "counter", "Commands by name.");
  for (const { spec, calls } of commands.withSubcommands) {
    if (calls > 0) page.labelled("plogdb_commands_total", { command: spec.name }, calls);
  }
  page.histogram("plogdb_read_seconds", "Seconds from a read's arrival to its reply.", context.vitals.readLatency);
  page.histogram("plogdb_write_seconds", "Seconds from a write's arrival to its reply.", context.vitals.writeLatency);
}

function loadMetrics(page: Page, { vitals }: ServerContext, viewer: LoadViewer): void {
  const { users, prefixes } = shownLoad(vitals.traffic.report(), viewer.rights, labelOf);
  for (const [field, help] of [
    ["requests", "Requests of each user, at all ports."],
    ["receivedBytes", "Bytes that each user has sent to this node."],
    ["sentBytes", "Bytes that this node has sent to each user."],
  ] as const) {
    const name = `plogdb_user_${snakeCase(field)}_total`;
    page.head(name, "counter", help);
    for (const user of users) page.labelled(name, { user: user.name }, user.total[field]);
  }
  const name = "plogdb_prefix_operations_per_second";
  page.head(
    name,
    "gauge",
    "Operations per second on the keys of the busiest prefixes in the last minute, from a sample. Only in /metrics?prefixes.",
  );
  for (const { prefix, database, operationsPerSecond } of viewer.wantsPrefixes ? prefixes : [])
    page.labelled(name, { database: String(database), prefix }, operationsPerSecond);
}

function nodeMetrics(page: Page, context: ServerContext): void {
  const { service } = context;
  page.one("plogdb_loading", "gauge", "1 until the data is recovered.", service === null ? 1 : 0);
  if (service === null) return;
  const stats = service.stats();
  page.head("plogdb_state", "gauge", "1 for the present state of the node.");
  page.labelled("plogdb_state", { state: stats.state }, 1);
  page.head("plogdb_mode", "gauge", "1 for the present mode of the node: voter, learner or learner-by-order.");
  page.labelled("plogdb_mode", { mode: stats.mode }, 1);
  page.one("plogdb_loss_open", "gauge", "1 until all keys of a lost disk are restored.", stats.lossOpen ? 1 : 0);
  page.one("plogdb_restoring", "gauge", "1 while there may be keys without a vote here.", stats.restoring ? 1 : 0);
  page.head("plogdb_sweep_found", "gauge", "Findings of the last comparison with the other replicas.");
  for (const [what, count] of Object.entries(stats.sweepFound)) {
    page.labelled("plogdb_sweep_found", { what: snakeCase(what) }, count);
  }
  page.head("plogdb_space_level", "gauge", "1 for the present state of space: plenty, soft, hard or full.");
  page.labelled("plogdb_space_level", { level: stats.spaceLevel }, 1);
  const map = context.node?.map ?? null;
  page.one("plogdb_cluster_map_version", "gauge", "Version of the cluster's map.", map?.map.version ?? 0);
  const isDrained = map?.isDrained(stats.nodeId) === true;
  page.one("plogdb_drained", "gauge", "1 while this node is drained.", isDrained ? 1 : 0);
  const backupSeconds = context.node?.backups.last.ageSeconds ?? Infinity;
  page.one("plogdb_backup_age_seconds", "gauge", "Seconds since the last complete backup began.", backupSeconds);
  page.one("plogdb_keys", "gauge", "Keys with a value at this node.", service.countKeys());
  for (const { row, metric } of NUMBERS) {
    const name = `plogdb_node_${metric.name ?? snakeCase(row)}${metric.kind === "counter" ? "_total" : ""}`;
    page.one(name, metric.kind, metric.help, stats[row] * metric.factor);
  }
  page.head("plogdb_commit_ways_total", "counter", "Tries to commit, by their way and the reason for that way.");
  for (const { way, reason, count } of context.node?.commits.figures.listWays() ?? [])
    page.labelled("plogdb_commit_ways_total", { way, reason }, count);
  page.head("plogdb_peer_connected", "gauge", "1 while the peer is connected and not suspected.");
  for (const peer of stats.peers) {
    if (peer.state === "self") continue;
    page.labelled("plogdb_peer_connected", { peer: peer.nodeId }, peer.state === "connected" ? 1 : 0);
  }
  page.head("plogdb_peer_rtt_seconds", "gauge", "Seconds of a round trip to the peer.");
  for (const peer of stats.peers) {
    if (peer.state !== "self") page.labelled("plogdb_peer_rtt_seconds", { peer: peer.nodeId }, peer.rttUs / 1e6);
  }
}

function backgroundMetrics(page: Page, { service }: ServerContext): void {
  if (service === null) return;
  const { ownWaitUs, waitUs, share, brakeMs, work } = service.budget.figures();
  page.one("plogdb_input_wait_seconds", "gauge", "Seconds that input waits for the event loop.", ownWaitUs / 1e6);
  page.one(
    "plogdb_group_input_wait_seconds",
    "gauge",
    "Seconds of the longest such wait in the node's groups.",
    waitUs / 1e6,
  );
  page.one("plogdb_background_limit", "gauge", "Seconds of each second that background work may take.", share);
  page.one(
    "plogdb_write_brake_seconds",
    "gauge",
    "Seconds that writers pause, while they add to an urgent debt.",
    brakeMs / 1000,
  );
  for (const [field, help] of [
    ["share", "Seconds of the last second that a kind of background work has used."],
    ["debt", "Keys or pages that wait for a kind of background work."],
    ["urgency", "1 for a debt that has grown by all that is tolerated, and less before."],
  ] as const) {
    page.head(`plogdb_background_${field}`, "gauge", help);
    for (const one of work) page.labelled(`plogdb_background_${field}`, { kind: one.kind }, one[field]);
  }
}

function healthMetrics(page: Page, context: ServerContext): void {
  const { node, vitals } = context;
  const { certificates } = vitals;
  page.one("plogdb_ready", "gauge", "1 while /readyz answers 200.", isReady(context.node) ? 1 : 0);
  const { problems = [], sick = [] } = node === null ? {} : replicaStatus(node);
  const present = problems.map(({ kind }) => kind);
  page.head("plogdb_sick", "gauge", "1 for each node that has been sick for some seconds, as far as this one knows.");
  for (const id of new Set([context.config.nodeId, ...sick.map((one) => one.node)])) {
    const found = sick.find((one) => one.node === id)?.sickness;
    for (const sickness of SICKNESSES)
      page.labelled("plogdb_sick", { sick_node: id, sickness }, Number(sickness === found));
  }
  page.head("plogdb_problem", "gauge", "1 while the node has this problem.");
  for (const { kind, severity, remedy } of RULES) {
    page.labelled("plogdb_problem", { kind, severity, remedy }, present.includes(kind) ? 1 : 0);
  }
  page.head("plogdb_bad_sector", "gauge", "1 for each block that could not be read since the start; offset in bytes.");
  for (const { path, offset } of vitals.badBlocks) {
    page.labelled("plogdb_bad_sector", { device: path, offset: String(offset) }, 1);
  }
  page.head("plogdb_certificate_expiry_timestamp_seconds", "gauge", "Seconds from 1970 to a certificate's expiry.");
  for (const { setting, validUntilMs } of certificates) {
    page.labelled("plogdb_certificate_expiry_timestamp_seconds", { setting }, validUntilMs / 1000);
  }
  page.one(
    "plogdb_memory_limit_bytes",
    "gauge",
    "Bytes of storage.memory, or else of the machine or control group; for a worker, its equal part.",
    shownMemoryLimit(context) ?? context.vitals.memoryLimitOf(context.config.nodeId),
  );
}

function processMetrics(page: Page): void {
  const { rss, heapUsed } = process.memoryUsage();
  const { user, system } = process.cpuUsage();
  page.one("process_resident_memory_bytes", "gauge", "Bytes of resident memory.", rss);
  page.one("nodejs_heap_size_used_bytes", "gauge", "Bytes of the JavaScript heap in use.", heapUsed);
  page.one("process_cpu_seconds_total", "counter", "Seconds of processor time.", (user + system) / 1e6);
}
