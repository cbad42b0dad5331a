/**
 * Describes a cluster that has started: nodes, ports, properties of the disk, and commands to try. All data come from
 * the ready lines of the nodes.
 */
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import type { ClusterPlan, LocalNode } from "./layout.ts";
import type { ReadyLine } from "./node-process.ts";
import { type Output, table } from "../../tools/common/output.ts";
import { PLOGDB_VERSION } from "../../services/common/version.ts";
import { realPlaceOf } from "../../storage/places/mounts.ts";
import { doubtOf } from "../../storage/places/place.ts";

export interface ClusterReport {
  readonly plan: ClusterPlan;
  /** In the order of `plan.nodes`. */
  readonly ready: readonly ReadyLine[];
  readonly seconds: number;
  readonly notes: readonly string[];
}

export function printCluster(report: ClusterReport, output: Output): void {
  const { plan, ready, seconds, notes } = report;
  plan.nodes.forEach((node, index) => {
    const { event: _, ...facts } = ready[index] ?? {};
    output.event("node", { ...facts, ...nodeFields(node) });
  });
  output.event("up", {
    nodes: plan.nodes.length,
    seconds: Math.round(seconds * 1000) / 1000,
    dir: plan.directory,
    notes,
  });

  const each = plan.workers === 1 ? "" : ` with ${plan.workers} workers each`;
  const nodes = plan.nodes.length === 1 ? "1 node is" : `${plan.nodes.length} nodes${each} are`;
  output.line(output.bold(`plogdb ${PLOGDB_VERSION}: ${nodes} up after ${seconds.toFixed(1)} s`));
  output.line("");
  for (const line of diskFacts(ready)) output.line(line);
  // Both can be the result of a mistyped --dir.
  if (ready.every(({ fresh }) => fresh === true)) output.line(`data     a new, empty cluster in ${plan.directory}`);
  const doubt = doubtOf(realPlaceOf(plan.directory));
  if (doubt !== null) output.line(`warning  ${doubt}`);
  output.line("");
  const hasClusterClients = plan.nodes.some((node) => node.clusterClientPort !== null);
  const rows = plan.nodes.map((node, index) => [
    node.id,
    `127.0.0.1:${node.clientPort}`,
    ...(hasClusterClients ? [textOf(node.clusterClientPort, "the same")] : []),
    `127.0.0.1:${node.peerPort}`,
    httpOf(ready[index]),
    textOf(ready[index]?.pid, ""),
    node.configFile,
    node.logFile,
  ]);
  const heads = ["node", "clients", "peers", "http", "pid", "configuration", "log"];
  if (hasClusterClients) heads.splice(2, 0, "cluster clients");
  table([heads, ...rows]).forEach((line, index) => output.line(index === 0 ? output.dim(line) : line));
  output.line("");
  const sentinels = plan.nodes.slice(0, 3).map((node) => `127.0.0.1:${node.sentinelPort ?? node.clientPort}`);
  output.line(`Applications use the Sentinels ${sentinels.join(", ")} and the master name "local".`);
  output.line("");
  for (const line of commandsToTry(plan)) output.line(line);
  output.line("");
  output.line("Ctrl-C stops all nodes; the next start finds the data.");
}

function nodeFields(node: LocalNode): Readonly<Record<string, unknown>> {
  return {
    node: node.id,
    clientPort: node.clientPort,
    ...(node.clusterClientPort === null ? {} : { clusterClientPort: node.clusterClientPort }),
    ...(node.sentinelPort === null ? {} : { sentinelPort: node.sentinelPort }),
    peerPort: node.peerPort,
    httpPort: node.httpPort,
    config: node.configFile,
    log: node.logFile,
  };
}

function textOf(value: unknown, otherwise: string): string {
  return typeof value === "string" || typeof value === "number" ? String(value) : otherwise;
}

function httpOf(ready: ReadyLine | undefined): string {
  return typeof ready?.http === "string" ? `http://${ready.http}/` : "none";
}

function diskFacts(ready: readonly ReadyLine[]): readonly string[] {
  const first = ready[0];
  if (first === undefined) return [];
  const modes = [...new Set(ready.map((line) => textOf(line.ioMode, "unknown")))].join(", ");
  const direct =
    modes === "direct"
      ? "O_DIRECT works"
      : modes === "memory"
        ? "the data are in memory (tmpfs) and are lost when this machine restarts"
        : "O_DIRECT does not work here, so data pass through the kernel's cache";
  const flushes = ready.map((line) => Number(line.flushUs)).filter((us) => Number.isFinite(us) && us > 0);
  const flush = flushes.length === 0 ? "" : `, a 4 KiB write + flush takes ${Math.round(Math.min(...flushes))} us`;
  return [
    "addon    native engine, loaded (Node-API 8)",
    `disk     I/O mode ${modes}: ${direct}${flush}`,
    durabilityLine(textOf(first.durability, "unknown")),
  ];
}

function durabilityLine(durability: string): string {
  if (durability === "flush") return "promise  flush: an acknowledged write is flushed to the disks of a majority";
  if (durability === "device")
    return "promise  device: no flush; acknowledged writes rely on the disk's protected cache";
  return "promise  none: a power failure loses acknowledged writes; for tests only";
}

function commandsToTry(plan: ClusterPlan): readonly string[] {
  const ports = plan.nodes.map((node) => node.clientPort);
  const [first = 0, second = first, third = second] = ports;
  const missing = hasCommand("redis-cli") ? "" : "   (redis-cli comes with: sudo apt-get install -y redis-tools)";
  // With several groups and one port for all clients, the command PLOG is redirected to a node that stores the key.
  // redis-cli follows redirections only with -c.
  const isDivided = plan.nodes.length >= 6 && plan.nodes.length % 3 === 0;
  const follow = isDivided && plan.nodes.some((node) => node.clusterClientPort === null) ? "-c " : "";
  return [
    `Try${missing}`,
    `  redis-cli ${follow}-p ${first} set greeting hello`,
    `  redis-cli ${follow}-p ${second} get greeting`,
    `  redis-cli ${follow}-p ${third} vget greeting`,
    `  redis-cli ${follow}-p ${first} plog greeting`,
  ];
}

function hasCommand(name: string): boolean {
  return (process.env.PATH ?? "").split(delimiter).some((directory) => {
    try {
      accessSync(join(directory, name), constants.X_OK);
      return true;
    } catch {
      return false; // not in this directory
    }
  });
}
