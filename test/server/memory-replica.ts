// A real node over a store in memory and real sockets, for tests of its users: it opens quickly and writes no file. A
// disk outlives its node, so a test can open the node again.
import { pino } from "pino";
import { Random } from "../../src/base/random.js";
import { decodeMap, layoutOf } from "../../src/map/index.js";
import type { PeerAddress } from "../../src/net/options.js";
import { PeerPort } from "../../src/net/peer-port.js";
import { TcpTransport } from "../../src/net/tcp-transport.js";
import { SystemClock } from "../../src/node/system-clock.js";
import { ClusterMapCache } from "../../src/map/cluster-map-cache.js";
import { ClusterLayout } from "../../src/map/layout.js";
import { Relay } from "../../src/mesh/relay.js";
import { type OpenedReplica, SinkRelay, startReplica } from "../../src/replica/open-replica.js";
import { ClusterMapService } from "../../src/node/cluster-map-service.js";
import type { NodeSettings, RunningNode } from "../../src/server/replica.js";
import { MemoryDisk } from "../../src/sim/store/memory-disk.js";
import { openMemoryStore } from "../../src/sim/store/memory-store.js";

export function memoryOpener(disk: MemoryDisk): (settings: NodeSettings) => Promise<RunningNode> {
  return (settings) =>
    new Promise((resolve, reject) => {
      const { clusterId, nodeId, peer } = settings;
      const nodes = settings.nodes.map(({ id, replica, peer: { host, port } }) => ({
        replica,
        nodeId: id,
        host,
        port,
      }));
      const mapCache = new ClusterMapCache(decodeMap);
      const self = settings.nodes.find((node) => node.id === nodeId)?.replica ?? 0;
      const random = new Random(self + 1);
      const sink = new SinkRelay();
      const nodeIds = nodes.map((node) => node.nodeId);
      const relay = new Relay(nodeIds, nodeId, [nodeIds]);
      const store = openMemoryStore({ disk, nodeId, schedule: setImmediate }, sink);
      const connect = (members: readonly PeerAddress[] | null): TcpTransport =>
        new TcpTransport({ self, nodes: members ?? nodes, random }, new PeerPort({ listen: peer }));
      const failed = new Promise<never>(() => undefined);
      const events = { onBootstrapped: ignore, onFatal: ignore, onAlarm: ignore, onWarning: ignore, onPeer: ignore };
      const facts = {
        clusterId,
        nodeId,
        nodes,
        epoch: 1,
        group: 0,
        placement: 0,
        ...settings.timeouts,
        events,
        map: mapCache,
        relay,
      };
      startReplica(facts, store, sink, connect, random, new SystemClock(), (error, opened) => {
        if (opened === null) {
          reject(error ?? new Error("the replica did not open"));
          return;
        }
        const { placement } = settings;
        const map = new ClusterMapService({
          service: opened.node,
          mapCache,
          placement,
          nodeId,
          nodes: settings.nodes,
          requestMs: settings.timeouts.requestMs,
          log: pino({ level: "silent" }),
        });
        map.start();
        const close = (): Promise<void> => {
          map.close();
          return closed(opened);
        };
        const { maxValueBytes } = settings.storage;
        resolve({
          service: opened.node,
          map,
          layout: new ClusterLayout(layoutOf(settings.nodes, placement)),
          relay,
          spares: () => [],
          facts: {},
          maxValueBytes,
          failed,
          renewCertificates: ignore,
          close,
        });
      });
    });
}

/** An empty disk with its own storage id. */
export function freshDisk(number: number): MemoryDisk {
  return new MemoryDisk(String(number).padStart(32, "0"));
}

function ignore(): void {
  // These tests use no events.
}

function closed(opened: OpenedReplica): Promise<void> {
  return new Promise((resolve) => opened.node.close(resolve));
}
