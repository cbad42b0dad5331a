/** Derives the nodes of a machine with several workers from its configuration: names, ports, directories and shares. */
import { join } from "node:path";
import { workerId, workerNumbers } from "../base/workers.ts";
import type { Address, NodeEntry, ServerConfig } from "./server-config.ts";

const BLOCK_BYTES = 4096;
/** Without a port for cluster clients, they would get each key from every master. So workers always have one. */
const CLUSTER_PORT_OFFSET = 50;

type Entry = Omit<NodeEntry, "replica">;

export function plusPorts({ host, port }: Address, offset: number): Address {
  return { host, port: port + offset };
}

export function firstClusterPort(node: { client: Address; clusterClientPort?: number | undefined }): number {
  return node.clusterClientPort ?? node.client.port + CLUSTER_PORT_OFFSET;
}

/** The port in `client` stays with the machine, which distributes its connections among the workers. */
export function workerEntries(machine: Entry, count: number): Entry[] {
  if (count === 1) return [machine];
  return workerNumbers(count).map((number) => ({
    id: workerId(machine.id, number, count),
    zone: machine.zone,
    peer: plusPorts(machine.peer, number - 1),
    client: plusPorts(machine.client, number),
    clusterClientPort: firstClusterPort(machine) + number - 1,
  }));
}

export function workerDirectory(path: string, number: number, count: number): string {
  return join(path, `worker-${number}-of-${count}`);
}

/** The number of workers that wrote a directory of this name, or null. */
export function countInDirectory(name: string): number | null {
  const [, count] = /^worker-\d+-of-(\d+)$/.exec(name) ?? [];
  return count === undefined ? null : Number(count);
}

/** The configuration of each node that the machine runs. */
export function workerConfigs(config: ServerConfig): ServerConfig[] {
  return workerNumbers(config.workers ?? 1).map((number) => workerConfig(config, number));
}

export function workerConfig({ workers = 1, ...machine }: ServerConfig, number: number): ServerConfig {
  if (workers === 1) return machine;
  const { storage, repair, http, probes } = machine;
  const { merge, scrub } = storage;
  const share = (whole: number): number => Math.ceil(whole / workers);
  const nodeId = workerId(machine.nodeId, number, workers);
  const { sentinelPort: _ofFirstWorker, standalonePort: _likewise, ...common } = machine;
  return {
    ...(number === 1 ? machine : common),
    nodeId,
    replica: machine.nodes.findIndex(({ id }) => id === nodeId),
    data: machine.data.map((path) => workerDirectory(path, number, workers)),
    listen: plusPorts(machine.listen, number),
    peer: plusPorts(machine.peer, number - 1),
    ...(machine.unixSocket === undefined || number === 1 ? {} : { unixSocket: `${machine.unixSocket}.${number}` }),
    http: http === null ? null : plusPorts(http, number - 1),
    ...(probes === undefined ? {} : { probes: plusPorts(probes, number) }),
    storage: {
      ...storage,
      sizeBytes: Math.floor(storage.sizeBytes / workers / BLOCK_BYTES) * BLOCK_BYTES,
      cacheBytes: share(storage.cacheBytes),
      ...(storage.leastCacheBytes === undefined ? {} : { leastCacheBytes: share(storage.leastCacheBytes) }),
      ...(storage.memoryBytes === undefined ? {} : { memoryBytes: Math.floor(storage.memoryBytes / workers) }),
      ...(storage.memoryShares && {
        memoryShares: { machine: storage.memoryShares.machine * workers, group: storage.memoryShares.group * workers },
      }),
      merge: {
        ...merge,
        bytesPerSecond: share(merge.bytesPerSecond),
        operationsPerSecond: share(merge.operationsPerSecond),
      },
      scrub: { ...scrub, bytesPerSecond: share(scrub.bytesPerSecond) },
    },
    repair: { ...repair, keysPerSecond: share(repair.keysPerSecond), bytesPerSecond: share(repair.bytesPerSecond) },
  };
}

/** Neighbouring ports that one key of the file stands for. */
export interface PortRange {
  readonly path: readonly string[];
  readonly first: Address;
  readonly count: number;
}

/** Reports the ranges that do not exist, or that overlap an earlier one. */
export function checkPortRanges(
  ranges: readonly PortRange[],
  report: (path: readonly string[], text: string) => void,
): void {
  const owners = new Map<string, string>();
  for (const { path, first, count } of ranges) {
    const last = first.port + count - 1;
    const places = workerNumbers(count).map((number) => `${first.host} ${first.port + number - 1}`);
    const owner = places.map((place) => owners.get(place)).find((one) => one !== undefined);
    const needs = `the workers need the ports ${first.port} to ${last}`;
    if (first.port === 0 || last > 65_535) report(path, `${needs}; use a port from 1 to ${65_536 - count}`);
    else if (owner !== undefined) report(path, `${needs}, but ${owner} uses some of them; take another port`);
    for (const place of places) owners.set(place, path.join("."));
  }
}
