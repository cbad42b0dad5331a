/**
 * Layout of a local cluster: node names, ports, directories, and the configuration file of each node. An existing file may
 * have been edited, so only its addresses are changed, and its size if a larger one is requested.
 */
import { existsSync, readdirSync, readFileSync, statfsSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { parseDocument } from "yaml";
import { ConfigError, formatSize, loadConfig, parseConfig, parseSize } from "../../config/index.ts";
import { makeDirectory } from "../../storage/make-directory.ts";
import { placementOfMachines } from "../../map/index.ts";
import { CommandError, EXIT } from "../../tools/common/exit.ts";

const HOST = "127.0.0.1";
const MAX_NODES = 48;
/** Most nodes of a cluster with a single group. */
const LARGEST_GROUP = 7;
const LAST_PORT_OFFSET = 200;
const DEFAULT_SIZE_BYTES = 4 * 2 ** 30;
const SMALLEST_DEFAULT_BYTES = 64 * 2 ** 20;
/** Volumes grow with their contents. To start, a new one needs this share of its size in free space. */
const START_SHARE = 1 / 8;
const MIN_START_BYTES = 8 * 2 ** 20;
/** The default size is halved until the volumes need at most this share of the free space to start. */
const MAX_SPACE_SHARE = 0.8;

export interface LocalNode {
  readonly id: string;
  readonly zone: string;
  readonly directory: string;
  readonly configFile: string;
  readonly logFile: string;
  readonly clientPort: number;
  /** The second port for clients, which cluster clients use; null = the configuration has none. */
  readonly clusterClientPort: number | null;
  /** The Sentinel, and the port for data that it names; null = the configuration has none. */
  readonly sentinelPort: number | null;
  readonly standalonePort: number | null;
  readonly peerPort: number;
  readonly httpPort: number;
}

export interface ClusterPlan {
  readonly directory: string;
  readonly basePort: number;
  readonly workers: number;
  readonly nodes: readonly LocalNode[];
}

/** In a cluster with one group, each node has its own zone. Otherwise the nodes share three zones. */
function zonesOf(count: number): { readonly id: string; readonly zone: string }[] {
  const zones = count % 2 === 1 && count <= LARGEST_GROUP ? count : 3;
  return Array.from({ length: count }, (_, index) => ({
    id: `n${index + 1}`,
    zone: String.fromCharCode(97 + (index % zones)),
  }));
}

/**
 * With the base port P, ports begin at P+1 for clients, P+51 for cluster clients, P+101 for peers, P+151 for Sentinels,
 * P+201 for HTTP, and P+251 for the data of Sentinel clients.
 */
export function planCluster(directory: string, count: number, basePort: number, wanted?: number): ClusterPlan {
  const workers = workersOf(directory, count, wanted);
  const step = portsPerNode(workers);
  const isCount = Number.isInteger(count) && count >= 1 && count <= MAX_NODES;
  const placement = isCount ? placementOfMachines(zonesOf(count), workers) : `must be a number from 1 to ${MAX_NODES}`;
  if (typeof placement === "string") throw new CommandError(EXIT.usage, `--nodes ${count}: ${placement}`);
  const highest = 65_535 - LAST_PORT_OFFSET - count * step;
  if (!Number.isInteger(basePort) || basePort < 0 || basePort > highest) {
    throw new CommandError(EXIT.usage, `--base-port ${basePort}: use a number from 0 to ${highest}`);
  }
  const isDivided = placement.groups.length > 1;
  const nodes = zonesOf(count).map(({ id, zone }, index): LocalNode => {
    const home = join(directory, id);
    const configFile = join(home, "plogdb.yaml");
    // An existing file without `standalonePort` is older than these ports, or its owner has chosen others.
    const hasSentinel = basePort + 50 <= highest && hasKey(configFile, ["standalonePort"], true);
    return {
      id,
      zone,
      directory: home,
      configFile,
      logFile: join(home, "plogdb.log"),
      clientPort: basePort + 1 + index * step,
      clusterClientPort: hasKey(configFile, ["nodes", id, "clusterClientPort"], isDivided)
        ? basePort + 51 + index * step
        : null,
      sentinelPort: hasSentinel ? basePort + 151 + index * step : null,
      standalonePort: hasSentinel ? basePort + 251 + index * step : null,
      peerPort: basePort + 101 + index * step,
      httpPort: basePort + 201 + index * step,
    };
  });
  return { directory, basePort, workers, nodes };
}

/** Workers have one port for clients each, and share another one. */
export function portsPerNode(workers: number): number {
  return workers === 1 ? 1 : workers + 1;
}

/** An existing cluster keeps its number of workers. */
function workersOf(directory: string, count: number, wanted: number | undefined): number {
  const most = Math.max(1, Math.floor(MAX_NODES / Math.max(3, count)) - 1);
  if (wanted !== undefined && (wanted < 1 || wanted > most))
    throw new CommandError(EXIT.usage, `--workers ${wanted}: with ${count} nodes, use 1 to ${most}`);
  const file = join(directory, "n1", "plogdb.yaml");
  if (!existsSync(file)) return wanted ?? 1;
  const { workers = 1 } = loadConfig(file, {}, {});
  if (wanted === undefined || wanted === workers) return workers;
  const fix = "Leave --workers out, or start a cluster with another --dir and fill it with plogdb backup and restore";
  throw new CommandError(EXIT.data, `${directory} holds a cluster with --workers ${workers}. ${fix}`);
}

/** The file of an existing node decides which ports it has. */
function hasKey(configFile: string, path: readonly string[], ifNew: boolean): boolean {
  return existsSync(configFile) ? parseDocument(readFileSync(configFile, "utf8")).hasIn(path) : ifNew;
}

/** Writes the configuration files, or corrects existing ones. Returns notes for the user about the chosen size. */
export function writeConfigs(plan: ClusterPlan, sizeText: string | undefined): { readonly notes: readonly string[] } {
  checkClusterSize(plan);
  const requested = sizeText === undefined ? undefined : parseSize(sizeText);
  if (requested?.ok === false) throw new CommandError(EXIT.usage, `--size: ${requested.problem}`);
  makeDirectory(plan.directory);
  const fresh = plan.nodes.filter((node) => !existsSync(node.configFile));
  const known = plan.nodes.filter((node) => !fresh.includes(node));
  for (const node of known) {
    updateAddresses(plan, node);
    const { storage } = loadConfig(node.configFile, {}, {});
    if (requested === undefined || requested.value === storage.sizeBytes) continue;
    if (requested.value > storage.sizeBytes) {
      enlarge(node, requested.value);
      continue;
    }
    const sizes = `${node.configFile} has volumes of ${formatSize(storage.sizeBytes)}`;
    throw new CommandError(
      EXIT.usage,
      `--size ${sizeText}: ${sizes}, which can only grow; use a larger size or leave --size out`,
    );
  }
  if (fresh.length === 0) return { notes: [] };
  const choice = chooseSize(plan, fresh.length, requested?.value);
  const texts = fresh.map((node) => [node, configText(plan, node, choice.sizeBytes)] as const);
  for (const [{ configFile }, text] of texts) parseConfig(text, configFile, {}, {}); // checked before any is written
  for (const [{ directory, configFile }, text] of texts) {
    makeDirectory(directory);
    writeFileSync(configFile, text, { mode: 0o600 });
  }
  return { notes: choice.notes };
}

/**
 * `cluster up` neither adds nodes to a cluster nor removes any. So the directory cannot be used with another number of
 * nodes.
 */
function checkClusterSize(plan: ClusterPlan): void {
  if (!existsSync(plan.directory)) return;
  const found = readdirSync(plan.directory).filter((name) => existsSync(join(plan.directory, name, "plogdb.yaml")));
  if (found.length === 0) return;
  const planned = new Set(plan.nodes.map((node) => node.id));
  if (found.length === planned.size && found.every((name) => planned.has(name))) return;
  throw new CommandError(
    EXIT.data,
    `${plan.directory} holds a cluster of the nodes ${found.sort().join(", ")}; it cannot become one of ` +
      `${planned.size}. Start it with --nodes ${found.length}, or choose another directory with --dir`,
  );
}

/** The node enlarges its store when it starts. */
function enlarge({ configFile }: LocalNode, sizeBytes: number): void {
  const document = parseDocument(readFileSync(configFile, "utf8"));
  document.setIn(["storage", "size"], formatBytes(sizeBytes));
  writeFileSync(configFile, document.toString({ lineWidth: 0 }), { mode: 0o600 });
}

function chooseSize(plan: ClusterPlan, count: number, requested: number | undefined) {
  const { bavail, bsize } = statfsSync(plan.directory);
  const freeBytes = bavail * bsize;
  const startBytes = (size: number): number => count * Math.max(MIN_START_BYTES, size * START_SHARE);
  if (requested !== undefined) {
    if (startBytes(requested) <= freeBytes) return { sizeBytes: requested, notes: [] };
    const need = `${count} volumes of ${formatSize(requested)} need ${formatSize(startBytes(requested))} to start`;
    throw new CommandError(
      EXIT.io,
      `${plan.directory} has ${formatSize(freeBytes)} free; ${need}: use a smaller --size`,
    );
  }
  let sizeBytes = DEFAULT_SIZE_BYTES;
  while (sizeBytes >= SMALLEST_DEFAULT_BYTES && startBytes(sizeBytes) > freeBytes * MAX_SPACE_SHARE) sizeBytes /= 2;
  if (sizeBytes < SMALLEST_DEFAULT_BYTES) {
    throw new CommandError(
      EXIT.io,
      `${plan.directory} has only ${formatSize(freeBytes)} free; choose another place with --dir`,
    );
  }
  if (sizeBytes === DEFAULT_SIZE_BYTES) return { sizeBytes, notes: [] };
  const note = `${formatSize(freeBytes)} are free in ${plan.directory}: volumes of up to ${formatSize(sizeBytes)} instead of 4GiB`;
  return { sizeBytes, notes: [note] };
}

function configText(plan: ClusterPlan, node: LocalNode, sizeBytes: number): string {
  const nodes = plan.nodes.map(({ id, zone, peerPort, clientPort, clusterClientPort }) => {
    const second = clusterClientPort === null ? "" : `, clusterClientPort: ${clusterClientPort}`;
    return `  ${id}: { peer: ${HOST}:${peerPort}, client: ${HOST}:${clientPort}${second}, zone: ${zone} }\n`;
  });
  return (
    `# Node ${node.id} of a cluster on this machine, written by "plogdb cluster up". You can edit it: the next start\n` +
    "# changes addresses only. Paths are relative to this file.\n" +
    `cluster: local\nnode: ${node.id}\ndata: [./store]\n` +
    (plan.workers === 1 ? "" : `workers: ${plan.workers}\n`) +
    (plan.nodes.length > 3 && plan.nodes.length % 3 === 0 ? "groups: separate\n" : "") +
    `listen: ${HOST}:${node.clientPort}\npeer: ${HOST}:${node.peerPort}\nhttp: ${HOST}:${node.httpPort}\n` +
    (node.sentinelPort === null
      ? ""
      : `sentinelPort: ${node.sentinelPort}\nstandalonePort: ${String(node.standalonePort)}\n`) +
    `nodes:\n${nodes.join("")}` +
    `storage: { size: ${formatBytes(sizeBytes)}, durability: flush }\n`
  );
}

/** Uses the largest unit that divides the size. */
function formatBytes(bytes: number): string {
  if (bytes % 2 ** 30 === 0) return `${bytes / 2 ** 30}GiB`;
  if (bytes % 2 ** 20 === 0) return `${bytes / 2 ** 20}MiB`;
  return `${bytes}B`;
}

/** Writes the planned addresses into an existing file and keeps the rest. */
function updateAddresses(plan: ClusterPlan, node: LocalNode): void {
  const before = loadConfig(node.configFile, {}, {});
  if (before.nodeId !== node.id) {
    const where = relative(process.cwd(), node.configFile);
    throw new ConfigError([
      { where, key: "node", message: `is ${before.nodeId}; in this directory it must be ${node.id}` },
    ]);
  }
  const text = readFileSync(node.configFile, "utf8");
  const document = parseDocument(text);
  document.set("listen", `${HOST}:${node.clientPort}`);
  document.set("peer", `${HOST}:${node.peerPort}`);
  document.set("http", `${HOST}:${node.httpPort}`);
  for (const key of ["sentinelPort", "standalonePort"] as const) if (node[key] !== null) document.set(key, node[key]);
  for (const { id, peerPort, clientPort, clusterClientPort } of plan.nodes) {
    document.setIn(["nodes", id, "peer"], `${HOST}:${peerPort}`);
    document.setIn(["nodes", id, "client"], `${HOST}:${clientPort}`);
    if (clusterClientPort === null) document.deleteIn(["nodes", id, "clusterClientPort"]);
    else document.setIn(["nodes", id, "clusterClientPort"], clusterClientPort);
  }
  const after = document.toString({ lineWidth: 0 });
  if (after !== text) writeFileSync(node.configFile, after, { mode: 0o600 });
}
